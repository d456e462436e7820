//! Ports for nodes that are killed and restarted.
//!
//! They are below the range that Linux uses for outgoing connections. Otherwise a viewer's
//! connection could use a dead node's port when the node needs it again. For the same reason, a
//! process reserves a whole block of them, by keeping the block's first port bound until it ends.

use std::io;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;

use parking_lot::Mutex;

const RANGE: Range<u16> = 12_000..32_000;
const BLOCK: u16 = 50;
const ATTEMPTS: usize = 1_000;

static POOL: Mutex<Pool> = Mutex::new(Pool { reservations: Vec::new(), unused: 0..0 });

/// A port that is free for TCP and UDP; never the same one twice, also not in two processes.
pub fn free() -> io::Result<u16> {
    POOL.lock().take()
}

#[derive(Default)]
struct Pool {
    reservations: Vec<UdpSocket>,
    unused: Range<u16>,
}

impl Pool {
    fn take(&mut self) -> io::Result<u16> {
        for _ in 0..ATTEMPTS {
            if let Some(port) = self.unused.find(|port| is_free(*port)) {
                return Ok(port);
            }
            let first = rand::random_range(RANGE) / BLOCK * BLOCK;
            if let Ok(reservation) = UdpSocket::bind((Ipv4Addr::LOCALHOST, first)) {
                self.reservations.push(reservation);
                self.unused = first + 1..first + BLOCK;
            }
        }
        Err(io::Error::new(io::ErrorKind::AddrInUse, "no free port was found"))
    }
}

fn is_free(port: u16) -> bool {
    let address = (Ipv4Addr::LOCALHOST, port);
    TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_port_is_given_twice() {
        // As in 40 processes.
        let mut pools: Vec<Pool> = (0..40).map(|_| Pool::default()).collect();
        let ports: BTreeSet<u16> = (0..2_400).map(|at| pools[at % 40].take().unwrap()).collect();
        assert_eq!(ports.len(), 2_400);
        assert!(ports.iter().all(|port| RANGE.contains(port)));
    }
}

//! How often each network may be answered in a datagram.
//!
//! Whoever forges the address of a victim makes us send to it. A client of a network that asks too
//! often is told to use TCP, which works only from its real address. The table has a fixed size:
//! networks that share a place also share what they may ask.

use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use model::Network;
use model::limits::routing::DNS_ANSWERS_MAX;

const PLACES: usize = 1 << 14;

/// Counts the answers of the present second.
pub(crate) struct Pace {
    /// Nobody outside can know who shares a place.
    places_of: RandomState,
    /// The second, and how many answers there were in it.
    counts: Box<[AtomicU64]>,
}

impl Default for Pace {
    fn default() -> Pace {
        let counts = (0..PLACES).map(|_| AtomicU64::new(0)).collect();
        Pace { places_of: RandomState::new(), counts }
    }
}

impl Pace {
    /// Whether one more answer may go to the network of `address` in this second. This machine is
    /// no victim.
    pub(crate) fn allows(&self, address: IpAddr, second: u32) -> bool {
        if address.is_loopback() {
            return true;
        }
        let place = self.places_of.hash_one(Network::of(address)) as usize % PLACES;
        let known = self.counts[place].load(Relaxed);
        let count = if (known >> 32) as u32 == second { known as u32 + 1 } else { 1 };
        self.counts[place].store(u64::from(second) << 32 | u64::from(count), Relaxed);
        count <= DNS_ANSWERS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_network_is_answered_so_often_in_a_second() {
        let pace = Pace::default();
        let ask = |last, second| pace.allows([192, 0, 2, last].into(), second);
        assert!((0..DNS_ANSWERS_MAX).all(|at| ask(at as u8, 7)));
        assert!(!ask(1, 7) && ask(1, 8));
        assert!((0..=DNS_ANSWERS_MAX).all(|_| pace.allows([127, 0, 0, 1].into(), 7)));
    }
}

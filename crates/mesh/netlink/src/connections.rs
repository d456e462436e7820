//! Viewers' TCP connections, as the kernel sees them.

use std::net::IpAddr;

use libc::NETLINK_SOCK_DIAG;
use netlink_packet_core::{NLM_F_DUMP, NLM_F_REQUEST};
use netlink_packet_sock_diag::SockDiagMessage;
use netlink_packet_sock_diag::constants::{AF_INET, AF_INET6, IPPROTO_TCP};
use netlink_packet_sock_diag::inet::nlas::Nla;
use netlink_packet_sock_diag::inet::{
    ExtensionFlags, InetRequest, InetResponse, SocketId, StateFlags,
};

use crate::exchange::{NetlinkError, ask};

/// A connection with a viewer.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Connection {
    /// A number that no other connection has had.
    pub id: u64,
    /// The other end.
    pub viewer: IpAddr,
    /// The shortest time in which a packet was acknowledged, in milliseconds.
    pub rtt_ms: f32,
}

/// The open connections to `port` of this machine whose round trip time is known.
pub fn connections(port: u16) -> Result<Vec<Connection>, NetlinkError> {
    let mut found = Vec::new();
    for (family, any) in [(AF_INET, SocketId::new_v4()), (AF_INET6, SocketId::new_v6())] {
        let request = InetRequest {
            family,
            protocol: IPPROTO_TCP,
            extensions: ExtensionFlags::INFO,
            states: StateFlags::ESTABLISHED,
            socket_id: SocketId { source_port: port, ..any },
        };
        let hear = |answer| {
            if let SockDiagMessage::InetResponse(socket) = answer {
                found.extend(connection(port, &socket));
            }
        };
        let message = SockDiagMessage::InetRequest(request);
        ask(NETLINK_SOCK_DIAG, NLM_F_REQUEST | NLM_F_DUMP, message, hear)?;
    }
    Ok(found)
}

fn connection(port: u16, socket: &InetResponse) -> Option<Connection> {
    let SocketId { source_port, destination_address, cookie, .. } = &socket.header.socket_id;
    let rtt = socket.nlas.iter().find_map(|part| match part {
        Nla::TcpInfo(info) => Some(info.min_rtt),
        _ => None,
    });
    // Before the first acknowledgement, it is as high as it can be.
    let rtt = rtt.filter(|rtt| *source_port == port && *rtt != u32::MAX && *rtt > 0)?;
    Some(Connection {
        id: u64::from_ne_bytes(*cookie),
        viewer: destination_address.to_canonical(),
        rtt_ms: rtt as f32 / 1_000.0,
    })
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn the_kernel_knows_how_far_a_viewer_is() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let mut viewer = TcpStream::connect(("127.0.0.1", port)).unwrap();
        let (mut served, _) = listener.accept().unwrap();
        served.write_all(b"hello").unwrap();
        viewer.read_exact(&mut [0; 5]).unwrap();
        viewer.write_all(b"thanks").unwrap();
        served.read_exact(&mut [0; 6]).unwrap();
        let found = connections(port).unwrap();
        assert_eq!(found.len(), 1, "{found:?}");
        assert_eq!(found[0].viewer, IpAddr::from([127, 0, 0, 1]));
        assert!(found[0].rtt_ms > 0.0 && found[0].rtt_ms < 100.0, "{found:?}");
        assert!(connections(1).unwrap().is_empty());
    }
}

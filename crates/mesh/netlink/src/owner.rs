//! The account at the other end of a TCP connection within this machine.

use std::net::SocketAddr;

use libc::NETLINK_SOCK_DIAG;
use netlink_packet_core::{NLM_F_ACK, NLM_F_REQUEST};
use netlink_packet_sock_diag::SockDiagMessage;
use netlink_packet_sock_diag::constants::{AF_INET, AF_INET6, IPPROTO_TCP};
use netlink_packet_sock_diag::inet::{ExtensionFlags, InetRequest, SocketId, StateFlags};

use crate::exchange::ask;

/// Stands for any socket with the given addresses.
const ANY_COOKIE: [u8; 8] = [0xff; 8];

/// The id of the user whose open socket at `client` is connected to `server`, if the kernel tells.
pub fn socket_owner(client: SocketAddr, server: SocketAddr) -> Option<u32> {
    let socket_id = SocketId {
        source_port: client.port(),
        destination_port: server.port(),
        source_address: client.ip().to_canonical(),
        destination_address: server.ip().to_canonical(),
        interface_id: 0,
        cookie: ANY_COOKIE,
    };
    let request = InetRequest {
        family: if socket_id.source_address.is_ipv4() { AF_INET } else { AF_INET6 },
        protocol: IPPROTO_TCP,
        extensions: ExtensionFlags::empty(),
        states: StateFlags::all(),
        socket_id,
    };
    let mut owner = None;
    let hear = |answer| {
        // A socket that its process has closed has no inode, and is reported as root's. Without a
        // connection, the kernel answers with a socket that listens on the client's port.
        if let SockDiagMessage::InetResponse(socket) = answer
            && socket.header.inode != 0
            && socket.header.socket_id.destination_port == server.port()
        {
            owner = Some(socket.header.uid);
        }
    };
    let message = SockDiagMessage::InetRequest(request);
    ask(NETLINK_SOCK_DIAG, NLM_F_REQUEST | NLM_F_ACK, message, hear).ok()?;
    owner
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn only_an_open_connection_has_an_owner() {
        for address in ["127.0.0.1:0", "[::1]:0", "[::ffff:127.0.0.1]:0"] {
            let listener = TcpListener::bind(address).unwrap();
            let server = listener.local_addr().unwrap();
            let stream = TcpStream::connect(server).unwrap();
            let (_accepted, client) = listener.accept().unwrap();
            let own = rustix::process::geteuid().as_raw();
            assert_eq!(socket_owner(client, server), Some(own), "{address}");
            drop(stream);
            assert_eq!(socket_owner(client, server), None, "closed: {address}");
            let unused = SocketAddr::new(server.ip(), 1);
            assert_eq!(socket_owner(server, unused), None, "listening: {address}");
        }
    }
}

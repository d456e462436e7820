//! The UDP socket of a node or a connector.

use std::io;
use std::net::{SocketAddr, UdpSocket};

use model::limits::LINK_WINDOW_BYTES;
use socket2::{Domain, Protocol, Socket, Type};

/// A UDP socket, for both families if the address is IPv6, with large buffers.
pub(crate) fn bind(listen: SocketAddr) -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::for_address(listen), Type::DGRAM, Some(Protocol::UDP))?;
    if listen.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    // The system may grant less, which is good enough.
    let room = LINK_WINDOW_BYTES as usize / 8;
    let _ = socket.set_recv_buffer_size(room);
    let _ = socket.set_send_buffer_size(room);
    socket.bind(&listen.into())?;
    Ok(socket.into())
}

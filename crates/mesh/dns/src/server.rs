//! The sockets of a name server.

use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;

use quinn_udp::UdpSocketState;
use tokio::net::{TcpListener, UdpSocket};

use crate::desk::{Counts, Desk};
use crate::sites::Sites;
use crate::zone::Zone;
use crate::{tcp, udp};

/// Why there is no name server.
#[derive(Debug, thiserror::Error)]
#[error("cannot answer DNS queries at {address}")]
pub struct DnsError {
    address: SocketAddr,
    #[source]
    source: std::io::Error,
}

/// A name server, bound to its port, not yet answering.
pub struct Server {
    datagrams: (UdpSocket, UdpSocketState),
    connections: TcpListener,
    address: SocketAddr,
}

impl Server {
    /// Binds `address` for UDP and TCP, or takes over the sockets that are bound to it already.
    /// Must be called inside a tokio runtime.
    pub async fn open(
        address: SocketAddr,
        tcp: Option<std::net::TcpListener>,
        udp: Option<std::net::UdpSocket>,
    ) -> Result<Server, DnsError> {
        let open = async {
            let connections = match tcp {
                Some(tcp) => tcp.set_nonblocking(true).and_then(|()| TcpListener::from_std(tcp))?,
                None => TcpListener::bind(address).await?,
            };
            let address = connections.local_addr()?;
            let socket = match udp {
                Some(udp) => udp.set_nonblocking(true).and_then(|()| UdpSocket::from_std(udp))?,
                None => UdpSocket::bind(address).await?,
            };
            let state = UdpSocketState::new((&socket).into())?;
            Ok(Server { datagrams: (socket, state), connections, address })
        };
        open.await.map_err(|source| DnsError { address, source })
    }

    /// The listening TCP socket, and the UDP socket.
    pub fn sockets(&self) -> (BorrowedFd<'_>, BorrowedFd<'_>) {
        (self.connections.as_fd(), self.datagrams.0.as_fd())
    }

    /// The address at which it answers.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Answers queries for `zone`, for as long as the future is polled.
    pub async fn serve(self, zone: Zone, sites: Arc<dyn Sites>, counts: Arc<Counts>) {
        let desk = Arc::new(Desk::new(zone, sites, counts));
        let (socket, state) = self.datagrams;
        tokio::join!(
            udp::serve(socket, state, desk.clone()),
            tcp::serve(self.connections, desk.clone())
        );
    }
}

//! The kernel's congestion control for TCP connections to viewers and origins.

use std::io;
use std::net::IpAddr;
use std::os::fd::AsFd;
use std::sync::Arc;

use socket2::{Domain, SockRef, Socket, Type};

/// An algorithm that this process may use. The default leaves the choice to the system.
#[derive(Clone, Debug, Default)]
pub struct TcpCongestion {
    name: Option<Arc<str>>,
    includes_loopback: bool,
}

impl TcpCongestion {
    /// The algorithm `name` for all connections. Fails if the kernel lacks it, or forbids it.
    pub fn named(name: &str) -> io::Result<TcpCongestion> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.set_tcp_congestion(name.as_bytes())?;
        Ok(TcpCongestion { name: Some(name.into()), includes_loopback: true })
    }

    /// BBR, except on loopback, where its pacing only costs CPU.
    pub fn bbr() -> io::Result<TcpCongestion> {
        Ok(TcpCongestion { includes_loopback: false, ..TcpCongestion::named("bbr")? })
    }

    /// The algorithm, unless it is the system's default.
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Sets it for a socket that listens on `address`, or is connected to it.
    pub fn apply(&self, socket: &impl AsFd, address: IpAddr) {
        if let Some(name) = &self.name
            && (self.includes_loopback || !address.to_canonical().is_loopback())
            && let Err(error) = SockRef::from(socket).set_tcp_congestion(name.as_bytes())
        {
            tracing::debug!(%address, %error, "cannot set TCP congestion control");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    fn algorithm(socket: &impl AsFd) -> String {
        let name = SockRef::from(socket).tcp_congestion().unwrap();
        String::from_utf8(name).unwrap().trim_end_matches('\0').to_owned()
    }

    #[test]
    fn accepted_connections_have_the_algorithm_of_their_listener() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        // Every kernel has Reno, and allows it.
        TcpCongestion::named("reno").unwrap().apply(&listener, address.ip());
        let _viewer = TcpStream::connect(address).unwrap();
        assert_eq!(algorithm(&listener.accept().unwrap().0), "reno");
    }

    #[test]
    fn default_choice_leaves_loopback_alone() {
        let choice = TcpCongestion { name: Some("reno".into()), includes_loopback: false };
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        let before = algorithm(&socket);
        choice.apply(&socket, [127, 0, 0, 1].into());
        assert_eq!(algorithm(&socket), before);
        choice.apply(&socket, [0, 0, 0, 0].into());
        assert_eq!(algorithm(&socket), "reno");
    }
}

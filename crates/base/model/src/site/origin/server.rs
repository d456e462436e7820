//! The server behind an origin, and whether only nodes can reach it.

use std::net::IpAddr;

use super::Origin;

/// A host with a port. All names of the loopback are one host.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Server {
    port: u16,
    host: String,
}

impl Server {
    pub(crate) fn new(host: &str, port: u16) -> Server {
        let host = host.trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase();
        let is_loopback = host == "localhost"
            || host.ends_with(".localhost")
            || host
                .parse::<IpAddr>()
                .is_ok_and(|it| it.to_canonical().is_loopback() || it.is_unspecified());
        Server { host: if is_loopback { "localhost".to_owned() } else { host }, port }
    }

    /// The first of all servers with its port, unless it is an ordinary server of the public web.
    pub fn first_with_port(&self) -> Option<Server> {
        let is_ordinary = [80, 443].contains(&self.port) && !self.is_private();
        (!is_ordinary).then(|| Server { port: self.port, host: String::new() })
    }

    /// Its port.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Whether its host is an address or a name that is not public. Resolvers also read `127.1` and
    /// `0x7f000001` as addresses, and no top-level domain begins with a digit.
    pub fn is_private(&self) -> bool {
        let last = self.host.rsplit('.').next().unwrap_or_default();
        match self.host.parse() {
            Ok(address) => !is_public(address),
            // Tunnels and folders have their owners.
            Err(_) if self.host.contains("://") => false,
            Err(_) => {
                last == self.host
                    || ["internal", "local"].contains(&last)
                    || last.starts_with(|it: char| it.is_ascii_digit())
            }
        }
    }
}

impl Origin {
    /// Where its requests may go.
    pub fn servers(&self) -> impl Iterator<Item = Server> {
        let ports = [false, true].map(|tls| match self.uses_tls(tls) {
            true => self.https_port,
            false => self.http_port,
        });
        ports.into_iter().map(|port| Server::new(&self.domain_name, port))
    }
}

/// Whether everybody could reach `ip` (the IANA registries of special-purpose addresses).
pub fn is_public(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => {
            let [a, b, c, _] = ip.octets();
            let is_shared = a == 100 && b & 0xc0 == 64;
            let is_for_tests = a == 198 && b & 0xfe == 18;
            let is_reserved = a == 0 || a >= 240 || [a, b, c] == [192, 0, 0];
            !(ip.is_private() || ip.is_loopback() || is_shared || is_for_tests || is_reserved)
        }
        // Only 2000::/3 is assigned; 2002::/16 contains IPv4 addresses of any kind (RFC 3056).
        IpAddr::V6(ip) => ip.segments()[0] & 0xe000 == 0x2000 && ip.segments()[0] != 0x2002,
    }
}

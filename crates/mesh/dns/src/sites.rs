//! What names lead to: the port through which the rest of the node answers.

use std::net::IpAddr;

/// What is wanted of a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// IPv4 addresses.
    Ipv4,
    /// IPv6 addresses.
    Ipv6,
    /// The versions of HTTP.
    Protocols,
    /// Only whether it exists.
    Nothing,
}

/// What a name leads to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Told {
    /// Its addresses.
    pub addresses: Vec<IpAddr>,
    /// The number of leading bits of the viewer's address that the answer depends on.
    pub scope: u8,
    /// The versions of HTTP over TLS, by their names in ALPN.
    pub protocols: Vec<&'static str>,
    /// The port for these, unless it is 443.
    pub port: Option<u16>,
}

/// Knows the names in the zone.
pub trait Sites: Send + Sync {
    /// What the host `name` leads to, for a viewer at or near this address. None if neither it
    /// nor any name below it exists (RFC 8020).
    fn find(&self, name: &str, wanted: Wanted, viewer: IpAddr) -> Option<Told>;

    /// The addresses of the name server with this number.
    fn name_server(&self, number: usize) -> Vec<IpAddr>;
}

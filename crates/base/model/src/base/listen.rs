//! Addresses to listen on, as people type them: `80`, `:8080`, `localhost:8080`, `[::]:443`.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use crate::name::Invalid;

/// Parses an address. A port alone is open on all IPv4 addresses, as in nginx.
pub fn parse(given: &str) -> Result<SocketAddr, Invalid> {
    parse_with_default(given, Ipv4Addr::UNSPECIFIED.into())
}

/// Stands for all addresses, until a node has decided whether those of IPv6 are among them.
pub const ANY: IpAddr = IpAddr::V6(Ipv4Addr::UNSPECIFIED.to_ipv6_mapped());

/// The same for a node's public port, which a port alone opens on [`ANY`].
pub fn parse_public(given: &str) -> Result<SocketAddr, Invalid> {
    parse_with_default(given, ANY)
}

/// The same for the admin API, which a port alone opens only to this machine.
pub fn parse_admin(given: &str) -> Result<SocketAddr, Invalid> {
    parse_with_default(given, Ipv4Addr::LOCALHOST.into())
}

fn parse_with_default(given: &str, default: IpAddr) -> Result<SocketAddr, Invalid> {
    let text = given.trim();
    let (host, port) = text.rsplit_once(':').unwrap_or(("", text));
    let ip = match host.to_ascii_lowercase().as_str() {
        "" => Some(default),
        "*" => Some(Ipv4Addr::UNSPECIFIED.into()),
        "localhost" => Some(Ipv4Addr::LOCALHOST.into()),
        _ => None,
    };
    let short = ip.zip(port.parse().ok()).map(|(ip, port)| SocketAddr::new(ip, port));
    let expected = "a port or an IP address with one, such as 80, localhost:8080 or [::]:443";
    short.or_else(|| text.parse().ok()).ok_or_else(|| Invalid::new("address", given, expected))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_alone_is_public_except_for_the_admin_api() {
        for (given, viewers, admin) in [
            ("80", "0.0.0.0:80", "127.0.0.1:80"),
            (":80", "0.0.0.0:80", "127.0.0.1:80"),
            ("LocalHost:80", "127.0.0.1:80", "127.0.0.1:80"),
            ("[::]:80", "[::]:80", "[::]:80"),
        ] {
            assert_eq!(parse(given).unwrap().to_string(), viewers);
            assert_eq!(parse_admin(given).unwrap().to_string(), admin);
        }
        for given in ["", "65536", "shop.example:80", "0.0.0.0", "::1"] {
            assert!(parse(given).is_err(), "{given}");
        }
    }
}

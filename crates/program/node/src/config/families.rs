//! Whether a port without an address is open for IPv6 too.
//!
//! It is on nodes that were first started with 0.5 or later. An upgrade opens no port that a
//! firewall for IPv4 would not cover.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::Path;

use model::listen::ANY;

/// A new node writes this file, so that its later starts decide the same.
pub(crate) const MARK: &str = "dual-stack";

/// `address`, in which [`ANY`] is replaced for the node in `data_dir`.
pub fn resolve(address: SocketAddr, data_dir: &Path) -> SocketAddr {
    let has_ipv6 = || UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).is_ok();
    match address.ip() {
        ANY if is_dual_stack(data_dir) && has_ipv6() => {
            (Ipv6Addr::UNSPECIFIED, address.port()).into()
        }
        ANY => (Ipv4Addr::UNSPECIFIED, address.port()).into(),
        _ => address,
    }
}

pub(crate) fn is_dual_stack(data_dir: &Path) -> bool {
    data_dir.join(MARK).exists() || !data_dir.join("instance").exists()
}

//! Whether a port without an address is open for IPv6 too.
//!
//! It is on nodes that were first started with 0.5 or later. An upgrade opens no port that a
//! firewall for IPv4 would not cover.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::Path;

use model::listen::ANY;

use crate::data::directory;

const MARK: &str = "dual-stack";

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

/// Lets later starts of a new node decide the same.
pub(crate) fn record(data_dir: &Path) -> anyhow::Result<()> {
    directory::write(data_dir, MARK, "Ports without an address are open for IPv4 and IPv6.\n")
}

pub(crate) fn is_dual_stack(data_dir: &Path) -> bool {
    data_dir.join(MARK).exists() || matches!(directory::read(data_dir), Ok(None))
}

//! The address under which peers reach this node, which may be given as a DNS name.
//!
//! The roster has addresses only. So the name is looked up at the start, and again while the node
//! runs: a restarted pod may at first get the answer for its predecessor.

use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;
use std::time::Duration;

use anyhow::bail;
use serde::Deserialize;

use crate::system::exit::Restart;

/// Lookups at the start, a second apart: the name of a new pod takes some seconds to appear.
const ATTEMPTS: u32 = 30;
/// The pause between two lookups while the node runs.
const REFRESH: Duration = Duration::from_secs(10);

/// `HOST:PORT`, where the host is an IP address or a DNS name.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Advertise {
    text: String,
    /// Whether a node that listens on both families takes the IPv4 address, which more peers reach.
    prefers_ipv4: bool,
}

/// Text that is not `HOST:PORT`.
#[derive(Debug, thiserror::Error)]
#[error("expected HOST:PORT, such as 10.0.0.7:7400, [2001:db8::7]:7400 or node-1.example.org:7400")]
pub struct NotHostAndPort;

impl FromStr for Advertise {
    type Err = NotHostAndPort;
    fn from_str(given: &str) -> Result<Advertise, NotHostAndPort> {
        let is_name = given.rsplit_once(':').is_some_and(|(host, port)| {
            let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
            let has_letter = host.contains(|c: char| c.is_ascii_alphabetic());
            has_letter && host.chars().all(is_allowed) && port.parse::<u16>().is_ok()
        });
        let is_valid = is_name || given.parse::<SocketAddr>().is_ok();
        is_valid
            .then(|| Advertise { text: given.to_owned(), prefers_ipv4: false })
            .ok_or(NotHostAndPort)
    }
}

impl TryFrom<String> for Advertise {
    type Error = NotHostAndPort;
    fn try_from(given: String) -> Result<Advertise, NotHostAndPort> {
        given.parse()
    }
}

impl fmt::Display for Advertise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Advertise {
    pub(crate) fn preferring_ipv4(self, prefers_ipv4: bool) -> Advertise {
        Advertise { prefers_ipv4, ..self }
    }

    /// The address for a node that listens on `listen`.
    pub async fn resolve(&self, listen: SocketAddr) -> anyhow::Result<SocketAddr> {
        if let Ok(address) = self.text.parse() {
            return Ok(address);
        }
        for attempt in 0..ATTEMPTS {
            if let Some(address) = self.look_up(listen).await.first() {
                return Ok(*address);
            }
            if attempt == 0 {
                tracing::warn!("advertise: waiting up to {ATTEMPTS} s for {self} to resolve");
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        bail!("advertise: {self} has no address for a node that listens on {listen}: check DNS")
    }

    /// Asks for a restart once the name has addresses, but no longer `address`.
    pub(crate) async fn watch(self, listen: SocketAddr, address: SocketAddr) -> anyhow::Result<()> {
        while self.text.parse::<SocketAddr>().is_err() {
            tokio::time::sleep(REFRESH).await;
            let found = self.look_up(listen).await;
            if let Some(new) = found.first().filter(|_| !found.contains(&address)) {
                tracing::warn!("advertise: {self} is {new} now, no longer {address}");
                return Err(Restart.into());
            }
        }
        Ok(())
    }

    /// The addresses that `listen` can have, those of its own family first.
    async fn look_up(&self, listen: SocketAddr) -> Vec<SocketAddr> {
        let found = tokio::net::lookup_host(&self.text).await.into_iter().flatten();
        let mut found: Vec<_> = found.filter(|one| one.is_ipv4() || listen.is_ipv6()).collect();
        found.sort_by_key(|one| {
            one.is_ipv6()
                != (listen.is_ipv6() && !(self.prefers_ipv4 && listen.ip().is_unspecified()))
        });
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_an_address_or_a_name_and_has_a_port() {
        for good in ["10.0.0.7:7400", "[::1]:1", "shoal-0.shoal.default.svc:7400"] {
            assert!(good.parse::<Advertise>().is_ok(), "{good}");
        }
        for bad in ["10.0.0.7", "10.0.0.300:1", "node", "node:http", ":7400", "udp://a:1"] {
            assert!(bad.parse::<Advertise>().is_err(), "{bad}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_restarts_when_its_name_has_another_address() {
        let (name, listen) =
            ("localhost:9".parse::<Advertise>().unwrap(), ([0, 0, 0, 0], 9).into());
        assert_eq!(name.resolve(listen).await.unwrap(), ([127, 0, 0, 1], 9).into());
        let ended = name.watch(listen, ([127, 0, 0, 2], 9).into()).await;
        assert!(ended.unwrap_err().is::<Restart>());
    }
}

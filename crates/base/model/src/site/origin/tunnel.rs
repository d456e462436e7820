//! Origins that not every node connects to: those behind a tunnel, and those with `via`.

use std::net::IpAddr;

use crate::definition_name::DefinitionName;
use crate::name::Invalid;
use crate::origin::{Origin, OriginPath};
use crate::url::Host;

pub(super) const SCHEME: &str = "tunnel://";

/// The name of the tunnel that a `domain_name` stands for, if it does.
#[inline]
pub fn tunnel_name(domain_name: &str) -> Option<&str> {
    domain_name.strip_prefix(SCHEME)
}

impl Origin {
    /// The origin at `tunnel://NAME`, which may be followed by a path.
    pub(super) fn behind_tunnel(url: &str) -> Result<Origin, Invalid> {
        let rest = tunnel_name(url).unwrap_or_default().trim_end_matches('/');
        let (name, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        if name.parse::<DefinitionName>().is_err() {
            let expected = "tunnel://NAME, without a port: the connector chooses that with --to";
            return Err(Invalid::new("origin", url, expected));
        }
        let mut origin = Origin::on(&format!("{SCHEME}{name}"));
        origin.origin_path = (!path.is_empty()).then(|| OriginPath::parse(path)).transpose()?;
        Ok(origin)
    }

    /// The name of its tunnel, if it is behind one.
    #[inline]
    pub fn tunnel(&self) -> Option<&str> {
        tunnel_name(&self.domain_name)
    }

    /// Whether connections to it may lead through another node or a connector.
    #[inline]
    pub fn is_relayed(&self) -> bool {
        !self.via.is_empty() || self.tunnel().is_some()
    }

    /// Its server with its `via`, since one address may be another machine on each node. It is also
    /// its id in `origin = [...]`.
    pub fn route(&self) -> String {
        self.via.iter().fold(self.server(), |id, node| format!("{id}@{node}"))
    }

    /// Its own host name. Behind a tunnel, that is `localhost`.
    pub fn own_host(&self) -> Option<Host> {
        Host::parse(self.tunnel().map_or(self.domain_name.as_str(), |_| "localhost")).ok()
    }

    /// Whether its address means another machine on every node.
    pub fn is_loopback(&self) -> bool {
        let name = self.domain_name.trim_matches(['[', ']']);
        name == "localhost" || name.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    }
}

impl crate::node::Member {
    /// Whether the `via` of an origin names this node, or its region.
    pub fn is_among(&self, via: &[crate::name::NodeName]) -> bool {
        via.iter().any(|name| *name == self.name || name.as_str() == self.region.as_str())
    }
}

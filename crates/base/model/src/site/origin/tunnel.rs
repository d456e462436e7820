//! Origins that not every node connects to: those behind a tunnel, a node's folder or socket, and
//! those with `via`.

use std::net::IpAddr;

use crate::definition_name::DefinitionName;
use crate::name::Invalid;
use crate::origin::{Origin, OriginPath};
use crate::url::Host;

pub(super) const SCHEME: &str = "tunnel://";

pub(super) const LOCAL_SCHEME: &str = "local://";

/// The site whose folder or socket a `domain_name` stands for, if it does. Only a node's own settings
/// say where that is.
#[inline]
pub fn local_name(domain_name: &str) -> Option<&str> {
    domain_name.strip_prefix(LOCAL_SCHEME)
}

/// The name of the tunnel that a `domain_name` stands for, if it does.
#[inline]
pub fn tunnel_name(domain_name: &str) -> Option<&str> {
    domain_name.strip_prefix(SCHEME)
}

impl Origin {
    /// The origin at `tunnel://NAME` or `local://SITE`, which may be followed by a path.
    pub(super) fn named(url: &str) -> Result<Origin, Invalid> {
        let (scheme, rest) = url.trim_end_matches('/').split_once("://").unwrap_or_default();
        let (name, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        if name.parse::<DefinitionName>().is_err() {
            let expected = match local_name(url) {
                Some(_) => "local://SITE, with the name of the site",
                None => "tunnel://NAME, without a port: the connector chooses that with --to",
            };
            return Err(Invalid::new("origin", url, expected));
        }
        let mut origin = Origin::on(&format!("{scheme}://{name}"));
        origin.origin_path = (!path.is_empty()).then(|| OriginPath::parse(path)).transpose()?;
        Ok(origin)
    }

    /// The name of its tunnel, if it is behind one.
    #[inline]
    pub fn tunnel(&self) -> Option<&str> {
        tunnel_name(&self.domain_name)
    }

    /// The site whose folder or socket it is, if it is one.
    #[inline]
    pub fn local(&self) -> Option<&str> {
        local_name(&self.domain_name)
    }

    /// Whether its `domain_name` is a host.
    pub fn has_address(&self) -> bool {
        self.tunnel().or(self.local()).is_none()
    }

    /// Whether connections to it may lead through another node or a connector.
    #[inline]
    pub fn is_relayed(&self) -> bool {
        !self.via.is_empty() || !self.has_address()
    }

    /// Its server with its `via`, since one address may be another machine on each node. It is also
    /// its id in `origin = [...]`.
    pub fn route(&self) -> String {
        self.via.iter().fold(self.server(), |route, node| route + "@" + node.as_str())
    }

    /// Its own host name. Without an address, that is `localhost`.
    pub fn own_host(&self) -> Option<Host> {
        Host::parse(if self.has_address() { &self.domain_name } else { "localhost" }).ok()
    }

    /// Whether its address means another machine on every node.
    pub fn is_loopback(&self) -> bool {
        let name = self.domain_name.trim_matches(['[', ']']);
        name == "localhost"
            || name.ends_with(".localhost")
            || self.local().is_some()
            || name
                .parse::<IpAddr>()
                .is_ok_and(|it| it.to_canonical().is_loopback() || it.is_unspecified())
    }
}

impl crate::node::Member {
    /// Whether the `via` of an origin names this node, or its region.
    pub fn is_among(&self, via: &[crate::name::NodeName]) -> bool {
        via.iter().any(|name| *name == self.name || name.as_str() == self.region.as_str())
    }
}

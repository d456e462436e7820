//! Where connections to an origin lead, and what they are for.

use model::origin::OriginHttpVersion;
use model::{NodeName, Origin};
use wire::origins::Endpoint;

/// What a lane's connections are for. Each kind is counted apart: WebSockets stay open for long, and
/// must not keep fetches waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// One request after another.
    Fetches,
    /// The same for the target of a redirect, which is not shown the node's certificate.
    Redirects,
    /// One WebSocket each, so that none is ever idle.
    WebSockets,
}

/// Where the connections of a lane lead, and what is spoken there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Destination {
    /// The origin's `domain_name`.
    pub(crate) name: String,
    pub(crate) port: u16,
    pub(crate) via: Vec<NodeName>,
    pub(crate) tls: bool,
    pub(crate) version: OriginHttpVersion,
    /// The authorities in the origin's settings, if it uses TLS.
    pub(crate) roots: Option<String>,
    /// Whether it gets no client certificate.
    pub(crate) is_anonymous: bool,
}

impl Destination {
    pub(crate) fn of(origin: &Origin, tls: bool, purpose: Purpose) -> Destination {
        Destination {
            name: origin.domain_name.clone(),
            port: Destination::port(origin, tls),
            via: origin.via.clone(),
            tls,
            version: Destination::version(origin, purpose),
            roots: origin.roots.clone().filter(|_| tls),
            is_anonymous: purpose == Purpose::Redirects,
        }
    }

    pub(crate) fn endpoint(&self) -> Endpoint {
        Endpoint { domain_name: self.name.clone(), port: self.port, via: self.via.clone() }
    }

    pub(crate) fn is_tunnel(&self) -> bool {
        model::origin::tunnel_name(&self.name).is_some()
    }

    pub(crate) fn has_address(&self) -> bool {
        !self.is_tunnel() && model::origin::local_name(&self.name).is_none()
    }

    pub(crate) fn port(origin: &Origin, tls: bool) -> u16 {
        if tls { origin.https_port } else { origin.http_port }
    }

    /// WebSockets are asked for with HTTP/1.1, which every server of them supports.
    pub(crate) fn version(origin: &Origin, purpose: Purpose) -> OriginHttpVersion {
        match purpose {
            Purpose::Fetches | Purpose::Redirects => origin.http_version,
            Purpose::WebSockets => OriginHttpVersion::Http1,
        }
    }
}

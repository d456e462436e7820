//! Origins: the servers that content comes from, with their timeouts and limits.

use std::net::Ipv4Addr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::bounds;
use crate::name::{Invalid, NodeName};
use crate::url::{Authority, Host, Url};

mod server;
mod protocol;
mod host_header;
mod path;
mod header;
mod health_check;
mod access;
mod shield;
mod group;
mod reading;
mod streams;
mod tunnel;

pub use access::{AccessKind, Credentials, OriginAccess, Plus};
pub use group::{Balance, FAILOVER_CODES, OriginGroup, Prefer};
pub use header::{OriginHeader, SecretValue};
pub use health_check::HealthCheck;
pub use host_header::HostHeader;
pub use path::OriginPath;
pub use protocol::{OriginHttpVersion, OriginProtocolPolicy};
pub use server::{Server, is_public};
pub use shield::ShieldChoice;
pub use streams::is_event_stream;
pub use tunnel::{local_name, tunnel_name};

pub(crate) use reading::list_or_url;

/// The id of an origin without one. Behaviors use it unless they name another.
pub const ORIGIN_ID: &str = "origin";

/// The default of `response_timeout_seconds`, as with Cloudflare. Long polls often last 60 s.
pub const RESPONSE_TIMEOUT_SECONDS: u32 = 100;
/// What it is in the sites that earlier releases wrote: those before 0.4, and 0.4.
pub const EARLIER_RESPONSE_TIMEOUTS_SECONDS: [u32; 2] = [30, 60];

/// One origin server of a distribution, with CloudFront's names and most of its defaults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Origin {
    /// The id that behaviors refer to it by.
    #[serde(default = "origin_id")]
    #[cfg_attr(feature = "schema", schema(default = origin_id))]
    pub id: String,
    /// Host name, IP address, or `tunnel://NAME`. A port after it is moved to `http_port` or
    /// `https_port`.
    pub domain_name: String,
    /// The nodes and regions that connect to it; all other nodes reach it through them. By default,
    /// every node connects to it. In a file, a loopback origin stays on its machine, and `*` is every node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<String>, max_items = 16))]
    pub via: Vec<NodeName>,
    /// TCP port for HTTP.
    #[serde(default = "http_port", deserialize_with = "reading::port")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::Port, default = http_port))]
    pub http_port: u16,
    /// TCP port for HTTPS.
    #[serde(default = "https_port", skip_serializing_if = "is_https_port")]
    #[serde(deserialize_with = "bounds::Port::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::Port, default = https_port))]
    pub https_port: u16,
    /// Whether the origin is reached with TLS. `match-viewer` uses the viewer's scheme. In a site
    /// file, the default with `access` and without `http_port` is `https-only`.
    #[serde(default, skip_serializing_if = "OriginProtocolPolicy::is_default")]
    #[cfg_attr(feature = "schema", schema(default = "http-only"))]
    pub protocol_policy: OriginProtocolPolicy,
    /// The HTTP version for requests to the origin. gRPC needs `http2`.
    #[serde(default, skip_serializing_if = "OriginHttpVersion::is_default")]
    #[cfg_attr(feature = "schema", schema(default = "http1.1"))]
    pub http_version: OriginHttpVersion,
    /// CA certificates in PEM to trust in addition to the system's. In a site file, `ca_file` names
    /// a file with them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub roots: Option<String>,
    /// A prefix for the path of every request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin_path: Option<OriginPath>,
    /// Whether a `Location` that leads to the origin is rewritten to the viewer's URL: without
    /// `origin_path`, and without the origin's own name and port. In a `[[site]]` without
    /// `aliases_share_cache`, the default is `true`.
    #[serde(default, skip_serializing_if = "is_not")]
    pub rewrite_location: bool,
    /// The hosts to which redirects of `GET` and `HEAD` are followed, such as `*.s3.amazonaws.com`
    /// or `minio:9000`. A host without a port stands for all its ports.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<String>, max_items = 32))]
    pub follow_redirects: Vec<Authority>,
    /// The `Host` header for the origin: `viewer` (the default), `origin`, or a name with an
    /// optional port. `host_header` means the same.
    #[serde(default, alias = "host_header")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub host: Option<HostHeader>,
    /// The name for SNI and for checking the certificate, if it is not the `Host`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub sni: Option<Host>,
    /// Headers that are added to every request. They replace the viewer's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(max_items = 30))]
    pub custom_headers: Vec<OriginHeader>,
    /// Signs requests to the origin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access: Option<OriginAccess>,
    /// An active health check. By default, there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_check: Option<HealthCheck>,
    /// The shields that fetch from it for the whole mesh: a region, `auto`, `*` for all, or `off`.
    /// By default, those nearest to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<String>))]
    pub shield: Option<ShieldChoice>,
    /// Whether each edge sends passes and writes itself, also where a shield would be faster.
    #[serde(default, skip_serializing_if = "is_not")]
    pub direct: bool,
    /// Connection attempts for a request that can be retried.
    #[serde(default = "connection_attempts", skip_serializing_if = "are_usual_attempts")]
    #[serde(deserialize_with = "bounds::ConnectionAttempts::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::ConnectionAttempts))]
    #[cfg_attr(feature = "schema", schema(default = connection_attempts))]
    pub connection_attempts: u32,
    /// Timeout for connecting, including the TLS handshake.
    #[serde(default = "connection_timeout")]
    #[serde(deserialize_with = "bounds::ConnectionTimeout::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::ConnectionTimeout))]
    #[cfg_attr(feature = "schema", schema(default = connection_timeout))]
    pub connection_timeout_seconds: u32,
    /// Timeout for the first byte of a response, and between two bytes.
    #[serde(default = "response_timeout")]
    #[serde(deserialize_with = "bounds::OriginTimeout::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::OriginTimeout))]
    #[cfg_attr(feature = "schema", schema(default = response_timeout))]
    pub response_timeout_seconds: u32,
    /// Idle timeout for event streams (`text/event-stream`). The default is an hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "bounds::IdleTimeout::read_optional")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<bounds::IdleTimeout>))]
    pub stream_idle_timeout_seconds: Option<u32>,
    /// Replaces `response_timeout_seconds` for viewers' requests, for an origin with long polls.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "bounds::IdleTimeout::read_optional")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<bounds::IdleTimeout>))]
    pub long_poll_timeout_seconds: Option<u32>,
    /// Timeout for the whole response. By default, there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "bounds::CompletionTimeout::read_optional")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<bounds::CompletionTimeout>))]
    pub response_completion_timeout_seconds: Option<u32>,
    /// How long an idle connection is kept open.
    #[serde(default = "keepalive_timeout")]
    #[serde(deserialize_with = "bounds::OriginTimeout::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::OriginTimeout))]
    #[cfg_attr(feature = "schema", schema(default = keepalive_timeout))]
    pub keepalive_timeout_seconds: u32,
    /// Open connections from each node. Any other value than the default also limits WebSockets.
    #[serde(default = "connections_max")]
    #[serde(deserialize_with = "bounds::OriginConnections::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::OriginConnections))]
    #[cfg_attr(feature = "schema", schema(default = connections_max))]
    pub connections_max: u32,
    /// Whether a request is sent a second time if it takes longer than the origin's p95, and at
    /// least a second. That costs at most 20 % more requests.
    #[serde(default, skip_serializing_if = "is_not")]
    pub hedge: bool,
    /// Concurrent requests from the whole mesh. By default, there is no fixed limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "bounds::OriginRequests::read_optional")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<bounds::OriginRequests>))]
    pub requests_max: Option<u32>,
    /// Whether cache misses are limited while the origin's latency shows that it is overloaded.
    #[serde(default = "is_adaptive", skip_serializing_if = "Clone::clone")]
    #[cfg_attr(feature = "schema", schema(default = is_adaptive))]
    pub adaptive_concurrency: bool,
    /// In a pool: its share of requests, relative to the other members. The default is 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "bounds::Weight::read_optional")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<bounds::Weight>))]
    pub weight: Option<u32>,
    /// In a pool: whether it only gets requests while all other members fail.
    #[serde(default, skip_serializing_if = "is_not")]
    pub backup: bool,
    /// In a pool: whether it only gets the requests of viewers whose cookie names it.
    #[serde(default, skip_serializing_if = "is_not")]
    pub drain: bool,
}

impl Origin {
    /// The origin at a URL such as `http://127.0.0.1:3000`, with all defaults. One with HTTPS and a
    /// name gets that name as its `Host`: its certificate is for it. A path is its `origin_path`.
    pub fn at(url: &str) -> Result<Origin, Invalid> {
        let refuse = |expected| Invalid::new("origin", url, expected);
        if !url.contains("://") {
            return Err(refuse("a URL such as http://127.0.0.1:3000"));
        } else if url.starts_with(tunnel::SCHEME) || url.starts_with(tunnel::LOCAL_SCHEME) {
            return Origin::named(url);
        }
        let Url { is_https, authority: Authority { host, port }, path, .. } = Url::parse(url)?;
        let protocol_policy = match is_https {
            Some(true) => OriginProtocolPolicy::HttpsOnly,
            Some(false) | None => OriginProtocolPolicy::HttpOnly,
        };
        if path.query().is_some() {
            return Err(refuse("no query: the origin gets the queries that viewers send"));
        } else if host.as_str().contains('*') {
            return Err(refuse("a host name or address, without a *"));
        } else if port == Some(0) {
            return Err(refuse("a port from 1 to 65535"));
        }
        let mut origin = Origin::on(host.as_str());
        let below = Some(path.as_str().trim_end_matches('/')).filter(|below| !below.is_empty());
        origin.origin_path = below.map(OriginPath::parse).transpose()?;
        origin.protocol_policy = protocol_policy;
        match protocol_policy {
            OriginProtocolPolicy::HttpsOnly => {
                origin.https_port = port.unwrap_or(https_port());
                origin.host = has_public_name(&host).then_some(HostHeader::Origin);
            }
            OriginProtocolPolicy::HttpOnly | OriginProtocolPolicy::MatchViewer => {
                origin.http_port = port.unwrap_or(http_port());
            }
        }
        Ok(origin)
    }

    /// The same for what people type: without a scheme, only port 443 means HTTPS, and a port alone
    /// is one of this machine.
    pub fn from_input(given: &str) -> Result<Origin, Invalid> {
        if given.starts_with(['.', '/']) {
            let expected = "a URL, or local://SITE for a folder that `shoal serve --origin` or a \
                node's [local_origins] names";
            return Err(Invalid::new("origin", given, expected));
        }
        let port = given.trim_start_matches(':');
        let url = match crate::url::split(given) {
            _ if given.contains("://") || given.is_empty() => return Origin::at(given),
            _ if port.parse::<u16>().is_ok() => format!("http://127.0.0.1:{port}"),
            (_, authority, _) if authority.ends_with(":443") => format!("https://{given}"),
            _ => format!("http://{given}"),
        };
        Origin::at(&url)
    }

    /// The origin with this host name or address, with all defaults.
    fn on(host: &str) -> Origin {
        Origin {
            id: origin_id(),
            domain_name: host.to_owned(),
            via: Vec::new(),
            http_port: http_port(),
            https_port: https_port(),
            protocol_policy: OriginProtocolPolicy::default(),
            http_version: OriginHttpVersion::default(),
            roots: None,
            origin_path: None,
            rewrite_location: false,
            follow_redirects: Vec::new(),
            host: None,
            sni: None,
            custom_headers: Vec::new(),
            access: None,
            health_check: None,
            shield: None,
            direct: false,
            connection_attempts: connection_attempts(),
            connection_timeout_seconds: connection_timeout(),
            response_timeout_seconds: response_timeout(),
            stream_idle_timeout_seconds: None,
            long_poll_timeout_seconds: None,
            response_completion_timeout_seconds: None,
            keepalive_timeout_seconds: keepalive_timeout(),
            connections_max: connections_max(),
            hedge: false,
            requests_max: None,
            adaptive_concurrency: is_adaptive(),
            weight: None,
            backup: false,
            drain: false,
        }
    }

    /// The `Host` that it gets for a request to `asked`.
    pub fn host_for(&self, asked: &Authority) -> Authority {
        match &self.host {
            None | Some(HostHeader::Viewer) => asked.clone(),
            Some(HostHeader::Named(host)) => host.clone(),
            Some(HostHeader::Origin) => {
                self.own_host().map_or_else(|| asked.clone(), Authority::from)
            }
        }
    }

    /// Its server: the name and one port, even if it is reached with and without TLS. Limits and
    /// the choice of shields are per server.
    pub fn server(&self) -> String {
        if !self.has_address() {
            return self.domain_name.clone();
        }
        let port = if self.uses_tls(false) { self.https_port } else { self.http_port };
        [self.domain_name.as_str(), ":", itoa::Buffer::new().format(port)].concat()
    }

    /// The name that its certificate must have, for a request with this `host`. S3's certificates do
    /// not cover buckets with dots in their names, so for those it is the name of S3's endpoint.
    pub fn tls_name(&self, host: &Host) -> Host {
        let endpoint = || {
            let name = host.as_str();
            let is_aws = name.ends_with(".amazonaws.com") || name.ends_with(".amazonaws.com.cn");
            let start = is_aws.then(|| name.rfind(".s3.").max(name.rfind(".s3-")))??;
            name[..start].contains('.').then(|| Host::parse(&name[start + 1..]).ok())?
        };
        self.sni.clone().or_else(endpoint).unwrap_or_else(|| host.clone())
    }

    /// Whether it is reached with TLS for a viewer who used TLS, or did not.
    pub fn uses_tls(&self, viewer_did: bool) -> bool {
        match self.protocol_policy {
            OriginProtocolPolicy::HttpOnly => false,
            OriginProtocolPolicy::HttpsOnly => true,
            OriginProtocolPolicy::MatchViewer => viewer_did,
        }
    }

    /// The limit for WebSockets from each node, if the node's own is not the only one. Stored
    /// origins have the default written out, so it cannot be told from an equal choice.
    pub fn websockets_max(&self) -> Option<u32> {
        Some(self.connections_max).filter(|max| *max != connections_max())
    }

    /// Time allowed to establish a connection.
    pub fn connection_timeout(&self) -> Duration {
        Duration::from_secs(self.connection_timeout_seconds.into())
    }

    /// Time allowed to the first byte, and between bytes, except for event streams.
    pub fn response_timeout(&self) -> Duration {
        let seconds = self.long_poll_timeout_seconds.unwrap_or(self.response_timeout_seconds);
        Duration::from_secs(seconds.into())
    }

    /// Time allowed to the last byte.
    pub fn completion_timeout(&self) -> Option<Duration> {
        self.response_completion_timeout_seconds.map(|seconds| Duration::from_secs(seconds.into()))
    }

    /// Time an idle connection is kept.
    pub fn keepalive_timeout(&self) -> Duration {
        Duration::from_secs(self.keepalive_timeout_seconds.into())
    }
}

/// Whether `host` is a name that others know, too.
fn has_public_name(host: &Host) -> bool {
    let name = host.as_str();
    !name.starts_with('[') && name.parse::<Ipv4Addr>().is_err() && name != "localhost"
}

pub(crate) fn origin_id() -> String {
    ORIGIN_ID.to_owned()
}
fn http_port() -> u16 {
    80
}
fn https_port() -> u16 {
    443
}
fn is_https_port(port: &u16) -> bool {
    *port == https_port()
}
fn is_adaptive() -> bool {
    true
}

fn is_not(choice: &bool) -> bool {
    !choice
}
fn connection_attempts() -> u32 {
    2
}
fn are_usual_attempts(attempts: &u32) -> bool {
    *attempts == connection_attempts()
}
fn connection_timeout() -> u32 {
    10
}
fn response_timeout() -> u32 {
    RESPONSE_TIMEOUT_SECONDS
}
fn keepalive_timeout() -> u32 {
    5
}
fn connections_max() -> u32 {
    1_024
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_says_where_an_origin_is() {
        for (url, expect) in [
            ("http://127.0.0.1:3000", ("127.0.0.1", 3000)),
            ("http://app", ("app", 80)),
            ("HTTP://App.Example:/", ("app.example", 80)),
            ("http://[::1]:8080/", ("[::1]", 8080)),
            ("http://[::1]", ("[::1]", 80)),
        ] {
            let origin = Origin::at(url).unwrap();
            assert_eq!((origin.domain_name.as_str(), origin.http_port), expect, "{url}");
        }
        for (url, expect) in [("https://app", 443), ("HTTPS://app:8443/", 8443)] {
            let origin = Origin::at(url).unwrap();
            assert_eq!((origin.http_port, origin.https_port), (80, expect), "{url}");
            assert!(origin.uses_tls(false), "{url}");
        }
    }

    #[test]
    fn an_origin_with_a_certificate_is_asked_for_the_name_in_it() {
        let asked = Authority::parse("shop.example").unwrap();
        for (url, expect) in [
            ("https://www.example.org", "www.example.org"),
            ("https://127.0.0.1:8443", "shop.example"),
            ("https://[::1]", "shop.example"),
            ("https://localhost", "shop.example"),
            ("http://www.example.org", "shop.example"),
        ] {
            assert_eq!(Origin::at(url).unwrap().host_for(&asked).to_string(), expect, "{url}");
        }
    }

    #[test]
    fn bucket_with_dots_is_verified_as_its_endpoint() {
        for (host, name) in [
            ("www.a.example.s3.eu-west-1.amazonaws.com", "s3.eu-west-1.amazonaws.com"),
            ("a.s3.b.s3-us-west-2.amazonaws.com", "s3-us-west-2.amazonaws.com"),
            ("shop.s3.amazonaws.com", "shop.s3.amazonaws.com"),
            ("a.b.s3.example", "a.b.s3.example"),
        ] {
            assert_eq!(Origin::on(host).tls_name(&Host::parse(host).unwrap()).as_str(), name);
        }
    }

    #[test]
    fn address_stands_for_its_url() {
        for (given, url) in [
            ("localhost:3000", "http://localhost:3000"),
            (":3000", "http://127.0.0.1:3000"),
            ("app.example:443/blog", "https://app.example/blog"),
        ] {
            assert_eq!(Origin::from_input(given).unwrap(), Origin::at(url).unwrap());
        }
    }

    #[test]
    fn what_an_origin_cannot_be_is_refused_with_the_reason() {
        for (url, expect) in [
            ("", "such as http://127.0.0.1:3000"),
            ("localhost:3000", "such as http://127.0.0.1:3000"),
            ("ftp://app.example", "the scheme http or https"),
            ("http://", "a URL with a host"),
            ("http://::1", "a host name"),
            ("http://*.example", "a host name"),
            ("http://me:secret@app", "no user name or password"),
            ("http://app:65536", "a host name"),
            ("http://app:0", "a port from 1 to 65535"),
            ("http://app?a=1", "no query"),
        ] {
            let refusal = Origin::at(url).unwrap_err().to_string();
            assert!(refusal.contains(expect), "{url}: {refusal}");
        }
    }
}

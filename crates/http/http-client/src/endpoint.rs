//! An outside service that a node calls through its client for origins: a stream, a collector of
//! traces, a webhook or a DNS provider.

use std::fmt;
use std::time::SystemTime;

use anyhow::ensure;
use bytes::Bytes;
use futures_util::StreamExt;
use http::uri::PathAndQuery;
use http::{HeaderMap, Method, StatusCode};
use model::{Host, Invalid, Origin, Party};
use ports::{Body, Chunk, OriginRequest, Origins};

const RESPONSE_BYTES_MAX: usize = 1024 * 1024;

/// The URL of a service.
#[derive(Clone, Debug)]
pub struct Endpoint {
    /// Its server.
    pub origin: Origin,
    /// The `Host` of requests.
    pub host: Host,
    /// Its path, at least `/`.
    pub path: String,
}

/// What a service answered.
pub struct Response {
    /// Its status.
    pub status: StatusCode,
    /// Its headers.
    pub headers: HeaderMap,
    /// Its body.
    pub body: Vec<u8>,
}

impl Endpoint {
    /// Parses an HTTP or HTTPS URL without a query.
    pub fn parse(url: &str) -> anyhow::Result<Endpoint> {
        let (_, _, path) = model::url::split(url);
        let server = &url[..url.len() - path.len()];
        // `server` may end within a password.
        let origin = Origin::at(server).map_err(|it| Invalid::new(it.what, url, it.expected))?;
        let path = if path.is_empty() { "/" } else { path };
        ensure!(
            !path.contains(['?', '#']) && path.parse::<PathAndQuery>().is_ok(),
            // The URL is not quoted, since its query may have an API key.
            "expected a URL without a query, a fragment or spaces"
        );
        Ok(Endpoint { host: Host::parse(&origin.domain_name)?, origin, path: path.to_owned() })
    }

    /// Sends `body` through `origins`. Fails if no complete response arrives.
    pub async fn post(
        &self,
        origins: &dyn Origins,
        headers: HeaderMap,
        body: Bytes,
    ) -> anyhow::Result<Response> {
        self.send(origins, Method::POST, headers, body).await
    }

    /// The same with any method.
    pub async fn send(
        &self,
        origins: &dyn Origins,
        method: Method,
        headers: HeaderMap,
        body: Bytes,
    ) -> anyhow::Result<Response> {
        let request = OriginRequest {
            method,
            tls: self.origin.uses_tls(false),
            host: self.host.clone().into(),
            forwarded_host: None,
            target: self.path.clone(),
            headers: headers.into(),
            body: Body::from_bytes(body),
            websocket: None,
            interim: None,
            party: Party::NOBODY,
            site: None,
            connection: None,
        };
        let answer = origins.fetch(&self.origin, request).await?;
        let mut chunks = answer.body.into_stream();
        let mut body = Vec::new();
        while let Some(chunk) = chunks.next().await {
            if let Chunk::Data(data) = chunk? {
                ensure!(body.len() + data.len() <= RESPONSE_BYTES_MAX, "its response is too long");
                body.extend(data);
            }
        }
        Ok(Response { status: answer.status, headers: answer.headers, body })
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.origin.server(), self.path)
    }
}

/// The time for signatures and timestamps.
#[expect(clippy::disallowed_methods, reason = "outside services compare with their own clocks")]
pub fn wall_clock() -> SystemTime {
    SystemTime::now()
}

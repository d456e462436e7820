//! An outside service that a node posts batches to: a stream, or a collector of traces.

use std::fmt;
use std::time::{Duration, SystemTime};

use anyhow::ensure;
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use http::uri::PathAndQuery;
use http::{HeaderMap, Method, StatusCode};
use model::{Host, Invalid, Origin, Party};
use ports::{Body, Chunk, OriginRequest, Origins};
use tokio::sync::mpsc::Receiver;
use tokio::time::{Instant, timeout_at};

const RESPONSE_BYTES_MAX: usize = 1024 * 1024;

/// The URL of a service.
#[derive(Clone, Debug)]
pub struct Endpoint {
    pub(crate) origin: Origin,
    pub(crate) host: Host,
    /// Its path, at least `/`.
    pub path: String,
}

/// What a service answered.
pub(crate) struct Response {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Vec<u8>,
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
    pub(crate) async fn post(
        &self,
        origins: &dyn Origins,
        headers: HeaderMap,
        body: Bytes,
    ) -> anyhow::Result<Response> {
        self.send(origins, Method::POST, headers, body).await
    }

    /// The same with any method.
    pub(crate) async fn send(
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

#[expect(clippy::disallowed_methods, reason = "outside services compare with their own clocks")]
pub(crate) fn wall_clock() -> SystemTime {
    SystemTime::now()
}

/// The items of `queue` in batches. One is complete with `items_max` items, or when its first has
/// waited for `linger`.
pub(crate) fn batches<T>(
    queue: Receiver<T>,
    items_max: usize,
    linger: Duration,
) -> impl Stream<Item = Vec<T>> {
    stream::unfold(queue, move |mut queue| async move {
        let mut batch = vec![queue.recv().await?];
        let until = Instant::now() + linger;
        while batch.len() < items_max {
            let Ok(Some(next)) = timeout_at(until, queue.recv()).await else { break };
            batch.push(next);
        }
        Some((batch, queue))
    })
}

#[cfg(test)]
pub(crate) mod testing {
    use futures_util::FutureExt;
    use futures_util::future::BoxFuture;
    use ports::{OriginAnswer, OriginError};
    use tokio::sync::{mpsc, oneshot};

    use super::*;

    /// A service whose requests the test answers. It opens no socket.
    pub(crate) struct Service(mpsc::UnboundedSender<Call>);

    pub(crate) struct Call {
        pub(crate) request: OriginRequest,
        response: oneshot::Sender<OriginAnswer>,
    }

    pub(crate) fn service() -> (std::sync::Arc<Service>, mpsc::UnboundedReceiver<Call>) {
        let (calls, received) = mpsc::unbounded_channel();
        (Service(calls).into(), received)
    }

    impl Call {
        pub(crate) fn answer(self, status: u16, headers: HeaderMap, body: &'static str) {
            let (status, chunk) = (status.try_into().unwrap(), Ok(Chunk::Data(body.into())));
            let body = Body::Stream { stream: Box::pin(stream::iter([chunk])), bytes: None };
            drop(self.response.send(OriginAnswer { status, headers, body }));
        }
    }

    impl Origins for Service {
        fn fetch(
            &self,
            _: &Origin,
            request: OriginRequest,
        ) -> BoxFuture<'static, Result<OriginAnswer, OriginError>> {
            let (response, answered) = oneshot::channel();
            drop(self.0.send(Call { request, response }));
            answered
                .map(|answer| answer.map_err(|_| OriginError::Unusable("closed".into())))
                .boxed()
        }
    }
}

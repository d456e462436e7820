//! The settings shared by all connections of one listener: limits, the handler of requests, trusted
//! proxies, and the tasks.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Once};
use std::time::Duration;

use futures_util::future::Either;
use http::StatusCode;
use model::{Host, Prefix, Subscriber, Viewer};
use policy::TlsTerms;
use tokio::task::AbortHandle;
use tokio::time;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::caller::Caller;
use crate::limits::Limits;
use crate::places::waiting::{self, ResponseFuture};
use crate::refusal::Refusal;
use crate::shutdown::Shutdown;
use crate::{going_away, target};

/// How viewers' connections are treated.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// The limits. `connections` keeps the value that it had at the start.
    pub limits: Limits,
    /// The proxies whose `X-Forwarded-For` and `X-Forwarded-Proto` are trusted.
    pub trusted_proxies: Arc<[Prefix]>,
    /// Whether their `X-Forwarded-Host` is trusted too. Most proxies pass the viewer's on.
    pub trusts_forwarded_host: bool,
    /// Whether these proxies must begin each connection with a header of the PROXY protocol.
    pub proxy_protocol: bool,
}

impl From<Limits> for Settings {
    fn from(limits: Limits) -> Settings {
        Settings { limits, ..Settings::default() }
    }
}

/// Handles viewers' requests. There is always a response; an error is a status with a message.
pub trait Visit: Send + Sync {
    /// Answers `request`. The future is dropped when the viewer leaves.
    fn visit(&self, request: serve::Request) -> edge::ResponseFuture;

    /// The terms of TLS connections for `host`; none if it is not served over TLS.
    fn tls_terms(&self, _host: &Host) -> Option<TlsTerms> {
        None
    }

    /// The proof for a certificate authority that wants to know whether `host` is ours (RFC 8737).
    fn tls_challenge(&self, _host: &Host) -> Option<[u8; 32]> {
        None
    }
}

impl Visit for Arc<edge::Edge> {
    fn visit(&self, request: serve::Request) -> edge::ResponseFuture {
        edge::handle(self, request)
    }

    fn tls_terms(&self, host: &Host) -> Option<TlsTerms> {
        edge::tls_terms(&self.world, host)
    }

    fn tls_challenge(&self, host: &Host) -> Option<[u8; 32]> {
        edge::tls_challenge(&self.world, host)
    }
}

/// The settings that all connections of a listener share.
pub(crate) struct Terms {
    pub(crate) visit: Arc<dyn Visit>,
    pub(crate) limits: Limits,
    /// The proxies whose `X-Forwarded-*` fields are trusted.
    pub(crate) proxies: Arc<[Prefix]>,
    pub(crate) trusts_forwarded_host: bool,
    /// Whether these proxies begin every connection with a PROXY header, and whether one has been
    /// reported that does not.
    pub(crate) proxy_header: Option<Once>,
    pub(crate) shutdown: Shutdown,
    pub(crate) tasks: Tasks,
}

impl Terms {
    /// Whose connections are counted together with one from `address`; none for a proxy.
    pub(crate) fn subscriber(&self, address: IpAddr) -> Option<Subscriber> {
        (!self.is_proxy(address)).then(|| Viewer::at(address).subscriber())
    }

    pub(crate) fn expects_proxy_header(&self, address: IpAddr) -> bool {
        self.proxy_header.is_some() && self.is_proxy(address)
    }

    /// Reports the first proxy without a valid PROXY header.
    pub(crate) fn complain_about_proxy(&self, proxy: SocketAddr) {
        let complain = || {
            tracing::warn!(
                %proxy,
                "this trusted proxy does not begin its connections with a PROXY header, so they \
                 are closed: make it send one, or remove http.proxy_protocol"
            );
        };
        if let Some(reported) = &self.proxy_header {
            reported.call_once(complain);
        }
    }

    /// The response to `request`. A WebSocket ends when the node stops: only then does its viewer
    /// open another one, through another node.
    pub(crate) fn answer(
        &self,
        caller: &Caller,
        mut request: serve::Request,
    ) -> Result<ResponseFuture, Refusal> {
        self.name_viewer(&mut request)?;
        let is_for_websocket = request.websocket.is_some();
        let host = waiting::host_of(&request);
        let visit = self.visit.visit(request);
        if !is_for_websocket {
            return Ok(ResponseFuture::new(visit, &caller.seat, host));
        }
        let stopping = self.shutdown.token();
        let visit = Box::pin(async move {
            let response = visit.await;
            match response.status {
                StatusCode::SWITCHING_PROTOCOLS => going_away::close_when(stopping, response),
                _ => response,
            }
        });
        Ok(ResponseFuture::new(Either::Right(visit), &caller.seat, host))
    }

    fn is_proxy(&self, address: IpAddr) -> bool {
        self.proxies.iter().any(|proxy| proxy.holds(address))
    }

    /// Replaces the viewer, scheme and host of `request` by those that trusted proxies state.
    fn name_viewer(&self, request: &mut serve::Request) -> Result<(), Refusal> {
        let sender = request.viewer.address();
        // A QUIC connection can be older than the setting, or move to the proxy's address.
        let is_viewers_own =
            request.version == http::Version::HTTP_3 && self.proxy_header.is_some();
        let proxies = if is_viewers_own { &[][..] } else { &self.proxies[..] };
        if self.is_proxy(sender) && !is_viewers_own {
            // The proxy connects to us under one name for all of its viewers' hosts.
            request.handshake = None;
            request.channel.is_from_proxy = true;
        }
        let arrival = policy::arrival(proxies, (sender, request.scheme), &request.headers);
        if let Some(host) = arrival.host.filter(|_| self.trusts_forwarded_host) {
            request.host = target::authority(host)?.to_owned();
        }
        (request.viewer, request.scheme) = (arrival.viewer, arrival.scheme);
        Ok(())
    }
}

/// The tasks of one listener: awaited together, aborted together.
#[derive(Clone, Default)]
pub(crate) struct Tasks {
    running: TaskTracker,
    pub(crate) abort: CancellationToken,
}

impl Tasks {
    /// For one connection: its tasks share no lock with those of others.
    pub(crate) fn of_a_connection(&self) -> Tasks {
        Tasks { running: self.running.clone(), abort: self.abort.child_token() }
    }

    pub(crate) fn execute(&self, task: impl Future<Output = ()> + Send + 'static) -> AbortHandle {
        // Boxed, since the future around it has room for it several times.
        let task = Box::pin(task);
        self.running.spawn(self.abort.clone().run_until_cancelled_owned(task)).abort_handle()
    }

    pub(crate) async fn finish(&self, patience: Duration) {
        self.running.close();
        if time::timeout(patience, self.running.wait()).await.is_err() {
            tracing::warn!(
                tasks = self.running.len(),
                "connections aborted: draining took too long"
            );
            self.abort.cancel();
            self.running.wait().await;
        }
    }
}

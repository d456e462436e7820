//! A video player, as for HLS: for each title it opens a connection, and gets the playlist and then
//! one segment after the other while its buffer has room. It checks every byte, and repeats a
//! request that fails.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Empty};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use local::Origin;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::HOST;
use super::buffer::Buffer;
use super::cache_status::{self, Answerer};
use super::plan::{Object, Schedule, Settings, Title};
use crate::dialer::Dialer;
use crate::scene::{Place, Scene};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// What all players of a run share.
pub(super) struct Shared {
    pub(super) settings: Settings,
    pub(super) start: Instant,
    /// The start of all paths. It is new in each run, so that caches are cold.
    pub(super) prefix: String,
    nodes: Vec<Place>,
    /// Counters for the progress line.
    pub(super) requests: AtomicU64,
    pub(super) errors: AtomicU64,
    pub(super) stalls: AtomicU64,
}

pub(super) struct Player {
    pub(super) shared: Arc<Shared>,
    pub(super) region: String,
    pub(super) dialer: Dialer,
    pub(super) server: SocketAddr,
}

/// One request and its result. Times count from the start of the run.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) region: String,
    pub(super) object: Object,
    pub(super) sent: Duration,
    pub(super) finished: Duration,
    pub(super) result: Result<Response, Failure>,
    /// If it started playback: the time since the title was chosen.
    pub(super) startup: Option<Duration>,
    /// For how long playback was stalled for this object.
    pub(super) stall: Option<Duration>,
}

/// A complete and correct response.
#[derive(Clone, Copy, Debug)]
pub(super) struct Response {
    pub(super) version: u64,
    pub(super) answerer: Answerer,
}

#[derive(Clone, Debug)]
pub(super) enum Failure {
    /// An error status, a timeout, or a broken connection.
    Failed(String),
    /// It seemed complete, but its bytes are not the origin's.
    Corrupt,
}

struct Connection {
    sender: SendRequest<Empty<Bytes>>,
    _driver: JoinSet<hyper::Result<()>>,
}

impl Shared {
    pub(super) fn new(scene: &Scene, settings: Settings) -> Shared {
        Shared {
            settings,
            start: Instant::now(),
            prefix: format!("/launch/{:08x}", rand::random::<u32>()),
            nodes: scene.nodes.clone(),
            requests: AtomicU64::new(0),
            errors: AtomicU64::new(0),
            stalls: AtomicU64::new(0),
        }
    }

    /// Waits until `time`, or the end of the run. Returns whether the run goes on.
    async fn wait_until(&self, time: Duration) -> bool {
        sleep_until(self.start + time.min(self.settings.duration())).await;
        !self.is_over()
    }

    fn is_over(&self) -> bool {
        self.start.elapsed() >= self.settings.duration()
    }

    fn count(&self, request: &Request) {
        self.requests.fetch_add(1, Ordering::Relaxed);
        self.errors.fetch_add(request.result.is_err().into(), Ordering::Relaxed);
        self.stalls.fetch_add(request.stall.is_some().into(), Ordering::Relaxed);
    }
}

impl Player {
    /// Plays until the end of the run, and returns all its requests.
    pub(super) async fn run(self, schedule: Schedule) -> Vec<Request> {
        let (mut requests, mut next) = (Vec::new(), schedule.arrival);
        for (title, segments) in schedule.plays {
            if !self.shared.wait_until(next).await {
                break;
            }
            next = self.play(title, segments, &mut requests).await.empty_at();
        }
        requests
    }

    /// Loads the first `segments` of a title, and returns the buffer that remains to be played.
    async fn play(&self, title: Title, segments: u32, requests: &mut Vec<Request>) -> Buffer {
        let chosen = self.shared.start.elapsed();
        let (mut buffer, mut connection) = (Buffer::default(), None);
        for object in title.objects().take(1 + segments as usize) {
            if !self.shared.wait_until(buffer.room_at()).await {
                break;
            }
            let mut request = self.request(&mut connection, object).await;
            while request.result.is_err() && !self.shared.is_over() {
                self.shared.count(&request);
                requests.push(request);
                sleep(RETRY_DELAY).await;
                request = self.request(&mut connection, object).await;
            }
            request.stall = buffer.stalled_for(request.finished);
            if request.result.is_ok() && object.segment.is_some() {
                request.startup = (!buffer.has_started()).then(|| request.finished - chosen);
                buffer = buffer.with_segment(request.finished);
            }
            self.shared.count(&request);
            requests.push(request);
        }
        buffer
    }

    async fn request(&self, connection: &mut Option<Connection>, object: Object) -> Request {
        let Shared { settings, start, prefix, nodes, .. } = &*self.shared;
        let (path, bytes) = (object.path(prefix), settings.bytes_of(object));
        let target = format!("{path}?bytes={bytes}&ranges=served");
        let sent = start.elapsed();
        let received = timeout(REQUEST_TIMEOUT, self.get(connection, &target)).await;
        let finished = start.elapsed();
        let result = match received.context("timeout").and_then(|received| received) {
            Ok((field, body)) => verify(&body, &path, bytes).map(|version| Response {
                version,
                answerer: cache_status::answerer(&field, &self.region, nodes),
            }),
            Err(error) => Err(Failure::Failed(format!("{error:#}"))),
        };
        let region = self.region.clone();
        Request { region, object, sent, finished, result, startup: None, stall: None }
    }

    /// Returns `Cache-Status` and the body. The connection is kept only after a success.
    async fn get(
        &self,
        kept: &mut Option<Connection>,
        target: &str,
    ) -> anyhow::Result<(String, Bytes)> {
        let mut connection = match kept.take().filter(|kept| !kept.sender.is_closed()) {
            Some(connection) => connection,
            None => self.connect().await.context("cannot connect")?,
        };
        connection.sender.ready().await?;
        let request = http::Request::get(target).header("host", HOST).body(Empty::new())?;
        let (head, body) = connection.sender.send_request(request).await?.into_parts();
        let fields = head.headers.get_all("cache-status").iter();
        let field = fields.filter_map(|value| value.to_str().ok()).collect::<Vec<_>>().join(", ");
        ensure!(head.status == http::StatusCode::OK, "status {} ({field})", head.status.as_u16());
        let body = body.collect().await.with_context(|| format!("incomplete body ({field})"))?;
        *kept = Some(connection);
        Ok((field, body.to_bytes()))
    }

    async fn connect(&self) -> anyhow::Result<Connection> {
        let stream = self.dialer.connect(self.server).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = handshake(TokioIo::new(stream)).await?;
        let mut driver = JoinSet::new();
        driver.spawn(connection);
        Ok(Connection { sender, _driver: driver })
    }
}

/// The version of a body, if it is exactly what the origin sends for `path`: one line, repeated.
fn verify(body: &[u8], path: &str, bytes: usize) -> Result<u64, Failure> {
    let (named, version) = Origin::read(body).ok_or(Failure::Corrupt)?;
    let line = 1 + body.iter().position(|byte| *byte == b'\n').ok_or(Failure::Corrupt)?;
    let is_intact = named == path && body.len() == bytes && body[line..] == body[..bytes - line];
    is_intact.then_some(version).ok_or(Failure::Corrupt)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_body_is_accepted() {
        let body = Origin::body("/a", 3, 100);
        assert_eq!(verify(&body, "/a", 100).ok(), Some(3));
        assert!(verify(&body, "/b", 100).is_err());
        assert!(verify(&body[..99], "/a", 100).is_err());
        for at in 0..body.len() {
            let mut damaged = body.clone();
            damaged[at] ^= 1;
            assert!(verify(&damaged, "/a", 100).is_err(), "byte {at}");
        }
    }
}

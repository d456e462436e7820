//! Downloads from an edge that count their bytes as they arrive.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use hyper::client::conn::http1::handshake;
use hyper_util::rt::TokioIo;
use terminal::output;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::dialer::Dialer;

/// The size of a video segment, and of a small object.
pub(super) const SEGMENT_BYTES: u64 = 4_000_000;
const SMALL_BYTES: u64 = 2_000;
/// A download fails if nothing arrives for this long.
const READ_TIMEOUT: Duration = Duration::from_secs(30);
/// The pause after an error, which avoids a busy loop.
const ERROR_PAUSE: Duration = Duration::from_millis(100);

/// A viewer of one host at one edge. Each request has a new connection.
#[derive(Clone)]
pub(super) struct Viewer {
    pub(super) dialer: Dialer,
    pub(super) edge: std::net::SocketAddr,
    pub(super) host: String,
}

/// Transfers that run in the background until this is dropped.
#[derive(Default)]
pub(super) struct Transfers {
    tasks: JoinSet<()>,
    bytes: Arc<AtomicU64>,
    errors: Arc<AtomicU64>,
}

/// The target of an object that no cache has.
pub(super) fn cold_target(bytes: u64) -> String {
    format!("/video/{:016x}?bytes={bytes}&ranges=served", rand::random::<u64>())
}

impl Viewer {
    /// Downloads `target`, and adds its bytes to `received`.
    pub(super) async fn download(&self, target: &str, received: &AtomicU64) -> anyhow::Result<()> {
        let mut body = self.request(target).await?;
        while let Some(bytes) = read(&mut body).await? {
            received.fetch_add(bytes, Ordering::Relaxed);
        }
        Ok(())
    }

    /// The time until the first byte of the body; the viewer then leaves.
    pub(super) async fn time_to_first_byte(&self, target: &str) -> anyhow::Result<Duration> {
        let began = Instant::now();
        read(&mut self.request(target).await?).await?;
        Ok(began.elapsed())
    }

    /// The time until the last byte of a small object that no cache has.
    pub(super) async fn small_miss(&self) -> anyhow::Result<Duration> {
        let began = Instant::now();
        self.download(&cold_target(SMALL_BYTES), &AtomicU64::new(0)).await?;
        Ok(began.elapsed())
    }

    /// Starts `viewers` that download one cold segment after the other.
    pub(super) fn stream(&self, viewers: usize) -> Transfers {
        let mut transfers = Transfers::default();
        for _ in 0..viewers {
            let (viewer, errors) = (self.clone(), Arc::clone(&transfers.errors));
            transfers.spawn(|received| async move {
                loop {
                    let target = cold_target(SEGMENT_BYTES);
                    if let Err(error) = viewer.download(&target, &received).await {
                        count(&errors, &error);
                        sleep(ERROR_PAUSE).await;
                    }
                }
            });
        }
        transfers
    }

    async fn request(&self, target: &str) -> anyhow::Result<Incoming> {
        let stream = self.dialer.connect(self.edge).await?;
        let (mut sender, driver) = handshake(TokioIo::new(stream)).await?;
        tokio::spawn(driver);
        let request = http::Request::get(target).header("host", &self.host);
        let response = sender.send_request(request.body(Empty::<Bytes>::new())?);
        let response = timeout(READ_TIMEOUT, response).await.context("no response")??;
        ensure!(response.status().is_success(), "status {}", response.status());
        Ok(response.into_body())
    }
}

async fn read(body: &mut Incoming) -> anyhow::Result<Option<u64>> {
    let frame = timeout(READ_TIMEOUT, body.frame()).await.context("the body stalled")?;
    Ok(frame.transpose()?.map(|frame| frame.data_ref().map_or(0, Bytes::len) as u64))
}

fn count(errors: &AtomicU64, error: &anyhow::Error) {
    output::note(format!("  a transfer failed: {error:#}"));
    errors.fetch_add(1, Ordering::Relaxed);
}

impl Transfers {
    /// Starts a transfer, which gets the counter for its bytes.
    pub(super) fn spawn<F>(&mut self, transfer: impl FnOnce(Arc<AtomicU64>) -> F)
    where
        F: Future<Output = anyhow::Result<()>> + Send + 'static,
    {
        let (transfer, errors) = (transfer(Arc::clone(&self.bytes)), Arc::clone(&self.errors));
        self.tasks.spawn(async move {
            if let Err(error) = transfer.await {
                count(&errors, &error);
            }
        });
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    pub(super) fn errors(&self) -> u64 {
        self.errors.load(Ordering::Relaxed)
    }

    /// The MB/s from now until all have ended, or until `limit`, when the rest is cancelled.
    pub(super) async fn finish(&mut self, limit: Duration) -> f64 {
        let began = Instant::now();
        drop(timeout(limit, async { while self.tasks.join_next().await.is_some() {} }).await);
        self.tasks.abort_all();
        super::megabytes_per_second(self.bytes(), began.elapsed())
    }
}

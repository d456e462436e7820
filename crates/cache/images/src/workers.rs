//! Starts a child process for each image.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Output, Stdio};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use model::DistributionName;
use model::image::{ImageFailure, Transform};
use model::limits::images::{QUEUE_TIMEOUT, WORKER_TIMEOUT};
use rustix::process::Signal;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::time::timeout;

use crate::queue::FairQueue;
use crate::worker;

/// Each may take `WORKER_MEMORY_BYTES`.
const WORKERS_MAX: usize = 8;
/// A worker that something else has killed is replaced once.
const ATTEMPTS: usize = 2;

/// The workers of a node: half as many as it has CPUs, and one for what no viewer waits for.
pub struct Workers {
    foreground: FairQueue,
    background: FairQueue,
}

impl Default for Workers {
    fn default() -> Workers {
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        Workers {
            foreground: FairQueue::new((cpus / 2).clamp(1, WORKERS_MAX)),
            background: FairQueue::new(1),
        }
    }
}

impl ports::ImageProcessor for Workers {
    fn transform<'a>(
        &'a self,
        site: &'a DistributionName,
        original: &'a [Bytes],
        transform: Transform,
    ) -> BoxFuture<'a, Result<Bytes, ImageFailure>> {
        let queue = if transform.is_optional() { &self.background } else { &self.foreground };
        Box::pin(async move {
            let _worker = timeout(QUEUE_TIMEOUT, queue.acquire(site))
                .await
                .map_err(|_| ImageFailure::Overload)?;
            timeout(WORKER_TIMEOUT, run_with_retry(original, transform))
                .await
                .unwrap_or(Err(ImageFailure::Overload))
        })
    }
}

async fn run_with_retry(original: &[Bytes], transform: Transform) -> Result<Bytes, ImageFailure> {
    for _ in 0..ATTEMPTS {
        match run(original, transform).await {
            Ok(output) if output.status.success() => return Ok(output.stdout.into()),
            Ok(Output { status, .. }) => match failure_of(status) {
                Some(failure) => return Err(failure),
                None => tracing::warn!(%status, "an image worker has ended early"),
            },
            Err(error) => tracing::warn!(%error, "cannot run an image worker"),
        }
    }
    Err(ImageFailure::Overload)
}

async fn run(original: &[Bytes], transform: Transform) -> io::Result<Output> {
    // This is the running program, even after an upgrade has replaced its file.
    let mut command = Command::new("/proc/self/exe");
    command.arg0("shoal").args([worker::FLAG, &transform.to_string()]).env_clear();
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true);
    // Spawning blocks until the child has been loaded.
    let mut child = tokio::task::spawn_blocking(move || command.spawn()).await??;
    let mut stdin = child.stdin.take().expect("it is piped");
    for piece in original {
        stdin.write_all(piece).await?;
    }
    drop(stdin);
    child.wait_with_output().await
}

/// What is wrong with the image, if `status` says that. A failed allocation aborts.
fn failure_of(status: ExitStatus) -> Option<ImageFailure> {
    match status.signal().and_then(Signal::from_named_raw) {
        Some(Signal::XCPU | Signal::ABORT) => Some(ImageFailure::TooLarge),
        _ => ImageFailure::ALL
            .into_iter()
            .find(|it| status.code() == Some(worker::exit_code(*it).into())),
    }
}

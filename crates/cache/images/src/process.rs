//! Runs one worker process.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Output, Stdio};

use bytes::Bytes;
use model::image::{ImageFailure, Transform};
use model::limits::images::WORKER_TIMEOUT;
use rustix::process::Signal;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::sync::OnceCell;
use tokio::time::timeout;

use crate::worker::{self, Arguments, Task};

/// A worker that something else has killed is replaced once.
const ATTEMPTS: usize = 2;

pub(crate) enum RunError {
    OutOfMemory,
    Failed(ImageFailure),
}

#[derive(Default)]
pub(crate) struct Launcher {
    /// A worker that has read no file finds that out, so no file can turn the filter off.
    has_seccomp: OnceCell<bool>,
}

impl Launcher {
    /// What a worker with `memory_bytes` prints for `original`.
    pub(crate) async fn run(
        &self,
        task: Task,
        original: &[Bytes],
        transform: Transform,
        memory_bytes: u64,
    ) -> Result<Bytes, RunError> {
        let file_bytes = original.iter().map(Bytes::len).sum();
        let arguments = Arguments { transform, task, memory_bytes, file_bytes, has_seccomp: true };
        let attempts = async {
            for _ in 0..ATTEMPTS {
                match self.run_once(arguments, original).await {
                    Ok(output) if output.status.success() => return Ok(output.stdout.into()),
                    Ok(Output { status, .. }) => match error_of(status) {
                        Some(error) => return Err(error),
                        None => tracing::warn!(%status, "an image worker has ended early"),
                    },
                    Err(error) => tracing::warn!(%error, "cannot run an image worker"),
                }
            }
            Err(RunError::Failed(ImageFailure::Overload))
        };
        timeout(WORKER_TIMEOUT, attempts)
            .await
            .unwrap_or(Err(RunError::Failed(ImageFailure::Overload)))
    }

    async fn run_once(&self, arguments: Arguments, original: &[Bytes]) -> io::Result<Output> {
        let has_seccomp = *self.has_seccomp.get_or_try_init(|| has_seccomp(arguments)).await?;
        spawn(Arguments { has_seccomp, ..arguments }, original).await
    }
}

async fn has_seccomp(arguments: Arguments) -> io::Result<bool> {
    let status =
        spawn(Arguments { task: Task::Check, file_bytes: 0, ..arguments }, &[]).await?.status;
    // systemd's own filter answers a forbidden call with SIGSYS.
    let is_refused = status.code() == Some(worker::NO_SECCOMP.into())
        || status.signal() == Some(Signal::SYS.as_raw());
    if is_refused {
        tracing::warn!(
            "image workers run without a seccomp filter, so they can reach this node's files and \
             network: allow the system call seccomp, in the kernel, the container or the systemd unit"
        );
    } else if !status.success() {
        return Err(io::Error::other(status.to_string()));
    }
    Ok(!is_refused)
}

async fn spawn(arguments: Arguments, original: &[Bytes]) -> io::Result<Output> {
    // This is the running program, even after an upgrade has replaced its file.
    let mut command = Command::new("/proc/self/exe");
    command.arg0("shoal").args(arguments.words()).env_clear();
    command.env(OsStr::from_bytes(allocator::EXACT_VARIABLE.to_bytes()), "1");
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true);
    // Spawning blocks until the child has been loaded.
    let mut child = tokio::task::spawn_blocking(move || command.spawn()).await??;
    let mut stdin = child.stdin.take().expect("it is piped");
    for piece in original {
        // If the worker has ended, its status says why.
        if stdin.write_all(piece).await.is_err() {
            break;
        }
    }
    drop(stdin);
    child.wait_with_output().await
}

/// What is wrong with the image, if `status` says that. A failed allocation aborts.
fn error_of(status: ExitStatus) -> Option<RunError> {
    match status.signal().and_then(Signal::from_named_raw) {
        Some(Signal::ABORT) => Some(RunError::OutOfMemory),
        Some(Signal::XCPU) => Some(RunError::Failed(ImageFailure::TooLarge)),
        _ => ImageFailure::ALL
            .into_iter()
            .find(|it| status.code() == Some(worker::exit_code(*it).into()))
            .map(RunError::Failed),
    }
}

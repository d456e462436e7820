//! A Python file of `apps/` as a process, which ends together with all that it has started.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::net::TcpStream;
use tokio::process::{Child, ChildStdin, Command};

use crate::cluster::stage::eventually;

/// Runs a command, and ends its process group when standard input closes: also if the tests are
/// killed, no database or browser stays behind.
const SUPERVISOR: &str = "exec 3<&0; (cat <&3; kill -KILL 0) >/dev/null & exec \"$@\" </dev/null";
/// For a whole scenario; its steps have timeouts of their own, which say more.
const TIMEOUT: Duration = Duration::from_secs(480);
/// Lines of a log in an error message.
const TAIL_LINES: usize = 80;

/// The Python that has the applications, which `tests/packages` installs.
pub(super) fn python() -> String {
    root().join("target/app-tools/bin/python").display().to_string()
}

/// A running script.
pub(super) struct Script {
    child: Child,
    group: Pid,
    log: PathBuf,
    _stdin: ChildStdin,
}

impl Script {
    /// Starts `apps/NAME.py ROLE ARGUMENTS` in `directory`, which is also its home.
    pub(super) fn start(
        name: &str,
        role: &str,
        arguments: &[String],
        directory: &Path,
    ) -> Result<Script> {
        let log = directory.join(format!("{role}.log"));
        let output = File::create(&log)?;
        let mut command = Command::new("sh");
        command.args(["-c", SUPERVISOR, "supervisor", &python(), "-B", "-u"]);
        command.arg(root().join(format!("tests/apps/{name}.py"))).arg(role).args(arguments);
        // Without the machine's proxies and settings.
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
        command.env("HOME", directory).env("TMPDIR", directory).current_dir(directory);
        command.stdin(Stdio::piped()).stdout(output.try_clone()?).stderr(output);
        let mut child = command.process_group(0).spawn().context("sh")?;
        let id = i32::try_from(child.id().context("it was not waited for yet")?)?;
        let group = Pid::from_raw(id).context("a process has an id")?;
        let _stdin = child.stdin.take().context("a pipe was asked for")?;
        Ok(Script { child, group, log, _stdin })
    }

    /// Waits until it accepts connections.
    pub(super) async fn listens_on(&mut self, address: SocketAddr) -> Result<()> {
        let listens = eventually("the application listens", async || {
            Ok(TcpStream::connect(address).await.map(drop)?)
        });
        let outcome = tokio::select! {
            listens = listens => listens,
            status = self.child.wait() => Err(anyhow!("the application ended: {}", status?)),
        };
        outcome.with_context(|| self.log_tail())
    }

    /// Waits until it has ended without an error.
    pub(super) async fn succeeds(mut self) -> Result<()> {
        let status = tokio::time::timeout(TIMEOUT, self.child.wait()).await;
        let status = status.with_context(|| format!("timeout:\n{}", self.log_tail()))??;
        ensure!(status.success(), "{status}:\n{}", self.log_tail());
        Ok(())
    }

    /// The end of its output.
    pub(super) fn log_tail(&self) -> String {
        tail(&self.log)
    }
}

impl Drop for Script {
    /// Does not leave it to the supervisor, since the directory is removed next.
    fn drop(&mut self) {
        kill_process_group(self.group, Signal::KILL).ok();
    }
}

/// The last lines of a log.
pub(super) fn tail(log: &Path) -> String {
    let bytes = fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n")
}

/// The top of the repository.
pub(super) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

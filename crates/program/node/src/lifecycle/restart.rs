//! Restarts a node by replacing its process, which keeps its id, arguments, environment and
//! listening sockets. A supervisor notices nothing.
//!
//! Operators ask for that to change settings or the program. A node does it by itself when its
//! instance or address changes, since these are fixed in every part of it.

use std::ffi::OsString;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use rustix::io::{FdFlags, fcntl_dupfd_cloexec, fcntl_setfd};
use tokio::time::timeout;

use crate::config::Source;
use crate::listeners::sockets::{Socket, Sockets};
use crate::system::exit::Restart;

/// Set in the environment of a process that replaced itself.
const RESTARTED: &str = "SHOAL_RESTARTED";
/// `SD_LISTEN_FDS_START` of `sd_listen_fds(3)`.
const FIRST_FD: RawFd = 3;
/// How long the installed program may take to check the settings.
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);

/// Ends a node like an error, after which the installed program starts.
#[derive(Debug, thiserror::Error)]
#[error("the node restarts with the installed program")]
pub(crate) struct Upgrade;

/// What replaces this process once its runtime has ended.
#[derive(Debug, thiserror::Error)]
#[error("the node executes {}", program.display())]
struct Exec {
    program: OsString,
    sockets: Sockets,
}

/// Whether this process has replaced itself, and so has read its standard input before.
pub fn has_happened() -> bool {
    std::env::var_os(RESTARTED).is_some()
}

/// Adds `sockets` to an error that asks for a restart. Returns any other error as it is.
pub(crate) fn with_sockets(error: anyhow::Error, sockets: Sockets) -> anyhow::Error {
    if error.is::<Upgrade>() {
        return Exec { program: installed(), sockets }.into();
    }
    if !error.is::<Restart>() {
        return error;
    }
    let program = std::env::current_exe().ok().filter(|program| program.exists());
    // An upgrade may have replaced the file.
    let program = program.unwrap_or_else(|| PathBuf::from("/proc/self/exe"));
    Exec { program: program.into(), sockets }.into()
}

/// Whether a node that ended with `error` starts again.
pub fn is_asked(error: &anyhow::Error) -> bool {
    error.is::<Exec>()
}

/// Replaces this process if `error` asks for it. Returns the error to report otherwise.
pub fn if_asked(error: anyhow::Error) -> anyhow::Error {
    let Exec { program, sockets: Sockets(sockets) } = match error.downcast() {
        Ok(exec) => exec,
        Err(error) => return error,
    };
    let failure = match inheritable(&sockets) {
        Ok((first, _open_until_exec)) => {
            let names: Vec<&str> = sockets.iter().map(|socket| socket.name.as_str()).collect();
            Command::new(program)
                .arg0(installed())
                .args(std::env::args_os().skip(1))
                .env(RESTARTED, "1")
                .env("LISTEN_PID", std::process::id().to_string())
                .env("LISTEN_FDS", sockets.len().to_string())
                .env("LISTEN_FDNAMES", names.join(":"))
                .env("LISTEN_FDS_FIRST_FD", first.to_string())
                .exec()
        }
        Err(error) => error,
    };
    anyhow!(failure).context("the node could not restart itself: start it again")
}

/// Duplicates `sockets` to consecutive free numbers that stay open across `exec`, and returns the
/// first number. Not to 3 and up, as systemd does: other threads still use and close those.
fn inheritable(sockets: &[Socket]) -> std::io::Result<(RawFd, Vec<OwnedFd>)> {
    let (mut first, mut copies) = (FIRST_FD, Vec::new());
    while let Some(socket) = sockets.get(copies.len()) {
        let wanted = first + copies.len() as RawFd;
        let copy = fcntl_dupfd_cloexec(&socket.fd, wanted)?;
        match copy.as_raw_fd() {
            got if got == wanted => copies.push(copy),
            got => (first, copies) = (got, Vec::new()),
        }
    }
    copies.iter().try_for_each(|copy| fcntl_setfd(copy, FdFlags::empty()))?;
    Ok((first, copies))
}

/// Fails unless the installed program runs, and accepts the settings from `source`.
pub(crate) async fn check_installed(source: &Source) -> anyhow::Result<()> {
    let program = installed();
    let mut command = tokio::process::Command::new(&program);
    command.args(source.check_arguments()).stdin(Stdio::null()).kill_on_drop(true);
    let program = program.display();
    let output = timeout(CHECK_TIMEOUT, command.output()).await;
    let output = output.with_context(|| format!("`{program} node --check` timed out"))?;
    let output = output.with_context(|| format!("cannot run {program}"))?;
    let text = String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned();
    let reason = text.trim().trim_start_matches("error: ");
    ensure!(
        output.status.success(),
        "`{program} node --check` failed ({}): {reason}",
        output.status
    );
    Ok(())
}

/// The program as it was named at the start, so that a replaced file or symbolic link counts.
fn installed() -> OsString {
    std::env::args_os().next().unwrap_or_default()
}

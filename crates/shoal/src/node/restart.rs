//! Restarts a node by replacing its process, which keeps its id, arguments and environment.
//!
//! A node's instance and address are fixed in every part of it, so it changes them by starting
//! again. A supervisor notices nothing.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

use anyhow::anyhow;

/// Set in the environment of a process that replaced itself.
const RESTARTED: &str = "SHOAL_RESTARTED";

/// Ends a node like an error, after which the program starts again.
#[derive(Debug, thiserror::Error)]
#[error("the node restarts")]
pub(crate) struct Restart;

/// Whether this process has replaced itself, and so has read its standard input before.
pub(crate) fn has_happened() -> bool {
    std::env::var_os(RESTARTED).is_some()
}

/// Replaces this process if `error` is a [`Restart`]. Returns the error to report otherwise.
pub(crate) fn if_asked(error: anyhow::Error) -> anyhow::Error {
    if !error.is::<Restart>() {
        return error;
    }
    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_default();
    let program = std::env::current_exe().ok().filter(|program| program.exists());
    // An upgrade may have replaced the file.
    let program = program.unwrap_or_else(|| PathBuf::from("/proc/self/exe"));
    let failure = Command::new(program).arg0(name).args(arguments).env(RESTARTED, "1").exec();
    anyhow!(failure).context("the node could not restart itself: start it again")
}

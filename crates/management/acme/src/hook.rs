//! The DNS hook: a program of the operator that adds and removes the records by which the authority
//! finds out that a name is ours (DNS-01).
//!
//! It gets three arguments: `add` or `remove`, the name of the TXT record, and its value. When it
//! ends with status 0, the record must be visible to everybody.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use model::Host;
use model::limits::orders::DNS_HOOK;
use tokio::process::Command;
use tokio::time::timeout;

/// Characters of the program's last line of output that an error quotes.
const LINE_CHARS_MAX: usize = 200;

/// Why a record was not changed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HookError {
    #[error("cannot run the DNS hook {program}: {source}", program = .program.display())]
    Start { program: PathBuf, source: std::io::Error },
    #[error("the DNS hook timed out after {} s", DNS_HOOK.as_secs())]
    Slow,
    #[error("the DNS hook failed with {status}: {line}")]
    Failed { status: std::process::ExitStatus, line: String },
}

/// What happens to a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Add,
    Remove,
}

/// Runs `program` for the record that proves `host`. It is killed when the future is dropped.
pub(crate) async fn run(
    program: &Path,
    action: Action,
    host: &Host,
    value: &str,
) -> Result<(), HookError> {
    let action = match action {
        Action::Add => "add",
        Action::Remove => "remove",
    };
    let mut command = Command::new(program);
    command.args([action, &record(host), value]).stdin(Stdio::null()).stdout(Stdio::null());
    let running = command.stderr(Stdio::piped()).kill_on_drop(true).output();
    let ended = timeout(DNS_HOOK, running).await.map_err(|_| HookError::Slow)?;
    let ended = ended.map_err(|source| HookError::Start { program: program.into(), source })?;
    if ended.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&ended.stderr);
    let line = said.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("it gave no reason");
    let line = line.chars().take(LINE_CHARS_MAX).collect();
    Err(HookError::Failed { status: ended.status, line })
}

/// The name of the record (RFC 8555 §8.4).
fn record(host: &Host) -> String {
    let name = host.as_str().strip_prefix("*.").unwrap_or(host.as_str());
    format!("_acme-challenge.{name}")
}

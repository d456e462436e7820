//! `shoal restart`: restarts or upgrades one node without closing its ports.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::bail;
use bytes::Bytes;
use http::Method;
use manage::view::Process;
use serde_json::json;
use terminal::output::{self, BAD, paint};
use tokio::time::{Instant, sleep};

use crate::client::{Admin, Globals};

/// How long one request, and the node's start, may take.
const TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Restart or upgrade a node without closing its ports, as SIGUSR2 does.
///
/// The installed program checks the settings first. The node serves on until its running responses
/// have finished, for http.drain_seconds at most, and then executes that program with the same
/// flags and process id. The cache in memory starts empty. Only the node that is asked restarts.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Return once the restart has begun.
    #[arg(long)]
    no_wait: bool,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    let admin = &globals.admin;
    let answer = admin.expect(Method::POST, "/v1/restart", Bytes::new(), TIMEOUT).await?;
    let old: Process = admin.read(&answer)?;
    if arguments.no_wait {
        globals.show(&old, || format!("{} restarts\n", old.node))?;
        return Ok(ExitCode::SUCCESS);
    }
    let outcome = wait_for_successor(admin, &old).await;
    if output::has_audience() {
        output::clear_progress();
    }
    match outcome {
        Ok(new) => {
            globals.show(&new, || format!("{} restarted: version {}\n", new.node, new.version))?;
            Ok(ExitCode::SUCCESS)
        }
        Err(error) => {
            let error = format!("{error:#}. The restart has begun: see the log of {}", old.node);
            match globals.json {
                true => output::json(json!({ "error": error, "code": "outcome-unknown" })),
                false => output::note(format!("{}: {error}", paint(BAD, "unknown"))),
            }
            Ok(ExitCode::from(2))
        }
    }
}

async fn wait_for_successor(admin: &Admin, old: &Process) -> anyhow::Result<Process> {
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(old.drain_seconds) + TIMEOUT {
        match admin.call(Method::GET, "/v1/process", Bytes::new(), TIMEOUT).await {
            Ok(answer) if !answer.status.is_success() => return Err(admin.refused(&answer).into()),
            Ok(answer) => {
                let process: Process = admin.read(&answer)?;
                if process.started_at_ms != old.started_at_ms {
                    return Ok(process);
                }
            }
            Err(error) if matches!(error.downcast_ref(), Some(http_client::Error::Connect(_))) => {
                bail!("the admin port has closed: admin.listen has changed, or the node has ended")
            }
            // The old process closes its connections as it ends.
            Err(_) => {}
        }
        let (seconds, most) = (began.elapsed().as_secs(), old.drain_seconds);
        output::progress(format!("finishing running responses: {seconds} s of {most} at most"));
        sleep(POLL_INTERVAL).await;
    }
    bail!("no new process answers after {} s", began.elapsed().as_secs())
}

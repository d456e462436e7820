//! `shoal service`: makes a node or a connector a service of systemd, and removes that again.

mod systemd;
mod changes;
mod acl;
mod sandbox;
mod node_paths;
mod running;
mod relocate;
mod node;
mod connector;

use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};

use anyhow::{Context, ensure};
use clap::Subcommand;
use serde_json::json;
use terminal::output;

use crate::client::Globals;
use changes::Changes;

const EXAMPLES: &str = "\
Examples:
  shoal service install                       moves the node of this directory into a service
  shoal service install                       later, anywhere: upgrades the service to this program
  shoal service install --tunnel token.txt --to localhost:3000
  shoal service uninstall";

/// Run this machine's node or connector as a service of systemd.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
    /// The process that has called sudo, whose variables the service gets.
    #[arg(long, hide = true, global = true, value_name = "PID")]
    caller: Option<u32>,
}

#[derive(Subcommand)]
enum What {
    /// Stop the node, move it to /var/lib/shoal, and start it as the service `shoal`.
    ///
    /// The command calls sudo, creates the user `shoal`, and copies this program to /usr/local/bin.
    /// Served folders stay where they are. If the service does not start, everything is undone.
    /// Repeat the command to upgrade the service, or after you have given it a further folder.
    Install {
        /// The data directory of the node [default: shoal-data/node].
        #[arg(long, value_name = "DIR", conflicts_with = "tunnel")]
        data_dir: Option<PathBuf>,
        #[command(flatten)]
        connector: connector::Arguments,
    },
    /// Stop and remove the service. The node's data stays in /var/lib/shoal.
    Uninstall {
        /// Remove the service of the connector instead.
        #[arg(long)]
        tunnel: bool,
        /// Also delete the node's data with its keys, or the connector's token.
        #[arg(long)]
        delete_data: bool,
    },
}

/// Runs the command.
pub(crate) async fn run(
    Arguments { what, caller }: Arguments,
    globals: &Globals,
) -> anyhow::Result<ExitCode> {
    systemd::ensure_running()?;
    if !rustix::process::geteuid().is_root() {
        let token = if let What::Install { connector, .. } = &what {
            connector.inline_token()
        } else {
            None
        };
        return as_root(token);
    }
    let lock = File::create("/run/shoal-service.lock").context("/run/shoal-service.lock")?;
    ensure!(lock.try_lock().is_ok(), "another `shoal service` is running: wait for it");
    // What the service reads must not depend on the caller's umask.
    rustix::process::umask(0o022.into());
    let mut changes = Changes::new(globals.json);
    let service = match what {
        What::Install { data_dir: None, connector } if connector.is_meant() => {
            connector::install(connector, &mut changes).await?
        }
        What::Install { data_dir, .. } => node::install(data_dir, caller, &mut changes).await?,
        What::Uninstall { tunnel: true, delete_data } => {
            connector::uninstall(delete_data, &mut changes)?
        }
        What::Uninstall { tunnel: false, delete_data } => {
            node::uninstall(delete_data, &mut changes)?
        }
    };
    if globals.json {
        output::json(json!({ "service": service, "steps": changes.steps() }));
    }
    Ok(ExitCode::SUCCESS)
}

/// Runs the same command through sudo, with the full path: sudo does not search `~/.cargo/bin`.
/// A `token` goes through standard input, since sudo logs its arguments.
fn as_root(token: Option<&str>) -> anyhow::Result<ExitCode> {
    let program = std::env::current_exe()?;
    let arguments = std::env::args_os().skip(1).map(|argument| match (argument.to_str(), token) {
        (Some(text), Some(token)) => text.replace(token, "-").into(),
        _ => argument,
    });
    let mut sudo = Command::new("sudo");
    sudo.arg("--").arg(&program).args(arguments).arg(format!("--caller={}", std::process::id()));
    let sudo = sudo.stdin(if token.is_some() { Stdio::piped() } else { Stdio::inherit() }).spawn();
    let mut sudo =
        sudo.with_context(|| format!("cannot run sudo: run {} as root", program.display()))?;
    if let Some((mut input, token)) = sudo.stdin.take().zip(token) {
        // If sudo refuses, it says why.
        drop(input.write_all(token.as_bytes()));
    }
    Ok(if sudo.wait()?.success() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

//! The command line: parses the arguments and runs the command.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use serde_json::json;
use terminal::output;

use crate::command::{chaos, compose, down, exec, fault, launch, load, logs, report, status, up};

/// A whole mesh on one machine, with real-world delays between its regions, and with faults.
#[derive(Parser)]
#[command(name = "testbed", version, max_term_width = 100, after_help = EXAMPLES)]
pub(crate) struct Arguments {
    /// Directory of this testbed.
    #[arg(long, global = true, default_value = "testbed-state", value_name = "DIR")]
    state: PathBuf,
    /// Print JSON.
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    command: Command,
}

const EXAMPLES: &str = "\
Examples (the backend process needs nothing; netns and docker need root, and emulate every link):
  testbed up                                     starts nine nodes in three regions
  testbed status
  testbed load --profile zipf --rate 200 --for 30s
  testbed fault kill leader --for 20s            the effect is in `testbed status`
  testbed fault partition region:ap --for 1m     a region is cut off
  testbed fault isolate edge-eu-1 --direction in blocks all traffic to it
  testbed fault slow region:us --delay 300ms
  testbed fault slow-disk tier:shield --delay 200ms
  testbed fault rolling all                      every node restarts, one after the other
  testbed fault heal
  testbed launch                                 a launch day of a streaming service
  testbed chaos --seed 7 --for 10m               random faults, and a check of every answer
  testbed report out                             measures the mesh, writes out/index.html
  testbed down                                   stops and removes everything
Targets of faults: names, region:NAME, tier:NAME, leader, all.
To run several testbeds, give each its own --state.";

#[derive(Subcommand)]
enum Command {
    /// Start a mesh in the background.
    Up(up::Setting),
    /// Show nodes, faults and addresses.
    Status,
    /// Print a node's log.
    Logs(logs::Arguments),
    /// Run a command on a node (`shoal` then talks to that node).
    Exec(exec::Arguments),
    /// Send requests to the edges, and show which tiers answered and how fast.
    Load(load::Arguments),
    /// Stream video from cold caches, with a premiere, node failures and a purge.
    Launch(launch::Arguments),
    /// Start or end a fault.
    Fault(fault::Arguments),
    /// Inject random faults while viewers and purges run, and check every answer.
    Chaos(chaos::Arguments),
    /// Measure the running mesh, and write an HTML page and Markdown.
    Report(report::Arguments),
    /// Write a Compose file for a topology.
    Compose(compose::Arguments),
    /// Stop the mesh and remove everything.
    Down,
    /// Keep a mesh up (what `up` starts in the background).
    #[command(hide = true)]
    Keep(up::Setting),
}

/// The options of all commands.
pub(crate) struct Context {
    pub(crate) state: PathBuf,
    pub(crate) json: bool,
}

/// Runs the program.
pub(crate) fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let json = arguments.json;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let outcome = match runtime {
        Ok(runtime) => {
            let outcome = runtime.block_on(run(arguments));
            runtime.shutdown_background();
            outcome
        }
        Err(error) => Err(error.into()),
    };
    match outcome {
        Ok(code) => code,
        Err(error) if json => {
            output::line(json!({ "error": format!("{error:#}") }));
            ExitCode::FAILURE
        }
        Err(error) => {
            output::error(&error);
            ExitCode::FAILURE
        }
    }
}

async fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    let state = std::path::absolute(&arguments.state)?;
    let context = Context { state, json: arguments.json };
    match arguments.command {
        Command::Up(arguments) => up::run(&context, &arguments).await,
        Command::Status => status::run(&context).await,
        Command::Logs(arguments) => logs::run(&context, &arguments).await,
        Command::Exec(arguments) => exec::run(&context, &arguments).await,
        Command::Load(arguments) => load::run(&context, &arguments).await,
        Command::Launch(arguments) => launch::run(&context, &arguments).await,
        Command::Fault(arguments) => fault::run(&context, &arguments).await,
        Command::Chaos(arguments) => chaos::run(&context, &arguments).await,
        Command::Report(arguments) => report::run(&context, &arguments).await,
        Command::Compose(arguments) => compose::run(&context, &arguments),
        Command::Down => down::run(&context).await,
        Command::Keep(arguments) => up::keep(&context, &arguments).await,
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_command_line_is_sound() {
        Arguments::command().debug_assert();
    }
}

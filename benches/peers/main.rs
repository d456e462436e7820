//! What tiers, disks, crowds and ESI cost, some of it beside nginx or Varnish. All servers have two
//! workers and write no log. `benches/browser` has the ordinary requests of browsers.
//!
//! The servers take turns for several rounds. A ratio compares two of them in the same round, so
//! that other work on the machine hardly matters.
//!
//! `cargo bench -p shoal --bench peers`; `-- --help` says how to run a part. The other programs are
//! unpacked from Debian's packages into `target/`.

mod work;
mod esi;
mod servers;
mod nodes;
mod programs;
mod viewers;
mod crowd;
mod pauses;
mod report;
mod flame;

use std::path::PathBuf;

use anyhow::Result;
use clap::Parser;
use clap::builder::PossibleValuesParser;

use pauses::Pauses;
use report::{Outcome, Rounds};
use servers::{Setup, Stage};
use work::{WORK, Work};

/// Compares what requests cost with other servers.
#[derive(Parser)]
#[command(bin_name = "cargo bench -p shoal --bench peers --")]
struct Arguments {
    /// What to measure [default: all]
    #[arg(value_parser = PossibleValuesParser::new(WORK.map(|work| work.name)))]
    work: Vec<String>,
    /// How often each server has its turn
    #[arg(long, default_value_t = 11, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: u16,
    /// Leave out the servers that no figure refers to
    #[arg(long)]
    brief: bool,
    /// Measure this build of Shoal; a relative path starts at the top of the project
    #[arg(long, default_value = env!("CARGO_BIN_EXE_shoal"), hide_default_value = true)]
    program: PathBuf,
    /// Also measure this build of Shoal, such as an earlier one
    #[arg(long, value_name = "PROGRAM")]
    beside: Vec<PathBuf>,
    /// Also draw a flame graph of Shoal for each kind of work; needs `perf`
    #[arg(long)]
    flame: bool,
    /// Cargo adds this.
    #[arg(long, hide = true)]
    bench: bool,
}

fn main() -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(run(&Arguments::parse()))
}

async fn run(arguments: &Arguments) -> Result<()> {
    programs::unpack()?;
    let mut outcomes = Vec::new();
    for work in &WORK {
        if arguments.work.is_empty() || arguments.work.iter().any(|name| name == work.name) {
            let outcome = measure(arguments, work).await?;
            outcome.show();
            outcomes.push(outcome);
        }
    }
    report::conclude(&outcomes);
    Ok(())
}

async fn measure(arguments: &Arguments, work: &'static Work) -> Result<Outcome> {
    let stage = Stage::set(work).await?;
    let others: &[Setup] = if arguments.brief { &[] } else { work.others };
    let reference = work.figure.reference();
    let others = others.iter().copied().filter(|setup| Some(*setup) != reference);
    let (mut servers, mut all) = (Vec::new(), Vec::new());
    let setups = [work.ours].into_iter().chain(reference).chain(others);
    let setups = setups.map(|setup| (setup.name().to_owned(), setup, &arguments.program));
    let builds = arguments.beside.iter().map(|at| (at.display().to_string(), work.ours, at));
    for (name, setup, build) in setups.chain(builds) {
        let server = stage.start(setup, &programs::top().join(build)).await?;
        viewers::warm(&stage, &server).await?;
        servers.push(server);
        all.push(Rounds { name, found: Vec::new(), resident_mib: 0.0 });
    }
    let mut pauses = Pauses::default();
    for _ in 0..arguments.rounds {
        for (server, rounds) in servers.iter().zip(&mut all) {
            rounds.found.push(pauses.avoid(|| viewers::visit(&stage, server)).await?);
            rounds.resident_mib = server.resident_mib()?;
        }
    }
    if arguments.flame {
        flame::draw(&stage, &servers[0]).await?;
    }
    for server in servers {
        server.stop().await?;
    }
    Ok(Outcome { work, all, pauses })
}

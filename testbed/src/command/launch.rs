//! `testbed launch`: runs a launch day, and prints its figures.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::ensure;
use clap::value_parser;
use model::duration;
use terminal::output;

use crate::cli::Context;
use crate::launch::{self, Settings};
use crate::report;
use crate::scene::Scene;

/// In a shorter run a killed node has no time to start again; a longer one needs too much memory
/// for its requests.
const DURATION_MIN: Duration = Duration::from_secs(6);
const DURATION_MAX: Duration = Duration::from_secs(3_600);

/// Stream video from cold caches, with a premiere, node failures and a purge.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Length of the run; the run against the origin alone takes as long again.
    #[arg(long = "for", value_parser = duration::parse, default_value = "2m", value_name = "2m")]
    duration: Duration,
    /// Number of players over all edges; a third of them arrives for the premiere.
    #[arg(long, default_value_t = Settings::DEFAULT.players)]
    #[arg(value_parser = value_parser!(u32).range(3..=10_000))]
    players: u32,
    /// Number of titles in the catalogue, of 30 s each.
    #[arg(long, default_value_t = Settings::DEFAULT.titles)]
    #[arg(value_parser = value_parser!(u32).range(1..=10_000))]
    titles: u32,
    /// Bit rate of every title in kbit/s.
    #[arg(long, default_value_t = Settings::DEFAULT.kbit_per_second, value_name = "KBIT")]
    #[arg(value_parser = value_parser!(u32).range(8..=100_000))]
    bit_rate: u32,
    /// Seed for when players arrive and what they watch.
    #[arg(long, default_value_t = Settings::DEFAULT.seed)]
    seed: u64,
}

/// Runs the command. It fails if a limit does not hold.
pub(crate) async fn run(context: &Context, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let Arguments { duration, players, titles, bit_rate, seed } = *arguments;
    ensure!((DURATION_MIN..=DURATION_MAX).contains(&duration), "--for must be from 6s to 1h");
    let duration_ms = u64::try_from(duration.as_millis())?;
    let settings = Settings { seed, duration_ms, players, titles, kbit_per_second: bit_rate };
    let scene = Scene::load(&context.state)?;
    let seconds = launch::expected(&scene, settings).as_secs();
    output::note(format!("a launch day with seed {seed}, which takes about {seconds} s"));
    let outcome = launch::run(&scene, settings).await?;
    match context.json {
        true => output::line(serde_json::to_string(&outcome)?),
        false => output::text(report::launch_text(&outcome)),
    }
    let holds = outcome.limits.iter().all(|limit| limit.holds);
    Ok(if holds { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

//! `shoal trace`: sends one request, and shows its way through the tiers.

use std::fmt::{self, Display};
use std::process::ExitCode;
use std::time::Duration;

use manage::view::{TraceRequest, Traced, TracedHop};
use model::Url;
use terminal::output::{BAD, BOLD, DIM, paint};
use terminal::table::{Fit, Left, Table};
use terminal::units::size;

use crate::client::Globals;
use crate::command::explain;

const DEADLINE: Duration = Duration::from_secs(90);
/// The width of the longest bar.
const BAR: f64 = 40.0;

/// Send one request, and show how long each tier took for it.
///
/// It begins at the node of --admin, or at an edge of its region if that node is no edge.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The URL, as viewers use it.
    #[arg(value_parser = Url::parse)]
    url: Url,
    /// A request header, such as `Cookie: session=1`.
    #[arg(short = 'H', value_name = "HEADER")]
    header: Vec<String>,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    let request = TraceRequest { url: arguments.url.to_string(), headers: arguments.header };
    let traced: Traced = globals.admin.post("/v1/trace", &request, DEADLINE).await?;
    globals.show(&traced, || Way(&traced))?;
    Ok(if traced.status < 500 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

struct Way<'a>(&'a Traced);

impl Display for Way<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Traced { status, bytes, hops, is_complete, silent, steps, not_cached } = self.0;
        let status = paint(if *status < 500 { BOLD } else { BAD }, status);
        writeln!(f, "status {status}, {}", size(*bytes))?;
        let all = hops.first().map_or(1.0, |edge| edge.head_ms).max(0.001);
        let mut table = Table::without_headings([Left(8), Fit, Left(11), Fit]);
        for TracedHop { node, tier, outcome, began_ms, head_ms } in hops {
            let [before, long] =
                [began_ms, head_ms].map(|time| (time / all * BAR).round() as usize);
            let bar = format!("{:before$}{} {head_ms:.1} ms", "", "█".repeat(long.max(1)));
            table.row([tier.clone(), node.clone(), outcome.clone(), bar]);
        }
        table.fmt(f)?;
        if !is_complete {
            writeln!(f, "{}", paint(DIM, "the remaining hops are unknown"))?;
        }
        explain::write_steps(f, steps)?;
        if let Some(why) = not_cached {
            explain::write_not_cached(f, "not cached", why)?;
        }
        explain::write_silent(f, silent)
    }
}

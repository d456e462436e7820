//! `shoal route`: shows to which edge a viewer is sent, and why.

use std::fmt::{self, Display};
use std::net::IpAddr;
use std::process::ExitCode;
use std::time::Duration;

use manage::view::{RankedEdge, Route};
use model::DistributionName;
use terminal::output::{BOLD, DIM, GOOD, paint};
use terminal::table::{Fit, Left, Right, Table};

use crate::client::Globals;

const DEADLINE: Duration = Duration::from_secs(10);

/// Show to which edge a viewer is sent, and what each edge costs.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The viewer's address.
    viewer: IpAddr,
    /// The site that the viewer wants.
    #[arg(long = "site", visible_alias = "distribution", value_name = "NAME|DOMAIN")]
    distribution: DistributionName,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    let Arguments { viewer, distribution } = arguments;
    let target = format!("/v1/route?viewer={viewer}&distribution={distribution}");
    let route: Route = globals.admin.get(&target, DEADLINE).await?;
    globals.show(&route, || Ranking(&route))?;
    Ok(if route.edges.is_empty() { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

struct Ranking<'a>(&'a Route);

impl Display for Ranking<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Route { network, decided_by, edges } = self.0;
        writeln!(f, "viewers in {}, as {decided_by} sees it\n", paint(BOLD, network))?;
        if edges.is_empty() {
            return writeln!(f, "no edge has an address that they could use");
        }
        let mut table = Table::new([
            ("  EDGE", Fit),
            ("TOTAL", Left(5)),
            ("RTT", Right(6)),
            ("LATENCY", Right(7)),
            ("AS PATH", Right(7)),
            ("CAPACITY", Right(8)),
            ("HEALTH", Right(6)),
            ("LOAD", Right(4)),
            ("", Fit),
        ]);
        for edge in edges {
            let RankedEdge { name, total, as_path, latency, capacity, health, .. } = edge;
            let mark = if edge.chosen { paint(GOOD, "→") } else { " ".to_owned() };
            let about = if edge.measured { ' ' } else { '~' };
            let rtt = format!("{about}{:.0} ms", edge.rtt_ms);
            let load = format!("{:.0} %", edge.load * 100.0);
            let [total, latency, as_path, capacity, health] =
                [total, latency, as_path, capacity, health].map(|cost| format!("{cost:.3}"));
            let (name, remark) = (format!("{mark} {name}"), edge.remark.clone());
            table.row([name, total, rtt, latency, as_path, capacity, health, load, remark]);
        }
        let legend = "→: DNS answers name it; the others are backups. The lowest total wins. \
                      ~: estimated.";
        writeln!(f, "{table}\n{}", paint(DIM, legend))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::receipt::tests::plain;

    #[test]
    fn edges_are_ranked_with_what_they_cost() {
        let edge = |name: &str, chosen, rtt_ms: f32| RankedEdge {
            name: name.into(),
            region: "eu".into(),
            chosen,
            total: rtt_ms * 0.002,
            as_path: 0.0,
            latency: rtt_ms * 0.002,
            capacity: 0.0,
            health: 0.0,
            rtt_ms,
            measured: chosen,
            load: 0.42,
            remark: if chosen { String::new() } else { "drains".into() },
        };
        let edges = vec![edge("edge-eu-1", true, 12.0), edge("edge-us-1", false, 104.0)];
        let route = Route { network: "203.0.113.0/24".into(), decided_by: "mid-1".into(), edges };
        let expected = "\
viewers in 203.0.113.0/24, as mid-1 sees it

  EDGE       TOTAL     RTT  LATENCY  AS PATH  CAPACITY  HEALTH  LOAD
→ edge-eu-1  0.024   12 ms    0.024    0.000     0.000   0.000  42 %
  edge-us-1  0.208  ~104 ms    0.208    0.000     0.000   0.000  42 %  drains
";
        let text = plain(&Ranking(&route).to_string());
        assert!(text.starts_with(expected), "{text}");
    }
}

//! `shoal route`: shows to which edge a viewer is sent, and why.

use std::fmt::{self, Display};
use std::net::IpAddr;
use std::process::ExitCode;
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use manage::view::{RankedEdge, Route};
use model::DistributionName;
use terminal::output::{BOLD, DIM, GOOD, paint};

use crate::client::Globals;

const DEADLINE: Duration = Duration::from_secs(10);

/// Show to which edge a viewer is sent, and what each edge costs.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The viewer's address.
    viewer: IpAddr,
    /// The site that the viewer wants.
    #[arg(long, value_name = "NAME")]
    distribution: DistributionName,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    let Arguments { viewer, distribution } = arguments;
    let target = format!("/v1/route?viewer={viewer}&distribution={distribution}");
    let answer = globals.admin.expect(Method::GET, &target, Bytes::new(), DEADLINE).await?;
    let route: Route = globals.admin.read(&answer)?;
    globals.show(&route, || Table(&route))?;
    Ok(if route.edges.is_empty() { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

struct Table<'a>(&'a Route);

impl Display for Table<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Route { network, decided_by, edges } = self.0;
        writeln!(f, "viewers in {}, as {decided_by} sees it\n", paint(BOLD, network))?;
        if edges.is_empty() {
            return writeln!(f, "no edge has an address that they could use");
        }
        let width = edges.iter().map(|edge| edge.name.len()).max().unwrap_or_default().max(4);
        let header = format!(
            "  {:<width$}  TOTAL     RTT  LATENCY  AS PATH  CAPACITY  HEALTH  LOAD",
            "EDGE"
        );
        writeln!(f, "{}", paint(DIM, header))?;
        for edge in edges {
            let RankedEdge { name, total, as_path, latency, capacity, health, .. } = edge;
            let mark = if edge.chosen { paint(GOOD, "→") } else { " ".to_owned() };
            let about = if edge.measured { ' ' } else { '~' };
            let rtt = format!("{about}{:.0} ms", edge.rtt_ms);
            let load = format!("{:.0} %", edge.load * 100.0);
            let line = format!(
                "{name:<width$}  {total:.3}  {rtt:>6}  {latency:>7.3}  {as_path:>7.3}  \
                 {capacity:>8.3}  {health:>6.3}  {load:>4}  {}",
                edge.remark
            );
            writeln!(f, "{mark} {}", line.trim_end())?;
        }
        let legend = "→: DNS answers name it; the others are backups. The lowest total wins. \
                      ~: estimated.";
        writeln!(f, "\n{}", paint(DIM, legend))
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
        let text = plain(&Table(&route).to_string());
        assert!(text.starts_with(expected), "{text}");
    }
}

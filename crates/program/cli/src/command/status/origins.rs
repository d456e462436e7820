//! `shoal status origins`: what all nodes together have seen of origins.

use manage::view::{AvoidedBy, OriginStatus, Origins};
use terminal::output::{BAD, DIM, paint};
use terminal::table::{Fit, Right, Table, truncate};
use terminal::units::{count, grouped};

/// The longest name that does not make the table too wide.
const NAME_MAX: usize = 24;
/// Nodes that are named for one reason.
const NODES_SHOWN_MAX: usize = 4;

const LEGEND: &str = "\
numbers since the nodes started   SPARED: viewers' requests that did not reach the origin
RUNNING: requests in progress, and their limit   LATENCY: p50 and p95 time to first byte";

/// The whole text.
pub(super) fn table(status: &Origins) -> String {
    let Origins { origins, unlisted, silent } = status;
    let mut table = Table::new([
        ("ORIGIN", Fit),
        ("VIEWERS", Right(9)),
        ("REGIONALS", Right(9)),
        ("SHIELDS", Right(8)),
        ("ORIGIN", Right(8)),
        ("SPARED", Right(7)),
        ("RUNNING", Right(9)),
        ("LATENCY", Fit),
    ]);
    origins.iter().for_each(|one| add_row(&mut table, one));
    let mut text = match origins.is_empty() {
        true => "no sites: create one with shoal apply -f FILE\n".to_owned(),
        false => table.to_string(),
    };
    if *unlisted > 0 {
        text.push_str(&format!(
            "and {} more, of which nodes keep no figures\n",
            grouped(*unlisted)
        ));
    }
    if !silent.is_empty() {
        let missing = format!("no answer from {}: its part is missing", few(silent));
        text.push_str(&format!("\n{}\n", paint(BAD, missing)));
    }
    text.push_str(&format!("\n{}\n", paint(DIM, LEGEND)));
    text
}

fn add_row(table: &mut Table<8>, one: &OriginStatus) {
    let requests = &one.requests;
    let name = truncate(&format!("{}/{}", one.distribution, one.origin), NAME_MAX);
    let spared = requests.spared.map_or("-".to_owned(), |part| {
        // Rounded down: 100 % means that nothing reached it.
        format!("{:.1} %", (part * 1_000.0).floor() / 10.0)
    });
    let running = match one.requests_max {
        Some(max) => format!("{}/{}", one.under_way, grouped(max.into())),
        None => one.under_way.to_string(),
    };
    let latency = match one.latency_ms.zip(one.latency_p95_ms) {
        Some((half, most)) => format!("{half:.0}, {most:.0} ms"),
        None => "-".to_owned(),
    };
    let [viewers, regionals, shields, origin] =
        [requests.viewers, requests.regionals, requests.shields, requests.origin].map(grouped);
    table.row([name, viewers, regionals, shields, origin, spared, running, latency]);
    let shields = match one.shield.as_str() {
        "all" => "asked by all shields".to_owned(),
        "off" => "asked by regional nodes".to_owned(),
        region => format!("asked by the shields in {region}"),
    };
    let role = match (&one.pool, one.drained) {
        (Some(_), true) => ", drained",
        (Some(_), false) => ", in a pool",
        (None, _) => "",
    };
    table.line(paint(DIM, format!("  {}{role}, {shields}", one.server)));
    troubles(one).iter().for_each(|line| table.line(paint(BAD, format!("  {line}"))));
}

/// What an operator should know, one line each.
fn troubles(one: &OriginStatus) -> Vec<String> {
    let mut lines = Vec::new();
    let mut reasons: Vec<&str> = one.avoided_by.iter().map(|by| by.reason.as_str()).collect();
    reasons.sort();
    reasons.dedup();
    for reason in reasons {
        let by = one.avoided_by.iter().filter(|by| by.reason == reason);
        let nodes: Vec<String> = by.clone().map(|by| by.node.clone()).collect();
        let is_open = |by: &AvoidedBy| by.state == "open";
        let how = if by.clone().any(is_open) { "avoided" } else { "tried again" };
        let why = flow::Fault::ALL.into_iter().find(|fault| fault.as_str() == reason);
        let why = why.map_or(reason.to_owned(), |fault| fault.to_string());
        lines.push(format!("{how} by {}: {why}", few(&nodes)));
    }
    if one.failing && lines.is_empty() {
        lines.push("fails: see `shoal top`".to_owned());
    }
    if one.waiting > 0 {
        lines.push(format!("limit reached: {} wait", count(one.waiting, "request", "requests")));
    }
    if one.requests.refused > 0 {
        let refused = count(one.requests.refused, "request was", "requests were");
        lines.push(format!("{refused} refused, since the limit was reached"));
    }
    lines
}

/// The first few of `names`, and how many others there are.
fn few(names: &[String]) -> String {
    let shown = names.iter().take(NODES_SHOWN_MAX).cloned().collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(NODES_SHOWN_MAX) {
        0 => shown,
        others => format!("{shown} and {others} others"),
    }
}

#[cfg(test)]
mod tests {
    use manage::view::OriginRequests;

    use super::*;
    use crate::command::receipt::tests::plain;

    fn shop() -> OriginStatus {
        OriginStatus {
            distribution: "shop".into(),
            origin: "web".into(),
            server: "origin.example:443".into(),
            pool: None,
            drained: false,
            shield: "eu".into(),
            requests: OriginRequests {
                viewers: 120_000,
                regionals: 8_000,
                shields: 900,
                origin: 210,
                failed: 12,
                refused: 0,
                spared: Some(0.998_25),
            },
            requests_max: Some(50),
            under_way: 3,
            waiting: 0,
            latency_ms: Some(40.2),
            latency_p95_ms: Some(118.0),
            failing: false,
            avoided_by: Vec::new(),
        }
    }

    #[test]
    fn an_origin_is_a_row_with_what_is_wrong_below() {
        let by = |node: &str| AvoidedBy {
            node: node.into(),
            state: "open".into(),
            reason: "connect-timeout".into(),
        };
        let avoided_by = vec![by("s1"), by("s2")];
        let one = OriginStatus { avoided_by, waiting: 7, ..shop() };
        let silent = vec!["edge-9".into()];
        let text = plain(&table(&Origins { origins: vec![one], unlisted: 0, silent }));
        let expect = "\
ORIGIN      VIEWERS  REGIONALS   SHIELDS    ORIGIN   SPARED    RUNNING  LATENCY
shop/web    120,000      8,000       900       210   99.8 %       3/50  40, 118 ms
  origin.example:443, asked by the shields in eu
  avoided by s1, s2: connect timeout
  limit reached: 7 requests wait

no answer from edge-9: its part is missing
";
        assert!(text.starts_with(expect), "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= 100));
    }
}

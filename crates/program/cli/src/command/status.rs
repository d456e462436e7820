//! `shoal status`: shows the state of the mesh, as the asked node knows it.

mod origins;
mod regions;

use std::time::Duration;

use bytes::Bytes;
use http::Method;
use machine::Machine;
use manage::view::{
    Canary, Capabilities, NodeRole, NodeStatus, Origins, ServedByTier, Status, Traffic,
};
use model::sort;

use crate::client::Globals;
use crate::command::{top, when};
use terminal::output::{self, BAD, BOLD, DIM, GOOD, paint};
use terminal::table::{Fit, Left, Right, Table, truncate};
use terminal::units::count;

const DEADLINE: Duration = Duration::from_secs(10);
/// The maximum width of a line.
const WIDTH: usize = 100;
/// The width of the columns between the name and the address, with the gaps.
const FIXED: usize = 2 + 2 + 6 + 2 + 6 + 2 + 5 + 2 + 5 + 2 + 8 + 2 + 6;
/// A certificate that expires in fewer days was not renewed when it should have been.
const EXPIRY_DAYS: u64 = 30;

/// Show nodes, tiers, leases, the log and hit ratios.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: Option<What>,
    /// Update it every second.
    #[arg(short, long, global = true)]
    watch: bool,
}

#[derive(Clone, Copy, clap::Subcommand)]
enum What {
    /// Show the health, latency and offload of origins.
    #[command(alias = "origin")]
    Origins,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    loop {
        let target = match arguments.what {
            Some(What::Origins) => "/v1/origins",
            None => "/v1/status",
        };
        let answer = globals.admin.expect(Method::GET, target, Bytes::new(), DEADLINE).await?;
        if arguments.watch && !globals.json {
            output::clear_screen();
        }
        match arguments.what {
            Some(What::Origins) => {
                let status: Origins = globals.admin.read(&answer)?;
                globals.show(&status, || origins::table(&status))?;
            }
            None => {
                let status: Status = globals.admin.read(&answer)?;
                let troubles = if globals.json { String::new() } else { troubles(globals).await };
                globals.show(&status, || troubles + &table(&status))?;
            }
        }
        if !arguments.watch {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// What is wrong besides dead nodes, the tunnels and the DNS records, a line each. A mesh that is not
/// ready cannot say it.
async fn troubles(globals: &Globals) -> String {
    let traffic = globals.admin.get("/v1/traffic?minutes=5&by=errors", DEADLINE);
    let has = globals.admin.get::<Capabilities>("/v1/capabilities", DEADLINE);
    let (traffic, tunnels, dns, has) =
        tokio::join!(traffic, super::tunnel::summary(globals), super::dns::summary(globals), has);
    let Ok(Traffic { troubles, .. }) = traffic else { return String::new() };
    // With a site that needs countries, it is one of the problems.
    let is_problem = troubles.iter().any(|it| it.what.contains("shoal import countries"));
    let countries = has.ok().filter(|_| !is_problem).and_then(|it| it.countries_warning());
    let countries = countries.map(|it| it + "\n").unwrap_or_default();
    top::sentences(&troubles, Machine.since_1970()) + &countries + &tunnels + &dns
}

fn table(status: &Status) -> String {
    let Status { node, nodes, distributions, canary, .. } = status;
    let mesh = paint(BOLD, status.mesh.as_deref().unwrap_or("(not formed)"));
    let dead = nodes.iter().filter(|node| !node.alive).count() as u64;
    let dead = if dead > 0 { paint(BAD, format!(", {dead} dead")) } else { String::new() };
    let leaderless = if status.leader.is_none() { paint(BAD, "   no leader") } else { "".into() };
    let ready = if status.ready { paint(GOOD, "ready") } else { paint(BAD, "not ready") };
    let summary = format!(
        "mesh {mesh}   {}{dead}   {}   log {}{leaderless}\nasked {node}, which is {ready}\n\n",
        count(nodes.len() as u64, "node", "nodes"),
        count(*distributions, "site", "sites"),
        status.log.applied,
    );
    let legend = format!(
        "LEASE: its age, at most {} s; without one, a node checks copies with the origin first\n\
         LAG: log entries behind   EDGE, REGIONAL, SHIELD: hit ratio in the node's tiers",
        status.lease_ms as f64 / 1000.0
    );
    let mut regions = regions::rtts(&status.region_rtts, WIDTH);
    regions.extend(status.region_warnings.iter().map(regions::warning));
    if status.dns_ttl_seconds.is_some() {
        regions
            .extend(nodes.iter().filter(|it| it.tiers.iter().any(|it| it == "edge")).map(location));
    }
    let expiry = expiry(nodes, Machine.since_1970());
    let canary = self::canary(*canary);
    let quorum = status.quorum_warning.iter().flat_map(|warning| warning.split_inclusive(". "));
    let quorum: String = quorum.map(|sentence| format!("{}\n", sentence.trim_end())).collect();
    format!(
        "{summary}{}\n{}{regions}{quorum}{canary}\n{expiry}{}\n",
        node_table(nodes),
        releases(nodes),
        paint(DIM, legend)
    )
}

fn location(edge: &NodeStatus) -> String {
    match edge.location {
        Some([latitude, longitude]) => {
            format!("{} is located at {latitude}, {longitude}\n", edge.name)
        }
        None if edge.alive => format!("{} has no location: set routing.location\n", edge.name),
        None => String::new(),
    }
}

/// Names the nodes of another release: those that are refused, and those that are still to be upgraded.
fn releases(nodes: &[NodeStatus]) -> String {
    let refused = nodes.iter().filter_map(|node| node.incompatible.as_ref());
    let mut text = String::from_iter(refused.map(|why| format!("{}\n", paint(BAD, why))));
    let live = || nodes.iter().filter(|node| node.alive);
    let newest = live().filter_map(|node| node.protocol).max();
    if let Some(oldest) =
        live().filter_map(|node| node.protocol).min().filter(|it| Some(*it) < newest)
    {
        let names = live().filter(|node| node.protocol == Some(oldest)).map(|node| &*node.name);
        let (names, release) =
            (Vec::from_iter(names).join(", "), model::protocol::release_of(oldest));
        text += &format!(
            "still at protocol {oldest} (release {release}, or `mesh.protocol`): {names}\n"
        );
    }
    text
}

/// Says which certificate expires first, if any node reports that.
fn expiry(nodes: &[NodeStatus], now: Duration) -> String {
    let known = nodes.iter().filter_map(|node| Some((node.certificate_expires?, &node.name)));
    let Some((at, name)) = known.min() else { return String::new() };
    let at = Duration::from_secs(at);
    let days = at.saturating_sub(now).as_secs() / 86_400;
    let left = match days {
        0..EXPIRY_DAYS => paint(BAD, format!("in {days} days")),
        _ => format!("in {days} days"),
    };
    format!("certificates: the next to expire is that of {name}, {left}, {} UTC\n", when::date(at))
}

/// The nodes by region, with the addresses for viewers if there is room.
fn node_table(nodes: &[NodeStatus]) -> Table<8> {
    let name_width = nodes.iter().map(|node| node.name.len()).fold("NODE".len(), usize::max);
    let address_width = nodes.iter().map(|node| address(node).len()).fold(0, usize::max);
    let has_drained_voter = nodes.iter().any(|it| it.draining && it.role != NodeRole::Follower);
    let more_width = if has_drained_voter { "drains, ".len() } else { 0 };
    let has_addresses = name_width + more_width + 2 + address_width <= WIDTH - FIXED;
    let mut table = Table::new([
        ("  NODE", Fit),
        ("STATE", Left(6 + more_width)),
        ("LEASE", Right(6)),
        ("LAG", Right(5)),
        ("EDGE", Right(5)),
        ("REGIONAL", Right(8)),
        ("SHIELD", Right(6)),
        (if has_addresses { "VIEWERS" } else { "" }, Fit),
    ]);
    for region in sort::distinct(nodes.iter().map(|node| &node.region)) {
        table.line(paint(BOLD, region));
        for node in nodes.iter().filter(|node| node.region == *region) {
            table.row(row(node, has_addresses));
        }
    }
    table
}

fn row(node: &NodeStatus, has_address: bool) -> [String; 8] {
    let name = format!("  {}", truncate(&node.name, WIDTH - FIXED));
    let (lease, lag) = match node.lease_age_ms {
        _ if !node.alive => (String::new(), String::new()),
        Some(age) => (format!("{:.1} s", age as f64 / 1000.0), node.lag.to_string()),
        None => ("-".into(), node.lag.to_string()),
    };
    let ServedByTier { edge, regional, shield } = &node.served;
    let tiers = [("edge", edge), ("regional", regional), ("shield", shield)];
    let [edge, regional, shield] = tiers.map(|(tier, served)| match served.hit_ratio {
        _ if !node.tiers.iter().any(|own| own == tier) => String::new(),
        Some(ratio) => format!("{:.0} %", ratio * 100.0),
        None => "-".into(),
    });
    let address = if has_address { address(node) } else { String::new() };
    [name, state(node), lease, lag, edge, regional, shield, address]
}

fn address(node: &NodeStatus) -> String {
    node.http.map_or_else(String::new, |address| address.to_string())
}

/// The one thing to know about a node.
fn state(node: &NodeStatus) -> String {
    if node.alive && node.draining {
        return match node.role {
            NodeRole::Leader => paint(BOLD, "drains, leader"),
            NodeRole::Voter => paint(BOLD, "drains, voter"),
            NodeRole::Follower => paint(DIM, "drains"),
        };
    }
    let (word, style) = match (node.alive, node.fenced, node.role) {
        (false, _, _) => ("dead", BAD),
        (true, true, _) => ("no lease", BAD),
        (true, false, NodeRole::Leader) => ("leader", GOOD),
        (true, false, NodeRole::Voter) => ("voter", GOOD),
        (true, false, NodeRole::Follower) => ("alive", GOOD),
    };
    paint(style, word)
}

/// Formats the share of checked cache hits that were good.
fn canary(canary: Canary) -> String {
    let Canary { samples, violations } = canary;
    if samples == 0 {
        return "canary no hits checked yet".to_owned();
    }
    let style = if violations == 0 { GOOD } else { BAD };
    let found = count(violations, "violation", "violations");
    let checked = count(samples, "hit", "hits");
    format!("canary {checked} checked, {} ({} %)", paint(style, found), nines(canary))
}

/// The share of good hits in percent, rounded down, with enough digits to show that some were bad.
fn nines(Canary { samples, violations }: Canary) -> String {
    let (samples, bad) = (u128::from(samples), u128::from(violations.min(samples)));
    if bad == 0 {
        return "100".to_owned();
    }
    let shows = |digits: &u32| bad * 10u128.pow(digits + 2) >= samples;
    let digits = (2..17).find(shows).unwrap_or(17);
    let unit = 10u128.pow(digits);
    let good = (samples - bad) * 100 * unit / samples;
    format!("{}.{:0width$}", good / unit, good % unit, width = digits as usize)
}

#[cfg(test)]
mod tests {
    use manage::view::{LogStatus, Served};

    use super::*;
    use crate::command::receipt::tests::plain;

    #[test]
    fn the_nines_are_rounded_down_and_never_hide_a_violation() {
        for (samples, violations, expect) in [
            (12_345, 0, "100"),
            (12_345, 3, "99.97"),
            (10_000, 2, "99.98"),
            (12_345, 1, "99.991"),
            (1_000_000_000, 1, "99.9999999"),
            (u64::MAX, 1, "99.99999999999999999"),
            (2, 1, "50.00"),
            (1, 1, "0.00"),
        ] {
            assert_eq!(nines(Canary { samples, violations }), expect, "{violations}/{samples}");
        }
    }

    fn node(name: &str, region: &str, tiers: &[&str]) -> NodeStatus {
        let of = |requests, hits| Served::of(requests, hits);
        NodeStatus {
            name: name.into(),
            region: region.into(),
            tiers: tiers.iter().map(ToString::to_string).collect(),
            alive: true,
            lacks: Vec::new(),
            location: None,
            role: NodeRole::Follower,
            address: ([10, 0, 0, 1], 7400).into(),
            http: Some(([100, 100, 100, 100], 18_080).into()),
            admin: None,
            applied: 12,
            lag: 0,
            load: 0,
            served: ServedByTier { edge: of(100, 97), regional: of(0, 0), shield: of(0, 0) },
            lease_age_ms: Some(412),
            fenced: false,
            canary: Canary::default(),
            protocol: Some(3),
            certificate_expires: None,
            incompatible: None,
            draining: false,
            log_fault: None,
        }
    }

    fn mesh(nodes: Vec<NodeStatus>) -> Status {
        let applied = "0:12".to_owned();
        let log = LogStatus {
            head: applied.clone(),
            applied,
            epoch: 0,
            applied_index: 12,
            head_index: 12,
        };
        Status {
            has_new_keys: false,
            mesh: Some("prod".into()),
            node: nodes[0].name.clone(),
            ready: true,
            leader: Some(nodes[0].name.clone()),
            log,
            nodes,
            region_rtts: Vec::new(),
            region_warnings: Vec::new(),
            distributions: 1,
            lease_ms: 10_000,
            canary: Canary::default(),
            protocol: Some(3),
            dns_ttl_seconds: None,
            quorum_warning: None,
        }
    }

    #[test]
    fn drained_voter_shows_its_vote() {
        let drained = |role| NodeStatus { role, draining: true, ..node("a", "eu", &["shield"]) };
        let shown = [NodeRole::Voter, NodeRole::Follower].map(|it| plain(&state(&drained(it))));
        assert_eq!(shown, ["drains, voter", "drains"]);
    }

    #[test]
    fn a_node_is_a_line_below_its_region() {
        let mut voter = node("mid-1", "eu", &["regional", "shield"]);
        voter.role = NodeRole::Leader;
        let mut dead = node("edge-2", "us", &["edge"]);
        dead.alive = false;
        let text = plain(&table(&mesh(vec![dead, node("edge-1", "eu", &["edge"]), voter])));
        let expected = "\
mesh prod   3 nodes, 1 dead   1 site   log 0:12
asked edge-2, which is ready

  NODE    STATE    LEASE    LAG   EDGE  REGIONAL  SHIELD  VIEWERS
eu
  edge-1  alive    0.4 s      0   97 %                    100.100.100.100:18080
  mid-1   leader   0.4 s      0                -       -  100.100.100.100:18080
us
  edge-2  dead                    97 %                    100.100.100.100:18080
";
        assert!(text.starts_with(expected), "{text}");
    }

    #[test]
    fn the_next_certificate_to_expire_is_named() {
        let mut nodes = ["a", "b"].map(|name| node(name, "eu", &["edge"]));
        assert_eq!(expiry(&nodes, Duration::ZERO), "");
        nodes[0].certificate_expires = Some(1_798_028_650);
        nodes[1].certificate_expires = Some(1_798_000_000);
        let now = Duration::from_secs(1_798_000_000 - 40 * 86_400);
        let line =
            "certificates: the next to expire is that of b, in 40 days, 23 Dec 2026 04:26:40";
        assert_eq!(expiry(&nodes, now), format!("{line} UTC\n"));
    }

    #[test]
    fn long_names_fit_into_the_width() {
        for length in [5, 27, 28, 50, 51, 63] {
            let nodes = (0..20).map(|at| {
                let name = format!("{at:0length$}");
                node(&name, &"r".repeat(length), &["edge", "regional", "shield"])
            });
            let text = plain(&table(&mesh(nodes.collect())));
            for line in text.lines() {
                assert!(line.chars().count() <= WIDTH, "{length}: {line}");
            }
            assert_eq!(text.contains(":18080"), length <= 27, "{length}");
        }
    }

    #[test]
    fn the_canary_is_a_line() {
        let line = |samples, violations| plain(&canary(Canary { samples, violations }));
        assert_eq!(line(0, 0), "canary no hits checked yet");
        assert_eq!(line(12_345, 0), "canary 12,345 hits checked, 0 violations (100 %)");
        assert_eq!(line(10_000, 1), "canary 10,000 hits checked, 1 violation (99.99 %)");
    }
}

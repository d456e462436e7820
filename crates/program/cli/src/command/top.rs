//! `shoal top`: what is wrong, and what viewers ask for, on all nodes.

mod history;

use std::fmt::{self, Display};
use std::io::IsTerminal;
use std::time::Duration;

use clap::ValueEnum;
use machine::Machine;
use manage::view::{SettingChange, Traffic, Trouble, Volume};
use model::DistributionName;
use model::limits::management::HISTORY_DAYS;
use terminal::output::{self, BAD, BOLD, DIM, GOOD, paint};
use terminal::table::{Column, Fit, Left, Right, Table, truncate};
use terminal::units::{grouped, size};
use terminal_size::{Height, Width, terminal_size};

use crate::client::Globals;
use crate::command::{explain, when};

const DEADLINE: Duration = Duration::from_secs(10);
/// Lines and columns where there is no terminal.
const ROOM: (usize, usize) = (40, 100);
/// Regions that are shown; the others are in the first line.
const REGIONS_MAX: usize = 8;
const RULES_MAX: usize = 8;
const TROUBLES_MAX: usize = 12;
/// The width of names.
const NAME: usize = 16;
const COLUMNS: [(&str, Column); 8] = [
    ("", Left(NAME)),
    ("REQUESTS", Right(11)),
    ("ERRORS", Right(8)),
    ("SLOW", Right(8)),
    ("HITS", Right(6)),
    ("ORIGIN", Right(7)),
    ("P50", Right(8)),
    ("P95", Right(8)),
];

/// Show problems, traffic and the top URLs of all nodes.
///
/// On a terminal it is updated every second until you press Ctrl-C. With more than an hour, or with
/// another ranking than of URLs, it prints the traffic history once.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The order of URLs, or what is ranked instead.
    #[arg(long, value_enum, default_value = "requests")]
    by: By,
    /// The time window, up to 397d.
    #[arg(long, visible_alias = "since", value_name = "TIME", default_value = "5m", value_parser = |given: &str| when::minutes(given, HISTORY_DAYS))]
    last: u32,
    /// Only this site.
    #[arg(long, alias = "distribution", value_name = "NAME|DOMAIN")]
    site: Option<DistributionName>,
}

#[derive(Clone, Copy, ValueEnum)]
enum By {
    /// By requests.
    Requests,
    /// By cache misses at the edge.
    Misses,
    /// By bytes sent.
    Bytes,
    /// By 5xx responses.
    Errors,
    /// By responses with a time to first byte above a second.
    Slow,
    /// Sites.
    #[value(alias = "sites")]
    Site,
    /// Nodes, with their bytes to viewers and to other nodes.
    #[value(alias = "nodes")]
    Node,
    /// URLs, from the history.
    #[value(alias = "urls")]
    Url,
    /// Countries.
    #[value(alias = "countries")]
    Country,
    /// Hosts that viewers come from.
    #[value(aliases = ["referer", "referrers"])]
    Referrer,
    /// Browsers, programs and bots.
    #[value(aliases = ["user-agent", "agents", "bot"])]
    Agent,
    /// Rules.
    #[value(alias = "rules")]
    Rule,
}

impl By {
    /// Its name on the command line and in the API.
    fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let site =
        arguments.site.as_ref().map_or_else(String::new, |name| format!("&distribution={name}"));
    match (arguments.by, arguments.last) {
        (By::Requests | By::Misses | By::Bytes | By::Errors | By::Slow, ..=60) => {}
        (By::Misses | By::Bytes | By::Errors | By::Slow, _) => anyhow::bail!(
            "this order of URLs is only kept for an hour: `shoal tail --last 3d` finds errors and \
             slow requests"
        ),
        _ => return history::show(&arguments, &site, globals).await,
    }
    let is_live = !globals.json && std::io::stdout().is_terminal();
    let target = format!("/v1/traffic?minutes={}&by={}{site}", arguments.last, arguments.by.name());
    loop {
        let traffic: Traffic = globals.admin.get(&target, DEADLINE).await?;
        let terminal = terminal_size().filter(|_| is_live);
        let room = terminal.map(|(Width(columns), Height(lines))| (lines.into(), columns.into()));
        let (lines, columns) = room.unwrap_or(ROOM);
        let mut notes =
            if globals.json { String::new() } else { super::tunnel::summary(globals).await };
        if arguments.last > 5 {
            notes += "Since each node's start. With --by url, figures outlast a restart.\n";
        }
        let screen = Screen {
            traffic: &traffic,
            by: arguments.by,
            room: (lines.saturating_sub(notes.lines().count()), columns),
            now: Machine.since_1970(),
        };
        if is_live {
            output::clear_screen();
        }
        globals.show(&traffic, || format!("{notes}{screen}"))?;
        if !is_live {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

struct Screen<'a> {
    traffic: &'a Traffic,
    by: By,
    /// Lines and columns.
    room: (usize, usize),
    now: Duration,
}

impl Display for Screen<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Traffic { troubles, changes, mesh, regions, urls, silent, .. } = self.traffic;
        let (lines, columns) = self.room;
        if troubles.is_empty() {
            writeln!(f, "{}", paint(GOOD, "Nothing is wrong."))?;
        }
        let wrong = sentences(troubles, self.now);
        f.write_str(&wrong)?;
        if let Some(SettingChange { at, what }) = changes.last() {
            let ago = when::ago(Duration::from_secs(*at), self.now);
            let line = truncate(&format!("Last change, {ago}: {what}"), columns);
            writeln!(f, "{}", paint(DIM, line))?;
        }
        let mut table = Table::new(COLUMNS).with_gap(1);
        table.row(row("mesh", mesh, Some(mesh.origin_requests)).map(|cell| paint(BOLD, cell)));
        let shown = &regions[..regions.len().min(REGIONS_MAX)];
        shown.iter().for_each(|region| table.row(row(&region.name, region, None)));
        let gaps = self.gaps();
        gaps.iter().for_each(|gap| table.line(paint(DIM, gap)));
        let mut ranking = Table::new([(&*self.by.name().to_uppercase(), Right(11)), ("URL", Fit)]);
        // The lines above, those about more URLs and silent nodes, and the one where the cursor is.
        let used =
            wrong.lines().count().max(1) + changes.len().min(1) + shown.len() + gaps.len() + 8;
        let rules = self.rules();
        let room = lines.saturating_sub(used + rules.lines().count()).max(3);
        for url in urls.iter().take(room) {
            let count = match self.by {
                By::Bytes => size(url.count),
                _ => grouped(url.count),
            };
            ranking.row([count, truncate(&url.url, columns.saturating_sub(13))]);
        }
        if urls.len() > room || self.traffic.urls_truncated {
            ranking.row([String::new(), paint(DIM, "more URLs are not shown")]);
        }
        write!(f, "\n{table}{rules}\n{ranking}")?;
        explain::write_silent(f, silent)
    }
}

impl Screen<'_> {
    /// The table of the busiest rules; nothing if none has matched.
    fn rules(&self) -> String {
        let all = &self.traffic.rules;
        let mut table = Table::new([("MATCHES", Right(11)), ("REFUSED", Right(11)), ("RULE", Fit)]);
        for one in all.iter().take(RULES_MAX) {
            let name = format!("{} of {}", one.rule, one.distribution);
            table.row([grouped(one.matches), grouped(one.refusals), name]);
        }
        if all.len() > RULES_MAX {
            table.line(paint(DIM, "more rules are not shown: --json has all"));
        }
        if all.is_empty() { String::new() } else { format!("\n{table}") }
    }

    /// What the table of regions leaves out, a line each.
    fn gaps(&self) -> Vec<String> {
        let regions = self.traffic.regions.len().saturating_sub(REGIONS_MAX) as u64;
        let gaps = [
            (regions, "more regions are not shown: --json has all"),
            (self.traffic.uncounted_requests, "more requests came too fast to be counted"),
        ];
        let gaps = gaps.into_iter().filter(|(count, _)| *count > 0);
        gaps.map(|(count, gap)| format!("{} {gap}", grouped(count))).collect()
    }
}

/// The first `troubles`, each on a line with its beginning, and with its detail on another.
pub(super) fn sentences(troubles: &[Trouble], now: Duration) -> String {
    let mut text = String::new();
    for trouble in troubles.iter().take(TROUBLES_MAX) {
        text += &paint(BAD, capital(&trouble.what));
        if let Some(since) = trouble.since.map(Duration::from_secs) {
            let date = when::date(since);
            let time = date.rsplit(' ').next().unwrap_or_default();
            text += &format!(" since {time} UTC, {}", when::ago(since, now));
        }
        text.extend(trouble.detail.iter().map(|it| format!("\n  {}", output::inline(it))));
        text.push('\n');
    }
    if let more @ 1.. = troubles.len().saturating_sub(TROUBLES_MAX) {
        text += &format!("{more} more problems are not shown: `shoal top --json` has all\n");
    }
    text
}

/// The shields of one region send requests for viewers of all, so only the mesh has their share.
fn row(name: &str, volume: &Volume, origin_requests: Option<u64>) -> [String; 8] {
    let Volume { requests, errors, slow, hits, .. } = volume;
    let time = |ms: Option<u64>| match ms {
        None => "-".to_owned(),
        Some(ms @ ..1_000) => format!("{ms} ms"),
        Some(ms) => format!("{} s", ms / 1_000),
    };
    [
        truncate(name, NAME),
        grouped(*requests),
        share(*errors, *requests, 1),
        share(*slow, *requests, 1),
        share(*hits, *requests, 0),
        origin_requests.map_or_else(String::new, |sent| share(sent.min(*requests), *requests, 0)),
        time(volume.latency_ms),
        time(volume.latency_p95_ms),
    ]
}

fn share(some: u64, all: u64, digits: usize) -> String {
    if all == 0 {
        "-".to_owned()
    } else {
        format!("{:.digits$} %", 100.0 * some as f64 / all as f64)
    }
}

/// A sentence that begins with a node's name stays as it is.
fn capital(sentence: &str) -> String {
    if sentence.ends_with(" is overloaded")
        || sentence.ends_with(" does not answer") && !sentence.starts_with("the ")
    {
        return sentence.to_owned();
    }
    let mut letters = sentence.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

#[cfg(test)]
mod tests {
    use manage::view::HeavyUrl;

    use super::*;
    use crate::command::receipt::tests::plain;

    #[test]
    fn a_small_terminal_has_room_for_what_matters() {
        let volume = |name: &str| Volume {
            name: name.into(),
            requests: 1_234_567,
            errors: 61_728,
            hits: 1_200_000,
            origin_requests: 12_345,
            latency_ms: Some(1),
            latency_p95_ms: Some(3_000),
            ..Volume::default()
        };
        let url = |at| HeavyUrl { url: format!("shop.example/{at}{}", "x".repeat(99)), count: 7 };
        let traffic = Traffic {
            troubles: vec![Trouble {
                what: "the origin web of shop fails".into(),
                since: Some(60),
                detail: Some("9 of 10 requests failed".into()),
                ..Trouble::default()
            }],
            changes: vec![SettingChange { at: 120, what: "site shop".into() }],
            mesh: volume(""),
            regions: vec![volume("eu"); REGIONS_MAX + 2],
            uncounted_requests: 3,
            urls: (0..50).map(url).collect(),
            silent: vec!["edge-2".into()],
            ..Traffic::default()
        };
        let now = Duration::from_secs(300);
        let text =
            plain(&Screen { traffic: &traffic, by: By::Misses, room: (24, 80), now }.to_string());
        let expect = "\
The origin web of shop fails since 00:01:00 UTC, 4 min ago
  9 of 10 requests failed
Last change, 3 min ago: site shop

                    REQUESTS   ERRORS     SLOW   HITS  ORIGIN      P50      P95
mesh               1,234,567    5.0 %    0.0 %   97 %     1 %     1 ms      3 s
";
        assert!(text.starts_with(expect), "{text}");
        for gap in ["\n2 more regions are not", "\n3 more requests came", "x…\n", "more URLs are"]
        {
            assert!(text.contains(gap), "{gap}: {text}");
        }
        assert!(text.lines().count() < 24 && text.ends_with("no answer from edge-2\n"), "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    }
}

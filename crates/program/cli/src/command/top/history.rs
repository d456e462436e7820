//! `shoal top` for the traffic history: totals, one ranking, and past problems.

use std::fmt::{self, Display};
use std::time::Duration;

use manage::view::{PastProblem, Ranking, Timeline, TimelineStep};
use model::duration::format_compact;
use serde::Serialize;
use terminal::output::{self, BAD, DIM, paint};
use terminal::table::{Fit, Right, Table};
use terminal::units::{grouped, size};

use super::{Arguments, By, DEADLINE, share};
use crate::client::Globals;
use crate::command::{explain, when};

const VALUES_MAX: usize = 25;
const PROBLEMS_MAX: usize = 12;

#[derive(Serialize)]
struct Report {
    by: String,
    #[serde(flatten)]
    timeline: Timeline,
    ranking: Ranking,
}

/// `site` is the parameter for it, or empty.
pub(super) async fn show(
    arguments: &Arguments,
    site: &str,
    globals: &Globals,
) -> anyhow::Result<()> {
    let by = if matches!(arguments.by, By::Requests) { By::Url } else { arguments.by }.name();
    let range = format!("minutes={}{site}", arguments.last);
    let step = if arguments.last <= 60 { "&step_seconds=60" } else { "" };
    let timeline = globals.admin.get(&format!("/v1/timeline?{range}{step}"), DEADLINE).await?;
    let ranking: Ranking =
        globals.admin.get(&format!("/v1/ranking?{range}&by={by}"), DEADLINE).await?;
    let report = Report { by, timeline, ranking };
    globals.show(&report, || report.to_string())
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Report { by, timeline, ranking } = self;
        let date = |at| when::date(Duration::from_secs(at));
        writeln!(f, "Since {} UTC:\n\n{}", date(timeline.total.began), totals(&timeline.total))?;
        match by.as_str() {
            "node" => write!(f, "{}", nodes(ranking))?,
            _ => write!(f, "{}", values(by, ranking))?,
        }
        let lacks_countries =
            by == "country" && matches!(&ranking.values[..], [only] if only.name == "(unknown)");
        let notes = [
            (ranking.values.len() > VALUES_MAX && by != "node")
                .then(|| "--json has more".to_owned()),
            ranking
                .estimated
                .then(|| format!("These are estimates, since {} UTC.", date(ranking.since))),
            lacks_countries.then(|| "For countries, run `shoal import countries FILE`.".to_owned()),
            timeline.marks.last().map(|it| {
                format!("Last change or purge, {}: {}", date(it.at), output::inline(&it.what))
            }),
        ];
        notes.iter().flatten().try_for_each(|note| writeln!(f, "{}", paint(DIM, note)))?;
        if !timeline.problems.is_empty() {
            write!(f, "\n{}", problems(&timeline.problems))?;
        }
        if let uncounted @ 1.. = timeline.uncounted_requests {
            writeln!(
                f,
                "{}",
                paint(
                    BAD,
                    format!("{} more requests came too fast to be counted", grouped(uncounted))
                )
            )?;
        }
        explain::write_silent(
            f,
            std::cmp::max_by_key(&timeline.silent, &ranking.silent, |it| it.len()),
        )
    }
}

fn values(by: &str, ranking: &Ranking) -> Table<3> {
    let mut table =
        Table::new([("REQUESTS", Right(13)), ("SENT", Right(10)), (&*by.to_uppercase(), Fit)]);
    for value in ranking.values.iter().take(VALUES_MAX) {
        table.row([grouped(value.requests), size(value.bytes), output::inline(&value.name)]);
    }
    table
}

fn nodes(ranking: &Ranking) -> Table<4> {
    let columns = [("REQUESTS", 13), ("TO VIEWERS", 11), ("TO NODES", 10)];
    let [requests, to_viewers, to_nodes] = columns.map(|(title, width)| (title, Right(width)));
    let mut table = Table::new([requests, to_viewers, to_nodes, ("NODE", Fit)]);
    for value in &ranking.values {
        let to_nodes = value.peer_bytes.map_or_else(|| "-".to_owned(), size);
        table.row([grouped(value.requests), size(value.bytes), to_nodes, value.name.clone()]);
    }
    table
}

/// The latest ones.
fn problems(all: &[PastProblem]) -> Table<3> {
    let mut table = Table::new([("BEGAN (UTC)", Fit), ("LASTED", Right(9)), ("PROBLEM", Fit)]);
    let earlier = all.len().saturating_sub(PROBLEMS_MAX);
    for PastProblem { what, began, ended, .. } in &all[earlier..] {
        let lasted = ended.map(|it| format_compact(Duration::from_secs(it.saturating_sub(*began))));
        let lasted = lasted.map_or_else(|| paint(BAD, "goes on"), |it| it.to_string());
        table.row([when::date(Duration::from_secs(*began)), lasted, output::inline(what)]);
    }
    if earlier > 0 {
        table.line(paint(DIM, format!("--json has {earlier} earlier ones")));
    }
    table
}

fn totals(total: &TimelineStep) -> String {
    let part = |names: &[&str]| {
        let counts = total
            .outcomes
            .iter()
            .chain(&total.statuses)
            .filter(|(name, _)| names.contains(&name.as_str()));
        share(counts.map(|(_, count)| count).sum(), total.requests, 1)
    };
    let columns = [
        ("REQUESTS", 13, grouped(total.requests)),
        ("SENT", 10, size(total.bytes)),
        ("HITS", 7, part(&["hit", "stale"])),
        ("4XX", 7, part(&["4xx"])),
        ("5XX", 7, part(&["5xx"])),
        ("P95", 8, total.p95_ms.map_or_else(|| "-".into(), |ms| format!("{} ms", ms.ceil()))),
        ("TO ORIGIN", 11, grouped(total.origin_requests)),
        ("FROM ORIGIN", 11, size(total.origin_bytes)),
    ];
    let mut table = Table::new(columns.each_ref().map(|(title, width, _)| (*title, Right(*width))));
    table.row(columns.map(|(.., cell)| cell));
    table.to_string()
}

//! `shoal top` for the traffic history: totals, and one ranking.

use std::fmt::{self, Display};
use std::time::Duration;

use manage::view::{Ranking, Timeline, TimelineStep};
use serde::Serialize;
use terminal::output::{self, BAD, DIM, paint};
use terminal::table::{Fit, Right, Table};
use terminal::units::{grouped, size};

use super::{Arguments, By, DEADLINE, share};
use crate::client::Globals;
use crate::command::{explain, when};

const VALUES_MAX: usize = 25;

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
        let mut table =
            Table::new([("REQUESTS", Right(13)), ("SENT", Right(10)), (&*by.to_uppercase(), Fit)]);
        for value in ranking.values.iter().take(VALUES_MAX) {
            table.row([grouped(value.requests), size(value.bytes), output::inline(&value.name)]);
        }
        let lacks_countries =
            by == "country" && matches!(&ranking.values[..], [only] if only.name == "(unknown)");
        let notes = [
            (ranking.values.len() > VALUES_MAX).then(|| "--json has more".to_owned()),
            ranking
                .estimated
                .then(|| format!("These are estimates, since {} UTC.", date(ranking.since))),
            lacks_countries.then(|| "For countries, run `shoal import countries FILE`.".to_owned()),
            timeline.marks.last().map(|it| {
                format!("Last change or purge, {}: {}", date(it.at), output::inline(&it.what))
            }),
        ];
        notes.iter().flatten().for_each(|note| table.line(paint(DIM, note)));
        write!(f, "{table}")?;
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

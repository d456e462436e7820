//! The tables of a launch day, for the report and for the terminal.

use terminal::output::{BOLD, paint};

use super::table::Table;
use crate::launch::{Figures, Outcome, Run, Settings};

/// The tables as aligned text, without their notes.
pub(crate) fn text(outcome: &Outcome) -> String {
    let mut text = String::new();
    for table in tables(outcome) {
        let head: Vec<String> = table.head.iter().map(ToString::to_string).collect();
        let rows = || std::iter::once(&head).chain(&table.rows);
        text.push_str(&format!("\n{}\n", paint(BOLD, &table.title)));
        for row in rows() {
            let cells = row.iter().enumerate().map(|(column, cell)| {
                let width = rows().map(|row| row[column].chars().count()).max().unwrap_or(0);
                match column == 0 || table.is_words(column) {
                    true => format!("{cell:<width$}"),
                    false => format!("{cell:>width$}"),
                }
            });
            text.push_str(cells.collect::<Vec<String>>().join("  ").trim_end());
            text.push('\n');
        }
    }
    text
}

pub(super) fn tables(outcome: &Outcome) -> Vec<Table> {
    let mut tables = vec![setting(outcome), playback(outcome), tiers(&outcome.mesh)];
    tables.extend(errors(outcome));
    tables.push(limits(outcome));
    for table in &mut tables {
        table.title = format!("{}: {}", table.title, outcome.testbed);
    }
    tables
}

fn setting(outcome: &Outcome) -> Table {
    let settings = outcome.settings;
    let killed = |node: &Option<String>| {
        node.clone().unwrap_or_else(|| "none: every node of this tier is an edge too".into())
    };
    let megabytes = outcome.catalogue_bytes as f64 / 1e6;
    let catalogue = format!("the premiere and {} titles, {megabytes:.0} MB", settings.titles);
    let Settings { seed, players, kbit_per_second, .. } = settings;
    let seconds = settings.duration().as_secs();
    let purge = outcome.purge_fenced_ms.map(|ms| format!("fenced after {ms} ms"));
    let origin_only = match outcome.origin_only {
        Some(_) => "the same players over the emulated links, without faults",
        None => "not possible: the process backend has no links to origins (use netns or docker)",
    };
    let rows = [
        ("run", format!("seed {seed}, {seconds} s, {players} players at {kbit_per_second} kbit/s")),
        ("catalogue", catalogue),
        ("killed regional", killed(&outcome.killed_regional)),
        ("killed shield", killed(&outcome.killed_shield)),
        ("purge", purge.unwrap_or_else(|| "not fenced".into())),
        ("origin alone", origin_only.into()),
    ];
    Table {
        title: "Launch day".into(),
        note: "Players get a playlist and then segments of 2 s, start with the first one, buffer \
            at most 10 s, and check every byte. Two thirds of them arrive while the caches are \
            cold, and play titles of 30 s chosen by Zipf's law (exponent 0.9); 30 % of plays end \
            early. The others all start a premiere of 60 s at the same instant. A regional is \
            killed and returns with an empty cache, then a shield; while the shield is down, the \
            most popular title is replaced and purged, with `stop_in_flight = false`.",
        head: vec!["setting", "value"],
        rows: rows.map(|(name, value)| vec![name.to_owned(), value]).into(),
    }
}

fn limits(outcome: &Outcome) -> Table {
    let rows = outcome.limits.iter().map(|limit| {
        let holds = if limit.holds { "yes" } else { "NO" };
        vec![limit.name.clone(), limit.limit.clone(), limit.measured.clone(), holds.into()]
    });
    Table {
        title: "Launch day, limits".into(),
        note: "Warm: everything after the first third of the run, including the premiere, both \
            failures and the purge. Viewer error: any failed request, even if its retry succeeded. \
            A stall is for a cached title if some player, in any region, had received that version \
            of the segment before it was requested.",
        head: vec!["figure", "limit", "measured", "holds"],
        rows: rows.collect(),
    }
}

fn playback(outcome: &Outcome) -> Table {
    let cells = |figures: &Figures| {
        let ms = |time: Option<u64>| time.map_or_else(|| "-".into(), |ms| ms.to_string());
        [
            format!("{} / {}", ms(figures.startup_p50_ms), ms(figures.startup_p95_ms)),
            format!("{} ({:.1} s)", figures.stalls, figures.stalled_ms as f64 / 1_000.0),
            figures.errors.to_string(),
        ]
    };
    let mut head = vec!["phase", "from s", "starts", "start-up ms", "stalls", "errors"];
    let mut rows: Vec<Vec<String>> = Vec::new();
    for figures in parts(&outcome.mesh) {
        let from = format!("{:.0}", figures.from_ms as f64 / 1_000.0);
        let first = [figures.name.clone(), from, figures.starts.to_string()];
        rows.push([first, cells(figures)].concat());
    }
    if let Some(origin_only) = &outcome.origin_only {
        head.extend(["origin: start-up", "stalls", "errors"]);
        for (row, figures) in rows.iter_mut().zip(parts(origin_only)) {
            row.extend(cells(figures));
        }
    }
    Table {
        title: "Launch day, playback".into(),
        note: "Start-up: p50 / p95 from choosing a title until its first segment has arrived, over \
            a new connection without TLS. Stalls: how often a buffer ran empty, and for how long \
            in all. Columns from `origin` on are for the same players without the mesh; the origin \
            has no limit on its bandwidth or request rate.",
        head,
        rows,
    }
}

fn tiers(run: &Run) -> Table {
    let row = |figures: &Figures| {
        let Figures { requests, edge, regional, shield, .. } = *figures;
        let except = |count: u64| percent(requests.saturating_sub(count), requests);
        vec![
            figures.name.clone(),
            requests.to_string(),
            percent(edge, requests),
            percent(regional, requests - edge),
            percent(shield, requests - edge - regional),
            percent(figures.collapsed, requests),
            format!(
                "{} ({})",
                percent(figures.within_region, requests),
                except(figures.first_in_region)
            ),
            format!(
                "{} ({})",
                percent(figures.within_mesh(), requests),
                except(figures.first_in_mesh)
            ),
            figures.origin_requests.map_or_else(|| "-".into(), except),
        ]
    };
    Table {
        title: "Launch day, hit ratios in percent".into(),
        note: "The hit ratio of a tier is its share of the requests that the tiers before it did \
            not answer. A request that joins the fetch of another one (collapsed) counts for the \
            node where it does. In brackets: what one unlimited cache for each region, or one for \
            the mesh, would answer if it never failed; a region can do better if its shield is \
            filled by other regions. Origin offload: the share of requests that the origin was \
            spared, by its own count.",
        head: vec![
            "phase",
            "requests",
            "edge",
            "regional",
            "shield",
            "collapsed",
            "in region",
            "in mesh",
            "origin offload",
        ],
        rows: parts(run).map(row).collect(),
    }
}

fn errors(outcome: &Outcome) -> Option<Table> {
    let runs = [("mesh", Some(&outcome.mesh)), ("origin alone", outcome.origin_only.as_ref())];
    let mut rows = Vec::new();
    for (name, run) in runs {
        let errors =
            run.into_iter().flat_map(|run| run.first_errors.iter().chain(&run.first_stalls));
        rows.extend(errors.map(|error| vec![name.to_owned(), error.clone()]));
    }
    (!rows.is_empty()).then(|| Table {
        title: "Launch day, errors and stalls".into(),
        note: "The first errors of each run, and its first stalls for cached titles once warm.",
        head: vec!["run", "event"],
        rows,
    })
}

fn parts(run: &Run) -> impl Iterator<Item = &Figures> {
    run.phases.iter().chain([&run.warm]).chain(&run.regions).chain([&run.total])
}

fn percent(count: u64, of: u64) -> String {
    match of {
        0 => "-".into(),
        _ => format!("{:.1}", 100.0 * count as f64 / of as f64),
    }
}

//! `shoal invalidations`: lists the last purges, or shows how far one has come. Any node can
//! answer, at any time.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::bail;
use bytes::Bytes;
use http::{Method, StatusCode};
use machine::Machine;
use manage::view::{Invalidations, Listed, Receipt};
use model::{DistributionName, Level, percent};

use crate::client::{Admin, Globals};
use crate::command::patience::{Wait, patience};
use crate::command::progress;
use crate::command::{receipt, when};
use http_client::Answer;
use terminal::output::{self, BAD, GOOD, paint};
use terminal::table::{Fit, Left, Right, Table, truncate};

/// The additional time for the answer to arrive, after the longest time that the node may wait.
const GRACE: Duration = Duration::from_secs(5);
/// The longest list that a node gives.
const LISTED_MAX: u16 = 1_000;
/// Characters of an id in the list: enough to tell a thousand apart.
const SHORT: usize = 8;
/// The shortest beginning of an id that is recognized.
const SHORT_MIN: usize = 4;
/// The maximum width of a line.
const WIDTH: usize = 100;

const EXAMPLES: &str = "\
Examples:
  shoal invalidations                                  the last purges, newest first
  shoal invalidations 3f0c5a1e                         the receipt of one of them
  shoal invalidations deploy-42 --wait fenced          by its key; waits until it is fenced

Exit code:
  0   the purge has reached the level of --wait
  1   there is no such purge
  2   it had not reached the level at the timeout, or the leader does not answer";

/// List purges, or show the receipt of one.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Arguments {
    /// Id of a purge, or its beginning, or its idempotency key.
    id: Option<String>,
    /// How many purges to list.
    #[arg(
        long,
        default_value_t = 20,
        conflicts_with = "id",
        value_parser = clap::value_parser!(u16).range(1..=i64::from(LISTED_MAX))
    )]
    limit: u16,
    /// List only the purges of this site.
    #[arg(short = 'd', long, value_name = "NAME|DOMAIN", conflicts_with = "id")]
    site: Option<DistributionName>,
    /// Wait until the purge has reached this level.
    #[arg(long, value_enum, requires = "id")]
    wait: Option<Wait>,
    /// Timeout: 30s, 500ms, 2m.
    #[arg(long, default_value = "30s", value_name = "TIME", value_parser = patience)]
    timeout: Duration,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    match &arguments.id {
        Some(id) => show(&arguments, globals, &known(globals, id).await?).await,
        None => list(&arguments, globals).await,
    }
}

async fn list(arguments: &Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    let Arguments { limit, site, timeout, .. } = arguments;
    let mut listed =
        last(globals, if site.is_some() { LISTED_MAX } else { *limit }, *timeout).await?;
    let is_log_full = listed.truncated && listed.invalidations.len() >= LISTED_MAX.into();
    if let Some(site) = site {
        listed.invalidations.retain(|purge| purge.summary.distribution == site.as_str());
    }
    let has_more = listed.invalidations.len() > usize::from(*limit);
    listed.invalidations.truncate(usize::from(*limit));
    listed.truncated |= has_more;
    let rest = rest(&listed, is_log_full && !has_more);
    globals.show(&listed, || match site {
        Some(site) if listed.invalidations.is_empty() => {
            format!("no purges of a site named {site}: `shoal get sites` lists the names\n{rest}")
        }
        _ => table(&listed.invalidations, Machine.since_1970()) + &rest,
    })?;
    Ok(ExitCode::SUCCESS)
}

async fn last(globals: &Globals, limit: u16, timeout: Duration) -> anyhow::Result<Invalidations> {
    let target = format!("/v1/invalidations?limit={limit}");
    globals.admin.get(&target, timeout).await
}

/// The whole id if `given` is the beginning of one in the list, or else what was given.
async fn known(globals: &Globals, given: &str) -> anyhow::Result<String> {
    let is_short = (SHORT_MIN..32).contains(&given.len());
    if !is_short || !given.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Ok(given.to_owned());
    }
    let listed = last(globals, LISTED_MAX, GRACE).await?.invalidations;
    let begins = |one: &Listed| one.id.starts_with(&given.to_ascii_lowercase());
    let mut ids = listed.into_iter().filter(begins).map(|one| one.id);
    match (ids.next(), ids.next()) {
        (Some(one), None) => Ok(one),
        (Some(one), Some(other)) => bail!("{given}: {one} and {other} begin like this: add more"),
        (None, _) => Ok(given.to_owned()),
    }
}

async fn show(arguments: &Arguments, globals: &Globals, id: &str) -> anyhow::Result<ExitCode> {
    let Arguments { wait, timeout, .. } = arguments;
    let admin = &globals.admin;
    let level = wait.map(|wait| format!("&wait={}", Level::from(wait))).unwrap_or_default();
    let segment = percent::component(id);
    let target = format!("/v1/invalidations/{segment}?timeout_ms={}{level}", timeout.as_millis());
    let asking = admin.call(Method::GET, &target, Bytes::new(), *timeout + GRACE);
    let answer = match wait {
        Some(_) => progress::shown_during(admin, id, asking).await?,
        None => asking.await?,
    };
    if answer.status == StatusCode::NOT_FOUND {
        let text = format!(
            "no purge {id} in the log of this node: it was never committed, has not arrived here \
             yet, or is too old"
        );
        return Err(admin.refused(&answer).worded(text).into());
    }
    let Some(receipt) = read(admin, &answer)? else {
        let refused = admin.refused(&answer);
        match globals.json {
            true => output::json(refused.json()),
            false => output::note(format!("{}: {refused}", paint(BAD, "unknown"))),
        }
        return Ok(ExitCode::from(2));
    };
    globals.show(&receipt, || receipt::text(&receipt))?;
    let reached = receipt.level >= receipt.wanted;
    Ok(if reached { ExitCode::SUCCESS } else { ExitCode::from(2) })
}

/// Reads a receipt. `None` if no leader could be asked.
fn read(admin: &Admin, answer: &Answer) -> anyhow::Result<Option<Receipt>> {
    if answer.status.is_server_error() {
        return Ok(None);
    }
    if !answer.status.is_success() {
        return Err(admin.refused(answer).into());
    }
    Ok(Some(admin.read(answer)?))
}

fn table(listed: &[Listed], now: Duration) -> String {
    if listed.is_empty() {
        return "no purges yet\n".to_owned();
    }
    let mut table = Table::new([
        ("SENT (UTC)", Left(20)),
        ("", Right(11)),
        ("LEVEL", Left(9)),
        ("ID", Left(SHORT)),
        ("WHAT", Fit),
    ]);
    listed.iter().for_each(|one| add_row(&mut table, one, now));
    table.to_string()
}

/// Says that the list is cut short, if it is.
fn rest(listed: &Invalidations, is_end_of_log: bool) -> String {
    match (listed.truncated, is_end_of_log) {
        (false, _) => String::new(),
        (true, false) => {
            format!("earlier purges are not shown: raise --limit, up to {LISTED_MAX}\n")
        }
        (true, true) => format!("the log keeps only the last {LISTED_MAX} purges\n"),
    }
}

fn add_row(table: &mut Table<5>, listed: &Listed, now: Duration) {
    let Listed { id, level, missing, summary, .. } = listed;
    let sent = summary.sent_at_ms.map(Duration::from_millis);
    let date = sent.map_or_else(|| "unknown".into(), when::date);
    let ago = sent.map_or_else(String::new, |at| when::ago(at, now));
    let word = level.map_or_else(|| "unknown".into(), |level| level.to_string());
    let style = match level {
        Some(Level::Fenced) => GOOD,
        Some(Level::Applied | Level::Committed) | None => BAD,
    };
    let what = truncate(&receipt::said(summary), WIDTH - (20 + 2 + 11 + 2 + 9 + 2 + SHORT + 2));
    table.row([date, ago, paint(style, word), id.get(..SHORT).unwrap_or(id).into(), what]);
    if !missing.is_empty() {
        let missing = format!("{:35}not applied by {}", "", missing.join(", "));
        table.line(truncate(&missing, WIDTH));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::receipt::tests::{plain, receipt};

    #[test]
    fn a_purge_is_a_line_that_says_when_and_how_far() {
        let mut summary = receipt().invalidation.unwrap();
        summary.sent_at_ms = Some(1_798_028_650_000);
        let one = Listed {
            id: "3f".repeat(16),
            epoch: 0,
            log_index: 42,
            level: Some(Level::Fenced),
            missing: Vec::new(),
            summary: summary.clone(),
        };
        summary.first_scope = "/".repeat(100);
        summary.sent_at_ms = None;
        let missing = vec!["edge-3".into(); 30];
        let long = Listed { summary, missing, level: Some(Level::Committed), ..one.clone() };
        let text = plain(&table(&[one, long], Duration::from_secs(1_798_028_950)));
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(
            lines[..2],
            [
                "SENT (UTC)                         LEVEL      ID        WHAT",
                "23 Dec 2026 12:24:10    5 min ago  fenced     3f3f3f3f  /a.css in shop",
            ]
        );
        assert!(lines[2].starts_with("unknown  ") && lines[2].ends_with("//…"), "{text}");
        assert!(lines[3].trim_start().starts_with("not applied by edge-3, edge-3"), "{text}");
        assert!(lines.iter().all(|line| line.chars().count() <= WIDTH), "{text}");
        assert_eq!(table(&[], Duration::ZERO), "no purges yet\n");
    }
}

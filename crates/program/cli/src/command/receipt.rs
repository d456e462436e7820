//! Prints receipts for people: how far a purge has come, when, and which nodes delay it.

use std::time::Duration;

use machine::Machine;
use manage::view::{Plan, Receipt, Removed, Summary};
use model::{Effect, Level};
use terminal::units::{count, grouped, size};

use crate::command::when;
use terminal::output::{BAD, BOLD, DIM, GOOD, paint};

/// The maximum width of a line of nodes.
const WIDTH: usize = 100;
/// The maximum number of characters shown of a scope.
const SCOPE_CHARS_MAX: usize = 60;

/// Formats a receipt, with a newline after each line. The colour of the level shows whether the
/// wanted one was reached.
pub(crate) fn text(receipt: &Receipt) -> String {
    let Receipt { level, wanted, invalidation, removed, .. } = receipt;
    let what = invalidation.as_ref().map_or_else(String::new, |it| format!(" of {}", said(it)));
    let soft = invalidation.as_ref().is_some_and(|summary| summary.effect == Effect::Soft);
    let reached = paint(if level >= wanted { GOOD } else { BAD }, level);
    let short = if level >= wanted { String::new() } else { format!(", not yet {wanted}") };
    let mut text = format!("{}{what}: {reached}{short}\n", paint(BOLD, "purge"));
    if let Some(removed) = removed {
        text.push_str(&format!("  {}\n", self::removed(removed, soft)));
    }
    if let Some(at) = invalidation.as_ref().and_then(|summary| summary.sent_at_ms) {
        let at = Duration::from_millis(at);
        let (date, ago) = (when::date(at), when::ago(at, Machine.since_1970()));
        text.push_str(&format!("  sent {date} UTC, {ago}\n"));
    }
    text.push_str(&format!("  {}\n{}", times(receipt), nodes(receipt)));
    let place = format!("id {}, log index {}", receipt.id, receipt.log_index);
    text.push_str(&format!("  {}\n", paint(DIM, place)));
    text
}

/// Says what a purge covers, such as `/a.css and 2 more in shop`.
pub(crate) fn said(summary: &Summary) -> String {
    let Summary { distribution, effect, scopes, first_scope, .. } = summary;
    let first_scope = if first_scope == "/*" { "everything" } else { first_scope.as_str() };
    let mut first: String = first_scope.chars().take(SCOPE_CHARS_MAX).collect();
    if first.len() < first_scope.len() {
        first.push('…');
    }
    let more = match scopes.saturating_sub(1) {
        0 => String::new(),
        more => format!(" and {} more", grouped(more)),
    };
    let soft = match effect {
        Effect::Hard => "",
        Effect::Soft => " (soft)",
    };
    format!("{first}{more} in {distribution}{soft}")
}

/// Says how much a purge removed.
fn removed(removed: &Removed, soft: bool) -> String {
    let Removed { copies, bytes, nodes, unfinished } = removed;
    let caches = nodes.iter().filter(|node| node.copies > 0).count() as u64;
    let found =
        format!("{} in {}", count(*copies, "copy", "copies"), count(caches, "cache", "caches"));
    let least = if unfinished.is_empty() { "" } else { "at least " };
    let done = match (copies, soft) {
        (0, _) if unfinished.is_empty() => "nothing in the caches matched".to_owned(),
        (0, _) => "nothing in the caches matched so far".to_owned(),
        (_, false) => format!("removed {least}{found}, {}", size(*bytes)),
        (_, true) => format!("marked {least}{found} stale, {}", size(*bytes)),
    };
    match unfinished.as_slice() {
        [] => done,
        some => format!("{done}; not counted to the end on {}", some.join(", ")),
    }
}

/// Formats the times. A receipt that was read later does not have the duration of the commit.
fn times(receipt: &Receipt) -> String {
    let mut times = Vec::new();
    match receipt.committed_ms {
        0 => times.push("committed".to_owned()),
        ms => times.push(format!("committed {ms} ms")),
    }
    if let (Some(half), Some(last)) = (receipt.applied_p50_ms, receipt.applied_last_ms) {
        times.push(format!("applied p50 {half} ms, last {last} ms"));
    }
    match receipt.fenced_ms {
        Some(ms) => times.push(format!("fenced {ms} ms")),
        None if receipt.level == Level::Fenced => times.push("fenced".to_owned()),
        None => {}
    }
    match receipt.responses_cut {
        0 => {}
        1 => times.push("1 response cut".to_owned()),
        count => times.push(format!("{count} responses cut")),
    }
    times.join(" · ")
}

/// Formats the nodes, one on each line, or several if they fit.
fn nodes(receipt: &Receipt) -> String {
    let name = |node: &str, rest: &str| format!("{node} {rest}");
    let mut cells = Vec::new();
    let mut applied: Vec<_> = receipt.applied.iter().collect();
    applied.sort_by(|one, other| one.node.cmp(&other.node));
    for node in applied {
        cells.push((name(&node.node, &format!("applied in {} ms", node.ms)), None));
    }
    for node in &receipt.expired {
        cells.push((name(node, "lease expired"), Some(DIM)));
    }
    for node in &receipt.pending {
        cells.push((name(node, "not yet applied"), Some(BAD)));
    }
    for node in &receipt.silent {
        cells.push((name(node, "unreachable, may still serve it"), Some(BAD)));
    }
    let width = cells.iter().map(|(cell, _)| cell.chars().count() + 2).max().unwrap_or(WIDTH);
    let columns = (WIDTH / width).max(1);
    let mut text = String::new();
    for row in cells.chunks(columns) {
        for (at, (cell, style)) in row.iter().enumerate() {
            let gap = if at + 1 < row.len() { width - 2 - cell.chars().count() } else { 0 };
            let cell = style.map_or_else(|| cell.clone(), |style| paint(style, cell));
            text.push_str(&format!("  {cell}{:gap$}", ""));
        }
        text.push('\n');
    }
    text
}

/// Formats a plan, with a newline after each line.
pub(crate) fn plan(plan: &Plan) -> String {
    let Plan { invalidation, copies, bytes, nodes, unreachable, unfinished, .. } = plan;
    let least = if unreachable.is_empty() && unfinished.is_empty() { "" } else { "at least " };
    let mut text = format!(
        "{} {least}{}, {} on {} would be purged  ({})\n",
        paint(BOLD, "plan:"),
        count(*copies, "copy", "copies"),
        size(*bytes),
        count(nodes.len() as u64, "node", "nodes"),
        said(invalidation)
    );
    for node in nodes {
        let copies = count(node.copies, "copy", "copies");
        let rest = match unfinished.contains(&node.node) {
            true => paint(BAD, "; its memory and disks were not counted to the end"),
            false => String::new(),
        };
        text.push_str(&format!("  {} {copies}, {}{rest}\n", node.node, size(node.bytes)));
    }
    for node in unreachable {
        text.push_str(&format!("  {node} {}\n", paint(BAD, "did not answer")));
    }
    text.push_str(&paint(DIM, "nothing was purged\n"));
    text
}

#[cfg(test)]
pub(crate) mod tests {
    use manage::view::{Applied, CopiesOfNode};

    use super::*;

    pub(crate) fn receipt() -> Receipt {
        Receipt {
            id: "3f".repeat(16),
            idempotency_key: "3f".repeat(16),
            epoch: 0,
            log_index: 42,
            level: Level::Fenced,
            wanted: Level::Fenced,
            committed_ms: 2,
            applied_p50_ms: Some(4),
            applied_last_ms: Some(8),
            fenced_ms: Some(9),
            applied: vec![
                Applied { node: "edge-2".into(), ms: 8 },
                Applied { node: "edge-1".into(), ms: 4 },
            ],
            pending: Vec::new(),
            silent: Vec::new(),
            expired: vec!["edge-3".into()],
            responses_cut: 0,
            invalidation: Some(Summary {
                distribution: "shop".into(),
                effect: Effect::Hard,
                scopes: 1,
                first_scope: "/a.css".into(),
                sent_at_ms: None,
            }),
            removed: None,
            exposed_certificates: Vec::new(),
            reissued_certificates: Vec::new(),
            stranded_sites: Vec::new(),
        }
    }

    /// The text without colours.
    pub(crate) fn plain(text: &str) -> String {
        anstream::adapter::strip_str(text).to_string()
    }

    #[test]
    fn a_receipt_says_level_times_and_nodes() {
        let id = "3f".repeat(16);
        let expected = format!(
            "purge of /a.css in shop: fenced\n\
             \x20 committed 2 ms · applied p50 4 ms, last 8 ms · fenced 9 ms\n\
             \x20 edge-1 applied in 4 ms  edge-2 applied in 8 ms  edge-3 lease expired\n\
             \x20 id {id}, log index 42\n"
        );
        assert_eq!(plain(&text(&receipt())), expected);
    }

    #[test]
    fn a_receipt_says_what_was_removed_and_what_is_not_known() {
        let node = |copies| CopiesOfNode { node: "a".into(), copies, bytes: 2048 * copies };
        for (copies, unfinished, soft, expected) in [
            (3, vec![], false, "removed 3 copies in 1 cache, 6.0 KiB"),
            (1, vec![], true, "marked 1 copy in 1 cache stale, 2.0 KiB"),
            (0, vec![], false, "nothing in the caches matched"),
            (
                3,
                vec!["b".to_owned()],
                false,
                "removed at least 3 copies in 1 cache, 6.0 KiB; not counted to the end on b",
            ),
            (
                0,
                vec!["b".to_owned()],
                false,
                "nothing in the caches matched so far; not counted to the end on b",
            ),
        ] {
            let nodes = vec![node(copies)];
            let all = Removed { copies, bytes: 2048 * copies, nodes, unfinished };
            assert_eq!(removed(&all, soft), expected);
        }
    }

    #[test]
    fn a_receipt_names_those_who_hold_it_up_and_claims_no_time_it_does_not_know() {
        let mut receipt = receipt();
        receipt.level = Level::Committed;
        receipt.fenced_ms = None;
        receipt.committed_ms = 0;
        receipt.applied.clear();
        (receipt.applied_p50_ms, receipt.applied_last_ms) = (None, None);
        receipt.expired.clear();
        receipt.pending = vec!["edge-3".into()];
        receipt.silent = vec!["edge-4".into()];
        receipt.responses_cut = 1;
        receipt.invalidation = None;
        let text = plain(&text(&receipt));
        assert!(text.starts_with("purge: committed, not yet fenced\n"), "{text}");
        let (text, _) = text.trim_end().rsplit_once('\n').unwrap();
        let (head, nodes) = text.rsplit_once('\n').unwrap();
        assert!(head.ends_with("\n  committed · 1 response cut"), "{text}");
        let nodes: Vec<&str> = nodes.split("  ").map(str::trim).filter(|n| !n.is_empty()).collect();
        assert_eq!(nodes, ["edge-3 not yet applied", "edge-4 unreachable, may still serve it"]);
    }

    #[test]
    fn many_nodes_share_lines_that_stay_short() {
        let mut receipt = receipt();
        receipt.applied =
            (0..9).map(|at| Applied { node: format!("edge-frankfurt-{at}"), ms: 1000 }).collect();
        for line in plain(&nodes(&receipt)).lines() {
            assert!(line.chars().count() <= WIDTH, "{line}");
        }
        assert_eq!(nodes(&receipt).lines().count(), 5);
    }

    #[test]
    fn a_plan_counts_and_says_that_nothing_happened() {
        let summary = Summary { scopes: 2, ..receipt().invalidation.unwrap() };
        let node = |name: &str, copies, bytes| CopiesOfNode { node: name.into(), copies, bytes };
        let plan = Plan {
            invalidation: summary,
            level_max: None,
            copies: 12_346,
            bytes: 3 * 1024 * 1024 + 1,
            nodes: vec![node("a", 12_345, 3 * 1024 * 1024), node("b", 1, 1)],
            unreachable: vec!["c".into()],
            unfinished: vec!["b".into()],
        };
        let expected = "plan: at least 12,346 copies, 3.0 MiB on 2 nodes would be purged  \
            (/a.css and 1 more in shop)\n  \
            a 12,345 copies, 3.0 MiB\n  \
            b 1 copy, 1 byte; its memory and disks were not counted to the end\n  \
            c did not answer\n\
            nothing was purged\n";
        assert_eq!(plain(&super::plan(&plan)), expected);
    }
}

//! Receipts: an acknowledged command is in every later state, at its position, and took effect
//! once.
//!
//! Replicas are sampled regularly: one that has applied the position of an acknowledged command
//! must know the command. After the last fault every node gets the whole log, and different entries
//! are never applied at the same position. Without faults, every purge reaches the level that its
//! caller wanted. A forced recovery may lose acknowledged commands. After that, replicas are
//! compared with the log with which the new epoch began.

use std::time::Duration;

use model::{Effect, LogPosition};

use super::{Case, Promise, Violation};
use crate::history::{Acknowledged, Fork, Purge, Records, Sample};
use crate::scenario::Profile;
use crate::sites::{BULK, LARGEST};

/// How long an entry may take to reach every node. Orders for certificates go on until a run ends.
const IN_TRANSIT: Duration = Duration::from_secs(2);

/// Finds commands that were lost or took effect twice.
pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let records = case.records;
    let kept = |sample| lost(case, sample).or_else(|| twice(case, sample));
    let samples = records.samples.iter().chain(&records.last).filter_map(kept);
    let ends = records.last.iter().filter_map(|sample| behind(case, sample));
    let calm = case.scenario.profile.is_calm();
    let purges = records.purges.iter().filter(|_| calm).filter_map(unfulfilled);
    let forks = records.forks.iter().map(|fork| forked(case, fork));
    let strays = records.acknowledged.iter().filter(|one| !case.places.hold(one.id, one.position));
    let strays = strays.map(|one| stray(case, one));
    samples.chain(ends).chain(purges).chain(forks).chain(strays).collect()
}

fn violation(sample: &Sample, how: String) -> Violation {
    Violation { promise: Promise::Receipts, at: sample.at, how }
}

/// Finds an acknowledged command that a replica should know, but does not.
fn lost(case: &Case<'_>, sample: &Sample) -> Option<Violation> {
    let (name, applied) = (case.name(sample.node), sample.state.applied());
    let known = |id| sample.state.outcome(id).map(|outcome| outcome.position);
    let mut acknowledged = case.records.acknowledged.iter();
    let (id, position) = acknowledged.find_map(|one| {
        let due = case.places.in_log_of(applied.epoch(), one.id)?;
        (applied >= due && known(&one.id) != Some(due)).then_some((one.id, due))
    })?;
    let how = match known(&id) {
        None => format!("{name} does not know command {id}, acknowledged at {position}"),
        Some(other) => format!("{name} has command {id} at {other}, acknowledged at {position}"),
    };
    Some(violation(sample, how))
}

/// Reports an acknowledged command that is not at its position in the log of any epoch.
fn stray(case: &Case<'_>, one: &Acknowledged) -> Violation {
    let (id, position) = (one.id, one.position);
    let at = case.records.last.last().map_or(case.records.opened, |sample| sample.at);
    let how = format!("command {id}, acknowledged at {position}, stands there in no log");
    Violation { promise: Promise::Receipts, at, how }
}

/// Finds a command that took effect at another position than its first one in the log.
fn twice(case: &Case<'_>, sample: &Sample) -> Option<Violation> {
    let (name, state) = (case.name(sample.node), &sample.state);
    let epoch = state.applied().epoch();
    for (number, page) in case.scenario.site.pages.iter().enumerate() {
        let covers = |one: &&Purge| one.effect == Effect::Hard && one.covered.contains_key(&number);
        let covering = case.records.purges.iter().filter(covers);
        let last = covering.filter_map(|purge| case.places.in_log_of(epoch, purge.id));
        let last = last.filter(|position| *position <= state.applied()).max();
        // An epoch begins with a purge of everything.
        let last = last.map(|last| last.max(LogPosition::new(epoch, 0)));
        let holds = state.last_hard_purge(&page.attributes, &page.tags());
        // What viewers change is purged too, and may be purged twice. So is a flushed site.
        let is_flushed =
            case.scenario.profile == Profile::Sites && [BULK, LARGEST].contains(&number);
        let is_written = case.scenario.profile == Profile::Writes || is_flushed;
        if last.is_some_and(|last| last > holds || last < holds && !is_written) {
            let (url, last) = (case.url(number), last.unwrap_or_default());
            let how =
                format!("{name} holds that {url} was purged at {holds}, but it was at {last}");
            return Some(violation(sample, how));
        }
    }
    None
}

/// Reports different entries that were applied at the same position.
fn forked(case: &Case<'_>, fork: &Fork) -> Violation {
    let Fork { at, node, position } = *fork;
    let name = case.name(node);
    let how = format!("{name} applied another entry at {position} than was applied before");
    Violation { promise: Promise::Receipts, at, how }
}

/// Finds a node without the whole log, although there have been no faults for a while.
fn behind(case: &Case<'_>, sample: &Sample) -> Option<Violation> {
    let Records { log, committed, .. } = case.records;
    let is_due =
        |it: &LogPosition| committed.get(it).is_none_or(|at| *at + IN_TRANSIT <= sample.at);
    let end = log.keys().copied().next_back().unwrap_or(LogPosition::ZERO);
    let due = log.keys().copied().rfind(is_due).unwrap_or(LogPosition::ZERO);
    let applied = sample.state.applied();
    let name = case.name(sample.node);
    let how = format!("{name} stopped at entry {applied} of {end}, with everything healed");
    (!(due..=end).contains(&applied)).then(|| violation(sample, how))
}

/// Finds a purge that did not reach the wanted level, although there were no faults.
fn unfulfilled(purge: &Purge) -> Option<Violation> {
    let fulfilled = |heard: &Result<follow::Receipt, _>| {
        heard.as_ref().is_ok_and(|receipt| receipt.progressed.level >= purge.level)
    };
    let (scope, level) = (&purge.scope, purge.level);
    let how = format!("the purge of {scope} never became {level}: {:?}", purge.heard);
    let fails = !purge.heard.iter().any(|(_, heard)| fulfilled(heard));
    fails.then_some(Violation { promise: Promise::Receipts, at: purge.called, how })
}

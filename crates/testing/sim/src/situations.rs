//! Rare situations in which the mesh once broke a promise.
//!
//! Any change to the nodes can change what a seed does. So a run reports the situations that have
//! occurred in it, and tests require a good run with each.

use std::time::Duration;

use model::Effect;

use crate::checker::Case;
use crate::checker::alive::has_waited_in_vain;
use crate::content::Validator;
use crate::history::{Fetch, Pause, Purge};
use crate::scenario::{Level, Profile, VOTERS};

/// One situation.
#[derive(Clone, Copy, Debug)]
pub struct Situation {
    /// Its name in reports.
    pub name: &'static str,
    /// The level at which it is searched for.
    pub level: Level,
    /// The profile with which it is searched for.
    pub profile: Profile,
    has_occurred: fn(&Case<'_>) -> bool,
}

impl Situation {
    /// All situations.
    pub const ALL: [Situation; 11] = [
        situation("head-of-other-version", Level::L0, Profile::Correlated, |case| {
            case.records.heads_of_other_versions > 0
        }),
        situation("date-after-missed-purge", Level::L0, Profile::Ordinary, date_after_missed_purge),
        situation("first-leader-fails", Level::L0, Profile::Comeback, first_leader_fails),
        situation("short-lease-far-voters", Level::L0, Profile::Correlated, short_lease_far_voters),
        situation("paused-during-fetch", Level::L0, Profile::Heavy, paused_during_fetch),
        situation("forgotten-process-l0", Level::L0, Profile::Recovery, forgotten_process),
        situation("forgotten-process-l1", Level::L1, Profile::Recovery, forgotten_process),
        situation("share-in-use", Level::L0, Profile::Outages, share_in_use),
        situation("nodes-replaced", Level::L0, Profile::Moves, |case| case.records.moves >= 5),
        situation("nodes-retired", Level::L1, Profile::Replacements, |case| {
            case.records.voters.retired >= 6
        }),
        situation("roster-outlived", Level::L1, Profile::Replacements, |case| {
            case.records.voters.strangers > 0
        }),
    ];
}

const fn situation(
    name: &'static str,
    level: Level,
    profile: Profile,
    has_occurred: fn(&Case<'_>) -> bool,
) -> Situation {
    Situation { name, level, profile, has_occurred }
}

/// The names of the situations of its level and profile that have occurred in a run.
pub(crate) fn find(case: &Case<'_>) -> Vec<&'static str> {
    let wanted = Situation::ALL
        .into_iter()
        .filter(|it| it.level == case.scenario.level && it.profile == case.scenario.profile);
    wanted.filter(|it| (it.has_occurred)(case)).map(|it| it.name).collect()
}

/// A node that has missed a fenced purge asks the origin again for a page that has only a date.
fn date_after_missed_purge(case: &Case<'_>) -> bool {
    let has_missed = |fetch: &Fetch, purge: &Purge| {
        purge.fenced().is_some_and(|(at, _)| at < fetch.at)
            && !case.has_applied(fetch.applied, purge)
    };
    case.records.fetches.iter().any(|fetch| {
        case.scenario.site.pages[fetch.page].validator == Validator::Date
            && hard_purges(case, fetch).any(|purge| has_missed(fetch, purge))
            && case
                .records
                .fetches
                .iter()
                .any(|it| it.at < fetch.at && it.node == fetch.node && it.page == fetch.page)
    })
}

/// A request is refused, since a node's share of the origin's limit stays in use.
fn share_in_use(case: &Case<'_>) -> bool {
    let mut answered = case.records.visits.iter().filter_map(|it| Some((it, it.answer.as_ref()?)));
    answered.any(|(visit, answer)| has_waited_in_vain(case, visit, answer))
}

/// The first leader falls behind a fenced purge while a lease of the default length would last.
fn first_leader_fails(case: &Case<'_>) -> bool {
    let Some(leader) = case.records.first_leader else { return false };
    case.records.purges.iter().filter_map(Purge::fenced).any(|(at, receipt)| {
        let has_applied = receipt.progressed.applied.iter().any(|it| it.0 == *case.name(leader));
        at < control::Times::default().lease() && !has_applied
    })
}

/// Two round trips between any two voters take a third of the lease.
fn short_lease_far_voters(case: &Case<'_>) -> bool {
    let scenario = case.scenario;
    let latency = |voter: usize| -> Duration {
        scenario.latency(scenario.region_of(voter), scenario.region_of((voter + 1) % VOTERS))
    };
    (0..VOTERS).all(|voter| latency(voter) * 4 >= scenario.lease() / 3)
}

/// A node is paused for more than a lease while the origin answers it, and that page is purged.
fn paused_during_fetch(case: &Case<'_>) -> bool {
    let interrupts = |Pause { node, time }: &Pause, fetch: &Fetch| {
        let answered = fetch.at + case.scenario.site.pages[fetch.page].thinking;
        fetch.node == *node
            && (fetch.at..answered).contains(&time.start)
            && hard_purges(case, fetch).any(|purge| time.contains(&purge.called))
    };
    let is_long = |pause: &&Pause| pause.time.end - pause.time.start > case.scenario.lease();
    let mut pauses = case.records.pauses.iter().filter(is_long);
    pauses.any(|pause| case.records.fetches.iter().any(|fetch| interrupts(pause, fetch)))
}

/// A process was listed in the part of the log that a forced recovery has lost.
fn forgotten_process(case: &Case<'_>) -> bool {
    case.records.forgotten_processes > 0
}

fn hard_purges<'a>(case: &'a Case<'_>, fetch: &'a Fetch) -> impl Iterator<Item = &'a Purge> {
    let purges = case.records.purges.iter();
    purges.filter(|purge| purge.effect == Effect::Hard && purge.covered.contains_key(&fetch.page))
}

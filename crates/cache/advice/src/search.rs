//! The search for advice: of all changes that make no difference for viewers, it takes the one that
//! brings most, then the next one after that, until none brings a point.

use std::slice;

use model::evidence::{Evidence, KeyPart, Obstacle};

use crate::change::Change;
use crate::failures::{self, Failures};
use crate::key_parts;
use crate::lifetimes::{self, Steadiness};
use crate::replay::{Mesh, Rules, Tally};
use crate::sameness::Pairs;
use crate::scope::Scope;
use crate::sharing;
use crate::trace::{Request, Trace};

/// Percent of all requests that must become hits.
const GAIN_MIN: f64 = 1.0;
/// Requests in the sample without which nothing is said.
const REQUESTS_MIN: usize = 300;
/// Requests in one scope, likewise.
const SCOPE_MIN: usize = 100;
/// Directories that are looked at.
const DIRECTORIES_MAX: usize = 16;
/// Pieces of advice.
const ADVICE_MAX: usize = 10;
/// A change that needs a new behavior, or changes more at once, must bring clearly more.
const SIMPLER: f64 = 0.8;

/// What a mesh could do better.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Report {
    /// Requests that it is made from.
    pub requests: usize,
    /// Percent of all requests that edges answered from their caches.
    pub hit_ratio: f64,
    /// What brings most comes first. Each gain is what comes on top of those before.
    pub advice: Vec<Advice>,
    /// Whether there is more advice than is listed.
    pub is_truncated: bool,
}

/// One piece of advice.
#[derive(Clone, Debug, PartialEq)]
pub struct Advice {
    /// What to change.
    pub change: Change,
    /// What that brings.
    pub gain: Gain,
    /// What shows that it does no harm.
    pub(crate) reason: Reason,
}

/// What a change brings.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Gain {
    /// So many percent of all requests become hits.
    Hits(f64),
    /// So many of the errors in the sample would not have been seen by viewers.
    Errors(usize, usize),
    /// So many of the requests that the origin got would not have reached it.
    Requests(usize, usize),
}

/// What shows that a change does no harm.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Reason {
    /// Requests that differ in nothing else get the same.
    Same(Pairs),
    /// All viewers get the same.
    SameForAll(Pairs),
    /// The content is steady.
    Steady(Steadiness),
    /// Caches are full.
    Full,
    /// The origin fails.
    Failing(Failures),
}

/// What the requests that `nodes` remember show.
pub fn advise(nodes: Vec<Evidence>) -> Report {
    let trace = Trace::of(nodes);
    let hit_ratio = trace.points(trace.hits);
    let mut report = Report { requests: trace.requests.len(), hit_ratio, ..Report::default() };
    if trace.requests.len() < REQUESTS_MIN {
        return report;
    }
    let scopes = scopes(&trace);
    let useless = useless_parts(&trace, &scopes);
    let mut changes = Vec::new();
    let mut mesh = Mesh::default();
    let mut before = mesh.replay(&trace, &changes);
    loop {
        let mut found = useless.clone();
        found.extend(steady(&trace, &scopes, &changes));
        found.extend(larger(&trace, &before, &changes));
        let Some((advice, tally)) = best(&trace, &mut mesh, found, (&changes, &before)) else {
            break;
        };
        report.is_truncated = report.advice.len() == ADVICE_MAX;
        if report.is_truncated {
            break;
        }
        changes.push(advice.change.clone());
        report.advice.push(advice);
        before = tally;
    }
    let behaviors = scopes.iter().filter(|(scope, _)| scope.directory.is_none());
    let failing = behaviors.flat_map(|(scope, requests)| while_failing(scope, requests));
    report.advice.extend(failing);
    report
}

type Found = (Change, Reason);
type Scopes<'a> = Vec<(Scope, Vec<&'a Request>)>;

/// The behaviors with many requests, then the directories that could have one of their own.
fn scopes(trace: &Trace) -> Scopes<'_> {
    let mut busy = trace.busy_areas();
    busy.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let mut scopes: Vec<Scope> = Vec::new();
    let directories = busy.iter().take(DIRECTORIES_MAX);
    let directories = directories.filter_map(|(area, _)| Scope::of_directory(area));
    for scope in busy.iter().map(|(area, _)| Scope::of_behavior(area)).chain(directories) {
        if !scopes.contains(&scope) {
            scopes.push(scope);
        }
    }
    let with_requests = scopes.into_iter().map(|scope| {
        let areas = trace.areas_where(|area| scope.covers(area));
        let requests = trace.requests.iter().filter(|one| areas.contains(&one.seen.area));
        (scope, requests.collect::<Vec<_>>())
    });
    with_requests.filter(|(_, requests)| requests.len() >= SCOPE_MIN).collect()
}

/// Changes by which useless parts leave keys: each alone, and all of one scope together.
fn useless_parts(trace: &Trace, scopes: &Scopes<'_>) -> Vec<Found> {
    let mut found = Vec::new();
    for (scope, requests) in scopes {
        let useless = key_parts::useless(trace, requests);
        let is_cookie = |part: &KeyPart| matches!(part, KeyPart::Cookie(_));
        let sent = trace.parts.iter().filter(|(_, part)| is_cookie(part));
        let mut sent = sent.filter(|(number, _)| {
            requests.iter().any(|one| one.seen.values.iter().any(|(part, _)| part == *number))
        });
        let cookies = useless.iter().any(|(part, _)| is_cookie(part))
            && sent.all(|(_, part)| useless.iter().any(|(one, _)| one == part));
        let others = useless.iter().filter(|(part, _)| !(cookies && is_cookie(part)));
        let others: Vec<_> = others.cloned().collect();
        let change =
            |parts: Vec<KeyPart>, cookies| Change::Ignore { scope: scope.clone(), parts, cookies };
        for (part, pairs) in &others {
            found.push((change(vec![part.clone()], false), Reason::Same(*pairs)));
        }
        let weakest = |some: &[(KeyPart, Pairs)]| {
            some.iter().map(|(_, pairs)| *pairs).min_by_key(|it| it.all())
        };
        if cookies && let Some(pairs) = weakest(&useless) {
            found.push((change(Vec::new(), true), Reason::Same(pairs)));
        }
        if others.len() + usize::from(cookies) > 1
            && let Some(pairs) = weakest(&useless)
        {
            let parts = others.into_iter().map(|(part, _)| part).collect();
            found.push((change(parts, cookies), Reason::Same(pairs)));
        }
    }
    found
}

/// Changes by which steady content is kept, or kept for longer, after `changes`.
fn steady(trace: &Trace, scopes: &Scopes<'_>, changes: &[Change]) -> Vec<Found> {
    let rules = Rules::after(trace, changes);
    let key = |request: &Request| rules[&request.seen.area].key(&request.seen);
    let mut found = Vec::new();
    for (scope, requests) in scopes {
        let is_kept = |one: &&&Request| rules[&one.seen.area].lifetime(&one.seen).is_some();
        let kept: Vec<&Request> = requests.iter().filter(is_kept).copied().collect();
        if let Some((steadiness, time)) = lifetimes::steadiness(&kept, key) {
            let is_stated = kept.iter().filter(|one| one.seen.shelf_life.is_stated).count();
            // A default would also replace the longer lifetimes, which a minimum keeps.
            let is_longer = |one: &&Request| {
                let life = one.seen.shelf_life;
                !life.is_stated && life.fresh_ms > model::evidence::milliseconds(time)
            };
            let is_stated = is_stated * 2 > kept.len() || kept.iter().any(is_longer);
            let change = Change::Lifetime { scope: scope.clone(), time, is_stated };
            found.push((change, Reason::Steady(steadiness)));
        }
        for obstacle in [Obstacle::Private, Obstacle::Cookie, Obstacle::SetCookie] {
            let Some(pairs) = sharing::common(requests, obstacle, key) else { continue };
            let held = requests.iter().filter(|one| one.seen.shelf_life.obstacle == Some(obstacle));
            let held: Vec<&Request> = held.copied().collect();
            let is_fleeting = held.iter().any(|one| one.seen.shelf_life.fresh_ms == 0);
            let time = lifetimes::steadiness(&held, key).map(|(_, time)| time);
            let change = Change::Share {
                scope: scope.clone(),
                obstacle,
                time: time.filter(|_| is_fleeting),
            };
            found.push((change, Reason::SameForAll(pairs)));
        }
    }
    found
}

/// Larger caches, if these are full after `changes`.
fn larger(trace: &Trace, before: &Tally, changes: &[Change]) -> Vec<Found> {
    let is_tried = changes.iter().any(|change| matches!(change, Change::Room { .. }));
    if !before.was_full || is_tried {
        return Vec::new();
    }
    let is_disk = trace.rooms.iter().any(|room| room.disk_bytes > 0);
    [2, 4].map(|times| (Change::Room { times, is_disk }, Reason::Full)).into()
}

/// The change that brings most on top of `changes`, if it is worth it.
fn best(
    trace: &Trace,
    mesh: &mut Mesh,
    found: Vec<Found>,
    (changes, before): (&[Change], &Tally),
) -> Option<(Advice, Tally)> {
    let tried = found.into_iter().filter(|(change, _)| !changes.contains(change));
    let tried = tried.filter_map(|(change, reason)| {
        let tally = mesh.replay(trace, &[changes, slice::from_ref(&change)].concat());
        let gain = trace.points(tally.hits - before.hits);
        let advice = Advice { gain: Gain::Hits(gain), change, reason };
        (gain >= GAIN_MIN).then_some((gain * simplicity(&advice.change), advice, tally))
    });
    let best = tried.max_by(|(one, ..), (two, ..)| one.total_cmp(two));
    best.map(|(_, advice, tally)| (advice, tally))
}

/// By how much a gain counts less, since the change is not the simplest one.
fn simplicity(change: &Change) -> f64 {
    let is_new = change.scope().is_some_and(|scope| scope.directory.is_some());
    let is_much = match change {
        Change::Ignore { parts, cookies, .. } => parts.len() + usize::from(*cookies) > 1,
        Change::Room { times, .. } => *times > 2,
        Change::Lifetime { .. }
        | Change::Share { .. }
        | Change::StaleIfError { .. }
        | Change::RememberError { .. }
        | Change::Shield { .. } => false,
    };
    SIMPLER.powi(i32::from(is_new) + i32::from(is_much))
}

/// What helps while the origin of a behavior fails.
fn while_failing(scope: &Scope, requests: &[&Request]) -> Vec<Advice> {
    let found = failures::failures(requests, |request| Rules::default().key(&request.seen));
    let Some(found) = found else { return Vec::new() };
    let of = |change, gain| Advice { change, gain, reason: Reason::Failing(found) };
    let scope = || scope.clone();
    let (status, time) = (found.status, failures::REMEMBERED);
    let asked = |some| Gain::Requests(some, found.asked());
    let all = [
        (
            found.avoidable * 10 >= found.all,
            Change::StaleIfError { scope: scope(), time: failures::STALE },
            Gain::Errors(found.avoidable, found.all),
        ),
        (
            found.repeated * 10 >= found.asked(),
            Change::RememberError { scope: scope(), status, time },
            asked(found.repeated),
        ),
        (
            found.sent_again * 10 >= found.asked(),
            Change::Shield { scope: scope() },
            asked(found.sent_again),
        ),
    ];
    let worth = all.into_iter().filter(|(is_worth, ..)| *is_worth);
    worth.map(|(_, change, gain)| of(change, gain)).collect()
}

//! Rollouts at the edge: chooses the version for a viewer's request, and counts how it fared.
//!
//! Later steps and the tiers above follow the distribution that is chosen here.

mod counts;
mod endings;

use std::sync::Arc;

use futures_util::FutureExt;
use http::{HeaderValue, Method};
use model::limits::rollouts::PROBE_INTERVAL;
use model::rollout::HEADER;
use model::{Attributes, CacheKey, Host, Path};
use ports::account::{Outcome, Side, Staging};
use ports::resolved::Resolved;
use ports::{Account, Scheme};
use serve::{Response, World, origin};

use crate::Edge;
use crate::refusal::Refusal;
use crate::request::ViewerRequest;

use counts::Tally;

pub use counts::RolloutCounts;
pub(crate) use endings::{Waiting, count_end};

/// Gives `request` the candidate, if its distribution is in a rollout that covers it.
pub(crate) fn choose(world: &World, request: &mut ViewerRequest, account: &mut Account) {
    if !request.may_meet_rollout {
        return;
    }
    let state = world.ledger.state();
    let Some((rollout, candidate)) = state.candidate(&request.site().name) else { return };
    // Hashes are compared, so that the time says nothing about the secret.
    let is_secret = |given: HeaderValue| {
        let secret = state.rollout_secret(rollout.id);
        CacheKey::of(&[given.as_bytes()]) == CacheKey::of(&[secret.as_bytes()])
    };
    let is_covered = |viewer| rollout.audience().covers(rollout.id, &world.name, viewer);
    let side = if request.headers.remove(HEADER).is_some_and(is_secret) {
        Side::Chosen
    } else if request.viewer.is_some_and(is_covered) {
        Side::Candidate
    } else {
        Side::Current
    };
    account.staging = Some(Box::new(Staging {
        stage: (rollout.id, rollout.stage),
        side,
        current: request.resolved.distribution.clone(),
        key: request.resolved.key(&request.headers).ring_point(),
        port: request.port,
    }));
    let version = if side == Side::Current { "the current version" } else { "the candidate" };
    account.explain(|| format!("{} gives it {version} on {}", rollout.id, world.name));
    if side != Side::Current {
        request.resolved = Resolved::of(candidate.clone(), request.resolved.requested_url.clone());
        account.target = Some(request.resolved.target());
    }
}

/// Counts the head of `response`, if its request is part of a rollout. Some responses last longer
/// than a stage.
pub(crate) fn count(
    edge: &Arc<Edge>,
    response: &mut Response,
    refusal: Option<&Refusal>,
    account: &mut Account,
) {
    let Some(staging) = account.staging.take() else { return };
    if staging.side != Side::Current {
        // Advice is about the current settings.
        account.clue = None;
    }
    if staging.side == Side::Chosen {
        response.headers.unpacked().insert(HEADER, HeaderValue::from_static("candidate"));
    } else if refusal != Some(&Refusal::Fenced) {
        update(edge, &staging, || Url::of(account), |tally| add(tally, &staging, refusal, account));
        account.staging = Some(staging);
    }
}

/// Changes the counts of a request's stage. `change` returns whether a read has failed, whose `url`
/// may then be probed.
fn update(
    edge: &Arc<Edge>,
    staging: &Staging,
    url: impl FnOnce() -> Option<Url>,
    change: impl FnOnce(&mut Tally) -> bool,
) {
    let now = edge.world.host.now();
    let is_probe_due = edge.rollouts.update(&staging.current.name, staging.stage, |tally| {
        let is_due = change(tally) && staging.side == Side::Candidate;
        let is_due = is_due && !tally.is_probing && now >= tally.next_probe;
        tally.is_probing |= is_due;
        is_due
    });
    if is_probe_due == Some(true) {
        probe(edge, staging.clone(), url());
    }
}

/// What a viewer has asked for.
struct Url(Scheme, Host, Path);

impl Url {
    fn of(account: &Account) -> Option<Url> {
        Some(Url(account.scheme?, account.host.clone()?, account.path.clone()?))
    }
}

/// Returns whether it is a `GET` or `HEAD` with an error.
fn add(tally: &mut Tally, staging: &Staging, refusal: Option<&Refusal>, account: &Account) -> bool {
    let (outcome, status) = (account.outcome(), account.status);
    let has_function_failed = matches!(refusal, Some(Refusal::Function(_)));
    // An error page may have any status.
    let is_error = !has_function_failed && (status.is_server_error() || outcome == Outcome::Failed);
    let is_refused =
        status.is_client_error() || (outcome == Outcome::Refused && !status.is_redirection());
    let is_answered = !(has_function_failed || is_error || is_refused);
    let is_warm = is_answered
        && !account.collapsed
        && (outcome == Outcome::Pass || tally.is_warm((staging.side, staging.key)));
    let is_failed_read = is_error && matches!(account.method, Method::GET | Method::HEAD);
    let counts = tally.of(staging.side);
    counts.requests += 1;
    counts.function_failures += u64::from(has_function_failed);
    counts.errors += u64::from(is_error);
    counts.read_errors += u64::from(is_failed_read);
    counts.refusals += u64::from(is_refused);
    if is_warm {
        counts.warm += 1;
        counts.warm_misses += u64::from(!account.is_hit() && outcome != Outcome::Local);
        counts.add_latency(account.time_to_head);
    }
    is_failed_read
}

/// Asks the current version's origin for the URL that has failed under the candidate. That tells a
/// fault of the candidate from an outage, which the current version's warm cache would hide.
fn probe(edge: &Arc<Edge>, Staging { stage, current, port, .. }: Staging, url: Option<Url>) {
    let (own, name) = (edge.clone(), current.name.clone());
    let task = async move {
        let mut works = false;
        if let Some(Url(scheme, host, path)) = url {
            let asked = Arc::new(Attributes { distribution: name.clone(), host, path });
            works = origin::works(&own.world, &Resolved::of(current, asked), (scheme, port)).await;
        }
        let next_probe = own.world.host.now().plus(PROBE_INTERVAL);
        own.rollouts.update(&name, stage, |tally| {
            tally.comparison.probes += 1;
            tally.comparison.probe_failures += u64::from(!works);
            (tally.is_probing, tally.next_probe) = (false, next_probe);
        });
    };
    edge.world.host.spawn(task.boxed());
}

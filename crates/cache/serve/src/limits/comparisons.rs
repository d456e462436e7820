//! Limits what comparisons cost a viewer. They go to the origin with the viewer's address and
//! without its credentials, and an origin may ban an address for a few refusals.
//!
//! One node owns each address. It allows two comparisons at a time in the whole mesh, and none for
//! an hour after a refusal. If the owner does not answer, each node does the same by itself.
//! Public files need no turn below a top directory in which the origin answers comparisons.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use http::StatusCode;
use model::{CacheKey, DistributionName, NodeName, Party};
use wire::limits::{ComparisonStep, Grant, LimitMessage};

use crate::cache_request::CacheRequest;
use crate::world::World;

/// Comparisons under one address at a time, and so the refusals that it can get in one backoff.
const CONCURRENT_MAX: u8 = 2;
const BACKOFF: Duration = Duration::from_secs(60 * 60);
/// How long a comparison waits for the others under its address: with its viewer, and then alone.
pub(crate) const VIEWER_WAIT: Duration = Duration::from_millis(300);
pub(crate) const BACKGROUND_WAIT: Duration = Duration::from_secs(30);
/// Nobody waits for comparisons that have run for this long: their end may never be reported.
const STALLED: Duration = Duration::from_secs(10);
/// For how long an answered comparison lets files below its top directory be confirmed without a turn.
const ACCEPTED: Duration = Duration::from_secs(10 * 60);
/// Each pause before a comparison asks for its turn again is this much longer.
const POLL: Duration = Duration::from_millis(20);

/// Allows one comparison.
pub(crate) struct ComparisonPermit<'a> {
    world: &'a World,
    request: &'a CacheRequest,
    grantor: Grantor,
    end: ComparisonStep,
}

/// Who counts a comparison among those of its address.
enum Grantor {
    Nobody,
    ThisNode,
    Owner(NodeName),
}

/// Whether the origin has recently refused a comparison in the directory of `request`.
pub(crate) fn is_directory_refused(world: &World, request: &CacheRequest) -> bool {
    world.fills.marks.refused.has(directory(request), world.host.now())
}

/// Waits until `request` may be sent; `None` if it may not within `wait_max`.
pub(crate) async fn permit<'a>(
    world: &'a World,
    request: &'a CacheRequest,
    wait_max: Duration,
) -> Option<ComparisonPermit<'a>> {
    take_turn(world, request, wait_max, || false).await
}

/// The same for a `request` that confirms a public file, for which its viewer waits.
pub(crate) async fn permit_for_file<'a>(
    world: &'a World,
    request: &'a CacheRequest,
) -> Option<ComparisonPermit<'a>> {
    let marks = &world.fills.marks;
    let is_accepted = || {
        let now = world.host.now();
        marks.accepted.has(top_directory(request), now)
            && !marks.refused.has(address(request.site(), request.party), now)
            && !is_directory_refused(world, request)
    };
    take_turn(world, request, VIEWER_WAIT, is_accepted).await
}

async fn take_turn<'a>(
    world: &'a World,
    request: &'a CacheRequest,
    wait_max: Duration,
    needs_none: impl Fn() -> bool,
) -> Option<ComparisonPermit<'a>> {
    let deadline = world.host.now().plus(wait_max);
    let mut pause = Duration::ZERO;
    let end = ComparisonStep::Passed;
    loop {
        if needs_none() {
            return Some(ComparisonPermit { world, request, grantor: Grantor::Nobody, end });
        }
        let (grantor, grant) = match ask_owner(world, request).await {
            Some((owner, grant)) => (Grantor::Owner(owner), grant),
            None => {
                let grant = decide(world, request.site(), request.party, ComparisonStep::Begin);
                (Grantor::ThisNode, grant)
            }
        };
        match grant.wait {
            Ok(_) => return Some(ComparisonPermit { world, request, grantor, end }),
            Err(wait) => pause += wait,
        }
        if world.host.now().plus(pause) > deadline {
            return None;
        }
        world.host.sleep(pause).await;
    }
}

/// As the owner of the address of `party`, takes one step.
pub(super) fn decide(
    world: &World,
    site: &DistributionName,
    party: Party,
    step: ComparisonStep,
) -> Grant {
    let key = address(site, party);
    let now = world.host.now();
    let marks = &world.fills.marks;
    if step == ComparisonStep::Refused {
        marks.refused.set(key, (), now, BACKOFF);
    }
    let mut wait = Ok(Duration::ZERO);
    // One whose end is never reported may have been refused, so it counts for as long.
    marks.comparing.update(key, now, BACKOFF, |mark| {
        let (running, since) = mark.copied().unwrap_or((0, now));
        let running = match step {
            ComparisonStep::Begin if marks.refused.has(key, now) => Err(BACKOFF),
            ComparisonStep::Begin if running >= CONCURRENT_MAX => {
                Err(if now > since.plus(STALLED) { BACKOFF } else { POLL })
            }
            ComparisonStep::Begin => Ok(running + 1),
            ComparisonStep::Passed | ComparisonStep::Refused => Ok(running.saturating_sub(1)),
        };
        wait = running.and(wait);
        Some((running.ok()?, now))
    });
    Grant { wait, is_calm: false }
}

impl ComparisonPermit<'_> {
    /// Notes the origin's `status`.
    pub(crate) fn answered(&mut self, status: StatusCode) {
        let ComparisonPermit { world, request, .. } = *self;
        let marks = &world.fills.marks;
        let now = world.host.now();
        if status.is_client_error() {
            for key in [directory(request), address(request.site(), request.party)] {
                marks.refused.set(key, (), now, BACKOFF);
            }
            marks.accepted.clear(top_directory(request));
            self.end = ComparisonStep::Refused;
        } else if status.is_success() || status == StatusCode::NOT_MODIFIED {
            marks.accepted.set(top_directory(request), (), now, ACCEPTED);
        }
    }
}

impl Drop for ComparisonPermit<'_> {
    fn drop(&mut self) {
        let ComparisonPermit { world, request, end, .. } = *self;
        match &self.grantor {
            Grantor::Nobody => {}
            Grantor::Owner(owner) => {
                let sent = world.peers.send_limits(owner, message(request, end));
                world.host.spawn(sent.map(drop).boxed());
            }
            Grantor::ThisNode => _ = decide(world, request.site(), request.party, end),
        }
    }
}

async fn ask_owner(world: &World, request: &CacheRequest) -> Option<(NodeName, Grant)> {
    let mesh = Arc::clone(&world.members.mesh());
    let owner = super::owner(world, &mesh, address(request.site(), request.party).as_bytes());
    let owner = owner.filter(|owner| **owner != world.name)?;
    let grant = world.peers.send_limits(owner, message(request, ComparisonStep::Begin)).await??;
    Some((owner.clone(), grant))
}

fn message(request: &CacheRequest, step: ComparisonStep) -> LimitMessage {
    LimitMessage::Comparison(request.site().clone(), request.party, step)
}

fn address(site: &DistributionName, party: Party) -> CacheKey {
    CacheKey::of(&[b"address", site.as_str().as_bytes(), &wire::codec::encode(&party)])
}

/// Protected files often lie below a directory of their own, and public ones in many below another.
fn top_directory(request: &CacheRequest) -> CacheKey {
    let url = &request.resolved.stored_url;
    let (top, _) = url.path.without_query()[1..].split_once('/').unwrap_or_default();
    CacheKey::of(&["top", request.site().as_str(), url.host.as_str(), top].map(str::as_bytes))
}

/// Protected pages often lie beside static files that are not, so each kind counts by itself.
fn directory(request: &CacheRequest) -> CacheKey {
    let url = &request.resolved.stored_url;
    let (directory, _) = url.path.without_query().rsplit_once('/').unwrap_or_default();
    let kind = if request.shared().is_for_subresource() { "assets" } else { "directory" };
    let parts = [kind, request.site().as_str(), url.host.as_str(), directory];
    CacheKey::of(&parts.map(str::as_bytes))
}

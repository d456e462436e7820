//! The budget of an origin, enforced by whichever node is about to ask it. So a hit at any tier is
//! free, and so is a request that joins a fetch.
//!
//! One node owns the budget, and grants each request. While much is left, a node sends a few
//! requests without waiting for that. If the owner does not answer, each node has an equal part.

use std::sync::Arc;
use std::time::Duration;

use flow::origin_budget::Class;
use futures_util::FutureExt;
use model::limits::rules::ORIGIN_BUDGET_WAIT;
use model::{DistributionName, Moment, NodeName};
use parking_lot::Mutex;
use ports::OriginError;
use wire::limits::{Claim, Grant, LimitMessage};

use crate::world::World;
use crate::world::limiter::Budget;

/// Claims that may always wait for the owner, however small the budget is.
const CLAIMS_MIN: u32 = 32;

/// Waits until a request may be sent to an origin of `site`, whose budget is `rate` per second.
pub(crate) async fn take(
    world: &World,
    site: &DistributionName,
    rate: u32,
    claim: Claim,
) -> Result<(), OriginError> {
    let (budget, mesh) = (budget_of(world, site), Arc::clone(&world.members.mesh()));
    let nodes = mesh.view.members().len().max(1) as u32;
    let owner = super::owner(world, &mesh, site.as_str().as_bytes());
    let wait = match owner.filter(|owner| **owner != world.name) {
        None => budget.lock().whole.take(interval(rate), class(claim), world.host.now()),
        Some(owner) => {
            let (claim, open) = OpenClaim::begin(&budget, claim, (rate, nodes), world.host.now())?;
            let asked = ask(world, owner, (site, claim), open);
            if claim == Claim::Sent {
                world.host.spawn(asked.map(drop).boxed());
                return Ok(());
            }
            let alone =
                || budget.lock().part.take(interval(rate) * nodes, class(claim), world.host.now());
            asked.await.unwrap_or_else(alone)
        }
    };
    let wait = wait.map_err(|_| OriginError::OverBudget)?;
    if !wait.is_zero() {
        world.host.sleep(wait.min(ORIGIN_BUDGET_WAIT)).await;
    }
    Ok(())
}

/// As the owner, answers a claim. `None` if this node knows no such budget.
pub(super) fn grant(world: &World, site: &DistributionName, claim: Claim) -> Option<Grant> {
    let rate = world.ledger.state().distribution(site)?.origin_budget?.requests_per_second;
    let (budget, now) = (budget_of(world, site), world.host.now());
    let whole = &mut budget.lock().whole;
    Some(Grant { wait: whole.take(interval(rate), class(claim), now), is_calm: whole.is_calm(now) })
}

/// A claim that the owner has not answered yet.
struct OpenClaim(Arc<Mutex<Budget>>);

impl OpenClaim {
    /// Returns what to claim: [`Claim::Sent`] if the request need not wait for the answer.
    fn begin(
        shared: &Arc<Mutex<Budget>>,
        claim: Claim,
        (rate, nodes): (u32, u32),
        now: Moment,
    ) -> Result<(Claim, OpenClaim), OriginError> {
        let mut budget = shared.lock();
        let seconds = if claim == Claim::Unknown { 1 } else { ORIGIN_BUDGET_WAIT.as_secs() as u32 };
        let is_closed = claim == Claim::Unknown && now < budget.closed_until;
        if is_closed || budget.claims >= rate.max(CLAIMS_MIN) * seconds {
            return Err(OriginError::OverBudget);
        }
        // All nodes together are then ahead by at most a quarter of a second's budget, or one each.
        let has_credit = !budget.is_busy && budget.claims < (rate / nodes / 4).max(1);
        budget.claims += 1;
        Ok((if has_credit { Claim::Sent } else { claim }, OpenClaim(shared.clone())))
    }
}

impl Drop for OpenClaim {
    fn drop(&mut self) {
        self.0.lock().claims -= 1;
    }
}

fn ask(
    world: &World,
    owner: &NodeName,
    (site, claim): (&DistributionName, Claim),
    open: OpenClaim,
) -> impl Future<Output = Option<Result<Duration, Duration>>> + use<> {
    let sent = world.peers.send_limits(owner, LimitMessage::Budget(site.clone(), claim));
    let host = world.host.clone();
    sent.map(move |answer| {
        let (grant, open) = (answer.flatten(), open);
        let mut budget = open.0.lock();
        budget.is_busy = grant.is_none_or(|grant| !grant.is_calm);
        let wait = grant?.wait;
        let (Ok(closed_for) | Err(closed_for)) = wait;
        budget.closed_until = host.now().plus(closed_for.min(ORIGIN_BUDGET_WAIT));
        Some(wait)
    })
}

fn budget_of(world: &World, site: &DistributionName) -> Arc<Mutex<Budget>> {
    let mut budgets = world.limiter.budgets.lock();
    if !budgets.contains_key(site) {
        let state = world.ledger.state();
        budgets.retain(|name, _| state.distribution(name).is_some());
    }
    budgets.entry(site.clone()).or_default().clone()
}

fn interval(rate: u32) -> Duration {
    Duration::from_secs(1) / rate.max(1)
}

fn class(claim: Claim) -> Class {
    match claim {
        Claim::Unknown => Class::Unknown,
        Claim::Known => Class::Known,
        Claim::Sent => Class::Sent,
    }
}

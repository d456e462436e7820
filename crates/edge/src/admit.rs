//! Admit: the steps of a viewer's request before the cache that wait for nothing. Rehearsals take
//! them too.

use std::sync::Arc;

use model::Tier;
use ports::Account;
use ports::resolved::Resolved;
use serve::refusal::Refusal;
use serve::{Request, Response, World, respond, trace};

use crate::visit::Visit;
use crate::{
    access_log, acme, cloudfront, enforce, observe, parse, resolve, rewrite, rollout, rules,
};

/// What ends a request before its distribution has a say.
pub(crate) enum Early {
    Answer(Box<Response>),
    Refusal(Refusal),
}

impl From<Refusal> for Early {
    fn from(refusal: Refusal) -> Early {
        Early::Refusal(refusal)
    }
}

/// Parses a request, and finds its distribution. The account of an ESI fragment comes with the
/// target of its page.
#[inline]
pub(crate) fn begin(
    world: &Arc<World>,
    request: Request,
    trace: Option<u128>,
    account: &mut Account,
) -> Result<Box<Visit>, Early> {
    if !world.tiers.contains(Tier::Edge) {
        return Err(Refusal::NotAnEdge.into());
    }
    let mut parsed = parse::request(request)?;
    if let Some(answer) = acme::answer(world, &parsed, account) {
        return Err(Early::Answer(Box::new(answer)));
    }
    let (state, page) = (world.ledger.state(), account.target.take());
    if world.rehearsals.has_any() && page.is_none() {
        account.observation = observe::request(world, &parsed);
    }
    let mut resolved = resolve::url(&state, &parsed.host, parsed.path.clone(), account)?;
    if let Some(page) = page.filter(|page| page.distribution.name == resolved.distribution.name) {
        resolved = Resolved::of(page.distribution, resolved.asked);
        account.target = Some(resolved.target());
    } else if state.has_rollouts() {
        resolved = rollout::choose(world, &state, resolved, &mut parsed, account);
    }
    account.trace = trace::begin(world, &mut parsed.headers, trace);
    account.said = access_log::begin(world, &parsed, &resolved);
    if resolved.distribution.cloudfront_headers {
        cloudfront::begin(world, account);
    }
    if !resolved.distribution.enabled {
        return Err(Refusal::Disabled.into());
    }
    if state.has_blocked() {
        enforce::blocked(world, &state, parsed.viewer)?;
    }
    enforce::connection(world, &resolved, &parsed)?;
    enforce::limits(world, &resolved.distribution, &parsed)?;
    Ok(Box::new(Visit::new(parsed, resolved)))
}

/// The steps between the rules and the function. Returns the behavior's fixed response, if any.
#[inline]
pub(crate) fn before_function(
    world: &World,
    visit: &mut Visit,
    account: &mut Account,
) -> Result<Option<Box<Response>>, Refusal> {
    enforce::country(world, visit)?;
    enforce::access(visit)?;
    enforce::signed::check(world, visit, account)?;
    if let Some(fixed) = &visit.resolved.behavior().fixed_response {
        return Ok(Some(Box::new(respond::fixed::answer(world, fixed, account))));
    }
    rewrite::fields(world, visit);
    rules::change_headers(visit);
    Ok(None)
}

/// The steps between the function and the cache.
#[inline]
pub(crate) fn after_function(visit: &mut Visit, account: &Account) -> Result<(), Refusal> {
    rules::pack_headers(visit);
    if account.request_id.is_some() || visit.resolved.distribution.cloudfront_statuses {
        cloudfront::rewrite(visit, account);
    }
    enforce::origin(visit)
}

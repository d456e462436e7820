//! Restricted content: only viewers get it whose URL or cookies somebody trusted has signed.
//!
//! This is checked before the cache is searched. Then the signature is removed, so that all viewers
//! share one copy, and neither origins nor logs see it. The keys come from the log: a node that
//! holds a lease has applied every deletion that was acknowledged.

use std::time::UNIX_EPOCH;

use model::{CacheBehavior, CacheKey, SiteKey, Viewer, WhenFenced};
use policy::NoAccess;
use policy::access::{self, Shown};
use ports::Account;
use serve::World;
use serve::cache::gate;
use serve::cache_request::Consistency;
use serve::refusal::Refusal;

use crate::visit::Visit;

/// Checks the signature of `visit`, if it needs one, and removes it.
pub(crate) fn check(
    world: &World,
    visit: &mut Visit,
    account: &mut Account,
) -> Result<(), Refusal> {
    let guards = visit.resolved.guards();
    let Some(viewer) = visit.viewer.filter(|_| !guards.is_empty()) else { return Ok(()) };
    let verdict = admit(world, visit, viewer, &guards);
    visit.resolved = visit.resolved.unsigned();
    account.path = Some(visit.resolved.asked.path.clone());
    access::hide_cookies(&mut visit.headers);
    verdict
}

/// Whether `visit` has the signature that it needs, if any.
pub(crate) fn is_admitted(world: &World, visit: &Visit, viewer: Viewer) -> bool {
    let guards = visit.resolved.guards();
    guards.is_empty() || admit(world, visit, viewer, &guards).is_ok()
}

fn admit(
    world: &World,
    visit: &Visit,
    viewer: Viewer,
    guards: &[&CacheBehavior],
) -> Result<(), Refusal> {
    let known = world.ledger.knowledge();
    let is_leased = gate::is_fresh(&known, world.host.now(), Consistency::Leased);
    if visit.resolved.distribution.purging.when_fenced == WhenFenced::Refuse && !is_leased {
        return Err(Refusal::Fenced);
    }
    let shown = Shown::read(visit.scheme, &visit.sent.host, &visit.sent.target, &visit.headers);
    let shown = shown.map_err(Refusal::NoAccess)?;
    let trusted =
        |guard: &&CacheBehavior| known.state.trusted_key(&guard.trusted_key_groups, &shown.key);
    let key = guards.iter().map(trusted).reduce(Option::and).flatten();
    let key = key.ok_or(Refusal::NoAccess(NoAccess::InvalidKey))?;
    verify(world, key, &shown).map_err(Refusal::NoAccess)?;
    let now = world.host.wall().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    shown.check(viewer.address(), now).map_err(Refusal::NoAccess)
}

/// Checks whether the owner of `key` has signed what the viewer shows.
fn verify(world: &World, key: &SiteKey, shown: &Shown<'_>) -> Result<(), NoAccess> {
    let [signature, hash, policy, scheme, host, path, query] = shown.parts();
    let parts = [key.digest(), signature, hash, policy, scheme, host, path, query];
    let mark = CacheKey::of(&parts);
    if world.signatures.has(&mark) {
        return Ok(());
    }
    if !world.site_keys.has_signed(key, &shown.claim()?) {
        return Err(NoAccess::AccessDenied);
    }
    world.signatures.remember(&mark);
    Ok(())
}

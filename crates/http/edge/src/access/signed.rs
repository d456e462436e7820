//! Restricted content: only viewers get it whose URL or cookies somebody trusted has signed.
//!
//! This is checked before the cache is searched. Then the signature is removed, so that all viewers
//! share one copy, and neither origins nor logs see it. The keys come from the log: a node that
//! holds a lease has applied every deletion that was acknowledged.

use std::time::UNIX_EPOCH;

use http::header::REFERER;
use model::{CacheBehavior, CacheKey, SiteKey, Viewer, WhenFenced, percent};
use policy::NoAccess;
use policy::access::{self, Shown};
use ports::Account;
use serve::{Consistency, Request};

use crate::Edge;
use crate::refusal::Refusal;
use crate::request::{SentUrl, SignatureSource, ViewerRequest};

/// Checks the signature of `request`, if it needs one, and removes it.
pub(crate) fn check(
    edge: &Edge,
    request: &mut ViewerRequest,
    account: &mut Account,
) -> Result<(), Refusal> {
    let guards = request.resolved.guards();
    let Some(viewer) = request.viewer.filter(|_| !guards.is_empty()) else { return Ok(()) };
    let verdict = admit(edge, request, viewer, &guards);
    if let Some(record) = &mut account.record {
        record.guards.push("a signature");
        record.add(if verdict.is_ok() { "is valid, and is removed" } else { "is required" }.into());
    }
    request.resolved = request.resolved.unsigned();
    account.note_path(&request.resolved);
    access::hide_cookies(&mut request.headers);
    request.headers.metadata.is_admitted = verdict.is_ok();
    verdict
}

/// Removes the signature that the path of `request` may begin with, and that of its `Referer`.
pub(crate) fn take_from_path(
    request: &mut Request,
    account: &mut Account,
) -> Result<SignatureSource, Refusal> {
    if let Some(referer) = account.referer.as_ref().and_then(access::referer_without_signature) {
        request.headers.insert(REFERER, referer.clone());
        account.referer = Some(referer);
    }
    let Some((segment, rest)) = access::in_path(&request.target) else {
        return Ok(SignatureSource::QueryOrCookies);
    };
    // A second one would reach logs and the origin.
    let parameters = percent::decode_text(segment).filter(|_| access::in_path(rest).is_none());
    let parameters = parameters.ok_or(Refusal::Target)?.into();
    request.target = access::target_of(rest);
    Ok(SignatureSource::Path(parameters))
}

/// Whether `request` has the signature that it needs, if any.
pub(crate) fn is_admitted(edge: &Edge, request: &ViewerRequest, viewer: Viewer) -> bool {
    let guards = request.resolved.guards();
    guards.is_empty() || admit(edge, request, viewer, &guards).is_ok()
}

fn admit(
    edge: &Edge,
    request: &ViewerRequest,
    viewer: Viewer,
    guards: &[&CacheBehavior],
) -> Result<(), Refusal> {
    let known = edge.world.ledger.knowledge();
    let is_leased = serve::viewer::is_fresh(&known, edge.world.host.now(), Consistency::Leased);
    if request.resolved.distribution.purging.when_fenced == WhenFenced::Refuse && !is_leased {
        return Err(Refusal::Fenced);
    }
    let SentUrl { host, target, signature } = &request.sent;
    let shown = match signature {
        SignatureSource::Waived => return Ok(()),
        SignatureSource::QueryOrCookies => {
            Shown::read(request.scheme, host, target, &request.headers)
        }
        SignatureSource::Path(parameters) => {
            Shown::in_path(request.scheme, host, target, parameters)
        }
    };
    let shown = shown.map_err(Refusal::NoAccess)?;
    let trusted =
        |guard: &&CacheBehavior| known.state.trusted_key(&guard.trusted_key_groups, &shown.key);
    let key = guards.iter().map(trusted).reduce(Option::and).flatten();
    let key = key.ok_or(Refusal::NoAccess(NoAccess::InvalidKey))?;
    verify(edge, key, &shown).map_err(Refusal::NoAccess)?;
    let now = edge.world.host.wall().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    shown.check(viewer.address(), now).map_err(Refusal::NoAccess)
}

/// Checks whether the owner of `key` has signed what the viewer shows.
fn verify(edge: &Edge, key: &SiteKey, shown: &Shown<'_>) -> Result<(), NoAccess> {
    let [signature, hash, policy, scheme, host, path, query] = shown.parts();
    let parts = [key.digest(), signature, hash, policy, scheme, host, path, query];
    let mark = CacheKey::of(&parts);
    if edge.signatures.has(&mark) {
        return Ok(());
    }
    if !edge.ports.site_keys.has_signed(key, &shown.claim()?) {
        return Err(NoAccess::AccessDenied);
    }
    edge.signatures.remember(&mark);
    Ok(())
}

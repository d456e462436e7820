//! Writes the address records of a domain, and asks the name servers for them.
//!
//! A write is: read → check that the records are ours → log the intent → replace → read back → log
//! the result. While the name servers give what is wanted, the provider gets no call.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use control::dns::ManagedName;
use dns_providers::Listing;
use futures_util::future::BoxFuture;
use machine::Machine;
use model::dns::{DnsRecord, DomainState};

use super::domain::{Attempt, Domain, SyncError, serves};

/// The pause after a failure, which doubles with each further one.
const RETRY: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(60);
/// A credential follows its provider's entry in the log.
const CREDENTIAL_WAIT: Duration = Duration::from_secs(3);
/// How often the provider is read while its name servers give other records than ours.
const REREAD: Duration = Duration::from_secs(60);
/// How often name servers are asked: while a change propagates, and else.
const CHECK_SOON: Duration = Duration::from_secs(1);
const CHECK: Duration = Duration::from_secs(30);

/// The task that reads the provider and writes what differs, if there is a reason for it.
pub(super) fn write_if_due(domain: &Arc<Domain>) -> Option<BoxFuture<'static, ()>> {
    let (entry, ttl) = (domain.entry(), domain.provider.settings.ttl());
    let status = domain.status();
    let wanted = status.wanted.clone().ok();
    let needs_write = entry.provider != domain.provider.settings.name
        || wanted.iter().any(|it| !entry.has_written(&DnsRecord::of_addresses(it, ttl), ttl));
    let is_unexpected = entry.written_ttl.is_some()
        && status.served.iter().any(|it| it.error.is_none() && !serves(it, &entry.own));
    let awaits_credential =
        matches!(domain.provider.client, Err(dns_providers::Error::NoCredential))
            && Machine.now().since(status.state_since) < CREDENTIAL_WAIT;
    let is_due = match &status.last_attempt {
        None if domain.provider.client.is_err() => !awaits_credential,
        _ if status.reads_answered < status.reads_requested => true,
        None => {
            needs_write || is_unexpected || entry.written_ttl.is_none() || !entry.pending.is_empty()
        }
        Some(last) => {
            let waited = Machine.now().since(last.ended);
            match &last.error {
                Some(SyncError::Foreign) => waited >= REREAD,
                // The parent's records have ended the wildcard's answers for this domain.
                Some(SyncError::WouldHide(parent)) if domain.is_written(parent) => waited >= RETRY,
                // A removal does not wait for the pause of an earlier failure.
                Some(_) if wanted.is_some() && wanted != last.wanted => true,
                Some(_) => waited >= model::duration::back_off(RETRY, last.failures, RETRY_MAX),
                None => (needs_write && wanted.is_some()) || (is_unexpected && waited >= REREAD),
            }
        }
    };
    let domain = domain.clone();
    is_due.then(|| Box::pin(attempt(domain)) as BoxFuture<'static, ()>)
}

async fn attempt(domain: Arc<Domain>) {
    let requested = domain.status().reads_requested;
    let mut wanted = None;
    let error = write(&domain, &mut wanted).await.err();
    let mut status = domain.status();
    let last = status.last_attempt.take();
    let failures = last.as_ref().map_or(0, |it| it.failures);
    let last_error = last.and_then(|it| it.error).map(|it| it.to_string());
    if let Some(error) = error.as_ref().filter(|it| Some(it.to_string()) != last_error) {
        tracing::warn!(domain = %domain.host, "its DNS records are not updated: {error}");
    }
    let failures = if error.is_some() { failures + 1 } else { 0 };
    status.last_attempt = Some(Attempt { ended: Machine.now(), wanted, error, failures });
    status.reads_answered = requested;
}

/// Sets `wanted` to the addresses that it has tried to write.
async fn write(domain: &Domain, wanted: &mut Option<BTreeSet<IpAddr>>) -> Result<(), SyncError> {
    let _turn = domain.turn.lock().await;
    let read = read_own(domain).await;
    // The read may have taken long, so only now.
    *wanted = domain.status().wanted.clone().ok();
    let (entry, listing) = read?;
    if listing.records().is_empty() {
        ensure_hides_nothing(domain).await?;
    }
    let Some(wanted) = wanted else { return Ok(()) };
    let ttl = domain.provider.settings.ttl();
    let (found, target) = (listing.records(), DnsRecord::of_addresses(wanted, ttl));
    // A provider may have its own idea of the TTL.
    let has_ttl = found == target || entry.written_ttl == Some(ttl);
    if !(has_ttl && DnsRecord::are_alike(&found, &target)) {
        replace(domain, entry, &listing, &target, Some(ttl)).await?;
        let addresses = Vec::from_iter(wanted.iter().map(IpAddr::to_string)).join(", ");
        tracing::info!(domain = %domain.host, "its DNS records now lead to {addresses}");
        return Ok(());
    }
    let settled = entry.clone().after_write(found, Some(ttl));
    let logged = domain.entry();
    // A write of ours may still arrive, so it stays pending while nothing has changed.
    if (&settled.own, settled.written_ttl, &settled.provider)
        != (&logged.own, logged.written_ttl, &logged.provider)
    {
        domain.log(settled).await?;
    }
    Ok(())
}

/// A record makes all names above it exist, and then no wildcard answers for them (RFC 4592 §2.2.1).
/// The mesh was not given those names, so it cannot copy the wildcard to them.
pub(super) async fn ensure_hides_nothing(domain: &Domain) -> Result<(), SyncError> {
    let hidden = domain.client()?.parent_under_wildcard(&domain.host).await?;
    hidden.map_or(Ok(()), |name| Err(SyncError::WouldHide(name)))
}

/// The domain's records at its provider, and its entry, if the mesh may replace them.
pub(super) async fn read_own(domain: &Domain) -> Result<(ManagedName, Listing), SyncError> {
    let entry = domain.entry();
    let listing = read(domain).await?;
    let provider = domain.provider.settings.name.clone();
    match entry.owns(&provider, &listing.records()) {
        true => Ok((ManagedName { provider, ..entry }, listing)),
        false => Err(SyncError::Foreign),
    }
}

async fn read(domain: &Domain) -> Result<Listing, SyncError> {
    let listing = domain.client()?.read(&domain.host).await?;
    domain.status().listed = Some((listing.records(), listing.warnings()));
    Ok(listing)
}

/// Replaces the records of `listing`. `ttl` is given if `target` is the addresses of edges.
pub(super) async fn replace(
    domain: &Domain,
    entry: ManagedName,
    listing: &Listing,
    target: &[DnsRecord],
    ttl: Option<u32>,
) -> Result<(), SyncError> {
    let (before, now) = (listing.records(), || Machine.since_1970().as_secs());
    let entry =
        domain.log(entry.before_write(&before, target).served_until(&before, now())).await?;
    domain.status().change = domain.client()?.replace(listing, target).await?;
    domain.status().served_at = None;
    // Some servers report success for an update that they have ignored.
    let found = read(domain).await?.records();
    if !DnsRecord::are_alike(&found, target) {
        return Err(SyncError::NotApplied);
    }
    domain.log(entry.after_write(found, ttl).served_until(&before, now())).await.map(drop)
}

/// Writes the replaced records again.
pub(super) async fn restore(domain: &Domain) -> Result<(), SyncError> {
    let (entry, listing) = read_own(domain).await?;
    let target = entry.replaced.clone();
    match listing.records() == target {
        true => Ok(()),
        false => replace(domain, entry, &listing, &target, None).await,
    }
}

/// The task that asks the name servers, if it is time.
pub(super) fn check_if_due(domain: &Arc<Domain>) -> Option<BoxFuture<'static, ()>> {
    let (now, status) = (Machine.now(), domain.status());
    let pause = match status.state {
        DomainState::Propagating => CHECK.min(CHECK_SOON + now.since(status.state_since) / 10),
        _ => CHECK,
    };
    let domain = domain.clone();
    let is_due = status.served_at.is_none_or(|at| now.since(at) >= pause);
    is_due.then(|| Box::pin(check(domain)) as BoxFuture<'static, ()>)
}

async fn check(domain: Arc<Domain>) {
    domain.status().served_at = Some(Machine.now());
    let Ok(client) = domain.client() else { return };
    let served = client.served_addresses(&domain.host).await;
    let mut change = domain.status().change.clone();
    match served {
        Ok(served) => {
            // The provider is only asked once that can end the wait, since each call counts.
            let own = domain.entry().own;
            change =
                change.filter(|_| served.iter().all(|it| it.error.is_some() || serves(it, &own)));
            domain.status().served = served;
        }
        // A write finds the same error, and reports it.
        Err(_) => {
            let mut status = domain.status();
            if status.last_attempt.as_ref().is_none_or(|it| it.error.is_none()) {
                status.reads_requested += 1;
            }
            return;
        }
    }
    // A credential may lack the right to ask.
    if let Some(change) = change
        && client.has_propagated(&change).await != Ok(false)
    {
        domain.status().change.take_if(|it| *it == change);
    }
}

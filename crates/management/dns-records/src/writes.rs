//! Writes the records of all domains of a provider that are due, as one batch.
//!
//! A write is: read → check that the records are ours → log the intent → replace → read back → log
//! the result. Each domain can fail alone at each step.

use std::sync::Arc;
use std::time::Duration;

use control::Command;
use control::dns::{ManagedName, RecordDetails, Update};
use follow::join_all;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::dns::DnsRecord;
use model::{Host, protocol};

use crate::account::{Account, only};
use crate::domain::{Attempt, Domain, has_cname, serves};
use crate::error::{Error, SyncError};
use crate::ports::{Listing, Purpose, Replacement};
use crate::wildcards::ensure_hide_nothing;

/// The pause after a failure, which doubles with each further one.
const RETRY: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(60);
/// A credential follows its provider's entry in the log.
const CREDENTIAL_WAIT: Duration = Duration::from_secs(3);
/// How often the provider is read while its name servers give other records than ours.
const REREAD: Duration = Duration::from_secs(60);
/// The pauses before each read of what was written. BIND with inline signing answers from a copy that
/// follows an update a moment later.
const READ_BACK_PAUSES_MS: [u64; 4] = [0, 300, 1_000, 3_000];

/// A replacement of the records of a domain.
pub(crate) struct Write {
    pub(crate) domain: Arc<Domain>,
    pub(crate) entry: ManagedName,
    pub(crate) replacement: Replacement,
    /// Given if the new records are the mesh's own choice.
    pub(crate) ttl: Option<u32>,
}

/// The task that reads those of `domains` that have a reason for it, and writes what differs.
pub(crate) fn batch_if_due(domains: &[&Arc<Domain>]) -> Option<BoxFuture<'static, ()>> {
    let due = domains.iter().filter(|it| is_due(it));
    let due = due.filter_map(|it| Some((Arc::clone(it), it.turn.try_lock_owned()?)));
    let (due, turns): (Vec<_>, Vec<_>) = due.unzip();
    let account = due.first()?.account.clone();
    Some(
        async move { attempt(&account, &Vec::from_iter(&due)).await }.map(|()| drop(turns)).boxed(),
    )
}

fn is_due(domain: &Domain) -> bool {
    let account = &domain.account;
    let entry = domain.entry();
    let status = domain.status();
    let wanted = status.wanted.as_ref().ok();
    let needs_write = entry.provider != account.settings.name
        || wanted.is_some_and(|it| !entry.has_written(it, domain.ttl_of(it)));
    let is_unexpected = entry.written_ttl.is_some()
        && status.served.iter().flatten().any(|it| it.error.is_none() && !serves(it, &entry.own));
    let Some(last) = &status.last_attempt else {
        return match &account.client {
            Err(Error::NoCredential) => account.now().since(status.state_since) >= CREDENTIAL_WAIT,
            Err(_) => true,
            Ok(_) => {
                let is_unsure = entry.written_ttl.is_none() || !entry.pending.is_empty();
                let is_asked = status.reads_requested > 0 || domain.purpose == Purpose::Alias;
                needs_write || is_unexpected || is_unsure || is_asked
            }
        };
    };
    let waited = account.now().since(last.ended);
    match &last.error {
        _ if status.reads_answered < status.reads_requested => true,
        Some(SyncError::Foreign) => waited >= REREAD,
        // The parent's records have ended the wildcard's answers for this domain.
        Some(SyncError::WouldHide(parent)) if is_written(account, parent) => waited >= RETRY,
        // A removal does not wait for the pause of an earlier failure.
        Some(_) if wanted.is_some() && wanted != last.wanted.as_ref() => true,
        Some(_) => waited >= model::duration::back_off(RETRY, last.failures, RETRY_MAX),
        None => (needs_write && wanted.is_some()) || (is_unexpected && waited >= REREAD),
    }
}

/// Whether the mesh has records for `name` at this provider.
fn is_written(account: &Account, name: &str) -> bool {
    let state = account.ports.mesh.state();
    let entry = Host::parse(name).ok().and_then(|host| state.dns_name(&host));
    entry.is_some_and(|it| it.provider == account.settings.name && !it.own.is_empty())
}

async fn attempt(account: &Account, domains: &[&Arc<Domain>]) {
    let requested = Vec::from_iter(domains.iter().map(|it| it.status().reads_requested));
    let mut read = read_own(account, domains).await;
    let listings = Vec::from_iter(read.iter().flatten().map(|(_, listing)| listing));
    let checked = ensure_hide_nothing(account, &listings).await;
    for (read, checked) in read.iter_mut().filter(|it| it.is_ok()).zip(checked) {
        if let Err(error) = checked {
            *read = Err(error);
        }
    }
    // The read may have taken long, so only now.
    let wanted = Vec::from_iter(domains.iter().map(|it| it.status().wanted.clone().ok()));
    let decided = domains.iter().zip(read).zip(&wanted);
    let decided = decided.map(|((domain, read), wanted)| async move {
        decide(domain, read?, wanted.as_deref()).await
    });
    let mut results = Vec::new();
    let (places, writes): (Vec<_>, Vec<_>) = (join_all(decided).await.into_iter().enumerate())
        .filter_map(|(at, decided)| {
            results.push(decided.as_ref().map(drop).map_err(Clone::clone));
            Some((at, decided.ok()??))
        })
        .unzip();
    for (at, result) in places.into_iter().zip(replace(account, writes).await) {
        let domain = domains[at];
        let records = wanted[at].as_deref().unwrap_or_default();
        match &result {
            Ok(()) => {
                let values = Vec::from_iter(DnsRecord::values(records)).join(", ");
                account.ports.mesh.log_write(&domain.host, Ok(values));
            }
            // The addresses go on following the edges.
            Err(error @ (SyncError::NotApplied | SyncError::Provider(Error::Refused(_))))
                if has_cname(records) =>
            {
                domain.status().alias_refusal =
                    Some(format!("the provider takes no CNAME: {error}"));
            }
            Err(_) => {}
        }
        results[at] = result;
    }
    for (((domain, result), wanted), requested) in
        domains.iter().zip(results).zip(wanted).zip(requested)
    {
        let error = result.err();
        let mut status = domain.status();
        let last_error = status.error().map(ToString::to_string);
        if let Some(error) = error.as_ref().filter(|it| Some(it.to_string()) != last_error) {
            account.ports.mesh.log_write(&domain.host, Err(error.to_string()));
        }
        let failures = status.last_attempt.as_ref().map_or(0, |it| it.failures);
        let failures = if error.is_some() { failures + 1 } else { 0 };
        status.last_attempt = Some(Attempt { ended: account.now(), wanted, error, failures });
        status.reads_answered = requested;
    }
}

/// The write that gives `domain` the `wanted` records. If it has them already, the log learns that.
async fn decide(
    domain: &Arc<Domain>,
    (entry, listing): (ManagedName, Listing),
    wanted: Option<&[DnsRecord]>,
) -> Result<Option<Write>, SyncError> {
    let found = listing.records();
    let Some(target) = wanted else { return Ok(None) };
    let ttl = Some(domain.ttl_of(target));
    // A provider may have its own idea of the TTL.
    let has_ttl = found == target || entry.written_ttl == ttl;
    if !(has_ttl && DnsRecord::are_alike(&found, target)) {
        // This read may be the first to show an obstacle.
        let is_unfit =
            has_cname(target) && !has_cname(&found) && domain.status().alias_obstacle().is_some();
        let replacement =
            Replacement { from: listing, to: target.to_vec(), details: RecordDetails::new() };
        return Ok((!is_unfit).then(|| Write { domain: domain.clone(), entry, replacement, ttl }));
    }
    let settled = entry.after_write(found, ttl);
    let logged = domain.entry();
    // A write of ours may still arrive, so it stays pending while nothing has changed.
    if (&settled.own, settled.written_ttl, &settled.provider)
        != (&logged.own, logged.written_ttl, &logged.provider)
    {
        domain.log(settled).await?;
    }
    Ok(None)
}

/// A delegation hides all records at and below its name, and a `DS` makes resolvers refuse its
/// unsigned answers. With an `SOA`, the name is a zone of the same server.
fn ensure_unused(listing: &Listing) -> Result<(), SyncError> {
    let is_new = listing.found.is_empty();
    match listing.other_types.iter().find(|it| is_new || ["DS", "SOA"].contains(&it.as_str())) {
        Some(kind) => Err(SyncError::InUse(format!("{kind} records"))),
        None if is_new && listing.has_children => {
            Err(SyncError::InUse("names below it".to_owned()))
        }
        None => Ok(()),
    }
}

/// The records of each domain at its provider, and its entry, if the mesh may replace them.
pub(crate) async fn read_own(
    account: &Account,
    domains: &[&Arc<Domain>],
) -> Vec<Result<(ManagedName, Listing), SyncError>> {
    let entries = Vec::from_iter(domains.iter().map(|it| it.entry()));
    let provider = &account.settings.name;
    let own = |(entry, listing): (ManagedName, Result<Listing, Error>)| {
        let listing = listing?;
        if listing.set.purpose == Purpose::Delegation
            && entry.written_ttl.is_none()
            && entry.pending.is_empty()
        {
            ensure_unused(&listing)?;
        }
        match entry.owns(provider, &listing.records()) {
            true => Ok((ManagedName { provider: provider.clone(), ..entry }, listing)),
            false => Err(SyncError::Foreign),
        }
    };
    entries.into_iter().zip(read(account, domains).await).map(own).collect()
}

async fn read(account: &Account, domains: &[&Arc<Domain>]) -> Vec<Result<Listing, Error>> {
    let listings = account.read(&Vec::from_iter(domains.iter().map(|it| it.set()))).await;
    for (domain, listing) in domains.iter().zip(&listings) {
        listing.iter().for_each(|it| domain.status().listing = Some(it.clone()));
    }
    listings
}

/// Carries out `writes`.
pub(crate) async fn replace(account: &Account, writes: Vec<Write>) -> Vec<Result<(), SyncError>> {
    let mut entries = join_all(writes.iter().map(log_intent)).await;
    // A new name that the provider refuses must not be in one batch with a failover.
    for is_established in [true, false] {
        let is_in_group = |at: &usize| writes[*at].entry.written_ttl.is_some() == is_established;
        let group = Vec::from_iter(succeeded(&entries).filter(is_in_group));
        let Ok(client) = account.client() else { break };
        let replacements = Vec::from_iter(group.iter().map(|at| writes[*at].replacement.clone()));
        for (at, sent) in group.into_iter().zip(client.replace(&replacements).await) {
            match sent {
                Ok(change) => writes[at].domain.status().change = change,
                Err(error) => entries[at] = Err(error.into()),
            }
        }
    }
    // Some servers report success for an update that they have ignored.
    let mut found = vec![None; writes.len()];
    for pause in READ_BACK_PAUSES_MS {
        let open = Vec::from_iter(succeeded(&entries).filter(|at| found[*at].is_none()));
        if open.is_empty() {
            break;
        }
        account.ports.host.sleep(Duration::from_millis(pause)).await;
        let domains = Vec::from_iter(open.iter().map(|at| &writes[*at].domain));
        for (at, listing) in open.into_iter().zip(read(account, &domains).await) {
            let is_applied = |it: &Vec<_>| DnsRecord::are_alike(it, &writes[at].replacement.to);
            match listing {
                Ok(listing) => found[at] = Some(listing.records()).filter(is_applied),
                Err(error) => entries[at] = Err(error.into()),
            }
        }
    }
    let results = writes.iter().zip(entries).zip(found).map(|((write, entry), found)| async move {
        let entry = entry?.after_write(found.ok_or(SyncError::NotApplied)?, write.ttl);
        let before = write.replacement.from.records();
        write.domain.log(entry.served_until(&before, account.since_1970().as_secs())).await?;
        write.domain.status().served_at = None;
        Ok(())
    });
    join_all(results).await
}

fn succeeded<T>(results: &[Result<T, SyncError>]) -> impl Iterator<Item = usize> {
    (0..results.len()).filter(|at| results[*at].is_ok())
}

async fn log_intent(write: &Write) -> Result<ManagedName, SyncError> {
    let Write { domain, entry, replacement: Replacement { from, to, .. }, .. } = write;
    let account = &domain.account;
    let before = from.records();
    let is_replacing_others = entry.written_ttl.is_none() && before == entry.replaced;
    if is_replacing_others && !from.details.is_empty() && all_know_details(account) {
        let details = Update::KeepDetails(domain.host.clone(), from.details.clone());
        account.commit(Command::DnsUpdate(details)).await?;
    }
    let now = account.since_1970().as_secs();
    domain.log(entry.clone().before_write(&before, to).served_until(&before, now)).await
}

fn all_know_details(account: &Account) -> bool {
    let mesh = &account.ports.mesh;
    let facts = mesh.facts();
    let protocol_of = |name| facts.get(name).and_then(|(said, _)| said.protocol);
    mesh.state().roster().all(|it| protocol_of(&it.name).is_some_and(protocol::has::<8>))
}

/// Writes the replaced records again.
pub(crate) async fn restore(domain: &Arc<Domain>) -> Result<(), SyncError> {
    let _turn = domain.turn.lock().await;
    let account = &domain.account;
    let (entry, from) = only(read_own(account, &[domain]).await)?;
    if from.records() == entry.replaced {
        return Ok(());
    }
    let details = account.ports.mesh.state().dns_details(&domain.host).cloned().unwrap_or_default();
    let replacement = Replacement { from, to: entry.replaced.clone(), details };
    only(
        replace(account, vec![Write { domain: domain.clone(), entry, replacement, ttl: None }])
            .await,
    )
}

//! Adds the values of ACME challenges for the edge that orders, and removes them again.
//!
//! Each value is in the log before it is in the zone, so a later leader removes what this one or
//! the edge has left behind.

use std::sync::Arc;
use std::time::Duration;

use control::dns::RecordDetails;
use futures_util::future::BoxFuture;
use model::Host;
use model::dns::{DnsRecord, RecordType};
use model::dns_provider::ProviderKind;
use model::limits::orders::ORDER_TIME;

use crate::account::only;
use crate::domain::{Domain, Progress, has_cname};
use crate::error::{Error, SyncError};
use crate::ports::{Purpose, RecordSet, Replacement, ancestors};
use crate::wildcards::ensure_hide_nothing;
use crate::writes::{Write, read_own, replace};

/// Base64 of a SHA-256 digest (RFC 8555 §8.4).
const VALUE_CHARS: usize = 43;
/// Values of one domain at once. An order has one.
const VALUES_MAX: usize = 8;
const PAUSE: Duration = Duration::from_secs(1);
const FAILURE_PAUSE: Duration = Duration::from_secs(10);
/// With anycast, the CA may reach other instances of the name servers than this node.
const ANYCAST_MARGIN: Duration = Duration::from_secs(3);
/// After so long, a name server that does not answer no longer delays the order.
const UNANSWERED_WAIT: Duration = Duration::from_secs(60);

/// How long the resolvers of Let's Encrypt keep an answer at most.
const CA_CACHE_MAX: Duration = Duration::from_secs(60);

/// Notes whether an edge wants `value`. Returns whether the CA can find it.
pub(crate) fn request(domain: &Domain, value: String, is_wanted: bool) -> Result<bool, String> {
    let is_base64 = value.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it));
    if !is_base64 || value.len() != VALUE_CHARS {
        return Err("the value is no digest".to_owned());
    }
    let known = &mut domain.status().challenges;
    if known.len() >= VALUES_MAX && !known.contains_key(&value) {
        let error = known.values().find_map(|it| it.error.clone());
        return Err(error.unwrap_or_else(|| "too many earlier values are still there".to_owned()));
    }
    let progress = known.entry(value).or_default();
    progress.is_wanted = is_wanted;
    let now = domain.account.now();
    let is_ready = progress.ready_at.is_some_and(|at| at <= now);
    if is_ready {
        let mut validated_at = domain.account.validated_at.lock();
        validated_at.retain(|_, at| now.since(*at) < ORDER_TIME);
        validated_at.insert(set_of(domain).name, now);
    }
    progress.error.clone().map_or(Ok(is_ready), Err)
}

/// The task that takes each value one step further, if there is any.
pub(crate) fn update_if_due(domain: &Arc<Domain>) -> Option<BoxFuture<'static, ()>> {
    let logged = domain.entry().challenges;
    let known = &mut domain.status().challenges;
    for (value, until) in logged {
        let progress =
            known.entry(value).or_insert(Progress { is_wanted: true, ..Progress::default() });
        progress.is_wanted &= domain.account.since_1970().as_secs() < until;
    }
    let values = Vec::from_iter(known.keys().cloned());
    let domain = domain.clone();
    (!values.is_empty()).then(|| Box::pin(update(domain, values)) as BoxFuture<'static, ()>)
}

async fn update(domain: Arc<Domain>, values: Vec<String>) {
    let mut pause = PAUSE;
    for value in values {
        let Some(mut progress) = domain.status().challenges.get(&value).cloned() else { continue };
        let result = match progress.is_wanted {
            true => add(&domain, &value, &mut progress).await,
            false => remove(&domain, &value).await,
        };
        let status = &mut *domain.status();
        if progress.is_wanted {
            status.challenge_error = result.as_ref().err().map(ToString::to_string);
        }
        let known = &mut status.challenges;
        if result.is_ok() && !progress.is_wanted {
            known.remove(&value);
        } else if let Some(present) = known.get_mut(&value) {
            let error = result.err().map(|it| it.to_string());
            pause = if error.is_some() { FAILURE_PAUSE } else { pause };
            *present = Progress { is_wanted: present.is_wanted, error, ..progress };
        }
    }
    domain.account.ports.host.sleep(pause).await;
}

async fn add(domain: &Arc<Domain>, value: &str, progress: &mut Progress) -> Result<(), SyncError> {
    let account = &domain.account;
    let client = account.client()?;
    if progress.added_at.is_none() {
        client.expire_zones();
        copy_wildcard(domain).await?;
        log(domain, value, Some((account.since_1970() + ORDER_TIME).as_secs())).await?;
        (progress.change, progress.ttl_seconds) = set_value(domain, value, true).await?;
        progress.added_at = Some(account.now());
    }
    if progress.ready_at.is_some() {
        return Ok(());
    }
    let quoted = format!("\"{value}\"");
    let set = set_of(domain);
    let served = only(client.served(std::slice::from_ref(&set)).await)?;
    let has_waited = progress.added_at.is_some_and(|at| account.now().since(at) >= UNANSWERED_WAIT);
    if !served.iter().all(|it| it.values.contains(&quoted) || (it.error.is_some() && has_waited)) {
        return Ok(());
    }
    if let Some(change) = &progress.change
        && client.has_propagated(change).await == Ok(false)
    {
        return Ok(());
    }
    // The CA may still have the answer that it got for an earlier value of this name.
    let now = account.now();
    let cached = CA_CACHE_MAX.min(Duration::from_secs(progress.ttl_seconds.into()));
    let earlier = account.validated_at.lock().get(&set.name).copied();
    let is_cached = earlier.is_some_and(|at| now.since(at) < cached + CA_CACHE_MAX);
    progress.ready_at =
        Some(now.plus(ANYCAST_MARGIN + if is_cached { cached } else { Duration::ZERO }));
    Ok(())
}

async fn remove(domain: &Domain, value: &str) -> Result<(), SyncError> {
    if domain.entry().challenges.iter().any(|(known, _)| known == value) {
        set_value(domain, value, false).await?;
        log(domain, value, None).await?;
    }
    Ok(())
}

/// The records that prove `domain` (RFC 8555 §8.4).
fn set_of(domain: &Domain) -> RecordSet {
    let name = domain.host.as_str().trim_start_matches("*.");
    Purpose::Challenges.at(format!("_acme-challenge.{name}"))
}

/// Adds or removes `value`, and leaves the others. Returns the id of the change if there was one with
/// an id, and the TTL.
async fn set_value(
    domain: &Domain,
    value: &str,
    is_wanted: bool,
) -> Result<(Option<String>, u32), Error> {
    let account = &domain.account;
    let _turn = account.challenge_turn.lock().await;
    let from = only(account.read(&[set_of(domain)]).await)?;
    let mut to = from.records();
    let shortest = match account.settings.kind {
        ProviderKind::Route53 | ProviderKind::Rfc2136 => 1,
        ProviderKind::Cloudflare | ProviderKind::Program => account.settings.ttl(),
    };
    // All values of a name have one TTL (RFC 2181 §5.2).
    let ttl_seconds = to.first().map_or(shortest, |it| it.ttl_seconds);
    let own = DnsRecord::new(RecordType::Txt, value, ttl_seconds);
    if own.is_among(&to) == is_wanted {
        return Ok((None, ttl_seconds));
    }
    if has_cname(&to) {
        return Err(Error::Delegated(from.set.name));
    }
    to.retain(|it| it.value != own.value);
    to.extend(is_wanted.then_some(own));
    let replacement = Replacement { from, to, details: RecordDetails::new() };
    Ok((only(account.client()?.replace(&[replacement]).await)?, ttl_seconds))
}

/// Logs until when the zone is to have `value`, or that it no longer has it.
async fn log(domain: &Domain, value: &str, until: Option<u64>) -> Result<(), SyncError> {
    let _turn = domain.turn.lock().await;
    let mut entry = domain.entry();
    let known = entry.challenges.iter().find(|it| it.0 == value).map(|it| it.1);
    entry.challenges.retain(|it| it.0 != value);
    entry.challenges.extend(until.map(|until| (value.to_owned(), known.unwrap_or(until))));
    domain.log(entry).await.map(drop)
}

/// A record at `_acme-challenge.NAME` makes `NAME` exist. So a name that has only the records of a
/// wildcard gets a copy of them first.
async fn copy_wildcard(domain: &Arc<Domain>) -> Result<(), SyncError> {
    let _turn = domain.turn.lock().await;
    let Some(mut write) = write_if_empty(domain).await? else { return Ok(()) };
    let account = &domain.account;
    let listing = &write.replacement.from;
    only(ensure_hide_nothing(account, &[listing]).await)?;
    if domain.host.as_str().starts_with("*.") {
        return Ok(());
    }
    // A wildcard does not answer for a name that has records of other types.
    let served = only(account.client()?.served(&[domain.set()]).await)?;
    if served.iter().all(|it| it.error.is_none() && it.values.is_empty()) {
        return Ok(());
    }
    let parents =
        ancestors(domain.host.as_str()).skip(1).filter(|it| it.len() >= listing.zone.len());
    let wildcards = Vec::from_iter(parents.map(|it| Purpose::Addresses.at(format!("*.{it}"))));
    let mut wildcards = account.read(&wildcards).await.into_iter();
    let nearest = wildcards.find(|it| !it.as_ref().is_ok_and(|it| it.found.is_empty()));
    let Some(records) = nearest.transpose()?.map(|it| it.records()) else { return Ok(()) };
    write.replacement.to.clone_from(&records);
    only(replace(account, vec![write]).await)?;
    // The wildcard has answered for the names below `NAME` too.
    let state = account.ports.mesh.state();
    let below = Host::parse(&format!("*.{}", domain.host)).ok();
    let below = below.filter(|it| state.dns_provider_of(it) == Some(&account.settings.name));
    let Some(below) = below.map(|it| Domain::new(&it, Purpose::Addresses, account)) else {
        return Ok(());
    };
    let Some(mut write) = write_if_empty(&below).await? else { return Ok(()) };
    write.replacement.to = records;
    only(replace(account, vec![write]).await)
}

/// A write that lacks its records, if the name has none yet.
async fn write_if_empty(domain: &Arc<Domain>) -> Result<Option<Write>, SyncError> {
    match only(read_own(&domain.account, &[domain]).await) {
        Ok((entry, from)) if from.found.is_empty() => {
            let replacement = Replacement { from, to: Vec::new(), details: RecordDetails::new() };
            Ok(Some(Write { domain: domain.clone(), entry, replacement, ttl: None }))
        }
        Ok(_) | Err(SyncError::Foreign) => Ok(None),
        Err(error) => Err(error),
    }
}

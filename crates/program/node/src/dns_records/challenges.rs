//! Adds the values of ACME challenges for the edge that orders, and removes them again.
//!
//! Each value is in the log before it is in the zone, so a later leader removes what this one or
//! the edge has left behind.

use std::sync::Arc;
use std::time::Duration;

use control::dns::ManagedName;
use dns_providers::Listing;
use futures_util::future::BoxFuture;
use machine::Machine;
use model::Moment;
use model::limits::orders::ORDER_TIME;
use tokio::time::sleep;

use super::addresses::{ensure_hides_nothing, read_own, replace};
use super::domain::{Domain, SyncError};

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

/// How far one value is.
#[derive(Clone, Default)]
pub(super) struct Progress {
    is_wanted: bool,
    added_at: Option<Moment>,
    /// The id of that change, until the provider says that it has propagated.
    change: Option<String>,
    served_since: Option<Moment>,
    error: Option<String>,
}

/// Notes whether an edge wants `value`. Returns whether the CA can find it.
pub(super) fn request(domain: &Domain, value: String, is_wanted: bool) -> Result<bool, String> {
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
    let is_ready =
        progress.served_since.is_some_and(|at| Machine.now().since(at) >= ANYCAST_MARGIN);
    progress.error.clone().map_or(Ok(is_ready), Err)
}

/// The task that takes each value one step further, if there is any.
pub(super) fn update_if_due(domain: &Arc<Domain>) -> Option<BoxFuture<'static, ()>> {
    let logged = domain.entry().challenges;
    let known = &mut domain.status().challenges;
    for (value, until) in logged {
        let progress =
            known.entry(value).or_insert(Progress { is_wanted: true, ..Progress::default() });
        progress.is_wanted &= Machine.since_1970().as_secs() < until;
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
    sleep(pause).await;
}

async fn add(domain: &Domain, value: &str, progress: &mut Progress) -> Result<(), SyncError> {
    let client = domain.client()?;
    if progress.added_at.is_none() {
        client.expire_zone(&domain.host);
        copy_wildcard(domain).await?;
        log(domain, value, Some((Machine.since_1970() + ORDER_TIME).as_secs())).await?;
        let ttl = domain.provider.settings.ttl();
        progress.change = client.set_challenge(&domain.host, (value, ttl), true).await?;
        progress.added_at = Some(Machine.now());
    }
    if progress.served_since.is_some() {
        return Ok(());
    }
    let quoted = format!("\"{value}\"");
    let served = client.served_challenges(&domain.host).await?;
    let has_waited = progress.added_at.is_some_and(|at| Machine.now().since(at) >= UNANSWERED_WAIT);
    let is_served =
        served.iter().all(|it| it.values.contains(&quoted) || (it.error.is_some() && has_waited));
    if is_served
        && let Some(change) = &progress.change
        && client.has_propagated(change).await == Ok(false)
    {
        return Ok(());
    }
    progress.served_since = is_served.then(|| Machine.now());
    Ok(())
}

async fn remove(domain: &Domain, value: &str) -> Result<(), SyncError> {
    if domain.entry().challenges.iter().any(|(known, _)| known == value) {
        domain.client()?.set_challenge(&domain.host, (value, 0), false).await?;
        log(domain, value, None).await?;
    }
    Ok(())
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

/// A record at `_acme-challenge.NAME` makes `NAME` exist, and then no wildcard answers for it (RFC
/// 4592 §2.2.1). So a name that has only the records of a wildcard gets a copy of them first.
async fn copy_wildcard(domain: &Domain) -> Result<(), SyncError> {
    let _turn = domain.turn.lock().await;
    let Some((entry, listing)) = read_if_empty(domain).await? else { return Ok(()) };
    ensure_hides_nothing(domain).await?;
    if domain.host.as_str().starts_with("*.") {
        return Ok(());
    }
    let client = domain.client()?;
    // A wildcard does not answer for a name that has records of other types.
    let served = client.served_addresses(&domain.host).await?;
    if served.iter().all(|it| it.error.is_none() && it.values.is_empty()) {
        return Ok(());
    }
    let records = client.read_wildcard(&domain.host).await?;
    if records.is_empty() {
        return Ok(());
    }
    replace(domain, entry, &listing, &records, None).await?;
    // The wildcard has answered for the names below `NAME` too.
    let Some(below) = domain.wildcard_below() else { return Ok(()) };
    let Some((entry, listing)) = read_if_empty(&below).await? else { return Ok(()) };
    replace(&below, entry, &listing, &records, None).await
}

/// The same as [`read_own`], if the name has no records yet.
async fn read_if_empty(domain: &Domain) -> Result<Option<(ManagedName, Listing)>, SyncError> {
    match read_own(domain).await {
        Ok(found) => Ok(Some(found).filter(|(_, listing)| listing.records().is_empty())),
        Err(SyncError::Foreign) => Ok(None),
        Err(error) => Err(error),
    }
}

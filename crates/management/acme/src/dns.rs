//! The record of a DNS challenge: the site's DNS provider gets it through the leader, and else the
//! edge's hook writes it.

use std::time::Duration;

use control::State;
use control::orders::next;
use model::Host;
use model::limits::orders::DNS_HOOK;
use tokio::time::{Instant, sleep};
use wire::dns::SetChallenge;

use crate::Client;
use crate::error::OrderError;
use crate::hook::{self, Action};

const POLL: Duration = Duration::from_millis(500);
/// How long errors are tried again: longer than an election and two attempts of the leader.
const RETRY_TIME: Duration = Duration::from_secs(30);

/// Who has written a record.
#[derive(Clone, Copy)]
pub(crate) enum Writer {
    Provider,
    Hook,
}

/// Who would write the record for `host`, if anybody can.
pub(crate) fn writer(client: &Client, state: &State, host: &Host) -> Option<Writer> {
    let provider = state.dns_provider_of(host).map(|_| Writer::Provider);
    let hook = client.dns_hook.as_ref().map(|_| Writer::Hook);
    provider.or(hook).filter(|_| next::allows_dns(state, host))
}

/// Returns when the CA can find `value`.
pub(crate) async fn add(
    client: &Client,
    writer: Writer,
    host: &Host,
    value: &str,
) -> Result<Writer, OrderError> {
    if matches!(writer, Writer::Provider) {
        let Err(reason) = add_at_provider(client, host, value).await else { return Ok(writer) };
        remove(client, writer, host, value).await;
        if client.dns_hook.is_none() {
            return Err(OrderError::DnsProvider(reason));
        }
        tracing::warn!(%host, reason, "the DNS provider fails, so the hook is tried");
    }
    if let Some(program) = &client.dns_hook {
        hook::run(program, Action::Add, host, value).await?;
    }
    Ok(Writer::Hook)
}

pub(crate) async fn remove(client: &Client, writer: Writer, host: &Host, value: &str) {
    match (writer, &client.dns_hook) {
        // If the leader misses this, it removes the value when the order's time is up.
        (Writer::Provider, _) => drop(ask_leader(client, host, value, false).await),
        (Writer::Hook, None) => {}
        (Writer::Hook, Some(program)) => {
            if let Err(error) = hook::run(program, Action::Remove, host, value).await {
                tracing::warn!(%host, %error, "a record of a finished order stays in the DNS");
            }
        }
    }
}

async fn add_at_provider(client: &Client, host: &Host, value: &str) -> Result<(), String> {
    let began = Instant::now();
    let mut answered_at = began;
    while began.elapsed() < DNS_HOOK {
        match ask_leader(client, host, value, true).await {
            Ok(true) => return Ok(()),
            Ok(false) => answered_at = Instant::now(),
            Err(reason) if answered_at.elapsed() >= RETRY_TIME => return Err(reason),
            Err(_) => {}
        }
        sleep(POLL).await;
    }
    Err(format!("not all its name servers had the value after {} s", DNS_HOOK.as_secs()))
}

async fn ask_leader(
    client: &Client,
    host: &Host,
    value: &str,
    is_wanted: bool,
) -> Result<bool, String> {
    let peers = client.follow.members.peers().into_iter();
    let leader = peers.filter(|it| it.alive && it.leads.is_some()).max_by_key(|it| it.leads);
    let leader = leader.ok_or("the mesh has no leader")?;
    let query = SetChallenge { host: host.clone(), value: value.to_owned(), is_wanted };
    client.nodes.ask(&leader.name, &query).await.map_err(|error| error.to_string())?
}

//! Waits until a drained node has left the records at DNS providers.

use std::time::Duration;

use anyhow::{Context, bail};
use model::NodeName;
use model::dns::{DnsReport, DomainReport, DomainState};
use terminal::output::{self, inline};
use tokio::time::{Instant, sleep};

use crate::client::Globals;
use crate::command::dns::TIMEOUT;

const POLL: Duration = Duration::from_millis(500);
/// Route 53 takes up to a minute.
const WAIT_MAX: Duration = Duration::from_secs(180);
/// How long a provider may fail, and a name server not answer, before that counts.
const FAILURE_WAIT: Duration = Duration::from_secs(30);
/// How long the leader may take to find another edge healthy.
const HOLD_WAIT: Duration = Duration::from_secs(8);
/// What `cached_seconds` may lack: both the time of a write and the time left are rounded down.
const ROUNDING_SECONDS: u64 = 2;

/// Returns when no name server gives the node's addresses, with the TTL for which resolvers may
/// still do that. Fails if an address stays.
pub(super) async fn wait_until_removed(name: &NodeName, globals: &Globals) -> anyhow::Result<u64> {
    let began = Instant::now();
    loop {
        let report = globals.admin.get::<DnsReport>("/v1/dns", TIMEOUT).await;
        let report =
            report.with_context(|| format!("{name} is drained, but may still be in the DNS"))?;
        let Some(edge) = report.drained.iter().find(|it| it.node == name.as_str()) else {
            return Ok(0);
        };
        let waited = began.elapsed();
        let open = Vec::from_iter(
            report.domains.iter().filter(|it| may_give(it, &edge.addresses, waited)),
        );
        let Some(first) = open.first() else {
            let is_written = |it: &&DomainReport| {
                !matches!(it.state, DomainState::Waiting | DomainState::Foreign)
            };
            let ttls = report.domains.iter().filter(is_written).map(|it| u64::from(it.ttl_seconds));
            let ttl = ttls.max().unwrap_or(0);
            let seconds = ttl.max(edge.cached_seconds + ROUNDING_SECONDS);
            if edge.cached_seconds > ttl {
                output::note(format!(
                    "earlier records with {name} had a longer TTL, so this takes {seconds} s"
                ));
            }
            return Ok(seconds);
        };
        if let Some(DomainReport { domain, reason, .. }) =
            open.iter().find(|it| waited >= wait_max(it.state))
        {
            bail!(
                "{name} is drained, but its address stays in the DNS records of {domain}: {}. Keep it \
                 running, and repeat the command; `shoal dns status` shows the records",
                inline(reason.as_deref().unwrap_or_default())
            );
        }
        output::progress(format!(
            "waiting for the name servers of {} to drop {name}",
            first.domain
        ));
        sleep(POLL).await;
    }
}

/// Whether a name server of `domain` may still answer with one of `addresses`.
fn may_give(domain: &DomainReport, addresses: &[String], waited: Duration) -> bool {
    let served = domain.name_servers.iter().flat_map(|it| &it.values);
    let mut values = domain.records.iter().map(|it| &it.value).chain(served);
    let is_unsure = domain.state == DomainState::Propagating && waited < FAILURE_WAIT;
    values.any(|it| addresses.contains(it)) || is_unsure
}

fn wait_max(state: DomainState) -> Duration {
    match state {
        DomainState::Foreign => Duration::ZERO,
        DomainState::Held | DomainState::Waiting => HOLD_WAIT,
        DomainState::Failed => FAILURE_WAIT,
        DomainState::Propagating | DomainState::InSync => WAIT_MAX,
    }
}

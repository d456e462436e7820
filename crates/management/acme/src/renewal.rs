//! Asks the authority when certificates should be renewed (ARI, RFC 9773), and writes that into the
//! log. One edge at a time does this for all of them. If two do, that does no harm.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use control::State;
use control::acme::Change;
use control::orders::next;
use instant_acme::{CertificateIdentifier, Error, RenewalInfo};
use model::{Certificate, Host, Tier, sort};
use rustls::pki_types::CertificateDer;
use tokio::time::sleep;

use crate::Client;
use crate::account::account;
use crate::error::OrderError;

/// The pause between two looks for certificates whose renewal is to be asked for.
const LOOK: Duration = Duration::from_secs(30);
/// The shortest and the longest pause between two questions about one certificate, in seconds,
/// whatever the authority says.
const AGAIN: [u64; 2] = [60, 24 * 60 * 60];
/// The pause after a question that failed, and after a renewal, in seconds.
const RETRY: u64 = 60 * 60;
/// Certificates that are asked for in one look.
const ASKED_AT_ONCE: usize = 20;

/// For each host: when its certificate expires, and when to ask again, in seconds since 1970.
type Asked = BTreeMap<Host, (u64, u64)>;

/// Asks for as long as the node runs.
pub async fn keep_asking(client: &Client) {
    let mut asked = Asked::new();
    loop {
        sleep(LOOK).await;
        if !is_on_duty(client) {
            continue;
        }
        let state = Arc::clone(&client.follow.replica.state());
        let now = client.safe.date();
        let held = next::ordered_hosts(&state).into_iter();
        let held = held.filter_map(|host| {
            let certificate = next::certificate(&state, &host)?;
            Some((host, certificate))
        });
        let is_due = |(host, certificate): &(Host, &Certificate)| {
            let (expires, again) = asked.entry(host.clone()).or_insert((certificate.expires, 0));
            // An authority that wants every certificate renewed at once gets a pause.
            if *expires != certificate.expires {
                (*expires, *again) = (certificate.expires, now + RETRY);
            }
            *again <= now
        };
        let due: Vec<_> = held.filter(is_due).take(ASKED_AT_ONCE).collect();
        for (host, certificate) in due {
            let again = match ask(client, &state, &host, certificate).await {
                Ok(pause) => pause.as_secs().clamp(AGAIN[0], AGAIN[1]),
                Err(error) => {
                    tracing::debug!(%host, %error, "the CA gave no renewal window");
                    error.pause(Duration::from_secs(RETRY)).as_secs()
                }
            };
            asked.insert(host, (certificate.expires, now + again));
        }
    }
}

/// Whether this edge does what one does for all. Those that can read the account's key take turns by
/// the hour, since one may not reach the CA.
pub(crate) fn is_on_duty(client: &Client) -> bool {
    let node = &client.follow;
    let peers = node.members.peers();
    let state = node.replica.state();
    let edges = peers.iter().filter(|peer| peer.alive && peer.tiers.contains(Tier::Edge));
    let able = sort::distinct(
        edges.map(|peer| &peer.name).filter(|name| state.vault().key_for(name).is_some()),
    );
    let turn = (client.safe.date() / 3_600) as usize % able.len().max(1);
    able.into_iter().nth(turn) == Some(&node.name)
}

/// Asks about one certificate. Returns when the authority wants to be asked again.
async fn ask(
    client: &Client,
    state: &State,
    host: &Host,
    certificate: &Certificate,
) -> Result<Duration, OrderError> {
    let leaf = certificate.chain.first().map(|leaf| CertificateDer::from(leaf.as_slice()));
    let leaf = leaf.ok_or(OrderError::Ended)?;
    let id = CertificateIdentifier::try_from(&leaf).map_err(OrderError::Spoilt)?;
    let (info, again) = match account(client, state).await?.renewal_info(&id).await {
        // It has no such service, and will not have one soon.
        Err(Error::Unsupported(_)) => return Ok(Duration::from_secs(AGAIN[1])),
        other => other?,
    };
    let RenewalInfo { suggested_window: window, .. } = info;
    let window = [window.start, window.end].map(|time| time.unix_timestamp());
    let window = window.map(|time| u64::try_from(time).unwrap_or_default());
    let known = state.acme().order(host).and_then(|order| order.renew_at);
    if let Some(renew_at) = next::planned(window, known, client.follow.host.dice()) {
        tracing::info!(%host, renew_at, "the CA gave a renewal window");
        let (host, expires) = (host.clone(), certificate.expires);
        client.log(Change::Plan { host, expires, renew_at }).await?;
    }
    Ok(again)
}

//! Replaces certificates after a change of the CA, and an order that an operator has given up on.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use control::acme::Change;
use control::orders::next;
use model::resource::Key;
use model::{Certificate, Host, LogPosition};
use rustls::RootCertStore;
use rustls::client::verify_server_cert_signed_by_trust_anchor as verify;
use rustls::pki_types::{CertificateDer, UnixTime};
use tokio::time::sleep;

use crate::Client;

const POLL: Duration = Duration::from_millis(250);
/// A `renew_at` that is due. With 0, an operator has asked for it.
const AT_ONCE: u64 = 1;

/// Has the certificates of an earlier directory renewed. They are served until then.
/// The file `record` has the directory for which that was last done.
pub async fn follow_directory(client: &Client, record: &Path) {
    let mut known = tokio::fs::read_to_string(record).await.ok().filter(|it| !it.is_empty());
    loop {
        let present =
            client.follow.replica.state().acme().authority().map(|it| it.directory.clone());
        if present.is_some() && present != known && (known.is_none() || plan_renewals(client).await)
        {
            if let Err(error) =
                tokio::fs::write(record, present.as_deref().unwrap_or_default()).await
            {
                tracing::warn!(%error, "cannot write {}", record.display());
            }
            known = present;
        }
        client.follow.host.tick(POLL).await;
    }
}

/// Returns whether all are planned.
async fn plan_renewals(client: &Client) -> bool {
    let state = || Arc::clone(&client.follow.replica.state());
    let changed = state()
        .audit(LogPosition::default())
        .into_iter()
        .filter(|entry| entry.events.iter().any(|it| it.key == Some(Key::acme())))
        .map(|entry| entry.position)
        .max();
    for host in next::ordered_hosts(&state()) {
        let state = state();
        let held = host.as_str().parse().ok().and_then(|name| state.certificate(&name));
        if let Some(old) = held.filter(|it| Some(it.since) < changed)
            && next::renewal_at(&state, &host) > Some(AT_ONCE)
            && client
                .log(Change::Plan { host, expires: old.certificate.expires, renew_at: AT_ONCE })
                .await
                .is_err()
        {
            return false;
        }
    }
    true
}

/// Whether `new` would replace a certificate that the system's roots trust, unasked, by one that
/// they do not.
pub(crate) fn loses_trust(client: &Client, host: &Host, new: &Certificate) -> bool {
    let state = client.follow.replica.state();
    let Some(old) =
        next::certificate(&state, host).filter(|_| next::renewal_at(&state, host) != Some(0))
    else {
        return false;
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(http_client::system_roots());
    let algorithms =
        rustls::crypto::aws_lc_rs::default_provider().signature_verification_algorithms.all;
    let is_trusted = |certificate: &Certificate| {
        let chain =
            Vec::from_iter(certificate.chain.iter().map(|der| CertificateDer::from(&der[..])));
        let now = UnixTime::since_unix_epoch(Duration::from_secs(
            client.safe.date().max(certificate.issued),
        ));
        let leaf = chain.first().and_then(|leaf| leaf.try_into().ok());
        leaf.is_some_and(|leaf| verify(&leaf, &roots, &chain[1..], now, algorithms).is_ok())
    };
    is_trusted(old) && !is_trusted(new)
}

/// Returns once `shoal renew` was run for `host` after its order was `placed`. A second `renew`
/// changes nothing but the audit trail.
pub(crate) async fn renewed_after(client: &Client, host: &Host, placed: LogPosition) {
    let is_renewed = || {
        let state = client.follow.replica.state();
        let mut events = state.audit(placed).into_iter().flat_map(|entry| &entry.events);
        events.any(|it| {
            it.action == "renew" && it.key.as_ref().is_some_and(|key| key.name() == host.as_str())
        })
    };
    while !is_renewed() {
        sleep(POLL).await;
    }
}

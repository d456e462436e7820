//! Has certificates revoked whose private keys somebody may know, because an edge was revoked that
//! could read them (RFC 8555 §7.6). One edge does this, when all edges serve the
//! certificates that were ordered in their place.

use std::sync::Arc;
use std::time::Duration;

use control::State;
use control::acme::Change;
use control::orders::next;
use instant_acme::{RevocationReason, RevocationRequest};
use rustls::pki_types::CertificateDer;

use crate::Client;
use crate::account::account;
use crate::error::OrderError;
use crate::prove::applied_everywhere;
use crate::renewal::is_on_duty;

/// The pause between two looks for certificates to revoke.
const LOOK: Duration = Duration::from_secs(5);
/// The pause after the authority could not be asked.
const RETRY: Duration = Duration::from_secs(10 * 60);

/// Has certificates revoked for as long as the node runs.
pub async fn keep_revoking(client: &Client) {
    let mut pause = LOOK;
    loop {
        client.follow.host.tick(pause).await;
        pause = LOOK;
        let state = Arc::clone(&client.follow.replica.state());
        if next::revocable(&state).next().is_none() || !is_on_duty(client) {
            continue;
        }
        if let Err(error) = revoke_all(client, &state).await {
            tracing::warn!(%error, "certificates are not revoked yet whose keys may be known");
            pause = error.pause(RETRY);
        }
    }
}

async fn revoke_all(client: &Client, state: &State) -> Result<(), OrderError> {
    applied_everywhere(client, state.applied()).await?;
    let account = account(client, state).await?;
    for (digest, leaf) in next::revocable(state) {
        let certificate = &CertificateDer::from(leaf);
        let reason = Some(RevocationReason::KeyCompromise);
        let request = RevocationRequest { certificate, reason };
        match account.revoke(&request).await.map_err(OrderError::from) {
            Ok(()) => tracing::info!("the CA has revoked a certificate of a revoked edge"),
            // It does not know the certificate, or has revoked it already.
            Err(refused @ OrderError::Refused(_)) => {
                let reason = refused.to_string();
                tracing::error!(reason, "a certificate stays valid whose key may be known");
            }
            Err(error) => return Err(error),
        }
        client.log(Change::Revoked { certificate: *digest }).await?;
    }
    Ok(())
}

//! Places an order with the authority, and writes into the log what others need to continue it: its
//! URL, its challenges, and the private key of the new certificate.

use control::State;
use control::acme::{Challenge, Change, Order, Proof};
use control::orders::next;
use instant_acme::{
    Account, AuthorizationStatus, CertificateIdentifier, ChallengeType, Identifier, NewOrder,
};
use model::Host;
use rcgen::KeyPair;
use rustls::pki_types::CertificateDer;

use crate::account::account;
use crate::error::OrderError;
use crate::{Claimed, Client};

pub(crate) async fn place(
    client: &Client,
    state: &State,
    order: &Claimed,
) -> Result<(), OrderError> {
    let account = account(client, state).await?;
    let mut placed = ask(&account, state, &order.host).await?;
    let mut challenges = Vec::new();
    let mut authorizations = placed.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let authorization = authorization?;
        if authorization.status == AuthorizationStatus::Valid {
            continue;
        }
        for challenge in &authorization.challenges {
            let proof = match challenge.r#type {
                ChallengeType::Http01 => Proof::Http,
                ChallengeType::TlsAlpn01 => Proof::Tls,
                ChallengeType::Dns01 => Proof::Dns,
                _ => continue,
            };
            challenges.push(Challenge { proof, token: challenge.token.clone() });
        }
    }
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
        .map_err(|error| OrderError::Vault(error.to_string()))?;
    let name = Order::key_name(&order.host);
    let key = client.safe.seal(&name, key.serialize_pem().as_bytes());
    let place = Change::Place {
        host: order.host.clone(),
        claim: order.claim,
        url: placed.url().to_owned(),
        challenges,
        key: key.map_err(OrderError::Vault)?,
    };
    client.log(place).await?;
    Ok(())
}

/// Asks for a certificate. A renewal names the old one, so that authorities do not count it against
/// their limits (RFC 9773 §5), unless this one does not know it any more.
async fn ask(
    account: &Account,
    state: &State,
    host: &Host,
) -> Result<instant_acme::Order, OrderError> {
    let hosts = [Identifier::Dns(host.as_str().to_owned())];
    let new = || {
        let order = NewOrder::new(&hosts);
        match state.acme().authority().and_then(|authority| authority.profile.as_deref()) {
            Some(profile) => order.profile(profile),
            None => order,
        }
    };
    let old = next::certificate(state, host).and_then(|old| old.chain.first());
    let old = old.map(|old| CertificateDer::from(old.as_slice()));
    let old = old.as_ref().and_then(|old| CertificateIdentifier::try_from(old).ok());
    if let Some(old) = old {
        match account.new_order(&new().replaces(old)).await.map_err(OrderError::from) {
            Err(OrderError::Refused(_) | OrderError::Unreachable(_)) => {}
            other => return other,
        }
    }
    Ok(account.new_order(&new()).await?)
}

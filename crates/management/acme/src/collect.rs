//! Collects the certificate of an order that is proven, and gives it to all edges through the log.

use control::acme::{Change, Order};
use instant_acme::OrderStatus;
use model::{CertificateName, SecretName};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};

use crate::busy::poll_while;
use crate::error::OrderError;
use crate::{Claimed, Client};

pub(crate) async fn collect(
    client: &Client,
    Claimed { host, claim }: &Claimed,
    mut theirs: instant_acme::Order,
) -> Result<(), OrderError> {
    let key = client.safe.open(&Order::key_name(host)).map_err(OrderError::Spoilt)?;
    let key = String::from_utf8(key).map_err(|error| OrderError::Spoilt(error.to_string()))?;
    if theirs.state().status == OrderStatus::Ready {
        theirs.finalize_csr(&request(host.as_str(), &key)?).await?;
    }
    poll_while(&mut theirs, OrderStatus::Processing).await?;
    if theirs.state().status != OrderStatus::Valid {
        return Err(OrderError::Ended);
    }
    let chain = theirs.certificate().await?.ok_or(OrderError::Ended)?;
    let (certificate, key) = client.safe.read(&chain, &key).map_err(OrderError::Spoilt)?;
    if !certificate.covers(host) {
        return Err(OrderError::Spoilt("the certificate is for another name".into()));
    }
    if crate::replacement::loses_trust(client, host, &certificate) {
        return Err(OrderError::Untrusted);
    }
    let name: Result<CertificateName, _> = host.as_str().parse();
    let name = SecretName::of_certificate(&name.map_err(|_| OrderError::Ended)?);
    let key = client.safe.seal(&name, &key).map_err(OrderError::Vault)?;
    let expires = certificate.expires;
    client.log(Change::Issue { host: host.clone(), claim: *claim, certificate, key }).await?;
    tracing::info!(%host, expires, "new certificate");
    Ok(())
}

/// A request for a certificate (RFC 2986) that names only the host.
fn request(host: &str, key: &str) -> Result<Vec<u8>, OrderError> {
    let spoilt = |error: rcgen::Error| OrderError::Spoilt(error.to_string());
    let key = KeyPair::from_pem(key).map_err(spoilt)?;
    let mut params = CertificateParams::new([host.to_owned()]).map_err(spoilt)?;
    params.distinguished_name = DistinguishedName::new();
    Ok(params.serialize_request(&key).map_err(spoilt)?.der().to_vec())
}

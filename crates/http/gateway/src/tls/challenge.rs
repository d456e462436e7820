//! TLS connections of a certificate authority that wants to know whether a host is ours
//! (TLS-ALPN-01, RFC 8737). They end with the handshake, in which we show a certificate that
//! contains the proof.

use std::sync::Arc;

use http_core::tls::provider;
use rcgen::{CertificateParams, CustomExtension, DistinguishedName, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::{CertifiedKey, SingleCertAndKey};

/// The only protocol that the authority offers.
pub(crate) const PROTOCOL: &[u8] = b"acme-tls/1";

/// The settings for one such connection; none if `host` cannot be in a certificate.
pub(crate) fn config(host: &str, proof: &[u8; 32]) -> Option<Arc<ServerConfig>> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).ok()?;
    let mut params = CertificateParams::new([host.to_owned()]).ok()?;
    params.distinguished_name = DistinguishedName::new();
    params.custom_extensions = vec![CustomExtension::new_acme_identifier(proof)];
    let certificate = params.self_signed(&key).ok()?.der().clone();
    let key = PrivateKeyDer::try_from(key.serialize_der()).ok()?;
    let provider = provider();
    let key = provider.key_provider.load_private_key(key).ok()?;
    // rustls refuses to read a certificate with this extension, which is critical.
    let shown = SingleCertAndKey::from(CertifiedKey::new(vec![certificate], key));
    let mut config = ServerConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .ok()?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(shown));
    config.alpn_protocols = vec![PROTOCOL.to_vec()];
    Some(Arc::new(config))
}

//! TLS between operators and a node.
//!
//! A node shows the certificate in its settings, if there is one, or else its own, which the mesh's
//! authority has signed. Browsers do not support the keys of nodes (Ed25519): they get the
//! viewers' certificate for their host, or else one that nobody has signed,
//! and ask the operator whether to go on.

use std::sync::Arc;

use http_core::tls::{HTTP_1, provider};
use rcgen::{CertificateParams, DnType, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio_rustls::TlsAcceptor;

use crate::tls::certificates::Certificates;
use crate::tls::watched::WatchedCertificate;

/// Returns the certificate that the node has at the moment.
type Own = Box<dyn Fn() -> Arc<CertifiedKey> + Send + Sync>;

struct Shown {
    given: Option<WatchedCertificate>,
    of_sites: Option<Arc<Certificates>>,
    own: Own,
    for_browsers: Arc<CertifiedKey>,
}

impl std::fmt::Debug for Shown {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shown").field("given", &self.given).finish_non_exhaustive()
    }
}

impl ResolvesServerCert for Shown {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if let Some(given) = &self.given {
            return Some(given.current());
        }
        let own = (self.own)();
        let is_supported = own.key.choose_scheme(hello.signature_schemes()).is_some();
        let of_site = || self.of_sites.as_ref()?.resolve(hello);
        Some(if is_supported {
            own
        } else {
            of_site().unwrap_or_else(|| Arc::clone(&self.for_browsers))
        })
    }
}

/// Accepts TLS from operators, with the certificate in `given` or the node's `own`.
pub fn accept_operators(
    given: Option<WatchedCertificate>,
    of_sites: Option<Arc<Certificates>>,
    own: impl Fn() -> Arc<CertifiedKey> + Send + Sync + 'static,
) -> TlsAcceptor {
    let for_browsers = Arc::new(unsigned());
    let mut config = ServerConfig::builder_with_provider(Arc::new(provider()))
        .with_safe_default_protocol_versions()
        .expect("the provider has ciphers for both versions")
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(Shown { given, of_sites, own: Box::new(own), for_browsers }));
    config.alpn_protocols = vec![HTTP_1.to_vec()];
    TlsAcceptor::from(Arc::new(config))
}

fn unsigned() -> CertifiedKey {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
        .expect("the provider makes ECDSA keys");
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "a node of a Shoal mesh");
    let certificate = params.self_signed(&key).expect("the key can sign").der().clone();
    let key = PrivateKeyDer::try_from(key.serialize_der()).expect("it was just written");
    let key = provider().key_provider.load_private_key(key).expect("the provider made it");
    CertifiedKey::new(vec![certificate], key)
}

//! The certificates of this node by name. They can be replaced while connections are made: each
//! handshake uses those that it finds.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use crate::tls::certificate::Certificate;

/// The certificates of this node.
#[derive(Default)]
pub struct Certificates(ArcSwap<HashMap<String, Vec<Arc<CertifiedKey>>>>);

impl Certificates {
    /// Replaces all certificates. Where several are for one name, each viewer gets the first one
    /// that it can verify, ECDSA before RSA.
    pub fn replace(&self, mut certificates: Vec<Certificate>) {
        certificates.sort_by_key(Certificate::rank);
        let mut by_name: HashMap<String, Vec<Arc<CertifiedKey>>> = HashMap::new();
        for certificate in &certificates {
            for name in certificate.names() {
                by_name.entry(name.clone()).or_default().push(Arc::clone(&certificate.key));
            }
        }
        self.0.store(Arc::new(by_name));
    }

    /// Whether there is a certificate for `host`, which may start with `*.`.
    pub fn cover(&self, host: &str) -> bool {
        let by_name = self.0.load();
        model::certificate_names(host).any(|name| by_name.contains_key(&name))
    }

    /// The best certificate for `host` whose key `fits` the viewer.
    fn find(&self, host: &str, fits: impl Fn(&CertifiedKey) -> bool) -> Option<Arc<CertifiedKey>> {
        let by_name = self.0.load();
        model::certificate_names(host)
            .filter_map(|name| by_name.get(&name))
            .flatten()
            .find(|key| fits(key))
            .cloned()
    }
}

impl ports::ViewerCertificates for Certificates {
    fn cover(&self, host: &str) -> bool {
        Certificates::cover(self, host)
    }
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let schemes = hello.signature_schemes();
        self.find(hello.server_name()?, |key| key.key.choose_scheme(schemes).is_some())
    }
}

impl fmt::Debug for Certificates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Certificates for {} names", self.0.load().len())
    }
}

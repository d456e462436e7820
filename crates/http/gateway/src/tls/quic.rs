//! TLS for QUIC, where one configuration has to do for all names.
//!
//! So the terms of a distribution are checked when its certificate is chosen: a name that does not
//! want HTTP/3 has none here. The ciphers are those that all security policies allow.

use std::fmt;
use std::sync::Arc;

use model::{Host, SecurityPolicy};
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::server::{ClientHello, NoServerSessionStorage, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use crate::terms::Visit;
use crate::tls::certificates::Certificates;
use crate::tls::settings;
use crate::tls::tickets::{SessionKeys, Tickets};

/// HTTP/3 as viewers name it (RFC 9114 §3.1).
const HTTP_3: &[u8] = b"h3";

/// The settings for all names that want HTTP/3.
pub(crate) fn config(
    certificates: &Arc<Certificates>,
    keys: &Arc<SessionKeys>,
    visit: &Arc<dyn Visit>,
) -> ServerConfig {
    let names = Names { certificates: Arc::clone(certificates), visit: Arc::clone(visit) };
    let (versions, cipher_suites) = settings::allowed(SecurityPolicy::Tls13From2025);
    let provider = CryptoProvider { cipher_suites, ..http_core::tls::provider() };
    let mut config = ServerConfig::builder_with_provider(Arc::new(provider))
        .with_protocol_versions(versions)
        .expect("there are ciphers for TLS 1.3")
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(names));
    config.alpn_protocols = vec![HTTP_3.to_vec()];
    config.session_storage = Arc::new(NoServerSessionStorage {});
    // The certificate is chosen before a ticket is read, so a site that has given up HTTP/3 for
    // client certificates resumes nothing.
    config.send_tls13_tickets = 1;
    config.ticketer = Arc::new(Tickets { keys: Arc::clone(keys), terms: "quic".to_owned() });
    config
}

/// The certificates of all names that want HTTP/3.
struct Names {
    certificates: Arc<Certificates>,
    visit: Arc<dyn Visit>,
}

impl ResolvesServerCert for Names {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let host = Host::parse(hello.server_name()?).ok()?;
        let wants_it = self.visit.tls_terms(&host)?.http.has_http3();
        wants_it.then(|| self.certificates.resolve(hello)).flatten()
    }
}

impl fmt::Debug for Names {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.certificates.fmt(f)
    }
}

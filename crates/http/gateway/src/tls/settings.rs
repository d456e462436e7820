//! The settings of rustls for each combination of terms that a distribution can have. They are made
//! once, except those that ask for a site's client certificates.
//!
//! There is no early data (0-RTT), which anybody could send again (RFC 8446 §8).

use std::sync::Arc;

use http_core::tls::{HTTP_1, HTTP_2, provider};
use model::{ClientRoots, SecurityPolicy};
use policy::TlsTerms;
use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::cipher_suite as suites;
use rustls::server::{NoClientAuth, NoServerSessionStorage};
use rustls::version::{TLS12, TLS13};
use rustls::{
    CipherSuite, ProtocolVersion, ServerConfig, ServerConnection, SupportedCipherSuite,
    SupportedProtocolVersion,
};

use crate::tls::certificates::Certificates;
use crate::tls::client_certificate::Optional;
use crate::tls::tickets::{SessionKeys, Tickets};

const TLS_13_AES: [SupportedCipherSuite; 2] =
    [suites::TLS13_AES_128_GCM_SHA256, suites::TLS13_AES_256_GCM_SHA384];
const TLS_13_CHACHA: SupportedCipherSuite = suites::TLS13_CHACHA20_POLY1305_SHA256;
const TLS_12_AES: [SupportedCipherSuite; 4] = [
    suites::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
    suites::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
    suites::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
    suites::TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
];
const TLS_12_CHACHA: [SupportedCipherSuite; 2] = [
    suites::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
    suites::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
];

static SINCE_12: &[&SupportedProtocolVersion] = &[&TLS13, &TLS12];
static SINCE_13: &[&SupportedProtocolVersion] = &[&TLS13];

/// The settings for all terms.
#[derive(Debug)]
pub(crate) struct Settings {
    common: Vec<(Kind, Arc<ServerConfig>)>,
    certificates: Arc<Certificates>,
    pub(super) keys: Arc<SessionKeys>,
}

/// What the settings depend on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Kind {
    security: SecurityPolicy,
    has_http2: bool,
}

impl Settings {
    pub(crate) fn new(certificates: &Arc<Certificates>, keys: &Arc<SessionKeys>) -> Settings {
        let kinds = SecurityPolicy::ALL
            .into_iter()
            .flat_map(|security| [false, true].map(|has_http2| Kind { security, has_http2 }));
        let common = kinds.map(|kind| (kind, Arc::new(config(kind, None, certificates, keys))));
        Settings {
            common: common.collect(),
            certificates: certificates.clone(),
            keys: keys.clone(),
        }
    }

    /// The settings for `terms`.
    pub(crate) fn of(&self, terms: &TlsTerms) -> Option<Arc<ServerConfig>> {
        let wanted = Kind { security: terms.security, has_http2: terms.http.has_http2() };
        if let Some(roots) = &terms.client_roots {
            return Some(Arc::new(config(wanted, Some(roots), &self.certificates, &self.keys)));
        }
        self.common.iter().find(|(kind, _)| *kind == wanted).map(|(_, config)| Arc::clone(config))
    }
}

/// The version and the cipher of a connection, by the names that OpenSSL has for them.
pub(crate) fn names(connection: &ServerConnection) -> Option<(&'static str, &'static str)> {
    let version = match connection.protocol_version()? {
        ProtocolVersion::TLSv1_3 => "TLSv1.3",
        _ => "TLSv1.2",
    };
    let cipher = match connection.negotiated_cipher_suite()?.suite() {
        CipherSuite::TLS13_AES_128_GCM_SHA256 => "TLS_AES_128_GCM_SHA256",
        CipherSuite::TLS13_AES_256_GCM_SHA384 => "TLS_AES_256_GCM_SHA384",
        CipherSuite::TLS13_CHACHA20_POLY1305_SHA256 => "TLS_CHACHA20_POLY1305_SHA256",
        CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256 => "ECDHE-ECDSA-AES128-GCM-SHA256",
        CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384 => "ECDHE-ECDSA-AES256-GCM-SHA384",
        CipherSuite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 => "ECDHE-RSA-AES128-GCM-SHA256",
        CipherSuite::TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384 => "ECDHE-RSA-AES256-GCM-SHA384",
        CipherSuite::TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256 => {
            "ECDHE-ECDSA-CHACHA20-POLY1305"
        }
        CipherSuite::TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256 => "ECDHE-RSA-CHACHA20-POLY1305",
        _ => "",
    };
    Some((version, cipher))
}

fn config(
    kind: Kind,
    client_roots: Option<&ClientRoots>,
    certificates: &Arc<Certificates>,
    keys: &Arc<SessionKeys>,
) -> ServerConfig {
    let (versions, cipher_suites) = allowed(kind.security);
    let provider = CryptoProvider { cipher_suites, ..provider() };
    let certificates = Arc::clone(certificates);
    let mut config = ServerConfig::builder_with_provider(Arc::new(provider))
        .with_protocol_versions(versions)
        .expect("every policy has ciphers for each of its versions")
        .with_client_cert_verifier(match client_roots {
            Some(roots) => Arc::new(Optional::new(roots)),
            None => Arc::new(NoClientAuth),
        })
        .with_cert_resolver(certificates);
    config.ignore_client_order = true;
    config.alpn_protocols = match kind.has_http2 {
        true => vec![HTTP_2.to_vec(), HTTP_1.to_vec()],
        false => vec![HTTP_1.to_vec()],
    };
    config.session_storage = Arc::new(NoServerSessionStorage {});
    // Browsers use a ticket once, and HTTP/1.1 needs several connections.
    config.send_tls13_tickets = if kind.has_http2 { 1 } else { 2 };
    // A resumed session is not asked for a certificate again.
    let terms =
        format!("tcp {}{}", kind.security.as_str(), client_roots.map_or("", ClientRoots::as_str));
    config.ticketer = Arc::new(Tickets { keys: Arc::clone(keys), terms });
    config
}

/// What a security policy allows, the ciphers in CloudFront's order of preference.
pub(crate) fn allowed(
    security: SecurityPolicy,
) -> (&'static [&'static SupportedProtocolVersion], Vec<SupportedCipherSuite>) {
    let aes = || TLS_13_AES.into_iter();
    match security {
        SecurityPolicy::Tls12From2021 => {
            let suites = aes().chain([TLS_13_CHACHA]).chain(TLS_12_AES).chain(TLS_12_CHACHA);
            (SINCE_12, suites.collect())
        }
        SecurityPolicy::Tls12From2025 => {
            (SINCE_12, aes().chain([TLS_13_CHACHA]).chain(TLS_12_AES).collect())
        }
        SecurityPolicy::Tls13From2025 => (SINCE_13, aes().collect()),
    }
}

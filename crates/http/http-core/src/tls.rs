//! What TLS servers and clients share.

use rustls::crypto::CryptoProvider;
use x509_parser::prelude::{GeneralName, X509Certificate};

/// HTTP/1.1 in ALPN (RFC 7301 §6).
pub const HTTP_1: &[u8] = b"http/1.1";
/// HTTP/2 in ALPN (RFC 9113 §3.1).
pub const HTTP_2: &[u8] = b"h2";

/// The one provider of cryptography. It prefers key exchanges that withstand quantum computers
/// (X25519MLKEM768).
pub fn provider() -> CryptoProvider {
    rustls::crypto::aws_lc_rs::default_provider()
}

/// The hosts that `certificate` is for, in lower case.
pub fn names(certificate: &X509Certificate<'_>) -> Vec<String> {
    let names = certificate.subject_alternative_name().ok().flatten();
    let names = names.iter().flat_map(|extension| &extension.value.general_names);
    let hosts = names.filter_map(|name| match name {
        GeneralName::DNSName(host) => Some(host.to_ascii_lowercase()),
        _ => None,
    });
    hosts.collect()
}

//! Certificates and keys as files have them: what is served of them, and why some are refused.

use std::time::Duration;

use model::CertificateOrigin;

use super::*;
use crate::tls::error::CertificateError;
use crate::tls::pair::Pair;

#[test]
fn a_certificate_that_cannot_be_used_says_why() {
    let kind = &PKCS_ECDSA_P256_SHA256;
    let good = issue(&["a.example"], kind, YEARS);
    let other = issue(&["a.example"], kind, YEARS);
    let old = issue(&["a.example"], kind, [2020, 2021]);
    let early = issue(&["a.example"], kind, [2080, 2081]);
    let nameless = issue(&[], kind, YEARS);
    let read = |chain: &str, key: &Pem| {
        Certificate::read(chain.as_bytes(), key.key.as_bytes(), now()).map(|_| ())
    };
    assert_eq!(read(&good.chain, &good), Ok(()));
    assert_eq!(read(&good.chain, &other), Err(CertificateError::OtherKey));
    assert_eq!(read("", &good), Err(CertificateError::NoCertificate));
    assert_eq!(read(&nameless.chain, &nameless), Err(CertificateError::NoNames));
    let missing = Certificate::read(good.chain.as_bytes(), b"", now()).unwrap_err();
    assert_eq!(missing, CertificateError::NoKey);
    for (chain, key, place) in [
        (old.chain.clone(), &old, 1),
        (format!("{}{}", good.chain, old.chain), &good, 2),
        (early.chain.clone(), &early, 1),
    ] {
        let found = match read(&chain, key).unwrap_err() {
            CertificateError::Early { place, .. } | CertificateError::Expired { place, .. } => {
                place
            }
            other => panic!("{other}"),
        };
        assert_eq!(found, place);
    }
}

#[test]
fn a_pair_is_served_as_it_was_read_and_its_public_half_has_no_key() {
    for kind in [&PKCS_ECDSA_P256_SHA256, &PKCS_RSA_SHA256] {
        let pem = issue(&["shop.example", "*.Shop.example"], kind, YEARS);
        // Some tools write both into one file.
        let chain = format!("{}{}", pem.key, pem.chain);
        let (chain, key) = (chain.as_bytes(), pem.key.as_bytes());
        let pair = Pair::read(CertificateOrigin::Imported, chain, key, now()).unwrap();
        let hosts: Vec<_> = pair.certificate.hosts.iter().map(Host::as_str).collect();
        assert_eq!(hosts, ["shop.example", "*.shop.example"]);
        assert_eq!(pair.certificate.chain.len(), 1);
        let part = &pair.key[pair.key.len() / 2..][..16];
        let holds_key = |der: &Vec<u8>| der.windows(16).any(|found| found == part);
        assert!(!pair.certificate.chain.iter().any(holds_key));
        let served = pair.to_serve(now()).unwrap();
        assert_eq!(served.names(), ["shop.example", "*.shop.example"]);
        let late = now() + Duration::from_secs(100 * 366 * 24 * 60 * 60);
        assert!(matches!(pair.to_serve(late), Err(CertificateError::Expired { .. })));
    }
}

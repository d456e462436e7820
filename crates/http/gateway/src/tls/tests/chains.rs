//! Chains as people join and save them.

use model::CertificateOrigin::Imported;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use text::pem::PemError;

use super::now;
use crate::tls::certificate::Certificate;
use crate::tls::error::CertificateError;
use crate::tls::files::{CertificateFile, CertificateFiles};
use crate::tls::pair::Pair;
use crate::tls::watched::WatchedCertificate;

/// A leaf, its issuer and their root, and the key of the leaf.
fn issue() -> ([rcgen::Certificate; 3], String) {
    let params = |name: &str, hosts: Vec<String>| {
        let is_ca = hosts.is_empty().then_some(IsCa::Ca(BasicConstraints::Unconstrained));
        let mut params = CertificateParams::new(hosts).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = is_ca.unwrap_or(IsCa::NoCa);
        params
    };
    let [root, middle] = ["root", "intermediate"].map(|name| params(name, Vec::new()));
    let [root_key, middle_key, key] = [(); 3].map(|()| KeyPair::generate().unwrap());
    let leaf = params("leaf", vec!["p.example".into()]);
    let chain = [
        leaf.signed_by(&key, &Issuer::from_params(&middle, &middle_key)),
        middle.signed_by(&middle_key, &Issuer::from_params(&root, &root_key)),
        root.self_signed(&root_key),
    ];
    (chain.map(Result::unwrap), key.serialize_pem())
}

#[test]
fn the_whole_chain_is_served_in_order_however_it_was_saved() {
    let (chain, key) = issue();
    let expected = chain.each_ref().map(|one| one.der().clone());
    let [leaf, middle, root] = chain.map(|one| one.pem());
    let key = format!("\u{feff}{}", key.replace('\n', "\r\n"));
    let directory = tempfile::tempdir().unwrap();
    let files = CertificateFile {
        chain: directory.path().join("chain"),
        key: directory.path().join("key"),
    };
    let utf16: Vec<u8> =
        format!("\u{feff}{key}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(&files.key, utf16).unwrap();
    for saved in [
        format!("{}{}{root}", leaf.trim(), middle.trim()),
        format!("{leaf}\u{feff}{middle}{root}"),
        format!("\u{feff}{leaf}{middle}{root}"),
        format!("{root}{middle}{leaf}"),
        format!("{leaf}{root}{middle}"),
        format!("{leaf}{leaf}{middle}{root}{key}"),
    ] {
        let pair = Pair::read(Imported, saved.as_bytes(), key.as_bytes(), now()).unwrap();
        assert_eq!(pair.certificate.chain, expected.each_ref().map(|one| one.to_vec()), "{saved}");
        std::fs::write(&files.chain, &saved).unwrap();
        let read = CertificateFiles::read(vec![files.clone()], now()).unwrap();
        let served = read.current().next().unwrap();
        assert_eq!(served.key.cert, expected, "{saved}");
        assert_eq!((served.names(), served.warning()), (&["p.example".to_owned()][..], None));
        assert_eq!(WatchedCertificate::read(files.clone()).unwrap().current().cert, expected);
    }
}

#[test]
fn a_leaf_without_its_issuer_gets_a_warning() {
    let ([leaf, middle, root], key) = issue();
    let warning = |chain: String| {
        Certificate::read(chain.as_bytes(), key.as_bytes(), now()).unwrap().warning()
    };
    for chain in [leaf.pem(), leaf.pem() + &root.pem()] {
        let warning = warning(chain).unwrap();
        assert!(warning.contains("CN=intermediate") && warning.contains("fullchain.pem"));
    }
    assert_eq!(warning(leaf.pem() + &middle.pem()), None);
    assert_eq!(super::certificate(&["self-signed.example"]).warning(), None);
}

#[test]
fn errors_name_the_true_cause() {
    let (chain, key) = issue();
    let [leaf, middle, _] = chain.map(|one| one.pem());
    let error =
        |chain: &str, key: &str| Certificate::read(chain.as_bytes(), key.as_bytes(), now()).err();
    let cut = format!("{leaf}{}", &middle[..100]);
    assert_eq!(error(&cut, &key), Some(CertificateError::ChainPem(PemError::Damaged)));
    assert_eq!(error(&middle, &key), Some(CertificateError::OtherKey));
    let encrypted = key.replace("PRIVATE", "ENCRYPTED PRIVATE");
    assert_eq!(error(&leaf, &encrypted), Some(CertificateError::KeyPem(PemError::Encrypted)));
    assert_eq!(error(&leaf.repeat(32), &key), None);
    assert_eq!(error(&leaf.repeat(33), &key), Some(CertificateError::TooLong));
}

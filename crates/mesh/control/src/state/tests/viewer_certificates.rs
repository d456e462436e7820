//! Tests of the certificates for viewers.

use model::limits::secrets::CERTIFICATE_BYTES_MAX;
use model::{
    Certificate, CertificateChoice, CertificateName, CertificateOrigin, PublicKey, Sealed,
    SecretName, ViewerCertificate,
};

use super::*;
use crate::vault::{Drawn, NewVault};

const VAULT: PublicKey = PublicKey([9; 32]);

fn name(name: &str) -> CertificateName {
    name.parse().unwrap()
}

fn certificate(origin: CertificateOrigin, hosts: &[&str]) -> Certificate {
    let hosts = hosts.iter().map(|host| Host::parse(host).unwrap()).collect();
    Certificate { origin, hosts, issued: 1, expires: 2, chain: vec![vec![0x30; 10]] }
}

fn put(name: &str, certificate: Certificate) -> Command {
    let key = Sealed { to: VAULT, encapsulated: [0; 32], ciphertext: vec![7; 9] };
    Command::PutCertificate { name: self::name(name), certificate, key }
}

fn import(name: &str, hosts: &[&str]) -> Command {
    put(name, certificate(CertificateOrigin::Imported, hosts))
}

fn relying(aliases: &[&str]) -> Command {
    let choice = Some(CertificateChoice::Imported);
    Command::put(Distribution {
        viewer_certificate: Some(ViewerCertificate {
            certificate: choice,
            ..ViewerCertificate::default()
        }),
        ..distribution("shop", aliases)
    })
}

/// A mesh with a vault.
fn log() -> Log {
    let mut log = Log::formed();
    let known = log.state.vault().version();
    let drawn =
        Drawn { generation: 1, key: VAULT, by: "a".parse().unwrap(), signature: Vec::new() };
    let new = NewVault { known, drawn, keys: Vec::new(), secrets: Vec::new() };
    log.say(Command::DrawVault(new)).unwrap();
    log
}

#[test]
fn a_certificate_comes_and_goes_with_its_key() {
    let mut log = log();
    log.say(import("shop", &["shop.example"])).unwrap();
    let key = SecretName::of_certificate(&name("shop"));
    assert_eq!(log.state.certificate(&name("shop")).unwrap().since, log.state.applied());
    assert!(log.state.vault().secret(&key).is_some());
    log.say(Command::delete(&name("shop"))).unwrap();
    assert!(log.state.vault().secret(&key).is_none() && log.state.certificates().count() == 0);
    let again = log.say(Command::delete(&name("shop")));
    assert_eq!(again, Err(Refusal::NoSuchCertificate(name("shop"))));
}

#[test]
fn an_alias_that_relies_on_imported_certificates_is_always_covered() {
    let mut log = log();
    let uncovered = |alias: &str, nearest: Option<&str>| {
        let (distribution, alias) = ("shop".parse().unwrap(), Host::parse(alias).unwrap());
        Err(Refusal::Uncovered { distribution, alias, nearest: nearest.map(name) })
    };
    let site = ["shop.example", "www.shop.example", "*.img.shop.example", "*"];
    assert_eq!(log.say(relying(&site)), uncovered("shop.example", None));
    log.say(import("other", &["other.test"])).unwrap();
    log.say(import("shop", &["shop.example", "*.shop.example"])).unwrap();
    let refused = log.say(relying(&site));
    assert_eq!(refused, uncovered("*.img.shop.example", Some("shop")));
    let text = refused.unwrap_err().to_string();
    assert!(text.contains("*.img.shop.example") && text.contains("shop"), "{text}");
    log.say(put("img", certificate(CertificateOrigin::Ordered, &["*.img.shop.example"]))).unwrap();
    assert!(log.say(relying(&site)).is_err(), "an ordered certificate does not count");
    log.say(import("img", &["*.img.shop.example"])).unwrap();
    log.say(relying(&site)).unwrap();

    // Nor does it lose its certificate later.
    let before = log.state.vault().clone();
    let gone = log.say(Command::delete(&name("img")));
    assert_eq!(gone, uncovered("*.img.shop.example", Some("shop")));
    let smaller = log.say(import("shop", &["*.shop.example"]));
    assert_eq!(smaller, uncovered("shop.example", Some("shop")));
    assert_eq!((log.state.vault(), log.state.certificates().count()), (&before, 3));
}

#[test]
fn an_ordered_certificate_does_not_replace_an_imported_one() {
    let mut log = log();
    log.say(import("shop.example", &["shop.example"])).unwrap();
    let ordered = put("shop.example", certificate(CertificateOrigin::Ordered, &["shop.example"]));
    let refused = Err(Refusal::CertificateImported(name("shop.example")));
    assert_eq!(log.say(ordered.clone()), refused);
    log.say(Command::delete(&name("shop.example"))).unwrap();
    log.say(ordered).unwrap();
    log.say(import("shop.example", &["shop.example"])).unwrap();
}

#[test]
fn a_certificate_is_bounded() {
    let mut log = log();
    for (bytes, is_accepted) in [(CERTIFICATE_BYTES_MAX, true), (CERTIFICATE_BYTES_MAX + 1, false)]
    {
        let mut long = certificate(CertificateOrigin::Imported, &["a"]);
        long.chain = vec![vec![0; 100], vec![0; bytes - 101]];
        assert_eq!(log.say(put("long", long)).is_ok(), is_accepted, "{bytes}");
    }
}

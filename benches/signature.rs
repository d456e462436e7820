//! What signed URLs and encrypted fields cost in processor time: `cargo bench -p keys`.
//!
//! A viewer's first request costs a verification, and later ones with the same signature do not:
//! `cargo bench -p edge --bench hit` shows those.

use std::process::Command;

use divan::{Bencher, black_box};
use keys::PrivateKey;
use model::{FieldLevelEncryption, FormType, NamePattern, SiteKey};
use policy::access::{Claim, SignatureHash, written};
use ports::SiteKeys;

fn main() {
    divan::main();
}

/// The two halves of a new key, made by openssl.
fn pair(algorithm: &str) -> (PrivateKey, SiteKey) {
    let openssl = |line: &str| {
        let made = Command::new("sh").args(["-c", line]).output().expect("there is a shell");
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        String::from_utf8(made.stdout).expect("PEM is text")
    };
    let both = openssl(&format!(
        "key=$(openssl genpkey -algorithm {algorithm}); echo \"$key\"; echo \"$key\" | \
         openssl pkey -pubout"
    ));
    let (private, public) = both.split_at(both.find("-----BEGIN PUBLIC").expect("both halves"));
    let private = PrivateKey::read(private).expect("openssl writes what we read");
    (private, public.to_owned().try_into().expect("openssl writes what we read"))
}

#[divan::bench(args = ["RSA", "EC -pkeyopt ec_paramgen_curve:P-256"])]
fn verify(bencher: Bencher, algorithm: &str) {
    let (private, public) = pair(algorithm);
    let policy = written("https://films.example/film/*", 4_000_000_000, None, None);
    let signature = private.sign(&policy).expect("the system has randomness");
    let claim = Claim { policy, signature, hash: SignatureHash::Sha256 };
    bencher.bench_local(|| assert!(keys::SiteKeys.has_signed(black_box(&public), &claim)));
}

#[divan::bench]
fn encrypt(bencher: Bencher) {
    let (_, public) = pair("RSA");
    let name = |name: &str| name.parse().expect("letters");
    let encryption = FieldLevelEncryption {
        name: name("payment"),
        public_key: name("payments"),
        key_name: None,
        provider: "shop".into(),
        fields: vec![NamePattern::parse("cvv").expect("letters")],
        content_types: vec![FormType::UrlEncoded],
    };
    bencher.bench_local(|| {
        let text = black_box(b"4111 1111 1111 1111");
        keys::SiteKeys.encrypt(&encryption, &public, text).expect("an RSA key encrypts")
    });
}

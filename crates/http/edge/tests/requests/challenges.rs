//! Challenges of a certificate authority: any edge answers them, and only those of orders under
//! way.

use control::Command;
use control::acme::{Account, Challenge, Change, Claimant, Proof};
use control::vault::{Drawn, NewVault};
use edge::tls_challenge;
use lab::{Ask, Lab, Reply};
use model::{
    CertificateAuthority, CertificateChoice, Host, LogPosition, PublicKey, Sealed,
    ViewerCertificate,
};

const HOST: &str = "shop.example";

/// Places an order for the shop, with a token for each way to prove it.
fn order(lab: &Lab) {
    let certificate = Some(CertificateChoice::Auto);
    let terms = ViewerCertificate { certificate, ..ViewerCertificate::default() };
    lab.configure(|shop| shop.viewer_certificate = Some(terms));
    let (vault, host) = (PublicKey([1; 32]), Host::parse(HOST).unwrap());
    let sealed = || Sealed { to: vault, encapsulated: [0; 32], ciphertext: vec![0; 16] };
    let drawn =
        Drawn { generation: 1, key: vault, by: "e1".parse().unwrap(), signature: Vec::new() };
    let (known, keys, secrets) = (LogPosition::ZERO, Vec::new(), Vec::new());
    lab.log(Command::DrawVault(NewVault { known, drawn, keys, secrets }));
    let directory = "https://ca.example/".to_owned();
    let authority = CertificateAuthority {
        directory: directory.clone(),
        contact: None,
        profile: None,
        eab_key_id: None,
        roots: None,
        certificates_per_domain_per_week: None,
    };
    let account = Account { thumbprint: "thumb".into() };
    let by = Claimant { node: "e1".parse().unwrap(), incarnation: 1 };
    let say = |change| lab.log(Command::Acme(change));
    lab.log(Command::put(authority));
    say(Change::Register { directory, account, key: sealed(), replaces: None });
    let claim = say(Change::Claim { host: host.clone(), by, lasts_ms: 1, replaces: None });
    let challenge = |proof, token: &str| Challenge { proof, token: token.into() };
    say(Change::Place {
        host,
        claim,
        url: "https://ca.example/1".into(),
        challenges: vec![challenge(Proof::Http, "token"), challenge(Proof::Tls, "other")],
        key: sealed(),
    });
}

#[test]
fn every_edge_answers_before_the_distribution_does() {
    let lab = Lab::of(&["e1 eu edge", "e2 us edge", "r1 eu regional", "s1 us shield"]);
    let path = "/.well-known/acme-challenge/token";
    lab.origin.on(path, Reply::new("cache-control:max-age=60", "the origin's own"));
    assert_eq!(lab.get("e1", path).body(), "the origin's own", "no order is under way");
    order(&lab);
    lab.configure(|shop| {
        let https = model::behavior::ViewerProtocolPolicy::HttpsOnly;
        shop.default_cache_behavior.viewer_protocol_policy = https;
    });
    for edge in ["e1", "e2"] {
        lab.catch_up(edge);
        assert_eq!(lab.get(edge, path).answer(), (200, "token.thumb".into()), "{edge}");
        for other in ["toke", "tokem", "token2", "other", ""] {
            let path = format!("/.well-known/acme-challenge/{other}");
            assert_eq!(lab.get(edge, &path).status(), 403, "{other:?} is the site's");
        }
        assert_eq!(lab.ask(edge, Ask::get(path).at_host("other.example")).status(), 421);
    }
}

#[test]
fn the_proof_for_tls_is_that_of_its_own_token() {
    let lab = Lab::three_tiers();
    let proof = |host: &str| tls_challenge(lab.world("e1"), &Host::parse(host).unwrap());
    assert_eq!(proof(HOST), None);
    order(&lab);
    lab.catch_up("e1");
    let digest = proof(HOST).unwrap();
    // printf other.thumb | sha256sum
    assert_eq!(digest[..4], [0xf7, 0xb6, 0x9d, 0x0e]);
    assert_eq!(proof("other.example"), None);
}

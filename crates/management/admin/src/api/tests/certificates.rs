//! Certificates that the mesh distributes.

use control::{Command, Drawn, NewVault};
use model::{Certificate, CertificateOrigin, PublicKey, Sealed, SignedKey};
use serde_json::{Value, json};

use crate::testing::{Caller, FakeBackend};

#[tokio::test]
async fn an_import_has_a_chain_and_a_key_and_errors_never_repeat_them() {
    let caller = Caller::of(&FakeBackend::new());
    let whole = json!({ "chain": "private-1", "key": "private-2" });
    for (name, body, status, code, words) in [
        ("shop", whole.clone(), 409, "vault-changed", "try again"),
        ("shop", json!({ "chain": "private-1" }), 400, "malformed", "missing field `key`"),
        ("Shop", whole, 400, "malformed", "certificate name"),
    ] {
        let answer = caller.send("PUT", &format!("/v1/certificates/{name}"), body).await;
        assert!(!answer.text.contains("private"), "{}", answer.text);
        answer.is_problem(status, code, words);
    }
}

#[tokio::test]
async fn an_unknown_certificate_cannot_be_deleted() {
    let caller = Caller::of(&FakeBackend::new());
    let answer = caller.delete("/v1/certificates/shop").await;
    answer.is_problem(404, "no-such-certificate", "no certificate is called shop");
}

#[tokio::test]
async fn revoking_a_node_names_the_certificates_that_it_could_read() {
    let backend = FakeBackend::new();
    let (edge, vault) = (PublicKey([1; 32]), PublicKey([2; 32]));
    let seal = |to| Sealed { to, encapsulated: [0; 32], ciphertext: vec![0; 9] };
    let name = || "beta".parse().unwrap();
    let key = SignedKey { key: edge, certificate: Vec::new(), signature: Vec::new() };
    let announce = Command::Announce { node: name(), instance: model::Instance(2), key };
    let known = backend.say(announce);
    let drawn = Drawn { generation: 1, key: vault, by: name(), signature: Vec::new() };
    let keys = vec![(name(), seal(edge))];
    backend.say(Command::DrawVault(NewVault { known, drawn, keys, secrets: Vec::new() }));
    for (certificate, origin) in
        [("shop", CertificateOrigin::Imported), ("auto", CertificateOrigin::Ordered)]
    {
        let name = certificate.parse().unwrap();
        let held = Certificate { origin, hosts: vec![], issued: 0, expires: 9, chain: vec![] };
        let put = control::Change::put(model::NamedCertificate { name, certificate: held.into() });
        backend.say(Command::Apply(vec![put.with_secret(Some(seal(vault)))].into()));
    }
    let caller = Caller::of(&backend);
    let all = (json!(["shop"]), json!(["auto"]));
    for (node, (exposed, reissued)) in [("alpha", Default::default()), ("beta", all)] {
        let target = format!("/v1/nodes/{node}?revoke=true");
        let answer = caller.delete(&target).await;
        let said: Value = serde_json::from_str(&answer.text).unwrap();
        assert_eq!(said["exposed_certificates"], exposed, "{node}: {}", answer.text);
        assert_eq!(said["reissued_certificates"], reissued, "{node}: {}", answer.text);
    }
}

//! The certificate authority: chosen, shown, and left.

use serde_json::{Value, json};

use crate::testing::{Caller, FakeBackend};

const PATH: &str = "/v1/certificate-authority";

#[tokio::test]
async fn an_authority_is_used_until_it_is_deleted() {
    let caller = Caller::of(&FakeBackend::new());
    assert_eq!(caller.get(PATH).await.json(), json!({ "authority": null }));
    let authority = json!({ "directory": "https://ca.example/", "contact": "ops@example.org" });
    let answer = caller.send("PUT", PATH, json!({ "authority": authority })).await;
    assert_eq!(answer.status, 200, "{}", answer.json());
    assert_eq!(caller.get(PATH).await.json()["authority"], authority);
    assert_eq!(caller.delete(PATH).await.status, 200);
    assert_eq!(caller.get(PATH).await.json()["authority"], Value::Null);
}

#[tokio::test]
async fn mistakes_name_the_key_or_the_host() {
    let caller = Caller::of(&FakeBackend::new());
    let plain = json!({ "authority": { "directory": "http://ca.example/" } });
    caller.send("PUT", PATH, plain).await.is_problem(400, "malformed", "acme.directory");
    let renewal = "/v1/certificates/other.example/renewal";
    let refused = caller.send("POST", renewal, Value::Null).await;
    refused.is_problem(400, "unacceptable", "other.example");
}

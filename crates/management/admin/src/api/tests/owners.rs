//! Owners in the API: in resources, rollbacks and backups; and the idempotency keys of sites.

use std::sync::Arc;

use control::{Change, Command};
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use model::{Right, Token, TokenSecret};
use serde_json::{Value, json};

use crate::testing::{Answer, Caller, FakeBackend, distribution};

const SITES: [&str; 2] = ["shop", "blog"];
const SET: &str = "/v1/resources/address_set/office";

fn secret(site: &str) -> TokenSecret {
    TokenSecret::new([1, (site == "shop").into()])
}

/// A mesh that records owners, with a token for each site.
fn mesh() -> Arc<FakeBackend> {
    let backend = FakeBackend::new();
    let token = |site: &str| Token {
        name: site.parse().unwrap(),
        can: [Right::Admin].into(),
        distributions: Some([site.parse().unwrap()].into()),
        expires: None,
        digest: Some(secret(site).digest()),
        access_key_id: None,
    };
    backend.say(Command::Apply(Vec::from(SITES.map(token).map(Change::put)).into()));
    backend.say(Command::Owners(Vec::new()));
    backend
}

async fn send(backend: &Arc<FakeBackend>, site: &str, route: &str, body: Value) -> Answer {
    let (method, target) = route.split_once(' ').unwrap();
    let bearer = format!("Bearer {}", secret(site).expose());
    let headers = [(AUTHORIZATION, bearer.as_str()), (CONTENT_TYPE, "application/json")];
    Caller::of(backend).ask(method, target, &headers, body.to_string()).await
}

/// Has the token of `site` create the set `office`, which the site then no longer uses.
async fn create_set(backend: &Arc<FakeBackend>, site: &str) {
    let plain = distribution(site, &format!("{site}.example"));
    let mut using = plain.clone();
    using["rules"] = json!([{ "when": { "address_set": "office" }, "block": true }]);
    let put = |document| json!({ "kind": "distribution", "name": site, "document": document });
    let set = json!({ "kind": "address_set", "name": "office", "document": {} });
    for changes in [json!([put(using), set]), json!([put(plain)])] {
        let answer = send(backend, site, "POST /v1/resources", json!({ "changes": changes })).await;
        assert_eq!(answer.status, 200, "{}", answer.text);
    }
}

#[tokio::test]
async fn resource_shows_its_owner_and_is_not_rolled_back_to_another_owners_version() {
    let backend = mesh();
    let operator = Caller::of(&backend);
    create_set(&backend, "shop").await;
    assert_eq!(operator.get(SET).await.json()["owner"], json!(["shop"]));
    assert_eq!(operator.get("/v1/resources/distribution/shop").await.json()["owner"], Value::Null);
    assert_eq!(send(&backend, "blog", &format!("GET {SET}"), json!({})).await.status, 404);
    assert_eq!(send(&backend, "shop", &format!("DELETE {SET}"), json!({})).await.status, 200);
    create_set(&backend, "blog").await;
    let history = send(&backend, "blog", &format!("GET {SET}/history"), json!({})).await;
    assert!(history.text.contains("created") && !history.text.contains("shop"), "{}", history.text);
    let rollback = operator.send("POST", &format!("{SET}/rollback"), json!({})).await;
    assert!(rollback.text.contains("belonged to another owner"), "{}", rollback.text);
}

#[tokio::test]
async fn backup_has_the_owners_and_is_not_restored_over_another_owner() {
    let backup = async |backend: &Arc<FakeBackend>| {
        let request = json!({ "recipient": null });
        Caller::of(backend).send("POST", "/v1/backup", request).await.json()["backup"].take()
    };
    let backend = mesh();
    assert_eq!(backup(&backend).await["format"], 1);
    create_set(&backend, "shop").await;
    let request = json!({ "backup": backup(&backend).await, "overwrite": true });
    assert_eq!(request["backup"]["format"], 2);
    let new = Caller::of(&FakeBackend::new());
    assert_eq!(new.send("POST", "/v1/restore", request.clone()).await.status, 200);
    assert_eq!(new.get(SET).await.json()["owner"], json!(["shop"]));
    let other = mesh();
    create_set(&other, "blog").await;
    let refused = Caller::of(&other).send("POST", "/v1/restore", request).await;
    assert!(refused.text.contains("has another owner in the mesh"), "{}", refused.text);
}

#[tokio::test]
async fn idempotency_key_of_one_site_is_not_used_up_by_another() {
    let backend = mesh();
    let purge = async |site: &str, key: Value| {
        let body = json!({ "distribution": site, "all": true, "idempotency_key": key });
        send(&backend, site, "POST /v1/invalidations", body).await.json()
    };
    for key in [json!("deploy-42"), json!("0123456789abcdef0123456789abcdef"), Value::Null] {
        let first = purge("shop", key.clone()).await;
        for stolen in [&key, &first["id"], &first["idempotency_key"]] {
            let other = purge("blog", stolen.clone()).await;
            assert!(other["id"].is_string() && other["id"] != first["id"], "{other}");
        }
        let retry = purge("shop", first["idempotency_key"].clone()).await;
        assert_eq!((&retry["id"], &retry["log_index"]), (&first["id"], &first["log_index"]));
        for known_by in [&first["id"], &first["idempotency_key"]] {
            let route = format!("GET /v1/invalidations/{}", known_by.as_str().unwrap());
            assert_eq!(send(&backend, "shop", &route, json!({})).await.json()["id"], first["id"]);
        }
    }
}

//! The routes for all kinds of resources: versions, conditions, batches and secrets.

use http::HeaderName;
use http::header::{CONTENT_TYPE, IF_MATCH, IF_NONE_MATCH};
use model::resource::Kind;
use serde_json::{Value, json};

use crate::testing::{Answer, Caller, FakeBackend, distribution};

const ALL: &str = "/v1/resources";
const WIKI: &str = "/v1/resources/distribution/wiki";

fn wiki(alias: &str) -> Value {
    json!({ "document": distribution("wiki", alias) })
}

async fn put_if(caller: &Caller, condition: (HeaderName, &str), body: Value) -> Answer {
    let fields = [(CONTENT_TYPE, "application/json"), condition];
    caller.ask("PUT", WIKI, &fields, body.to_string()).await
}

#[tokio::test]
async fn resource_is_read_with_its_metadata() {
    let caller = Caller::of(&FakeBackend::new());
    let mut body = wiki("wiki.example");
    body["document"].as_object_mut().unwrap().remove("name");
    body["tags"] = json!({ "team": "docs" });
    let created = caller.send("PUT", WIKI, body).await;
    assert_eq!(created.status, 201, "{}", created.text);
    let change = json!({ "kind": "distribution", "name": "wiki", "change": "created" });
    assert_eq!(created.json()["changes"], json!([change]));
    let again = caller.send("PUT", WIKI, wiki("wiki.example")).await.json();
    assert_eq!(again["changes"][0]["change"], "unchanged");
    let answer = caller.get(WIKI).await;
    let read = answer.json();
    assert_eq!(answer.field("etag"), read["version"].to_string());
    assert_eq!(read["tags"], json!({ "team": "docs" }));
    assert_eq!((&read["author"], &read["time"]), (&json!("loopback"), &json!(1_700_000_000)));
    assert_eq!(read["document"], caller.get("/v1/distributions/wiki").await.json());
}

#[tokio::test]
async fn every_kind_is_listed() {
    let caller = Caller::of(&FakeBackend::new());
    let all = caller.get(ALL).await.json();
    assert_eq!(all["resources"][1]["name"], "shop");
    assert_eq!(all["resources"][1].get("document"), None);
    for kind in Kind::ALL {
        let listed = caller.get(&format!("{ALL}/{kind}")).await.json();
        let count = if *kind == Kind::Distribution { 2 } else { 0 };
        assert_eq!(listed["resources"].as_array().unwrap().len(), count, "{kind}");
        assert_eq!(caller.get(&format!("{ALL}/{kind}/default")).await.status, 404, "{kind}");
    }
    let some = caller.get("/v1/resources/distribution?names=wiki,shop").await.json();
    assert_eq!(some["resources"].as_array().unwrap().len(), 1);
    assert_eq!(some["resources"][0]["document"]["name"], "shop");
    caller.get("/v1/resources/bucket").await.is_problem(400, "malformed", "bucket");
}

#[tokio::test]
async fn failed_condition_is_412() {
    let caller = Caller::of(&FakeBackend::new());
    assert_eq!(put_if(&caller, (IF_NONE_MATCH, "*"), wiki("a.example")).await.status, 201);
    let exists = put_if(&caller, (IF_NONE_MATCH, "*"), wiki("b.example")).await;
    exists.is_problem(412, "version-changed", "wiki");
    let first = caller.get(WIKI).await.field("etag");
    assert_eq!(put_if(&caller, (IF_MATCH, &first), wiki("b.example")).await.status, 200);
    let stale = put_if(&caller, (IF_MATCH, &first), wiki("c.example")).await;
    stale.is_problem(412, "version-changed", "wiki");
    let second = caller.get(WIKI).await.field("etag");
    for (etag, status) in [(first, 412), (second, 200)] {
        let answer = caller.ask("DELETE", WIKI, &[(IF_MATCH, &etag)], String::new()).await;
        assert_eq!(answer.status, status, "{}", answer.text);
    }
    for condition in [(IF_MATCH, "7"), (IF_NONE_MATCH, "\"0000000000000007\"")] {
        put_if(&caller, condition, wiki("a.example")).await.is_problem(400, "malformed", "Match");
    }
}

#[tokio::test]
async fn batch_is_applied_whole_or_not_at_all() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    let batch = |alias| {
        let delete = json!({ "kind": "distribution", "name": "blog", "delete": true });
        let document = distribution("wiki", alias);
        let put = json!({ "kind": "distribution", "name": "wiki", "document": document });
        json!({ "changes": [delete, put] })
    };
    let tried = caller.send("POST", "/v1/resources?dry_run=true", batch("blog.example")).await;
    assert_eq!(tried.json()["changes"][0]["change"], "deleted", "{}", tried.text);
    assert!(backend.is_untouched());
    let clash = caller.send("POST", ALL, batch("*.shop.example")).await;
    clash.is_problem(409, "alias-taken", "belongs to the site shop");
    assert_eq!(caller.get("/v1/distributions/blog").await.status, 200);
    let written = caller.send("POST", ALL, batch("blog.example")).await;
    assert_eq!(written.json()["changes"], tried.json()["changes"], "{}", written.text);
    assert_eq!(caller.get("/v1/distributions/blog").await.status, 404);
}

#[tokio::test]
async fn secrets_are_never_shown_and_survive_a_round_trip() {
    let caller = Caller::of(&FakeBackend::new());
    let mut body = wiki("wiki.example");
    let headers = json!([{ "name": "x-key", "value": "sesame" }]);
    body["document"]["origins"][0]["custom_headers"] = headers;
    assert_eq!(caller.send("PUT", WIKI, body).await.status, 201);
    for uri in [ALL, "/v1/resources/distribution", WIKI] {
        assert!(!caller.get(uri).await.text.contains("sesame"), "{uri}");
    }
    let shown = json!({ "document": caller.get(WIKI).await.json()["document"] });
    assert_eq!(caller.send("PUT", WIKI, shown).await.json()["changes"][0]["change"], "unchanged");
    assert!(caller.get("/v1/distributions/wiki?secrets=true").await.text.contains("sesame"));
}

#[tokio::test]
async fn invalid_change_is_refused_with_its_key() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    let mut port = distribution("wiki", "wiki.example");
    port["origins"][0]["http_port"] = json!("x");
    let mut secret = distribution("wiki", "wiki.example");
    secret["origins"][0]["custom_headers"] = json!([{ "name": "x-key", "value": "(not shown)" }]);
    for (mut change, words) in [
        (json!({ "document": port }), "document.origins[0].http_port: invalid type"),
        (json!({ "document": secret }), "document.origins[0].custom_headers[0].value: "),
        (json!({ "document": {} }), "document: missing field"),
        (json!({ "document": [] }), "document: expected an object"),
        (json!({ "document": { "name": "shop" } }), "document.name: \"shop\" given"),
        (json!({}), "document: expected one, or delete: true"),
        (json!({ "document": {}, "delete": true }), "delete: cannot be combined"),
    ] {
        change["kind"] = json!("distribution");
        change["name"] = json!("wiki");
        let answer = caller.send("POST", ALL, json!({ "changes": [change] })).await;
        answer.is_problem(400, "malformed", &format!("changes[0].{words}"));
    }
    caller.send("POST", ALL, json!({ "changes": [] })).await.is_problem(400, "malformed", "none");
    let function = caller.send("PUT", "/v1/resources/function/f", json!({ "document": {} })).await;
    function.is_problem(400, "malformed", "written by its own route");
    assert!(backend.is_untouched());
}

#[tokio::test]
async fn named_policy_cannot_expose_private_responses_of_its_users() {
    const POLICY: &str = "/v1/resources/cache_policy/wide";
    let caller = Caller::of(&FakeBackend::new());
    assert_eq!(caller.send("PUT", POLICY, json!({ "document": {} })).await.status, 201);
    let behaviors =
        json!([{ "path_pattern": "/*", "cache_policy": "wide" }, { "path_pattern": "/admin/*" }]);
    let site = json!({ "origin": "http://app", "cache_behaviors": behaviors });
    let created = caller.send("PUT", WIKI, json!({ "document": site })).await;
    assert_eq!(created.status, 201, "{}", created.text);
    let exposing = json!({ "document": { "dangerously_cache_private": true } });
    caller.send("PUT", POLICY, exposing).await.is_problem(400, "malformed", "site wiki");
    caller.delete(POLICY).await.is_problem(409, "definition-used", "site wiki uses");
}

//! The status, probes and metrics of the mesh, and the removal of nodes.
//!
//! A live node is never removed by accident.

use control::Command;
use model::Instance;
use serde_json::json;

use crate::testing::{Caller, FakeBackend, ISSUED_BEFORE};
use manage::Readiness;
use manage::view::Status;

#[tokio::test]
async fn the_status_reads_back_into_the_type_that_wrote_it() {
    let backend = FakeBackend::new();
    let answer = Caller::of(&backend).get("/v1/status").await;
    assert_eq!(answer.status, 200);
    let status: Status = serde_json::from_str(&answer.text).unwrap();
    assert_eq!(
        status,
        backend.manager().authorize(manage::Caller::Loopback, None).unwrap().status()
    );
    let node = &answer.json()["nodes"][0];
    assert_eq!(node["role"], "leader");
    assert_eq!(node["tiers"], json!(["edge", "regional", "shield"]));
    assert_eq!(node["served"]["edge"], json!({ "requests": 4, "hits": 3, "hit_ratio": 0.75 }));
    assert_eq!(answer.json()["log"]["applied"], "0:4");
}

#[tokio::test]
async fn the_state_of_origins_names_nodes_that_did_not_answer() {
    let caller = Caller::of(&FakeBackend::new());
    let answer = caller.get("/v1/origins").await;
    assert_eq!(answer.json(), json!({ "origins": [], "unlisted": 0, "silent": ["beta"] }));
    let warm = async |region: &str| {
        let request = json!({ "url": "https://blog.example/", "region": region });
        caller.send("POST", "/v1/warm", request).await
    };
    warm("us").await.is_problem(400, "malformed", "no edge is alive in the region us");
    assert_eq!(
        warm("eu").await.json()["problem"],
        "alpha: the node's version does not support the query"
    );
}

#[tokio::test]
async fn cache_reports_merge_the_responses_of_all_nodes() {
    let caller = Caller::of(&FakeBackend::new());
    let caches = caller.get("/v1/caches").await.json();
    assert_eq!(caches["nodes"][0]["entries"], 7);
    assert_eq!(caches["nodes"][1]["answered"], false);
    let uri = "/v1/caches/entries?url=https://blog.example/a@2x.png";
    let evicted = json!([{ "node": "alpha", "seconds": 5, "hits": 1 }]);
    let expected = json!({ "entries": [], "evicted": evicted, "silent": ["beta"] });
    assert_eq!(caller.get(uri).await.json(), expected);
    // Two records for each spelling of the URL.
    let alpha = json!({ "node": "alpha", "records": 4 });
    let beta = json!({ "node": "beta", "records": 0, "problem": "it did not answer" });
    assert_eq!(caller.delete(uri).await.json()["nodes"], json!([alpha, beta]));
}

#[tokio::test]
async fn a_process_that_runs_is_healthy_even_when_it_is_not_ready() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    let ready = caller.get("/readyz").await;
    assert_eq!((ready.status.as_u16(), ready.text.as_str()), (200, "ready"));
    *backend.readiness.lock() = Readiness::Waiting("the log is 7 entries away".into());
    let waiting = caller.get("/readyz").await;
    assert_eq!(
        (waiting.status.as_u16(), waiting.text.as_str()),
        (503, "the log is 7 entries away")
    );
    let healthy = caller.get("/healthz").await;
    assert_eq!((healthy.status.as_u16(), healthy.text.as_str()), (200, "ok"));
}

#[tokio::test]
async fn metrics_come_as_open_metrics() {
    let answer = Caller::of(&FakeBackend::new()).get("/metrics").await;
    assert_eq!(answer.status, 200);
    let expected = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    assert_eq!(answer.field("content-type"), expected);
    assert!(answer.text.ends_with("# EOF\n"));
}

#[tokio::test]
async fn a_dead_node_is_removed_as_the_instance_that_holds_the_name() {
    let backend = FakeBackend::new();
    let answer = Caller::of(&backend).delete("/v1/nodes/beta").await;
    assert_eq!(answer.status, 200, "{}", answer.text);
    assert_eq!(answer.json()["log_index"], 5);
    let leave = Command::Leave { name: "beta".parse().unwrap(), instance: Instance(2) };
    assert_eq!(backend.last().command, leave);
}

#[tokio::test]
async fn a_live_node_is_removed_by_force_only() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    let refused = caller.delete("/v1/nodes/alpha").await;
    refused.is_problem(409, "node-alive", "alpha is alive: stop it first, or add ?force=true");
    assert!(caller.delete("/v1/nodes/alpha?force=false").await.status == 409);
    assert!(backend.is_untouched());
    let forced = caller.delete("/v1/nodes/alpha?force=true&wait=committed").await;
    assert_eq!(forced.status, 200, "{}", forced.text);
}

#[tokio::test]
async fn a_node_that_is_not_in_the_roster_is_not_found() {
    let caller = Caller::of(&FakeBackend::new());
    caller.delete("/v1/nodes/gamma").await.is_problem(404, "no-such-node", "gamma");
    caller.delete("/v1/nodes/Gamma").await.is_problem(400, "malformed", "node name \"Gamma\"");
}

#[tokio::test]
async fn a_stolen_node_is_revoked_while_it_lives_and_after_it_has_left() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    for name in ["alpha", "gamma"] {
        let answer = caller.delete(&format!("/v1/nodes/{name}?revoke=true")).await;
        assert_eq!(answer.status, 200, "{}", answer.text);
        let revoke = Command::Revoke { name: name.parse().unwrap(), issued_before: ISSUED_BEFORE };
        assert_eq!(backend.last().command, revoke);
    }
}

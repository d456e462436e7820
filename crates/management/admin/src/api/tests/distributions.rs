//! Distributions can be read, written, tried out and deleted, and errors name the wrong key.
//!
//! A refused write never reaches the log.

use std::time::Duration;

use control::{Change, Command, CommandId};
use model::resource::{Key, Kind};
use model::{Distribution, Level};
use serde_json::{Value, json};

use crate::testing::{Caller, FakeBackend, distribution};
use manage::view::{DistributionReceipt, Distributions};

#[tokio::test]
async fn what_was_written_is_read() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    let wiki = distribution("wiki", "wiki.example");
    let made = caller.send("PUT", "/v1/distributions/wiki", wiki.clone()).await;
    assert_eq!(made.status, 201, "{}", made.text);
    assert_eq!(made.json()["change"], "created");
    assert_eq!(made.json()["receipt"]["log_index"], 5);
    let read = caller.get("/v1/distributions/wiki").await;
    let read: Distribution = serde_json::from_str(&read.text).unwrap();
    assert_eq!(read, serde_json::from_value(wiki).unwrap());
    let all = caller.get("/v1/distributions").await;
    let all: Distributions = serde_json::from_str(&all.text).unwrap();
    let names: Vec<&str> = all.distributions.iter().map(|one| one.name.as_str()).collect();
    assert_eq!(names, ["blog", "shop", "wiki"]);
}

#[tokio::test]
async fn distributions_are_listed_by_name_and_names_up_to_a_limit() {
    let caller = Caller::of(&FakeBackend::new());
    let some = caller.get("/v1/distributions?names=wiki,shop,shop").await.json();
    assert_eq!(some["distributions"].as_array().unwrap().len(), 1);
    assert_eq!(some["distributions"][0]["name"], "shop");
    assert_eq!(caller.get("/v1/distributions?names=shop,,blog").await.status, 400);
    for (query, names) in [("", json!(["blog", "shop"])), ("?limit=1", json!(["blog"]))] {
        let listed = caller.get(&format!("/v1/distribution-names{query}")).await.json();
        assert_eq!(listed, json!({ "names": names, "total": 2 }));
    }
}

#[tokio::test]
async fn secrets_are_shown_on_demand_and_stay_when_a_distribution_is_sent_back() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    let mut wiki = distribution("wiki", "wiki.example");
    wiki["origins"][0]["custom_headers"] = json!([{ "name": "x-key", "value": "sesame" }]);
    let target = "/v1/distributions/wiki";
    assert_eq!(caller.send("PUT", target, wiki.clone()).await.status, 201);
    for list in [target, "/v1/distributions"] {
        assert!(!caller.get(list).await.text.contains("sesame"));
        assert!(caller.get(&format!("{list}?secrets=true")).await.text.contains("sesame"));
    }
    let shown = caller.get(target).await.json();
    let back = caller.send("PUT", target, shown.clone()).await;
    assert_eq!(back.json()["change"], "unchanged", "{}", back.text);
    let both = json!({ "distributions": [wiki], "known": [shown.clone()] });
    assert_eq!(caller.send("POST", "/v1/distributions", both).await.status, 200);
    assert!(caller.get(&format!("{target}?secrets=true")).await.text.contains("sesame"));
    let mut other = shown;
    other["name"] = json!("other");
    other["aliases"] = json!(["other.example"]);
    let refused = caller.send("PUT", "/v1/distributions/other", other).await;
    refused.is_problem(400, "malformed", "origins[0].custom_headers[0].value: has a secret that");
}

#[tokio::test]
async fn a_write_says_what_it_changed() {
    let caller = Caller::of(&FakeBackend::new());
    for (alias, change) in [("*.shop.example", "unchanged"), ("shop.example", "changed")] {
        let body = distribution("shop", alias);
        let answer = caller.send("PUT", "/v1/distributions/shop", body).await;
        assert_eq!((answer.status.as_u16(), &answer.json()["change"]), (200, &json!(change)));
    }
}

#[tokio::test]
async fn a_dry_run_says_what_would_happen_and_writes_nothing() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    let run = async |name: &str, body: Value| {
        caller.send("PUT", &format!("/v1/distributions/{name}?dry_run=true"), body).await
    };
    for (name, alias, change) in [
        ("wiki", "wiki.example", "created"),
        ("shop", "*.shop.example", "unchanged"),
        ("shop", "shop.example", "changed"),
    ] {
        let answer = run(name, distribution(name, alias)).await;
        assert_eq!(answer.status, 200, "{}", answer.text);
        assert_eq!(answer.json(), json!({ "change": change }));
        let receipt: DistributionReceipt = serde_json::from_str(&answer.text).unwrap();
        assert_eq!(receipt.receipt, None);
    }
    let clash = run("wiki", distribution("wiki", "blog.example")).await;
    let words = "the domain blog.example belongs to the site blog: remove it there";
    clash.is_problem(409, "alias-taken", words);
    let mut misfit = distribution("wiki", "wiki.example");
    misfit["default_cache_behavior"]["target_origin_id"] = "cgi".into();
    let key = "default_cache_behavior.target_origin_id: \"cgi\" is no origin's id";
    run("wiki", misfit).await.is_problem(400, "malformed", key);
    assert!(backend.is_untouched());
    assert_eq!(caller.get("/v1/distributions/wiki").await.status, 404);
}

#[tokio::test]
async fn the_logs_refusals_are_passed_on() {
    let caller = Caller::of(&FakeBackend::new());
    let clash = distribution("wiki", "blog.example");
    let answer = caller.send("PUT", "/v1/distributions/wiki", clash).await;
    answer.is_problem(409, "alias-taken", "blog.example belongs to the site blog");
    let mut misfit = distribution("wiki", "wiki.example");
    misfit["origins"][0]["connections_max"] = 0.into();
    let answer = caller.send("PUT", "/v1/distributions/wiki", misfit).await;
    answer.is_problem(400, "malformed", "origins[0].connections_max: 0 given, expected 1 to");
}

#[tokio::test]
async fn settings_without_effect_are_normalized_warned_of_or_refused() {
    let caller = Caller::of(&FakeBackend::new());
    let mut wiki = json!({
        "name": "wiki",
        "aliases": [".wiki.example"],
        "origins": [{ "domain_name": "app:3000" }],
        "cache_behaviors": [{ "path_pattern": "/*" }, { "path_pattern": "/admin/*" }],
    });
    let both = |one: &Value| {
        let all = json!({ "distributions": [one], "known": [] });
        [("POST", "/v1/distributions", all), ("PUT", "/v1/distributions/wiki", one.clone())]
    };
    for (method, target, body) in both(&wiki) {
        let answer = caller.send(method, target, body).await;
        let warning = answer.json()["warnings"][0].to_string();
        assert!(warning.contains("cache_behaviors[1].path_pattern: "), "{}", answer.text);
        let stored = caller.get("/v1/distributions/wiki").await.json();
        assert_eq!(stored["aliases"], json!(["wiki.example", "*.wiki.example"]));
        assert_eq!(stored["origins"][0]["domain_name"], "app");
        assert_eq!(stored["origins"][0]["http_port"], 3000);
    }
    wiki["cache_behaviors"][1]["fixed_response"] = json!({ "response_code": 403 });
    for (method, target, body) in both(&wiki) {
        caller.send(method, target, body).await.is_problem(400, "malformed", "list it before");
    }
}

#[tokio::test]
async fn several_are_written_at_once_unless_somebody_else_was_faster() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    let sites = |alias| {
        let sites = [distribution("blog", alias), distribution("wiki", "wiki.example")];
        json!({ "distributions": sites, "known": [distribution("blog", "blog.example")] })
    };
    let uri = "/v1/distributions";
    let tried = caller.send("POST", &format!("{uri}?dry_run=true"), sites("x.example")).await;
    let changes = json!({ "blog": "changed", "wiki": "created" });
    assert_eq!(tried.json(), json!({ "changes": changes }), "{}", tried.text);
    assert!(backend.is_untouched());

    let clash = caller.send("POST", uri, sites("*.shop.example")).await;
    clash.is_problem(409, "alias-taken", "*.shop.example belongs to the site shop");
    assert_eq!(caller.get("/v1/distributions/wiki").await.status, 404, "all or nothing");
    let written = caller.send("POST", uri, sites("x.example")).await;
    assert_eq!(written.json()["changes"], changes, "{}", written.text);
    let late = caller.send("POST", uri, sites("y.example")).await;
    late.is_problem(409, "distribution-changed", "the site blog was changed concurrently");
    let wrong = json!({ "distributions": [{ "name": "b" }], "known": [] });
    let wrong = caller.send("POST", uri, wrong).await;
    wrong.is_problem(400, "malformed", "distributions[0]: missing field `origins`");
}

#[tokio::test]
async fn a_body_for_another_name_is_refused() {
    let backend = FakeBackend::new();
    let body = distribution("shop", "x.example");
    let answer = Caller::of(&backend).send("PUT", "/v1/distributions/wiki", body).await;
    answer.is_problem(400, "malformed", "name: \"shop\" given, expected \"wiki\" as in the path");
    assert!(backend.is_untouched());
}

#[tokio::test]
async fn a_malformed_body_is_told_its_key_and_what_was_expected() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    for (pointer, value, words) in [
        ("/origins/0/http_port", json!("x"), "origins[0].http_port: invalid type: string"),
        ("/origins/0/port", json!(80), "origins[0].port: unknown field `port`, expected one of"),
        ("/aliases/0", json!("a b"), "aliases[0]: host \"a b\" is not valid: expected a host name"),
        ("/name", json!("Wiki"), "name: site name \"Wiki\" is not valid: expected 1 to 63"),
        ("/ttl", json!(1), "ttl: unknown field `ttl`"),
    ] {
        let mut body = distribution("wiki", "wiki.example");
        let (parent, key) = pointer.rsplit_once('/').unwrap();
        match body.pointer_mut(parent).unwrap() {
            Value::Object(map) => drop(map.insert(key.to_owned(), value)),
            Value::Array(list) => list[0] = value,
            other => panic!("{other} has no keys"),
        }
        let answer = caller.send("PUT", "/v1/distributions/wiki", body).await;
        answer.is_problem(400, "malformed", words);
    }
    let answer = caller.send("PUT", "/v1/distributions/wiki", json!({ "name": "wiki" })).await;
    answer.is_problem(400, "malformed", "missing field `origins`");
    assert!(backend.is_untouched());
}

#[tokio::test]
async fn a_deleted_distribution_is_gone() {
    let caller = Caller::of(&FakeBackend::new());
    let gone = caller.delete("/v1/distributions/shop").await;
    assert_eq!((gone.status.as_u16(), &gone.json()["change"]), (200, &json!("deleted")));
    let read = caller.get("/v1/distributions/shop").await;
    read.is_problem(404, "no-such-distribution", "no site is called shop");
    let again = caller.delete("/v1/distributions/shop").await;
    again.is_problem(404, "no-such-distribution", "no site is called shop");
}

#[tokio::test]
async fn a_delete_sent_again_with_its_key_hears_the_same() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    let uri = "/v1/distributions/shop?idempotency_key=clean-up&wait=committed&timeout_ms=500";
    let first = caller.delete(uri).await;
    assert_eq!(first.status, 200, "{}", first.text);
    assert_eq!(caller.delete(uri).await.json(), first.json());
    let taken = backend.last();
    let Command::Apply(batch) = &taken.command else { panic!("{taken:?}") };
    assert_eq!(batch.changes, [Change::delete(Key::new(Kind::Distribution, "shop").unwrap())]);
    assert_eq!((taken.level, taken.patience), (Level::Committed, Duration::from_millis(500)));
    assert_ne!(taken.id, None::<CommandId>);
}

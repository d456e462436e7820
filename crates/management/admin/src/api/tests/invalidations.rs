//! A purge request becomes one command, and the receipt has the level that it reached.
//!
//! Requests that could cover less than they seem to are refused.

use std::time::Duration;

use control::{Command, CommandId};
use follow::Purpose;
use model::limits::SCOPES_MAX;
use model::{Effect, Invalidation, Level, LogPosition, Scope, Tag};
use serde_json::{Value, json};

use crate::testing::{Answer, Caller, FakeBackend};
use manage::view::{Answer as View, Receipt};

const URI: &str = "/v1/invalidations";

async fn purge(backend: &std::sync::Arc<FakeBackend>, body: Value) -> Answer {
    Caller::of(backend).send("POST", URI, body).await
}

#[tokio::test]
async fn a_purge_becomes_one_command_of_one_distribution() {
    for (body, distribution, scopes) in [
        (json!({ "distribution": "shop", "paths": ["/a.css"] }), "shop", vec!["/a.css"]),
        (
            json!({ "distribution": "shop", "paths": ["/img/*", "/a?b"] }),
            "shop",
            vec!["/img/*", "/a?b"],
        ),
        (json!({ "distribution": "shop", "all": true }), "shop", vec!["/*"]),
        (json!({ "distribution": "shop", "paths": ["/*"] }), "shop", vec!["/*"]),
        (
            json!({ "distribution": "shop", "paths": ["/*.jpg"] }),
            "shop",
            vec!["/*.jpg", "/*.jpg?*"],
        ),
        (json!({ "hosts": ["HTTPS://Blog.Example/"] }), "blog", vec!["https://blog.example/*"]),
        (
            json!({ "paths": ["blog.example/my é@2x#top"] }),
            "blog",
            vec!["https://blog.example/my%20%C3%A9@2x", "https://blog.example/my%20%C3%A9%402x"],
        ),
        (json!({ "hosts": ["eu.shop.example"] }), "shop", vec!["https://eu.shop.example/*"]),
        (json!({ "paths": ["https://blog.example/a"] }), "blog", vec!["https://blog.example/a"]),
        (
            json!({ "paths": ["/b", "http://eu.shop.example:81/a/*"] }),
            "shop",
            vec!["/b", "https://eu.shop.example/a/*"],
        ),
        // A removed alias: its copies are still found by the distribution's name.
        (
            json!({ "distribution": "shop", "paths": ["https://old.example/a"] }),
            "shop",
            vec!["https://old.example/a"],
        ),
    ] {
        let backend = FakeBackend::new();
        let answer = purge(&backend, body.clone()).await;
        assert_eq!(answer.status, 200, "{body}: {}", answer.text);
        let scopes = scopes.into_iter().map(|scope| Scope::parse(scope).unwrap()).collect();
        let distribution = distribution.parse().unwrap();
        let effect = Effect::Hard;
        let expected = Command::Invalidate(Invalidation { distribution, scopes, effect });
        assert_eq!(backend.last().command, expected, "{body}");
    }
}

#[tokio::test]
async fn spellings_that_do_not_fit_are_committed_before_the_purge() {
    let backend = FakeBackend::new();
    let paths: Vec<_> = (0..SCOPES_MAX).map(|at| format!("/{at}@2x.png")).collect();
    let body = json!({ "distribution": "shop", "paths": paths, "idempotency_key": "k" });
    for _attempt in 0..2 {
        assert_eq!(purge(&backend, body.clone()).await.status, 200);
    }
    let taken = backend.taken.lock().clone();
    let [spellings, given, spellings_again, given_again] = &taken[..] else { panic!("{taken:?}") };
    assert_eq!((spellings.level, given.level), (Level::Committed, Level::Fenced));
    assert_eq!((spellings.id, given.id), (spellings_again.id, given_again.id));
    assert_ne!(spellings.id, given.id);
    let Command::Invalidate(entry) = &spellings.command else { panic!("{spellings:?}") };
    assert_eq!(entry.scopes.len(), SCOPES_MAX);
    assert_eq!(entry.scopes[0].to_string(), "/0%402x.png");
}

#[tokio::test]
async fn path_without_its_slash_is_not_purged_as_an_unknown_host() {
    let body = json!({ "distribution": "shop", "paths": ["/a", "jquery.ui/a.js"] });
    let answer = purge(&FakeBackend::new(), body).await;
    assert_eq!(answer.status, 404);
    let expect = "paths[1]: no site answers for the host jquery.ui: start a path with /";
    assert!(answer.text.contains(expect), "{}", answer.text);
}

#[tokio::test]
async fn the_receipt_says_who_has_it_and_how_to_ask_again() {
    let backend = FakeBackend::new();
    let answer = purge(&backend, json!({ "distribution": "shop", "paths": ["/a"] })).await;
    let id = "0000000000000000000000000000feed";
    let expected = json!({
        "id": id,
        "idempotency_key": id,
        "epoch": 0,
        "log_index": 5,
        "level": "fenced",
        "wanted": "fenced",
        "committed_ms": 4,
        "applied_p50_ms": 5,
        "applied_last_ms": 9,
        "fenced_ms": 12,
        "applied": [{ "node": "alpha", "ms": 9 }, { "node": "gamma", "ms": 5 }],
        "pending": [],
        "silent": [],
        "expired": ["beta"],
        "responses_cut": 2,
        "invalidation": {
            "distribution": "shop", "effect": "hard", "scopes": 1, "first_scope": "/a"
        },
    });
    assert_eq!(answer.json(), expected);
    let receipt: Receipt = serde_json::from_value(expected).unwrap();
    let again = json!({ "distribution": "shop", "paths": ["/a"], "idempotency_key": receipt.id });
    assert_eq!(purge(&backend, again).await.json()["log_index"], 5);
    assert_eq!(backend.last().id, Some(CommandId(0xfeed)));
}

#[tokio::test]
async fn a_receipt_tells_what_was_reached_from_what_was_wanted() {
    let backend = FakeBackend::new();
    *backend.reaches.lock() = Level::Committed;
    let body = json!({ "distribution": "shop", "paths": ["/a"], "wait": "applied" });
    let receipt = purge(&backend, body).await.json();
    assert_eq!((&receipt["level"], &receipt["wanted"]), (&json!("committed"), &json!("applied")));
}

#[tokio::test]
async fn level_patience_and_key_reach_the_backend() {
    let backend = FakeBackend::new();
    let plain = json!({ "distribution": "shop", "paths": ["/a"] });
    purge(&backend, plain.clone()).await;
    let taken = backend.last();
    let expected = (None, Level::Fenced, Duration::from_secs(30));
    assert_eq!((taken.id, taken.level, taken.patience), expected);
    let mut asked = plain;
    asked["wait"] = "committed".into();
    asked["timeout_ms"] = 120_000.into();
    asked["idempotency_key"] = "deploy-42".into();
    let first = purge(&backend, asked.clone()).await.json();
    let taken = backend.last();
    assert_eq!((taken.level, taken.patience), (Level::Committed, Duration::from_secs(120)));
    assert_eq!(first["idempotency_key"], "deploy-42");
    assert_eq!(purge(&backend, asked).await.json(), first);
}

#[tokio::test]
async fn a_purge_that_could_cover_less_than_it_seems_to_is_refused() {
    let several = "belongs to the site blog, not to shop: purge each";
    for (body, words) in [
        (json!({ "paths": ["https://a.shop.example/a", "https://blog.example/a"] }), several),
        (json!({ "distribution": "shop", "paths": ["https://blog.example/a"] }), several),
        (
            json!({ "distribution": "shop", "paths": ["/ok", "https://*.shop.example/a"] }),
            "\"https://*.shop.example/a\" has a * in its host",
        ),
        (
            json!({ "distribution": "shop", "paths": ["/ok", "a*"] }),
            "paths[1]: purge path \"a*\" is not valid: expected",
        ),
        (json!({ "distribution": "shop", "paths": ["/a"], "all": true }), "cannot be combined"),
        (json!({ "distribution": "shop", "tags": ["a"], "all": true }), "cannot be combined"),
        (json!({ "distribution": "shop", "tags": ["a", "b c"] }), "tags[1]: tag \"b c\" is not"),
        (json!({ "hosts": ["*.shop.example"] }), "\"https://*.shop.example/*\" has a *"),
        (json!({ "distribution": "shop" }), "a purge names 1 to 3000 paths, 0 were given"),
        (json!({ "distribution": "The Shop", "all": true }), "site name \"The Shop\""),
    ] {
        let backend = FakeBackend::new();
        purge(&backend, body).await.is_problem(400, "malformed", words);
        assert!(backend.is_untouched());
    }
}

#[tokio::test]
async fn the_distribution_is_named_unless_there_is_only_one() {
    let backend = FakeBackend::new();
    for body in [json!({ "tags": ["home"] }), json!({ "paths": ["/a"] }), json!({ "all": true })] {
        let refused = purge(&backend, body).await;
        refused.is_problem(400, "which-distribution", "distribution: expected blog or shop");
    }
    backend.remove("blog");
    assert_eq!(purge(&backend, json!({ "all": true })).await.status, 200);
    let Command::Invalidate(taken) = backend.last().command else { panic!("no purge") };
    assert_eq!(taken.distribution.as_str(), "shop");
    backend.remove("shop");
    let refused = purge(&backend, json!({ "all": true })).await;
    refused.is_problem(404, "no-such-distribution", "the mesh has no sites yet");
}

#[tokio::test]
async fn a_purge_names_as_many_paths_as_one_command_takes() {
    let backend = FakeBackend::new();
    let many = |count| json!({ "distribution": "shop", "paths": vec!["/a"; count] });
    assert_eq!(purge(&backend, many(SCOPES_MAX)).await.status, 200);
    let refused = purge(&backend, many(SCOPES_MAX + 1)).await;
    refused.is_problem(400, "malformed", "1 to 3000 paths, 3001 were given");
}

#[tokio::test]
async fn what_does_not_exist_is_not_purged() {
    let backend = FakeBackend::new();
    let unknown = purge(&backend, json!({ "distribution": "wiki", "all": true })).await;
    unknown.is_problem(404, "no-such-distribution", "no site is called wiki");
    for paths in
        [json!(["https://x.example/a"]), json!(["https://blog.example/", "https://x.example/a"])]
    {
        let unknown = purge(&backend, json!({ "paths": paths })).await;
        unknown.is_problem(404, "no-such-distribution", "no site answers for the host x.example");
    }
}

#[tokio::test]
async fn a_key_or_value_that_is_not_known_is_refused_by_name() {
    for (key, value, words) in [
        (
            "path",
            json!("/a"),
            "path: unknown field `path`, expected one of `distribution`, `paths`",
        ),
        (
            "wait",
            json!("everywhere"),
            "unknown variant `everywhere`, expected one of `committed`, `applied`, `fenced`",
        ),
        ("effect", json!("firm"), "effect: unknown variant `firm`, expected `hard` or `soft`"),
        ("timeout_ms", json!(-1), "timeout_ms: invalid value: integer `-1`, expected u64"),
        ("timeout_ms", json!(0), "timeout_ms: 0 given, expected 1 to 120000"),
        ("timeout_ms", json!(120_001), "timeout_ms: 120001 given, expected 1 to 120000"),
        ("idempotency_key", json!(""), "idempotency_key \"\" is not valid: expected 1 to 64"),
        ("idempotency_key", json!("x".repeat(65)), "expected 1 to 64 characters"),
        ("paths", json!("/a"), "paths: invalid type: string \"/a\", expected a sequence"),
    ] {
        let backend = FakeBackend::new();
        let mut body = json!({ "distribution": "shop", "paths": ["/a"] });
        body[key] = value;
        purge(&backend, body).await.is_problem(400, "malformed", words);
        assert!(backend.is_untouched());
    }
}

#[tokio::test]
async fn tags_and_hosts_and_a_soft_effect_become_part_of_the_command() {
    let backend = FakeBackend::new();
    let body = json!({
        "paths": ["/a"], "tags": ["product-42"], "hosts": ["blog.example"], "effect": "soft"
    });
    let answer = purge(&backend, body).await;
    assert_eq!(answer.json()["invalidation"]["effect"], "soft", "{}", answer.text);
    let Command::Invalidate(taken) = backend.last().command else { panic!("another command") };
    let tag = Scope::Tag(Tag::parse("product-42").unwrap());
    let host = Scope::parse("https://blog.example/*").unwrap();
    assert_eq!(taken.scopes, [Scope::parse("/a").unwrap(), tag, host]);
    assert_eq!((taken.effect, taken.distribution.as_str()), (Effect::Soft, "blog"));
}

#[tokio::test]
async fn a_purge_of_what_is_never_fenced_waits_for_applied() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    let mut wiki = crate::testing::distribution("wiki", "wiki.example");
    wiki["purging"] = json!({ "when_fenced": "stale-ok" });
    assert_eq!(caller.send("PUT", "/v1/distributions/wiki", wiki).await.status, 201);
    purge(&backend, json!({ "distribution": "wiki", "all": true })).await;
    assert_eq!(backend.last().level, Level::Applied);
    purge(&backend, json!({ "distribution": "wiki", "all": true, "wait": "committed" })).await;
    assert_eq!(backend.last().level, Level::Committed);
}

#[tokio::test]
async fn a_plan_counts_what_would_go_and_nothing_happens() {
    let backend = FakeBackend::new();
    let body = json!({ "distribution": "shop", "paths": ["/img/*", "/b"], "plan": true });
    let answer = purge(&backend, body).await;
    let expected = json!({
        "invalidation": {
            "distribution": "shop", "effect": "hard", "scopes": 2, "first_scope": "/img/*"
        },
        "level_max": "fenced",
        "copies": 3,
        "bytes": 4096,
        "nodes": [{ "node": "alpha", "copies": 3, "bytes": 4096 }],
        "unreachable": ["beta"],
    });
    assert_eq!(answer.json(), expected);
    let read: View = serde_json::from_str(&answer.text).unwrap();
    assert!(matches!(read, View::Plan(plan) if plan.copies == 3));
    assert!(backend.is_untouched());
    assert_eq!(backend.searched.lock().len(), 1);
    let unknown = json!({ "distribution": "wiki", "all": true, "plan": true });
    purge(&backend, unknown).await.is_problem(404, "no-such-distribution", "wiki");
    assert_eq!(backend.searched.lock().len(), 1);
}

#[tokio::test]
async fn a_purge_says_what_it_removed_if_it_is_asked_to() {
    let backend = FakeBackend::new();
    let plain = json!({ "distribution": "shop", "paths": ["/a"] });
    assert_eq!(purge(&backend, plain).await.json().get("removed"), None);
    assert!(backend.searched.lock().is_empty());
    let counted = json!({ "distribution": "shop", "paths": ["/a"], "count": true });
    let expected = json!({
        "copies": 3,
        "bytes": 4096,
        "nodes": [{ "node": "alpha", "copies": 3, "bytes": 4096 }],
        "unfinished": ["beta"],
    });
    assert_eq!(purge(&backend, counted).await.json()["removed"], expected);
    let searched = backend.searched.lock();
    assert_eq!(searched[0].1, Purpose::Count(LogPosition::new(0, 6)));
}

#[tokio::test]
async fn a_list_says_how_far_each_purge_has_come_as_far_as_the_leader_can_be_asked() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    for path in ["/a", "/b", "/c"] {
        purge(&backend, json!({ "distribution": "shop", "paths": [path] })).await;
    }
    let listed = async |of: &str| {
        let all = caller.get(URI).await.json()["invalidations"].clone();
        all.as_array().unwrap().iter().map(|one| one[of].clone()).collect::<Vec<_>>()
    };
    assert_eq!(listed("level").await, ["fenced"; 3]);
    assert_eq!(backend.asked.lock().len(), 1, "earlier purges have come as far");
    *backend.reaches.lock() = Level::Committed;
    assert_eq!(listed("level").await, ["committed"; 3]);
    assert_eq!(listed("missing").await, [json!(["beta"]), json!(["beta"]), json!(["beta"])]);
    *backend.is_alone.lock() = true;
    assert_eq!(listed("level").await, [json!(null), json!(null), json!(null)]);
}

#[tokio::test]
async fn the_last_purges_are_listed_newest_first() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    assert_eq!(caller.get(URI).await.json(), json!({ "invalidations": [], "truncated": false }));
    for path in ["/a", "/b", "/c"] {
        purge(&backend, json!({ "distribution": "shop", "paths": [path], "effect": "soft" })).await;
    }
    let two = caller.get("/v1/invalidations?limit=2").await.json();
    let newest = json!({
        "id": "0000000000000000000000000000feef",
        "epoch": 0,
        "log_index": 7,
        "level": "fenced",
        "missing": [],
        "distribution": "shop",
        "effect": "soft",
        "scopes": 1,
        "first_scope": "/c",
        "sent_at_ms": 1_798_028_650_000_u64,
    });
    assert_eq!(two["invalidations"][0], newest);
    assert_eq!(two["invalidations"][1]["first_scope"], "/b");
    assert_eq!(two["invalidations"].as_array().unwrap().len(), 2);
    assert_eq!(two["truncated"], true);
    assert_eq!(caller.get("/v1/invalidations?limit=3").await.json()["truncated"], false);
    for limit in ["0", "1001"] {
        let refused = caller.get(&format!("/v1/invalidations?limit={limit}")).await;
        refused.is_problem(400, "malformed", "expected 1 to 1000");
    }
}

#[tokio::test]
async fn a_receipt_can_be_had_afterwards_by_id_or_key() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    let body = json!({ "distribution": "shop", "paths": ["/a"], "idempotency_key": "deploy-42" });
    let first: Receipt = serde_json::from_str(&purge(&backend, body).await.text).unwrap();
    for name in [first.id.as_str(), "deploy-42"] {
        let now = caller.get(&format!("/v1/invalidations/{name}")).await;
        let now: Receipt = serde_json::from_str(&now.text).expect(&now.text);
        assert_eq!((&now.id, now.log_index), (&first.id, first.log_index));
        assert_eq!((now.level, now.wanted), (Level::Fenced, Level::Fenced));
        let [then, now] = [&first, &now].map(|it| it.invalidation.as_ref().unwrap());
        assert_eq!((&now.first_scope, then.sent_at_ms), (&then.first_scope, None));
        assert_eq!(now.sent_at_ms, Some(1_798_028_650_000));
    }
    *backend.reaches.lock() = Level::Committed;
    let waited = caller.get("/v1/invalidations/deploy-42?wait=applied&timeout_ms=50").await.json();
    assert_eq!(waited["wanted"], "applied");
    assert_eq!(waited["level"], "committed");
    let asked = backend.asked.lock().clone();
    let millis: Vec<_> = asked.iter().map(|(_, level, time)| (*level, time.as_millis())).collect();
    let now = (Level::Committed, 10_000);
    assert_eq!(millis, [now, now, (Level::Applied, 50)]);
}

#[tokio::test]
async fn what_the_leader_cannot_be_asked_is_not_answered_in_its_place() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    let body = json!({ "distribution": "shop", "paths": ["/a"], "idempotency_key": "deploy-42" });
    purge(&backend, body).await;
    *backend.is_alone.lock() = true;
    let answer = caller.get("/v1/invalidations/deploy-42?timeout_ms=20").await;
    answer.is_problem(
        503,
        "no-leader",
        "in the log at 0:5, but the leader did not answer within 20",
    );
    assert_eq!(answer.field("retry-after"), "1");
    let unknown = caller.get("/v1/invalidations/deploy-43").await;
    unknown.is_problem(404, "no-such-invalidation", "it was never committed, has not arrived here");
}

#[tokio::test]
async fn a_purge_that_the_log_refused_is_told_so_afterwards() {
    let backend = FakeBackend::new();
    let body = json!({ "distribution": "wiki", "all": true, "idempotency_key": "deploy-42" });
    assert_eq!(purge(&backend, body).await.status, 404);
    let later = Caller::of(&backend).get("/v1/invalidations/deploy-42").await;
    later.is_problem(404, "no-such-distribution", "no site is called wiki");
}

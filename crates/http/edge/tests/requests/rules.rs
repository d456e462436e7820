//! Rules and the origin's budget, as far as they depend on time, the cache or a failure.

use lab::{Ask, Lab, Reply};
use serde_json::{Value, json};

const FRESH: &str = "cache-control:max-age=600";

fn with_rules(rules: Value) -> Lab {
    let lab = Lab::with_keys(json!({ "rules": rules }), json!({}));
    for target in ["/a", "/b", "/c"] {
        lab.origin.on(target, Reply::new(FRESH, target));
    }
    lab
}

fn statuses<const N: usize>(lab: &Lab, targets: [&str; N]) -> [u16; N] {
    targets.map(|target| lab.get("e1", target).status())
}

#[test]
fn one_edge_is_exact_and_says_when_to_come_back() {
    let lab = with_rules(json!([{ "rate_limit": { "requests": 2, "per": "1m" } }]));
    assert_eq!(statuses(&lab, ["/a"]), [200]);
    lab.wait(20);
    assert_eq!(statuses(&lab, ["/a", "/a"]), [200, 429]);
    assert_eq!(lab.get("e1", "/a").header("retry-after"), "40");
    assert_eq!(lab.ask("e1", Ask::get("/a").from([10, 9, 8, 7])).status(), 200);
    lab.wait(39);
    assert_eq!(statuses(&lab, ["/a"]), [429]);
    lab.wait(1);
    assert_eq!(statuses(&lab, ["/a", "/a"]), [200, 429]);
}

#[test]
fn edge_that_the_owner_takes_for_dead_refuses_the_client_too() {
    let lab = Lab::of(&["e1 eu edge", "e2 eu edge", "s1 eu shield"]);
    let rule = json!({ "rate_limit": { "requests": 2, "per": "1m" } });
    lab.configure(|shop| shop.rules.edit(|it| it.push(serde_json::from_value(rule).unwrap())));
    lab.origin.on("/a", Reply::new(FRESH, "a"));
    lab.bury("e2");
    assert_eq!(statuses(&lab, ["/a", "/a"]), [200, 200]);
    // First the edge reports, then the owner refuses.
    for _ in 0..2 {
        lab.wait(1);
        lab.run();
    }
    assert_eq!(lab.get("e2", "/a").status(), 429);
}

#[test]
fn limit_counts_only_misses_or_only_some_statuses() {
    let limit = json!({ "requests": 2, "per": "1m", "only_misses": true });
    let lab = with_rules(json!([{ "rate_limit": limit }]));
    assert_eq!(
        statuses(&lab, ["/a", "/a", "/a", "/b", "/c", "/a"]),
        [200, 200, 200, 200, 429, 200]
    );
    let lab =
        with_rules(json!([{ "rate_limit": { "requests": 2, "per": "1m", "statuses": [401] } }]));
    lab.origin.on("/b", Reply::status(401, "", ""));
    assert_eq!(
        statuses(&lab, ["/a", "/a", "/b", "/a", "/b", "/a"]),
        [200, 200, 401, 200, 401, 429]
    );
}

#[test]
fn counted_rules_have_no_effect() {
    let lab = with_rules(json!([
        { "mode": "count", "block": true },
        { "mode": "count", "redirect": { "to": "/b" } },
        { "mode": "count", "rewrite": "/b" },
        { "mode": "count", "rate_limit": { "requests": 1, "per": "1m" } },
        { "mode": "count", "challenge": true },
        { "mode": "count", "bypass_cache": true },
        { "mode": "count", "forward_auth": { "url": "http://sso.example/auth" } },
        { "mode": "count", "response_headers": { "set": { "x-a": "1" } } },
    ]));
    for _ in 0..3 {
        let viewer = lab.get("e1", "/a");
        assert_eq!((viewer.answer(), viewer.header("x-a")), ((200, "/a".into()), "".into()));
    }
    assert_eq!(lab.origin.count(), 1);
}

#[test]
fn authenticated_response_is_stored_only_if_shared_and_then_by_identity() {
    for (shared, fetches) in [(false, 3), (true, 2)] {
        let url = "http://sso.example/auth";
        let auth = json!({ "url": url, "copy_headers": ["X-User"], "shared": shared });
        let lab = with_rules(json!([{ "forward_auth": auth }]));
        lab.origin.by("/auth", |seen| match seen.headers.get("cookie") {
            Some(user) if user == "broken" => Reply::status(500, "", ""),
            Some(user) => Reply::new(&format!("x-user:{}", user.to_str().unwrap()), ""),
            None => Reply::status(401, "", "who are you?"),
        });
        lab.origin.by("/a", |seen| Reply::new(FRESH, seen.headers["x-user"].to_str().unwrap()));
        let ask = |headers: &str| lab.ask("e1", Ask::get("/a").with(headers)).answer();
        for user in ["ann", "bob", "ann"] {
            assert_eq!(ask(&format!("cookie:{user}|x-user:root")), (200, user.into()));
        }
        assert_eq!(ask("x-user:ann"), (401, "who are you?".into()));
        assert_eq!(ask("cookie:broken").0, 503);
        assert_eq!(lab.origin.seen().iter().filter(|it| it.target == "/a").count(), fetches);
    }
}

#[test]
fn server_for_authentication_is_asked_about_a_rewritten_path_too() {
    let auth = json!({ "forward_auth": { "url": "http://sso.example/auth" } });
    let lab = with_rules(json!([auth, { "when": { "path": "/en/*" }, "rewrite": "/$1" }]));
    lab.origin.by("/auth", |seen| match seen.headers["x-forwarded-uri"] == "/a" {
        true => Reply::status(403, "", ""),
        false => Reply::new("", ""),
    });
    assert_eq!(statuses(&lab, ["/a", "/en/a", "/en/b"]), [403, 403, 200]);
    lab.origin.by("/auth", |seen| {
        let uri = seen.headers["x-forwarded-uri"].to_str().unwrap();
        match (uri, seen.headers["cookie"].to_str().unwrap()) {
            ("/en/b", "a=1; session=old") => Reply::new("set-cookie:session=new; Secure", ""),
            ("/b", "a=1; session=new") => Reply::new("", ""),
            _ => Reply::status(401, "", ""),
        }
    });
    let renewed = lab.ask("e1", Ask::get("/en/b").with("cookie:a=1; session=old"));
    assert_eq!(
        (renewed.status(), renewed.header("set-cookie")),
        (200, "session=new; Secure".into())
    );
}

#[test]
fn removed_header_is_removed_with_underscores_too() {
    let lab = with_rules(json!([{ "request_headers": { "remove": ["Remote-User"] } }]));
    lab.ask("e1", Ask::get("/a").with("remote_user:admin|x_other:1")).body();
    let seen = &lab.origin.seen()[0].headers;
    assert!(!seen.contains_key("remote_user") && seen.contains_key("x_other"));
}

#[test]
fn beyond_the_budget_hits_and_stale_copies_are_served_and_known_viewers_wait() {
    let lab = Lab::alone();
    lab.configure(|shop| {
        let rules = json!([{ "when": { "header": { "x-friend": "*" } }, "allow": true }]);
        shop.rules = serde_json::from_value(rules).unwrap();
        shop.origin_budget = serde_json::from_value(json!({ "requests_per_second": 2 })).unwrap();
    });
    lab.origin.on("/old", Reply::new("cache-control:max-age=1,stale-if-error=600", "old"));
    for target in ["/a", "/b", "/c", "/d"] {
        lab.origin.on(target, Reply::new(FRESH, target));
    }
    lab.get("n1", "/old");
    lab.wait(10);
    let seen = ["/a", "/b", "/c", "/a", "/old"].map(|target| lab.get("n1", target).status());
    assert_eq!((seen, lab.origin.count()), ([200, 200, 429, 200, 200], 3));
    let page = lab.ask("n1", Ask::get("/c").with("accept:text/html"));
    assert!(page.status() == 429 && page.body().contains("data-token"), "{}", page.body());
    assert_eq!(page.header("cache-control"), "no-store");
    let friend = lab.ask("n1", Ask::get("/c").with("x-friend:1"));
    assert!(friend.waits());
    lab.wait(1);
    lab.run();
    assert_eq!(friend.answer(), (200, "/c".into()));
    lab.wait(2);
    assert_eq!(lab.get("n1", "/d").status(), 200);
}

//! Rules that answer, or that look at the response.

use http::Method;
use lab::{Ask, Lab, Reply};
use ports::OriginError;
use serde_json::{Value, json};

const FRESH: &str = "cache-control:max-age=600";
const FOREVER: &str = "max-age=31536000, immutable";

fn site(keys: Value, behavior: Value) -> Lab {
    let lab = Lab::with_keys(keys, behavior);
    lab.origin.otherwise(|seen| match seen.target.as_str() {
        target if target.contains("missing") => Reply::status(404, "", "none"),
        target if target.contains("down") => {
            Reply::failure(OriginError::Unreachable(String::new()))
        }
        target => Reply::new(FRESH, target),
    });
    lab
}

fn with_rules(rules: Value) -> Lab {
    site(json!({ "rules": rules }), json!({}))
}

#[test]
fn cache_control_reaches_an_error_only_by_its_status_or_to_forbid_caching() {
    let pages = json!([{ "error_code": 404, "response_page_path": "/app", "response_code": 200 }]);
    for (when, value, expected) in [
        (json!({}), FOREVER, [true, false, false]),
        (json!({ "status": "2xx" }), FOREVER, [true, false, false]),
        (json!({ "status": 404 }), FOREVER, [false, true, false]),
        (json!({}), "no-cache", [true, true, true]),
    ] {
        for pages in [&json!([]), &pages] {
            let rule =
                json!({ "when": when, "response_headers": { "set": { "Cache-Control": value } } });
            let lab = site(json!({ "rules": [rule], "custom_error_responses": pages }), json!({}));
            let has_it = |target| lab.get("e1", target).header("cache-control") == value;
            assert_eq!(["/a", "/missing", "/down"].map(has_it), expected, "{when} {pages}");
        }
    }
}

#[test]
fn response_is_replaced_only_if_it_meets_the_conditions() {
    let lab = with_rules(json!([
        { "when": { "path": "/private/*" }, "block": true },
        { "when": { "status": 403 }, "respond": { "status": 200 } },
        { "when": { "path": "/old/*", "status": 404 }, "redirect": { "to": "/new/$1" } },
        { "when": { "status": 404, "not": { "path": "/api/*" } }, "respond": { "status": 404, "page": "/sorry" } },
        { "when": { "status": "5xx" }, "respond": { "status": 503, "body": "{}", "content_type": "application/json" } },
    ]));
    assert_eq!(lab.get("e1", "/old/a").answer(), (200, "/old/a".into()));
    assert_eq!(lab.get("e1", "/old/missing").header("location"), "/new/missing");
    assert_eq!(lab.get("e1", "/missing").answer(), (404, "/sorry".into()));
    assert_eq!(lab.get("e1", "/missing").header("cache-control"), "no-store");
    assert_eq!(lab.get("e1", "/api/missing").answer(), (404, "none".into()));
    assert_eq!(lab.get("e1", "/private/a").status(), 403);
    let down = lab.get("e1", "/down");
    assert_eq!(
        (down.answer(), down.header("content-type")),
        ((503, "{}".into()), "application/json".into())
    );
    assert_eq!(lab.accounts("e1").last().unwrap().fault, None);
}

#[test]
fn pattern_with_a_final_slash_matches_only_directories() {
    let lab =
        with_rules(json!([{ "when": { "path": "/uploads/*/" }, "respond": { "status": 410 } }]));
    let statuses =
        ["/uploads/1/", "/Uploads//1%2F", "/uploads/1/a.png"].map(|it| lab.get("e1", it).status());
    assert_eq!(statuses, [410, 410, 200]);
}

#[test]
fn fragments_can_be_kept_from_viewers() {
    let rules = json!([{ "when": { "path": "/_part", "esi_fragment": false }, "block": true }]);
    let lab = site(json!({ "rules": rules }), json!({ "esi": true }));
    lab.origin
        .on("/", Reply::new("surrogate-control:content=\"ESI/1.0\"", "<esi:include src=/_part />"));
    assert_eq!(lab.get("e1", "/").body(), "/_part");
    assert_eq!(lab.get("e1", "/_part").status(), 403);
}

#[test]
fn https_comes_before_a_rules_redirect_unless_that_names_the_scheme() {
    for (when, expected) in
        [(json!({}), "https://shop.example"), (json!({ "scheme": "http" }), "http://www.")]
    {
        let rules = json!([{ "when": when, "redirect": { "host": "www.shop.example" } }]);
        let lab = site(
            json!({ "rules": rules }),
            json!({ "viewer_protocol_policy": "redirect-to-https" }),
        );
        assert!(lab.get("e1", "/a").header("location").starts_with(expected));
    }
}

#[test]
fn allowed_preflight_is_answered_after_blocks_and_before_other_guards() {
    let rules = json!([
        { "rate_limit": { "requests": 4, "per": "1m" } },
        { "jwt": { "algorithm": "HS256", "secret": "0123456789abcdef0123456789abcdef" } },
        { "when": { "path": "/blocked" }, "block": true },
    ]);
    let cors =
        json!({ "allow_origins": ["https://app.example"], "allow_headers": ["Authorization"] });
    let lab =
        site(json!({ "rules": rules }), json!({ "response_headers_policy": { "cors": cors } }));
    let preflight = |target, origin: &str, method: &str, header: &str| {
        let lines = format!(
            "origin:https://{origin}|access-control-request-method:{method}|access-control-request-headers:{header}"
        );
        lab.ask("e1", Ask::with_method(Method::OPTIONS, target).with(&lines))
    };
    for _ in 0..5 {
        let viewer = preflight("/a", "app.example", "GET", "authorization");
        assert_eq!(viewer.status(), 204);
        assert_eq!(viewer.header("access-control-allow-origin"), "https://app.example");
    }
    assert_eq!(preflight("/blocked", "app.example", "GET", "authorization").status(), 403);
    assert_eq!(preflight("/a", "other.example", "GET", "authorization").status(), 401);
    assert_eq!(preflight("/a", "app.example", "PUT", "authorization").status(), 401);
    assert_eq!(preflight("/a", "app.example", "GET", "authorization, x-other").status(), 401);
    assert_eq!(lab.origin.count(), 0);
}

#[test]
fn rules_503_has_retry_after_unless_another_rule_sets_one() {
    let later = json!({ "set": { "Retry-After": "3600" } });
    let rules = json!([
        { "when": { "path": "/later", "status": 503 }, "response_headers": later },
        { "respond": { "status": 503 } },
    ]);
    let lab = site(json!({ "rules": rules }), json!({}));
    assert_eq!(["/", "/later"].map(|it| lab.get("e1", it).header("retry-after")), ["120", "3600"]);
}

#[test]
fn body_is_sent_at_the_limit_until_a_purge_stops_it() {
    let limit = json!({ "bytes_per_second": 2_000, "after_bytes": 1_000 });
    let keys =
        json!({ "rules": [{ "bandwidth_limit": limit }], "purging": { "stop_in_flight": true } });
    let lab = site(keys, json!({}));
    lab.origin.on("/film", Reply::new(FRESH, &"x".repeat(9_000)));
    let second = || {
        lab.wait(1);
        lab.run();
    };
    for is_purged in [false, true] {
        let viewer = lab.get("e1", "/film");
        // In the lab, the first 200 ms pass at once.
        assert_eq!(viewer.bytes_so_far(), 1_600);
        second();
        assert!((1_800..=3_200).contains(&viewer.bytes_so_far()), "{}", viewer.bytes_so_far());
        if is_purged {
            let sent = viewer.bytes_so_far();
            lab.ask("e1", Ask::with_method(Method::POST, "/film"));
            lab.commit_changes("e1");
            second();
            assert!(viewer.is_broken() && viewer.bytes_so_far() == sent);
        } else {
            (0..40).take_while(|_| viewer.end().is_none()).for_each(|_| second());
            assert_eq!(viewer.body().len(), 9_000);
        }
    }
}

//! ESI: pages are assembled at the edge, from fragments that are ordinary requests.

use control::rollouts::Step;
use control::{Change, Command};
use futures_util::FutureExt;
use http::Method;
use lab::{Ask, Gate, Lab, Reply};
use model::limits::esi::{DEPTH_MAX, FRAGMENT_TIMEOUT, INCLUDES_MAX, PAGE_BYTES_MAX};
use model::rollout::{Plan, RolloutId, Stage};
use serde_json::json;

const FRESH: &str = "cache-control:max-age=600";
const TEMPLATE: &str = "cache-control:max-age=600|surrogate-control:content=\"ESI/1.0\"|\
    content-type:text/html|etag:\"1\"|cdn-cache-control:max-age=600";

fn include(src: &str) -> String {
    format!("<esi:include src=\"{src}\"/>")
}

/// A mesh with ESI, whose `/page` has `markup`. `/a` and `/b` are cacheable.
fn with_page(markup: &str) -> Lab {
    let lab = Lab::with_keys(json!({}), json!({ "esi": true }));
    lab.origin.on("/page", Reply::new(TEMPLATE, markup));
    lab.origin.on("/a", Reply::new(FRESH, "A"));
    lab.origin.on("/b", Reply::new(FRESH, "B"));
    lab
}

/// The page, if it is complete.
fn page(lab: &Lab) -> Option<String> {
    let viewer = lab.get("e1", "/page");
    assert!(viewer.end().is_some(), "it has ended");
    (viewer.status() == 200 && !viewer.is_broken()).then(|| viewer.body())
}

#[test]
fn esi_is_off_by_default_and_needs_the_origins_word() {
    let lab = Lab::three_tiers();
    lab.origin.on("/page", Reply::new(TEMPLATE, &include("/a")));
    assert_eq!(page(&lab), Some(include("/a")));
    assert!(!lab.origin.seen()[0].headers.contains_key("surrogate-capability"));
    let lab = with_page("");
    lab.origin.on("/page", Reply::new("shoal-esi:1|content-type:text/html", &include("/a")));
    assert_eq!(page(&lab), Some(include("/a")));
    assert_eq!(lab.origin.seen()[0].headers["surrogate-capability"], "shoal=\"ESI/1.0\"");
}

#[test]
fn listed_types_need_no_announcement() {
    let lab = Lab::with_keys(json!({}), json!({ "esi": true, "esi_content_types": ["text/*"] }));
    let markup = include("http://shop.example/a");
    lab.origin.on("/page", Reply::new("content-type:text/html", &markup));
    lab.origin.on("/a", Reply::new(FRESH, "A"));
    assert_eq!(lab.ask("e1", Ask::get("/page").over_tls()).body(), "A");
    assert_eq!(lab.origin.seen()[1].headers["x-forwarded-proto"], "https");
}

#[test]
fn page_has_no_validators_or_ranges_and_each_part_is_fetched_once() {
    let lab = with_page(&format!("<{}|{}>", include("/a"), include("b")));
    for headers in ["", "", "if-none-match:\"1\"", "range:bytes=0-1"] {
        let viewer = lab.ask("e1", Ask::get("/page").with(headers));
        assert_eq!(viewer.answer(), (200, "<A|B>".into()), "{headers}");
        assert_eq!(viewer.header("cache-control"), "private, no-cache");
        for name in
            ["etag", "surrogate-control", "cdn-cache-control", "shoal-esi", "content-length"]
        {
            assert_eq!(viewer.header(name), "", "{name}");
        }
    }
    let head = lab.ask("e1", Ask::head("/page"));
    assert_eq!((head.answer(), head.header("content-length")), ((200, "".into()), "".into()));
    assert_eq!(lab.origin.count(), 3);
}

#[test]
fn private_fragment_is_made_for_each_viewer() {
    let lab = with_page(&include("/me"));
    lab.origin.by("/me", |seen| {
        Reply::new("cache-control:private|set-cookie:a=b", seen.headers["cookie"].to_str().unwrap())
    });
    for user in ["user=ann", "user=bob", "user=ann"] {
        let viewer = lab.ask("e1", Ask::get("/page").with(&format!("cookie:{user}")));
        assert_eq!([viewer.body(), viewer.header("set-cookie")], [user, ""]);
    }
}

#[test]
fn templates_from_the_pass_path_and_error_pages_are_assembled_too() {
    let custom =
        json!([{ "error_code": 404, "response_page_path": "/page", "response_code": 404 }]);
    let behavior = json!({ "esi": true, "bypass": { "cookies": ["login"] } });
    let lab = Lab::with_keys(json!({ "custom_error_responses": custom }), behavior);
    lab.origin.on("/page", Reply::new(TEMPLATE, &include("/a")));
    lab.origin.on("/a", Reply::new(FRESH, "A"));
    lab.origin.on("/none", Reply::status(404, "", ""));
    assert_eq!(lab.ask("e1", Ask::get("/page").with("cookie:login=1")).body(), "A");
    assert_eq!(lab.ask("e1", Ask::with_method(Method::POST, "/page")).body(), "A");
    assert_eq!(lab.get("e1", "/none").answer(), (404, "A".into()));
}

#[test]
fn fragments_are_fetched_in_parallel_and_sent_in_order() {
    let lab = with_page(&format!("<{}|{}>", include("/a"), include("/b")));
    let [first, second] = [Gate::default(), Gate::default()];
    lab.origin.on("/a", Reply::new(FRESH, "A").held_at(&first));
    lab.origin.on("/b", Reply::new(FRESH, "B").held_at(&second));
    let viewer = lab.get("e1", "/page");
    assert_eq!((viewer.so_far(), lab.origin.count()), ("<".into(), 3));
    first.open();
    lab.run();
    assert_eq!(viewer.so_far(), "<A|");
    second.open();
    lab.run();
    assert_eq!(viewer.body(), "<A|B>");
}

#[test]
fn purge_of_a_fragment_holds_for_its_page() {
    let lab = with_page(&include("/a"));
    assert_eq!(page(&lab).unwrap(), "A");
    lab.origin.on("/a", Reply::new(FRESH, "new"));
    lab.purge("/a");
    assert_eq!((page(&lab).unwrap(), lab.origin.count()), ("new".into(), 3));
}

#[test]
fn purge_stops_a_page_that_has_read_a_part_and_not_sent_it() {
    for purged in ["/b", "/page"] {
        let lab = with_page(&format!("<{}|{}>", include("/a"), include("/b")));
        let gate = Gate::default();
        lab.origin.on("/a", Reply::new(FRESH, "A").held_at(&gate));
        let viewer = lab.get("e1", "/page");
        lab.purge(purged);
        gate.open();
        lab.run();
        assert!(viewer.is_broken(), "{purged}");
        assert_eq!(viewer.so_far(), "<", "{purged}");
    }
}

#[test]
fn failed_fragment_gives_way_to_alt_or_nothing_and_never_shows_its_error() {
    for (attributes, expect) in [
        ("alt='/a'", Some("<A>")),
        ("alt='/bad' onerror='continue'", Some("<>")),
        ("alt='/bad'", None),
        ("", None),
    ] {
        let lab = with_page(&format!("<<esi:include src='/bad' {attributes}/>>"));
        lab.origin.on("/bad", Reply::status(500, "", "stack trace"));
        assert_eq!(page(&lab).as_deref(), expect, "{attributes}");
        assert!(lab.accounts("e1").iter().any(|it| it.detail == Some("esi-fragment")));
    }
}

#[test]
fn fragment_passes_the_access_checks_of_its_own_behavior() {
    let closed = json!({ "path_pattern": "/a", "target_origin_id": "main", "viewer_protocol_policy": "https-only" });
    let lab = Lab::with_keys(json!({ "cache_behaviors": [closed] }), json!({ "esi": true }));
    lab.origin.on("/page", Reply::new(TEMPLATE, &include("/a")));
    lab.origin.on("/a", Reply::new(FRESH, "A"));
    assert_eq!(lab.ask("e1", Ask::get("/page").over_tls()).body(), "A");
    assert_eq!(page(&lab), None);
}

#[test]
fn include_of_another_site_is_not_requested() {
    let lab = with_page(&include("http://other.example/a"));
    let viewer = lab.get("e1", "/page");
    let expect = "502 ESI: an include does not name a URL of this site\n";
    assert_eq!((viewer.answer(), lab.origin.count()), ((502, expect.into()), 1));
}

#[test]
fn cycles_end() {
    let lab = with_page("p<esi:include src='/a'/>");
    lab.origin.on("/a", Reply::new(TEMPLATE, "a<esi:include src='/page' onerror='continue'/>"));
    assert_eq!(page(&lab).unwrap(), "pa");
}

#[test]
fn depth_count_and_size_are_limited() {
    for (depth, expect) in [(DEPTH_MAX, Some("A")), (DEPTH_MAX + 1, None)] {
        let lab = with_page(&include("/1"));
        for level in 1..=depth {
            let next =
                if level == depth { "A".into() } else { include(&format!("/{}", level + 1)) };
            lab.origin.on(&format!("/{level}"), Reply::new(TEMPLATE, &next));
        }
        assert_eq!(page(&lab).as_deref(), expect);
    }
    for (more, fits) in [(0, true), (1, false)] {
        assert_eq!(page(&with_page(&include("/a").repeat(INCLUDES_MAX + more))).is_some(), fits);
        let lab = with_page(&include("/b").repeat(INCLUDES_MAX / 4 + more));
        lab.origin.on("/b", Reply::new(TEMPLATE, &include("/a").repeat(3)));
        assert_eq!(page(&lab).is_some(), fits, "nested");
        let markup = format!("{:1024}", include("/a").repeat(32));
        let lab = with_page(&markup);
        lab.origin.on("/a", Reply::new(FRESH, &"a".repeat((PAGE_BYTES_MAX - 1024) / 32 + more)));
        assert_eq!(page(&lab).is_some(), fits, "size");
    }
}

#[test]
fn slow_fragment_times_out() {
    let lab = with_page("<<esi:include src='/a' onerror='continue'/>>");
    lab.origin.on("/a", Reply::new(FRESH, "never ").then_wait(&Gate::default()).then("ends"));
    let viewer = lab.get("e1", "/page");
    lab.wait(FRAGMENT_TIMEOUT.as_secs());
    lab.run();
    assert_eq!(viewer.body(), "<>");
}

#[test]
fn page_is_compressed_after_it_is_assembled() {
    let lab = Lab::with_keys(json!({}), json!({ "esi": true, "compress": true }));
    let text = "text ".repeat(300);
    lab.origin.on("/page", Reply::new(TEMPLATE, &format!("{text}{}", include("/a"))));
    lab.origin.on("/a", Reply::new("cache-control:max-age=60|content-type:text/html", &text));
    for _ in 0..2 {
        let viewer = lab.ask("e1", Ask::get("/page").with("accept-encoding:gzip"));
        assert_eq!(viewer.body(), text.repeat(2).to_uppercase());
        assert_eq!(
            [viewer.header("content-encoding"), viewer.header("vary")],
            ["gzip", "Accept-Encoding"]
        );
    }
    assert_eq!(lab.origin.seen()[0].headers["accept-encoding"], "identity");
}

#[test]
fn compressed_template_is_an_error_and_not_sent_with_its_markup() {
    let lab = with_page("");
    lab.origin.on("/page", Reply::new(&format!("{TEMPLATE}|content-encoding:gzip"), "x"));
    assert_eq!(lab.get("e1", "/page").status(), 502);
}

#[test]
fn fragments_get_the_version_of_their_page() {
    let lab = with_page(&include("/a"));
    lab.origin.on("/v2/page", Reply::new(TEMPLATE, &format!("new {}", include("/a"))));
    lab.origin.on("/v2/a", Reply::new(FRESH, "A2"));
    let state = lab.world("e1").ledger.state().clone();
    let mut candidate = state.distributions().next().unwrap().as_ref().clone();
    candidate.origins[0].origin_path = Some(model::origin::OriginPath::parse("/v2").unwrap());
    let (stages, tolerated) = (vec![Stage::Header], [].into());
    let plan = Plan { stages, stage_seconds: 1, requests_min: 1, tolerated, is_manual: true };
    lab.log(Command::Rollout(Step::Start { changes: vec![Change::put(candidate)], plan }));
    lab.catch_up_all();
    let secret = format!("shoal-rollout:{}", state.rollout_secret(RolloutId(1)));
    for _ in 0..2 {
        assert_eq!(page(&lab), Some("A".into()));
        assert_eq!(lab.ask("e1", Ask::get("/page").with(&secret)).body(), "new A2");
    }
}

#[test]
fn range_gets_the_assembled_page_on_every_path() {
    let uncached = json!({ "esi": true, "cache_policy": "CachingDisabled" });
    for (behavior, lifetime) in [
        (json!({ "esi": true }), "max-age=60"),
        (json!({ "esi": true }), "private"),
        (uncached, "max-age=60"),
    ] {
        let lab = Lab::with_keys(json!({}), behavior);
        let headers = format!("cache-control:{lifetime}|surrogate-control:content=\"ESI/1.0\"");
        lab.origin.on("/a", Reply::new(FRESH, "A"));
        lab.origin.by("/page", move |seen| match seen.headers.contains_key("range") {
            true => Reply::status(206, &format!("{headers}|content-range:bytes 0-1/24"), "<e"),
            false => Reply::new(&headers, &include("/a")),
        });
        for _ in 0..3 {
            let viewer = lab.ask("e1", Ask::get("/page").with("range:bytes=0-1"));
            assert_eq!(viewer.answer(), (200, "A".into()), "{lifetime}");
        }
    }
}

#[test]
fn source_may_have_character_references_and_no_quotes() {
    let markup = "<esi:include src=/a/><esi:include src = /b onerror=continue />\
        <esi:include src='&#x2F;&#97;'/>";
    assert_eq!(page(&with_page(markup)).as_deref(), Some("ABA"));
}

#[test]
fn with_esi_continue_on_error_a_failing_fragment_costs_only_itself() {
    let lab = Lab::with_keys(json!({}), json!({ "esi": true, "esi_continue_on_error": true }));
    lab.origin.on("/page", Reply::new(TEMPLATE, &format!("<{}>", include("/menu"))));
    lab.origin.on("/menu", Reply::status(500, "", "error"));
    assert_eq!(page(&lab).as_deref(), Some("<>"));
}

#[test]
fn fill_of_a_fragment_goes_on_while_its_viewer_does_not_read() {
    let lab = with_page(&include("/a"));
    lab.run_fills_inline();
    let head = Gate::default();
    lab.origin.on("/a", Reply::new(FRESH, "A").held_at(&head));
    let (_viewer, mut request) = Ask::get("/page").sent_to(lab.edge("e1").clone());
    for _ in 0..20 {
        assert!((&mut request).now_or_never().is_none());
        lab.run();
    }
    assert_eq!((lab.origin.count(), lab.world("e1").fills.running()), (2, 1));
    head.open();
    lab.run();
    assert_eq!(lab.world("e1").fills.running(), 0);
}

//! No viewer's request can change what the next viewer gets: a shared page is requested on behalf
//! of all viewers, in every tier.

use http::{HeaderMap, Method};
use lab::{Ask, Lab, Reply, Seen};
use model::OriginRequestPolicy;
use model::policy::origin_request::ForwardedHeaders;
use ports::Body;
use proptest::prelude::*;

/// Requests by which attackers try to get a special page, and have it cached for all.
const STRANGE: [&str; 24] = [
    "x-forwarded-host:evil",
    "x-forwarded-proto:evil",
    "x-forwarded-port:666",
    "x-forwarded-prefix:/evil",
    "x-forwarded-scheme:evil",
    "x-forwarded-server:evil",
    "x-forwarded-for:evil, 6.6.6.6",
    "forwarded:host=evil",
    "via:1.1 evil",
    "x-host:evil",
    "x-original-url:/evil",
    "x-rewrite-url:/evil",
    "x-http-method:PUT",
    "x-http-method-override:PUT",
    "x-method-override:PUT",
    "origin:https://evil",
    "referer:https://evil/",
    "x-api-key:evil",
    "x-real-ip:6.6.6.6",
    "true-client-ip:6.6.6.6",
    "x-requested-with:evil",
    "content-type:evil",
    "pragma:evil",
    "max-forwards:6",
];

/// A page that contains everything the origin is told.
fn reflects(lines: &'static str) -> impl Fn(&Seen) -> Reply {
    move |seen| {
        let content = String::from_utf8_lossy(&seen.body);
        let mut fields: Vec<String> =
            seen.headers.iter().map(|(name, value)| format!("{name}: {value:?}")).collect();
        fields.sort();
        Reply::new(lines, &format!("{} {fields:?} {content}", seen.method))
    }
}

const FRESH: &str = "cache-control:max-age=60";

/// What a viewer gets of a page that nobody has requested before, and of one that somebody has
/// requested `strangely`.
fn next(lab: &Lab, strangely: impl FnOnce(&str) -> Ask) -> [String; 2] {
    let count = lab.origin.count();
    let [untouched, touched] = ["untouched", "touched"].map(|name| format!("/{count}/{name}"));
    for target in [&untouched, &touched] {
        lab.origin.by(target, reflects(FRESH));
    }
    lab.ask("e1", strangely(&touched)).body();
    lab.get("e1", &touched).body();
    let next = lab.get("e1", &touched);
    assert_eq!(next.header("x-cache"), "Hit from shoal");
    [lab.get("e1", &untouched).body(), next.body()]
}

#[test]
fn no_field_of_one_viewer_shapes_the_page_of_the_next() {
    for lab in [Lab::of(&["e1 eu edge,regional,shield"]), Lab::three_tiers()] {
        for strange in STRANGE {
            let [innocent, next] = next(&lab, |page| Ask::get(page).with(strange));
            assert_eq!(next, innocent, "{strange}");
        }
        let content = || Body::from_bytes("evil".into());
        let fat = |page: &str| Ask::get(page).with("content-length:4").body(content());
        let [innocent, next] = next(&lab, fat);
        assert_eq!(next, innocent, "content");
    }
}

#[test]
fn what_an_origin_names_in_vary_it_sees_and_shares_accordingly() {
    let lab = Lab::three_tiers();
    lab.origin.by("/a", |seen| {
        let said = |name| seen.headers.get(name).map_or("none", |value| value.to_str().unwrap());
        let lines = format!("{FRESH}|vary:referer, accept-encoding");
        Reply::new(&lines, &format!("{} {}", said("referer"), said("priority")))
    });
    let ask = |lines: &str| lab.ask("e1", Ask::get("/a").with(lines)).body();
    assert_eq!(ask("referer:1|priority:2"), "1 none");
    assert_eq!(lab.origin.count(), 2, "it says by its first answer that it looks at referer");
    assert_eq!(ask("referer:1|priority:3"), "1 none");
    assert_eq!(ask("referer:2"), "2 none");
    assert_eq!(ask(""), "none none");
    assert_eq!(lab.origin.count(), 4);
}

#[test]
fn an_origin_that_always_names_another_field_is_asked_three_times_and_not_kept() {
    let lab = Lab::three_tiers();
    lab.origin.by("/a", |seen| {
        let next = format!("sec-{}", seen.earlier % 10);
        Reply::new(&format!("{FRESH}|vary:{next}"), "dizzy")
    });
    let all: Vec<String> = (0..10).map(|at| format!("sec-{at}:1")).collect();
    let first = lab.ask("e1", Ask::get("/a").with(&all.join("|")));
    assert_eq!((first.body(), lab.origin.count()), ("dizzy".into(), 3));
    assert!(first.header("cache-status").contains("detail=vary-any"));
}

#[test]
fn a_policy_that_names_a_field_sends_it_at_once() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| {
        shop.default_cache_behavior.origin_request_policy = OriginRequestPolicy {
            headers: ForwardedHeaders::AllViewer,
            ..OriginRequestPolicy::default()
        };
    });
    lab.origin.by("/a", |seen| {
        Reply::new(&format!("{FRESH}|vary:x-a"), seen.headers["x-a"].to_str().unwrap())
    });
    let ask = |value: &str| lab.ask("e1", Ask::get("/a").with(&format!("x-a:{value}"))).body();
    assert_eq!([ask("1"), ask("2"), ask("1")], ["1", "2", "1"]);
    assert_eq!(lab.origin.count(), 2);
}

#[test]
fn a_change_reaches_the_origin_with_all_that_its_viewer_sent() {
    let lab = Lab::three_tiers();
    lab.origin.by("/a?b", reflects(""));
    let is_about_viewer_or_url = ["forwarded", "-ip:", "-url:", "x-host:"];
    let is_sent = |strange: &&str| !is_about_viewer_or_url.iter().any(|it| strange.contains(it));
    for strange in STRANGE.into_iter().filter(is_sent) {
        lab.ask("e1", Ask::with_method(Method::POST, "/a?b").with(strange)).body();
        let seen = lab.origin.seen().pop().unwrap();
        let sent: HeaderMap = lab::fields(strange);
        for (name, value) in &sent {
            let all = seen.headers.get_all(name).iter();
            let text = value.to_str().unwrap();
            let mut all = all.map(|value| value.to_str().unwrap());
            assert!(all.any(|seen| seen.contains(text)), "{strange}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn whatever_a_viewer_calls_its_fields_they_shape_no_page(
        names in proptest::collection::vec("[a-z][a-z-]{0,12}[a-z]", 1..6),
    ) {
        const ORDINARY: [&str; 5] = ["te", "host", "accept", "range", "cookie"];
        let own = names.iter().filter(|name| !ORDINARY.contains(&name.as_str()));
        let lines: Vec<String> = own.map(|name| format!("{name}:evil")).collect();
        let lab = Lab::three_tiers();
        let [innocent, next] = next(&lab, |page| Ask::get(page).with(&lines.join("|")));
        prop_assert_eq!(next, innocent);
    }
}

#[test]
fn forwarded_header_selects_the_copy_unless_it_is_an_id() {
    let listed = ["x-api-key", "x-request-id"].map(|name| model::FieldName::parse(name).unwrap());
    for headers in [ForwardedHeaders::Whitelist(listed.into()), ForwardedHeaders::AllViewer] {
        let lab = Lab::three_tiers();
        lab.configure(|shop| shop.default_cache_behavior.origin_request_policy.headers = headers);
        lab.origin.by("/a", reflects(FRESH));
        let get = |lines| lab.ask("e1", Ask::get("/a").with(lines)).body();
        let first = get("x-api-key:key-1|x-request-id:id-1");
        assert!(first.contains("key-1") && first.contains("id-1"));
        assert_eq!(get("x-api-key:key-1|x-request-id:id-2"), first);
        assert!(!get("x-api-key:key-2").contains("key-1") && !get("").contains("key-"));
    }
}

#[test]
fn listed_language_selects_the_copy_only_with_vary_by_headers() {
    for (vary_by_headers, expected) in [(false, ["1", "1", "1"]), (true, ["1", "2", "1"])] {
        let lab = Lab::three_tiers();
        lab.configure(|shop| {
            let policy = &mut shop.default_cache_behavior.origin_request_policy;
            let listed = vec![model::FieldName::parse("accept-language").unwrap()];
            (policy.headers, policy.vary_by_headers) =
                (ForwardedHeaders::Whitelist(listed), vary_by_headers);
        });
        lab.origin
            .by("/a", |seen| Reply::new(FRESH, seen.headers["accept-language"].to_str().unwrap()));
        let ask =
            |value| lab.ask("e1", Ask::get("/a").with(&format!("accept-language:{value}"))).body();
        assert_eq!([ask("1"), ask("2"), ask("1")], expected);
    }
}

#[test]
fn minimum_ttl_shares_no_page_with_no_cache_that_was_asked_for_with_a_cookie() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| {
        let policy = &mut shop.default_cache_behavior.cache_policy;
        (policy.min_ttl_seconds, policy.min_ttl_overrides_no_cache) = (60, true);
    });
    for (target, line, fetches) in [("/a", "accept:*/*", 1), ("/b", "cookie:user=1", 3)] {
        lab.origin.by(target, reflects("cache-control:no-cache, max-age=0"));
        lab.ask("e1", Ask::get(target).with(line));
        assert!(!lab.ask("e1", Ask::get(target)).body().contains("user=1"));
        assert_eq!(lab.origin.count(), fetches);
    }
}

#[test]
fn origin_that_follows_the_viewers_scheme_is_told_it_under_every_policy() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| {
        shop.origins[0].protocol_policy = model::origin::OriginProtocolPolicy::MatchViewer;
        shop.default_cache_behavior.origin_request_policy.headers = ForwardedHeaders::None;
    });
    lab.origin
        .by("/a", |seen| Reply::new(FRESH, seen.headers["x-forwarded-proto"].to_str().unwrap()));
    assert_eq!(lab.ask("e1", Ask::get("/a").over_tls()).body(), "https");
    assert_eq!(lab.ask("e1", Ask::get("/a")).body(), "http");
}

//! A purge covers what the viewer asked for, however its URL is changed.

use http::Method;
use lab::{Ask, Gate, Lab, Reply};
use model::Scope;
use serde_json::{Value, json};
use wire::caches::Urls;

use super::access::{good, restricted};

const FRESH: &str = "cache-control:max-age=600";

fn rewrite() -> Value {
    json!([{ "when": { "path": "/shop/*" }, "rewrite": "/new/$1" }])
}

/// Two edges below one regional and one shield.
fn rewriting() -> Lab {
    let lab = Lab::of(&["e1 eu edge", "e2 eu edge", "r1 eu regional", "s1 us shield"]);
    lab.configure(|shop| shop.rules = serde_json::from_value(rewrite()).unwrap());
    lab.origin.on("/new/a", Reply::new(FRESH, "old"));
    lab
}

fn bodies(lab: &Lab, target: &str) -> [String; 2] {
    ["e1", "e2"].map(|edge| lab.get(edge, target).body())
}

#[test]
fn purge_of_the_viewers_url_holds_in_every_tier_with_one_fetch() {
    for purged in ["/shop/a", "/shop/*", "/*/a", "/new/a"] {
        let lab = rewriting();
        assert_eq!(bodies(&lab, "/shop/a"), ["old", "old"]);
        lab.origin.on("/new/a", Reply::new(FRESH, "new"));
        lab.purge(purged);
        assert_eq!(bodies(&lab, "/shop/a"), ["new", "new"], "{purged}");
        assert_eq!(lab.origin.askers(), ["s1", "s1"], "{purged}");
    }
}

#[test]
fn purged_content_does_not_return_with_an_older_configuration() {
    let lab = rewriting();
    lab.get("e1", "/shop/a");
    lab.configure(|_| {});
    lab.origin.on("/new/a", Reply::new(FRESH, "new"));
    lab.purge("/shop/a");
    lab.configure(|shop| shop.rules = serde_json::from_value(rewrite()).unwrap());
    assert_eq!(bodies(&lab, "/shop/a"), ["new", "new"]);
}

#[test]
fn viewers_url_is_purged_without_its_signature_and_what_is_not_in_the_key() {
    let lab = restricted(|shop| {
        let rules = json!([{ "when": { "path": "/watch/*" }, "rewrite": "/video/$1" }]);
        shop.rules = serde_json::from_value(rules).unwrap();
        shop.cache_behaviors[0].cache_policy.query_strings = model::policy::Names::None;
    });
    let target = good("/watch/a?utm=1");
    assert_eq!(lab.get("e1", &target).body(), "film");
    lab.origin.on("/video/a", Reply::new(FRESH, "new"));
    lab.purge("/watch/a");
    assert_eq!(lab.get("e1", &target).body(), "new");
}

#[test]
fn purge_of_a_url_covers_its_fallback_page() {
    let lab = Lab::with_keys(json!({}), json!({ "fallback_page": "/index.html" }));
    lab.origin.on("/app/1", Reply::status(404, "", ""));
    lab.origin.on("/index.html", Reply::new(FRESH, "old"));
    let page = || lab.ask("e1", Ask::get("/app/1").with("accept:text/html")).body();
    assert_eq!(page(), "old");
    lab.origin.on("/index.html", Reply::new(FRESH, "new"));
    lab.purge("/app/1");
    assert_eq!(page(), "new");
}

#[test]
fn purge_of_the_viewers_url_stops_a_running_response() {
    let lab = rewriting();
    let gate = Gate::default();
    lab.origin.on("/new/a", Reply::new(FRESH, "first").then_wait(&gate).then("second"));
    let viewer = lab.get("e1", "/shop/a");
    lab.purge("/shop/a");
    gate.open();
    lab.run();
    assert!(viewer.is_broken() && viewer.so_far() == "first", "{}", viewer.so_far());
}

#[test]
fn write_purges_the_viewers_url_and_a_location_relative_to_it() {
    let lab = rewriting();
    lab.origin.on("/new/a", Reply::status(201, "location:b", ""));
    lab.ask("e1", Ask::with_method(Method::PUT, "/shop/a"));
    let scopes: Vec<_> = lab.purged("e1").into_iter().flat_map(|purge| purge.scopes).collect();
    for path in ["/new/a", "/shop/a", "/shop/b"] {
        let url = Scope::parse(&format!("http://shop.example{path}")).unwrap();
        assert!(scopes.contains(&url), "{path}: {scopes:?}");
    }
}

#[test]
fn copies_are_counted_and_found_by_the_viewers_url_which_no_viewer_sees() {
    let lab = rewriting();
    for target in ["/shop/a", "/shop/a", "/new/a"] {
        let (_, headers) = lab.get("e1", target).head();
        assert!(!format!("{headers:?}").contains("/shop/"), "{headers:?}");
    }
    let urls = Urls { host: None, path: "/shop/a".into(), is_prefix: false };
    for node in ["e1", "r1", "s1"] {
        assert_eq!(lab.count(node, "/shop/*", None), (1, 3), "{node}");
        let found = serve::find(lab.world(node), &urls, 9);
        assert_eq!(Vec::from_iter(found.into_iter().map(|(held, _)| held.path)), ["/new/a"]);
    }
}

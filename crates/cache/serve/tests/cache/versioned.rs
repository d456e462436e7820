//! Versioned files: purges of pages spare them, and they outlast their removal from the origin.

use lab::{Ask, Granted, Lab, Reply};
use model::{Effect, Scope};
use serde_json::{Value, json};

const SCRIPT: &str = "/app.0a1b2c3d.js";
const MINUTE: &str = "cache-control:max-age=60|content-type:text/javascript|etag:\"1\"";
const PAGE: &str = "cache-control:max-age=60|content-type:text/html";
const DAY: u64 = 24 * 60 * 60;

fn lab(mut keys: Value) -> Lab {
    keys["versioned_files"] = keys.get("versioned_files").cloned().unwrap_or(json!(true));
    let lab = Lab::with_keys(keys, json!({}));
    lab.origin.on(SCRIPT, Reply::new(MINUTE, "old"));
    assert_eq!(lab.get("e1", SCRIPT).body(), "old");
    lab
}

/// The same after a deploy, once the copies are stale.
fn after_deploy(keys: Value) -> Lab {
    let lab = lab(keys);
    lab.origin.on(SCRIPT, Reply::status(404, "cache-control:max-age=5", "none"));
    purge(&lab, Scope::Pages, Effect::Hard);
    lab.wait(61);
    lab
}

fn purge(lab: &Lab, scope: Scope, effect: Effect) {
    lab.log_scope(scope, effect);
    lab.catch_up_all();
}

#[test]
fn purge_of_pages_spares_only_versioned_files() {
    let lab = lab(json!({}));
    lab.origin.on("/", Reply::new(PAGE, "page"));
    lab.origin.on("/app.js", Reply::new(MINUTE, "plain"));
    lab.origin.on("/new.0a1b2c3d.js", Reply::new(PAGE, "fallback"));
    let targets = [SCRIPT, "/", "/app.js", "/new.0a1b2c3d.js"];
    targets.iter().for_each(|target| drop(lab.get("e1", target)));
    purge(&lab, Scope::Pages, Effect::Hard);
    let is_hit = |target| lab.get("e1", target).header("x-cache") == "Hit from shoal";
    assert_eq!(targets.map(is_hit), [true, false, false, false]);
    assert_eq!(lab.get("e1", SCRIPT).header("surrogate-key"), "");
    lab.evict("e1", SCRIPT);
    assert_eq!((lab.get("e1", SCRIPT).body(), lab.origin.count()), ("old".into(), 7));
}

#[test]
fn later_setting_revives_nothing() {
    let lab = lab(json!({ "versioned_files": ["/assets/*"] }));
    lab.origin.on(SCRIPT, Reply::status(404, "", "none"));
    purge(&lab, Scope::Pages, Effect::Hard);
    lab.configure(|shop| shop.versioned_files = model::VersionedFiles::Hashed(true));
    assert_eq!(lab.get("e1", SCRIPT).status(), 404);
}

#[test]
fn lost_file_is_served_for_a_week() {
    for missing in [Reply::status(404, "", "none"), Reply::new(PAGE, "fallback")] {
        let lab = after_deploy(json!({}));
        lab.origin.on(SCRIPT, missing);
        let first = lab.get("e1", SCRIPT);
        assert_eq!(first.answer(), (200, "old".into()));
        assert!(
            first.header("cache-status").ends_with("detail=kept"),
            "{}",
            first.header("cache-status")
        );
        lab.evict("e1", SCRIPT);
        assert_eq!((lab.get("e1", SCRIPT).body(), lab.origin.count()), ("old".into(), 2));
        lab.wait(7 * DAY - 10);
        assert_eq!(lab.get("e1", SCRIPT).header("sunset"), first.header("sunset"));
        lab.wait(11);
        assert_ne!(lab.get("e1", SCRIPT).body(), "old");
    }
}

#[test]
fn lower_tier_keeps_what_the_shield_has_evicted() {
    let lab = after_deploy(json!({ "keep_versioned_files_seconds": 100 }));
    lab.evict(&lab.owner(model::Tier::Shield, SCRIPT, 0), SCRIPT);
    assert_eq!(lab.get("e1", SCRIPT).body(), "old");
    lab.wait(101);
    assert_eq!(lab.get("e1", SCRIPT).status(), 404);
}

#[test]
fn every_other_purge_ends_the_keeping() {
    let scopes = [Scope::parse(SCRIPT).unwrap(), Scope::parse("/*.js").unwrap(), Scope::All];
    for (scope, effect) in scopes.iter().flat_map(|it| [(it, Effect::Hard), (it, Effect::Soft)]) {
        for is_kept_already in [false, true] {
            let lab = after_deploy(json!({}));
            assert!(!is_kept_already || lab.get("e1", SCRIPT).body() == "old");
            purge(&lab, scope.clone(), effect);
            assert_eq!(lab.get("e1", SCRIPT).status(), 404, "{scope} {effect} {is_kept_already}");
        }
    }
}

#[test]
fn gone_ends_the_keeping_for_good() {
    let lab = after_deploy(json!({}));
    assert_eq!(lab.get("e1", SCRIPT).body(), "old");
    lab.origin.on(SCRIPT, Reply::status(410, "cache-control:no-store", "gone"));
    lab.wait(61);
    assert_eq!(lab.get("e1", SCRIPT).status(), 410);
    lab.origin.on(SCRIPT, Reply::status(404, "", "none"));
    lab.wait(600);
    assert_eq!(lab.get("e1", SCRIPT).status(), 404);
}

#[test]
fn file_that_the_origin_has_again_is_no_longer_kept() {
    let lab = after_deploy(json!({}));
    assert_ne!(lab.get("e1", SCRIPT).header("sunset"), "");
    lab.origin.by(SCRIPT, |seen| Reply::new(MINUTE, "old").or_not_modified(seen));
    lab.wait(61);
    assert_eq!(lab.get("e1", SCRIPT).header("sunset"), "");
}

#[test]
fn only_a_node_with_a_lease_serves_a_kept_file() {
    for when_fenced in ["revalidate", "stale-ok", "stale-if-error"] {
        let lab = after_deploy(json!({ "purging": { "when_fenced": when_fenced } }));
        assert_eq!(lab.get("e1", SCRIPT).body(), "old");
        lab.cut_off("e1");
        lab.wait(11);
        assert_eq!(lab.get("e1", SCRIPT).status(), 404, "{when_fenced}");
        lab.lease("e1", Granted::Always);
        assert_eq!(lab.get("e1", SCRIPT).body(), "old", "{when_fenced}");
    }
}

#[test]
fn file_that_is_confirmed_without_credentials_is_kept() {
    let lab = Lab::with_keys(json!({ "versioned_files": true }), json!({}));
    let file = Reply::new("cache-control:public, max-age=60|etag:\"1\"", "script");
    lab.origin.by(SCRIPT, move |seen| file.clone().or_not_modified(seen));
    lab.ask("e1", Ask::get(SCRIPT).with("cookie:sid=ann"));
    assert_eq!((lab.origin.count(), lab.origin.sent_bytes()), (2, 6));
    lab.origin.on(SCRIPT, Reply::status(404, "", ""));
    lab.wait(100);
    assert_eq!(lab.get("e1", SCRIPT).body(), "script");
}

#[test]
fn file_is_kept_only_once_a_request_without_credentials_has_got_it() {
    let trusting = json!({ "cache_policy": { "share_if_public": true } });
    let lab = Lab::with_keys(json!({ "versioned_files": true }), trusting);
    let file = Reply::new("cache-control:public, max-age=0|etag:\"1\"", "script");
    let get = |reply: &Reply, headers| {
        lab.origin.on(SCRIPT, reply.clone());
        lab.wait(1);
        lab.ask("e1", Ask::get(SCRIPT).with(headers)).body()
    };
    let login = Reply::new("cache-control:no-store|content-type:text/html", "login");
    let same = Reply::status(304, "etag:\"1\"|surrogate-key:new", "");
    for credentials in ["cookie:sid=ann", "authorization:Basic YW5uOng="] {
        assert_eq!([get(&file, credentials), get(&same, credentials)], ["script"; 2]);
        assert_eq!(get(&login, ""), "login");
        lab.wait(DAY);
    }
    assert_eq!([get(&file, ""), get(&login, "")], ["script"; 2]);
}

//! Deltas between releases of a file (RFC 9842). The lab's delta is what follows the common start.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use lab::{Ask, Fault, Lab, Reply, Viewer};
use model::{Effect, Scope};
use serde_json::{Value, json};

const OLD: &str = "/app.0a1b2c3d.js";
const NEW: &str = "/app.4e5f6a7b.js";
const YEAR: &str = "cache-control:max-age=31536000|content-type:text/javascript";

fn script(end: &str) -> String {
    "let a = 1;".repeat(20) + end
}

/// Three tiers that have served the old script, and whose origin has only the new one.
fn lab(mut keys: Value, headers: &str) -> Lab {
    keys["versioned_files"] = json!(true);
    let lab = Lab::with_keys(keys, json!({}));
    let is_encoded = headers.contains("content-encoding");
    let body = |end| if is_encoded { script(end).to_uppercase() } else { script(end) };
    lab.origin.on(OLD, Reply::new(headers, &body("old")));
    lab.origin.on(NEW, Reply::new(headers, &body("new")));
    lab.ask("e1", Ask::get(OLD).with("accept-encoding:gzip"));
    lab.origin.on(OLD, Reply::status(404, "", "none"));
    lab
}

fn having(content: &str) -> String {
    let hash = STANDARD.encode(policy::dictionary::hash(content.as_bytes()));
    format!("accept-encoding:gzip, dcz|available-dictionary::{hash}:")
}

fn ask(lab: &Lab, target: &str, more: &str) -> Viewer {
    lab.ask("e1", Ask::get(target).with(&having(&script("old"))).with(more))
}

/// Whether the second of two such requests gets a delta.
fn gets_delta(lab: &Lab, target: &str, more: &str) -> bool {
    ask(lab, target, more);
    ask(lab, target, more).header("content-encoding") == "dcz"
}

fn computed(lab: &Lab) -> u64 {
    let nodes = lab.world("e1").members.mesh().view.members().to_vec();
    let counts =
        nodes.iter().flat_map(|node| lab.world(node.name.as_str()).fills.versioned.counts.all());
    counts.map(|(_, counts)| counts.deltas_computed).sum()
}

#[test]
fn second_viewer_gets_the_delta_that_one_node_has_computed() {
    for headers in [YEAR.to_owned(), format!("{YEAR}|content-encoding:gzip|vary:accept-encoding")] {
        let lab = lab(json!({}), &headers);
        assert_ne!(ask(&lab, NEW, "").header("content-encoding"), "dcz");
        let viewer = ask(&lab, NEW, "");
        assert_eq!(viewer.header("content-encoding"), "dcz");
        assert_eq!(viewer.header("use-as-dictionary"), "match=\"/app.*.js\"");
        assert!(viewer.header("vary").contains("Available-Dictionary"));
        assert!(viewer.header("cache-status").ends_with("detail=delta"));
        assert_eq!(viewer.bytes_so_far(), 40 + 3);
        assert_eq!((computed(&lab), lab.origin.count()), (1, 2));
        assert_eq!(
            lab.ask("e1", Ask::get(NEW).with("accept-encoding:gzip, dcz")).bytes_so_far(),
            203
        );
        assert!(
            lab.origin.seen().iter().all(|it| !it.headers.contains_key("available-dictionary"))
        );
    }
}

#[test]
fn made_up_dictionary_causes_no_work_and_no_copy() {
    let lab = lab(json!({}), YEAR);
    lab.ask("e1", Ask::get(NEW).with("accept-encoding:gzip, dcz"));
    let entries = || lab.world("e1").store.page(None, 100).len();
    let before = entries();
    for number in 0..20 {
        let viewer = lab.ask("e1", Ask::get(NEW).with(&having(&number.to_string())));
        assert_eq!(
            [viewer.header("x-cache"), viewer.body()],
            ["Hit from shoal".into(), script("new")]
        );
    }
    assert_eq!((entries(), computed(&lab), lab.origin.count()), (before, 0, 2));
}

#[test]
fn purge_of_either_file_ends_the_delta_and_one_of_pages_does_not() {
    for (scope, effect, is_left) in [
        (Scope::Pages, Effect::Hard, true),
        (Scope::parse(OLD).unwrap(), Effect::Hard, false),
        (Scope::parse(OLD).unwrap(), Effect::Soft, false),
        (Scope::parse(NEW).unwrap(), Effect::Hard, false),
    ] {
        let lab = lab(json!({}), YEAR);
        assert!(gets_delta(&lab, NEW, ""));
        lab.log_scope(scope.clone(), effect);
        lab.catch_up_all();
        assert_eq!(
            ask(&lab, NEW, "").header("content-encoding") == "dcz",
            is_left,
            "{scope} {effect}"
        );
    }
}

fn stored_deltas(lab: &Lab, node: &str, path: &str) -> usize {
    let urls = wire::caches::Urls { host: None, path: path.to_owned(), is_prefix: false };
    serve::find(lab.world(node), &urls, 9).iter().filter(|(held, _)| held.kind == "delta").count()
}

#[test]
fn delta_is_listed_and_deleted_with_either_file() {
    for path in [OLD, NEW] {
        let lab = lab(json!({}), YEAR);
        assert!(gets_delta(&lab, NEW, ""));
        lab.log_scope(Scope::parse(path).unwrap(), Effect::Hard);
        lab.catch_up_all();
        for node in ["e1", "s1"] {
            assert_eq!(stored_deltas(&lab, node, path), 1, "{node} {path}");
            let world = lab.world(node);
            serve::sweep(world, &world.ledger.state(), None);
            assert_eq!(stored_deltas(&lab, node, path), 0, "{node} {path}");
        }
    }
}

#[test]
fn purged_delta_is_made_again_within_seconds() {
    let lab = lab(json!({}), YEAR);
    assert!(gets_delta(&lab, NEW, ""));
    lab.log_scope(Scope::parse(NEW).unwrap(), Effect::Hard);
    lab.catch_up_all();
    lab.wait(4);
    assert!(gets_delta(&lab, NEW, ""));
    assert_eq!(computed(&lab), 2);
}

#[test]
fn purge_of_the_new_file_before_its_fetch_does_not_prevent_the_delta() {
    let lab = lab(json!({}), YEAR);
    lab.log_scope(Scope::parse(NEW).unwrap(), Effect::Hard);
    lab.catch_up_all();
    assert!(gets_delta(&lab, NEW, ""));
}

#[test]
fn delta_is_only_for_those_who_may_have_and_read_both() {
    let cors = "sec-fetch-site:cross-site|sec-fetch-mode:cors|origin:https://a.example";
    let allowed = format!("{YEAR}|access-control-allow-origin:*");
    let block = json!({ "rules": [{ "when": { "path": [OLD], "header": { "x-guest": ["*"] } }, "block": true }] });
    for (keys, headers, more, expected) in [
        (json!({}), YEAR, "sec-fetch-site:cross-site|sec-fetch-mode:no-cors", false),
        (json!({}), YEAR, cors, false),
        (json!({}), YEAR, "range:bytes=0-9", false),
        (json!({}), "cache-control:max-age=31536000, no-transform", "", false),
        (json!({}), "cache-control:private, max-age=31536000", "", false),
        (block, YEAR, "", false),
        (json!({}), &allowed, "sec-fetch-site:same-origin|sec-fetch-mode:cors", true),
    ] {
        assert_eq!(gets_delta(&lab(keys, headers), NEW, more), expected, "{headers} {more}");
    }
    let lab = lab(json!({}), YEAR);
    lab.origin.on("/other.4e5f6a7b.js", Reply::new(YEAR, &script("new")));
    assert!(!gets_delta(&lab, "/other.4e5f6a7b.js", ""));
}

#[test]
fn delta_that_is_no_smaller_is_computed_once_and_not_sent() {
    let lab = lab(json!({}), YEAR);
    lab.origin.on(NEW, Reply::new(YEAR, &"other".repeat(50)));
    assert!(!gets_delta(&lab, NEW, ""));
    lab.wait(120);
    assert!(!gets_delta(&lab, NEW, ""));
    assert_eq!(computed(&lab), 1);
}

#[test]
fn delta_that_waits_longer_than_its_question_is_computed_once_and_kept() {
    let lab = lab(json!({}), YEAR);
    let jobs_of_the_shield = || {
        let hashing = lab.defer_jobs(|| drop(ask(&lab, NEW, "")));
        assert!(!hashing.is_empty());
        hashing.into_iter().for_each(|job| job());
        lab.defer_jobs(|| lab.run())
    };
    let wait = || {
        lab.wait(120);
        lab.run();
    };
    lab.ask("e1", Ask::get(NEW).with("accept-encoding:gzip, dcz"));
    lab.wires.spoil("s1", Fault::TimedOut);
    let waiting = jobs_of_the_shield();
    assert_eq!(waiting.len(), 1);
    wait();
    assert_eq!(jobs_of_the_shield().len(), 0);
    waiting.into_iter().for_each(|job| job());
    wait();
    assert_eq!(jobs_of_the_shield().len(), 0);
    assert_eq!(ask(&lab, NEW, "").header("content-encoding"), "dcz");
    assert_eq!(computed(&lab), 1);
}

#[test]
fn origin_with_own_deltas_gets_only_the_hashes_of_what_it_has_offered() {
    let lab = lab(json!({}), &format!("{YEAR}|use-as-dictionary:match=\"/app.*\", id=\"v1\""));
    lab.origin.by(NEW, |seen| {
        let headers = format!("{YEAR}|vary:accept-encoding, available-dictionary");
        match seen.headers.get("dictionary-id") {
            Some(id) => {
                Reply::new(&format!("{headers}|content-encoding:dcz"), id.to_str().unwrap())
            }
            None => Reply::new(&headers, "whole"),
        }
    });
    for _ in 0..2 {
        assert_eq!(ask(&lab, NEW, "dictionary-id:\"made up\"").body(), "\"v1\"");
        assert_eq!(lab.ask("e1", Ask::get(NEW).with(&having("made up"))).body(), "whole");
        assert_eq!(lab.ask("e1", Ask::get(NEW).with(&having("another"))).body(), "whole");
    }
    let seen = lab.origin.seen();
    assert_eq!(seen.len(), 3);
    assert!(seen[1].headers["accept-encoding"].to_str().unwrap().contains("dcz"));
    assert!(!seen[2].headers.contains_key("available-dictionary"));
}

#[test]
fn new_owner_of_a_delta_does_not_compute_it_again() {
    let lab = crate::previous_owners::lab();
    lab.configure(|shop| shop.versioned_files = model::VersionedFiles::Hashed(true));
    lab.origin.on(OLD, Reply::new(YEAR, &script("old")));
    lab.origin.on(NEW, Reply::new(YEAR, &script("new")));
    for node in crate::previous_owners::OWNERS {
        lab.drain(node);
        lab.store("e1").wipe();
        lab.wait(601);
        lab.ask("e1", Ask::get(OLD).with("accept-encoding:gzip, dcz"));
        assert!(gets_delta(&lab, NEW, ""));
    }
    assert_eq!(computed(&lab), 1);
}

#[test]
fn delta_outlasts_a_304_for_a_weak_etag() {
    let lab = lab(json!({}), YEAR);
    let new = Reply::new("cache-control:max-age=10|etag:W/\"1\"", &script("new"));
    lab.origin.by(NEW, move |seen| new.clone().or_not_modified(seen));
    assert!(gets_delta(&lab, NEW, ""));
    lab.wait(11);
    assert_eq!(ask(&lab, NEW, "").header("content-encoding"), "dcz");
}

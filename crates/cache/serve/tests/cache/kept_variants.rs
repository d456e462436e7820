//! Keeping belongs to the file, and not to the variant that was fetched.

use lab::{Ask, Lab, Reply, Viewer};
use serde_json::json;

use crate::codings::{CHROME, GZIP, SAFARI, negotiate};
use crate::previous_owners::{self, OWNERS};

const SCRIPT: &str = "/app.0a1b2c3d.js";
const MODULE: &str = "origin:https://shop.example|sec-fetch-site:same-origin";
const OTHER_SITE: &str = "origin:https://a.example|sec-fetch-site:cross-site";

fn lab() -> Lab {
    let lab = previous_owners::lab();
    lab.configure(|shop| shop.versioned_files = model::VersionedFiles::Hashed(true));
    lab
}

fn ask(lab: &Lab, headers: &str) -> Viewer {
    lab.ask("e1", Ask::get(SCRIPT).with(headers))
}

fn answer_with(lab: &Lab, status: u16) {
    lab.origin.on(SCRIPT, Reply::status(status, "cache-control:max-age=5", "none"));
}

/// Chrome has fetched it with zstd, and then the origin has lost it.
fn deployed() -> Lab {
    let lab = lab();
    lab.origin.by(SCRIPT, |seen| negotiate(&seen.headers, &["zstd"], "old"));
    ask(&lab, CHROME);
    answer_with(&lab, 404);
    lab
}

#[test]
fn file_is_there_for_every_client_whichever_node_has_lost_it() {
    for node in OWNERS {
        let lab = deployed();
        [node, "e1"].iter().for_each(|it| lab.store(it).wipe());
        for _ in 0..3 {
            for client in [SAFARI, "", MODULE, OTHER_SITE, "x-requested-with:app", GZIP, CHROME] {
                let viewer = ask(&lab, client);
                let coding = viewer.header("content-encoding");
                assert!(client.contains(&coding), "{client}: {coding}");
                assert_eq!(
                    viewer.body(),
                    if coding.is_empty() { "old" } else { "OLD" },
                    "{node} {client}"
                );
            }
            lab.wait(61);
        }
    }
}

#[test]
fn purge_or_410_ends_it_for_all() {
    for end in ["purge", "soft", "410"] {
        let lab = deployed();
        assert_eq!(ask(&lab, SAFARI).header("etag"), "W/\"1\"");
        match end {
            "purge" => _ = lab.purge(SCRIPT),
            "soft" => _ = lab.soften(SCRIPT),
            _ => {
                answer_with(&lab, 410);
                assert_eq!(ask(&lab, "").status(), 410);
                lab.commit_changes(&lab.owner(model::Tier::Shield, SCRIPT, 0));
                lab.catch_up_all();
            }
        }
        answer_with(&lab, 404);
        lab.wait(61);
        assert_eq!(
            [CHROME, SAFARI, "", MODULE].map(|it| ask(&lab, it).status()),
            [404; 4],
            "{end}"
        );
    }
}

#[test]
fn one_copy_serves_every_way_of_loading() {
    for (cors, ways) in [("x:1", [MODULE, ""]), ("access-control-allow-origin:*", [OTHER_SITE, ""])]
    {
        for first in ways {
            let lab = lab();
            lab.origin.on(SCRIPT, Reply::new(&format!("cache-control:max-age=60|{cors}"), "old"));
            ask(&lab, first);
            assert_eq!(ways.map(|it| ask(&lab, it).header("x-cache")), ["Hit from shoal"; 2]);
        }
    }
}

#[test]
fn file_outlasts_a_request_with_a_header_of_its_own() {
    let lab = lab();
    lab.origin.on(SCRIPT, Reply::new("cache-control:max-age=60", "old"));
    ask(&lab, "");
    lab.wait(61);
    ask(&lab, "x-requested-with:app");
    answer_with(&lab, 404);
    assert_eq!(ask(&lab, "").body(), "old");
}

#[test]
fn other_variants_stay_apart_and_their_404_ends_nothing() {
    for (headers, own, other) in [
        ("vary:accept-language", "accept-language:de", "accept-language:en"),
        (
            "vary:origin|access-control-allow-origin:https://a.example",
            OTHER_SITE,
            "origin:https://b.example",
        ),
        ("vary:origin", "", OTHER_SITE),
        ("x:1", "x-api-key:secret", ""),
        ("x:1", "x-api-key:secret", "x-other:1"),
    ] {
        let lab = lab();
        lab.origin.on(SCRIPT, Reply::new(&format!("cache-control:max-age=60|{headers}"), "old"));
        ask(&lab, own);
        answer_with(&lab, 404);
        for _ in 0..2 {
            assert_eq!(
                [other, own].map(|it| ask(&lab, it).status()),
                [404, 200],
                "{headers} {other}"
            );
            lab.wait(61);
        }
    }
}

#[test]
fn fallback_page_is_never_stored_as_a_script() {
    let lab = lab();
    lab.origin.on(SCRIPT, Reply::new("cache-control:max-age=60|content-type:text/html", "page"));
    assert!(ask(&lab, "").header("cache-status").ends_with("detail=missing-file"));
    assert!(!lab.is_stored_anywhere(SCRIPT));
}

#[test]
fn only_an_unguarded_file_without_a_lifetime_gets_a_day() {
    let guard = |path| json!([{ "when": { "path": [path], "not": { "header": { "user-agent": ["staff"] } } }, "block": true }]);
    for (rules, headers, expected) in [
        (guard("/admin/*"), "x:1", "max-age=86400"),
        (guard("/*"), "x:1", ""),
        (json!([]), "cache-control:max-age=5", "max-age=5"),
        (json!([]), "expires:Fri, 01 Jan 2100 00:00:00 GMT", ""),
        (json!([]), "set-cookie:a=1", ""),
    ] {
        let behavior = json!({ "cache_policy": { "default_ttl_seconds": 600 } });
        let lab = Lab::with_keys(json!({ "versioned_files": true, "rules": rules }), behavior);
        lab.origin.on(SCRIPT, Reply::new(headers, "old"));
        for _ in 0..2 {
            let viewer = ask(&lab, "user-agent:staff");
            assert_eq!(
                [viewer.body(), viewer.header("cache-control")],
                ["old", expected],
                "{headers}"
            );
        }
    }
}

#[test]
fn gone_for_another_language_purges_the_file() {
    let lab = lab();
    lab.origin.on(SCRIPT, Reply::new("cache-control:max-age=60|vary:accept-language", "old"));
    ask(&lab, "accept-language:de");
    answer_with(&lab, 410);
    assert_eq!(ask(&lab, "accept-language:en").status(), 410);
    lab.commit_changes(&lab.owner(model::Tier::Shield, SCRIPT, 0));
    lab.catch_up_all();
    answer_with(&lab, 404);
    lab.wait(61);
    assert_eq!(ask(&lab, "accept-language:de").status(), 404);
}

#[test]
fn viewer_with_a_cookie_gets_the_file_and_does_not_end_its_keeping() {
    for directives in ["max-age=60", "public, max-age=60"] {
        let lab = lab();
        lab.origin.on(SCRIPT, Reply::new(&format!("cache-control:{directives}"), "old"));
        ask(&lab, "");
        lab.wait(61);
        ask(&lab, "cookie:sid=ann");
        answer_with(&lab, 404);
        for _ in 0..2 {
            assert_eq!(ask(&lab, "cookie:sid=ann").body(), "old", "{directives}");
            lab.wait(61);
        }
    }
}

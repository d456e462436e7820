//! A signature as the first segment of the path.

use lab::{Ask, Lab, Reply, Stamps};
use policy::access::{encode, written};
use serde_json::json;

use super::access::{good, restricted};

const TITLE: &str = "http://shop.example/video/1/*";

/// `target` behind a signature for `resource`.
pub(super) fn link(resource: &str, target: &str) -> String {
    let policy = encode(&written(resource, 900_000_000, None, None));
    format!("/Policy={policy}&Signature={}&Key-Pair-Id=signer{target}", encode(Stamps::GOOD))
}

fn site() -> Lab {
    let lab = restricted(|shop| {
        shop.signature_in_path = true;
        let rules = json!([{ "when": { "path": "/video/1/blocked.ts" }, "block": true }]);
        shop.rules = serde_json::from_value(rules).unwrap();
    });
    lab.origin.otherwise(|seen| Reply::new("cache-control:max-age=60", &seen.target));
    lab
}

#[test]
fn all_links_and_signed_urls_of_a_file_share_one_copy() {
    let lab = site();
    let escaped = link(TITLE, "/video/1/0.ts").replace('=', "%3D").replace('&', "%26");
    for url in [link(TITLE, "/video/1/0.ts"), link("*", "/video/1/0.ts"), escaped] {
        assert_eq!(lab.get("e1", &url).body(), "/video/1/0.ts", "{url}");
    }
    assert_eq!(lab.get("e1", &good("/video/1/0.ts")).body(), "/video/1/0.ts");
    assert_eq!(lab.origin.count(), 1);
}

#[test]
fn a_link_opens_nothing_else() {
    let lab = site();
    let canned = format!("/{}/video/1/0.ts", good("").trim_start_matches('?'));
    for (url, status) in [
        (link(TITLE, "/video/2/0.ts"), 403),
        (link(TITLE, "/video/1/../2/0.ts"), 403),
        (link(TITLE, "/video/1/..%2F2/0.ts"), 403),
        (link(TITLE, "/video/1/..;/2/0.ts"), 403),
        (link(TITLE, "/video/1/blocked.ts"), 403),
        (link(TITLE, "/video/1/0.ts").replace("Signature=", "Signature=AAAA"), 403),
        (link(TITLE, &link(TITLE, "/video/1/0.ts")), 400),
        (canned, 403),
    ] {
        assert_eq!(lab.get("e1", &url).status(), status, "{url}");
    }
    assert_eq!(lab.origin.count(), 0);
    assert!(!format!("{:?}", lab.accounts("e1")).contains("Policy="));
}

#[test]
fn neither_logs_nor_the_origin_see_the_signature() {
    let lab = site();
    let page = format!("http://shop.example{}", link(TITLE, "/video/1/player.html"));
    let request = Ask::with_method(http::Method::POST, &link(TITLE, "/video/1/0.ts"));
    lab.ask("e1", request.with(&format!("referer:{page}")));
    lab.ask("e1", Ask::get(&link(TITLE, "/video/1/1.ts")).with(&format!("referer:{page}")));
    let seen = Vec::from_iter(lab.origin.seen().into_iter().map(|it| (it.target, it.headers)));
    let seen = format!("{seen:?} {:?}", lab.accounts("e1"));
    assert!(
        seen.contains("shop.example/video/1/player.html") && !seen.contains("Policy="),
        "{seen}"
    );
}

#[test]
fn a_redirect_keeps_the_signature_only_within_the_site() {
    let lab = site();
    let moved = link(TITLE, "/video/1/b");
    for (name, to, expect) in [
        ("own", "/video/1/b", moved.as_str()),
        ("relative", "b", "b"),
        ("other", "https://other.example/b", "https://other.example/b"),
    ] {
        let path = format!("/video/1/{name}");
        let headers = format!("cache-control:max-age=60|location:{to}");
        lab.origin.on(&path, Reply::status(301, &headers, ""));
        assert_eq!(lab.get("e1", &link(TITLE, &path)).header("location"), expect);
        assert_eq!(lab.get("e1", &good(&path)).header("location"), to, "another viewer's");
    }
}

#[test]
fn a_purge_of_a_link_covers_its_file() {
    for purged in ["/video/1/0.ts", "/video/1/*", "/video/1/*.ts"] {
        let lab = site();
        lab.get("e1", &good("/video/1/0.ts"));
        lab.purge_as_operator(&link(TITLE, purged));
        lab.get("e1", &good("/video/1/0.ts"));
        assert_eq!(lab.origin.count(), 2, "{purged}");
    }
}

#[test]
fn without_the_key_the_segment_is_a_part_of_the_path() {
    let lab = restricted(|_| {});
    lab.origin.otherwise(|seen| Reply::new("", &seen.target));
    let url = link("*", "/video/a");
    assert_eq!(lab.get("e1", &url).body(), url);
}

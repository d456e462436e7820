//! What an operator's request fills, and what it shows.

use lab::{Ask, Lab, Reply, fields};
use model::Url;
use wire::origins::Warmed;

use super::access::{good, restricted};

fn warm(lab: &Lab, target: &str, headers: &'static str) -> Warmed {
    let edge = lab.edge("e1").clone();
    let url = Url::parse(&format!("http://shop.example{target}")).unwrap();
    lab.finish(async move { edge::warm(&edge, &url, &fields(headers)).await })
}

#[test]
fn restricted_content_is_warmed_without_a_signature_and_stays_restricted() {
    const PAGE: &str = "origin:https://www.shop.example";
    let lab = restricted(|_| {});
    assert_eq!(warm(&lab, "/video/a", PAGE).problem, "");
    assert!(lab.accounts("e1").is_empty(), "it counts as a viewer's");
    assert_eq!(lab.ask("e1", Ask::get("/video/a").with(PAGE)).status(), 403);
    assert_eq!(lab.ask("e1", Ask::get(&good("/video/a")).with(PAGE)).body(), "film");
    assert_eq!(lab.origin.count(), 1);
}

#[test]
fn only_the_references_of_a_playlist_leave_the_edge() {
    let lab = restricted(|_| {});
    for (name, content, files) in [
        ("a.m3u8", "#EXTM3U\n#EXTINF:2,a title\n0.ts\n", Some(vec!["0.ts".to_owned()])),
        ("b.m3u8", "a secret\n", None),
        ("c.txt", "#EXTM3U\na secret\n", None),
    ] {
        let target = format!("/video/{name}");
        lab.origin.on(&target, Reply::new("cache-control:max-age=60", content));
        assert_eq!(warm(&lab, &target, "").playlist.map(|it| it.files), files, "{name}");
    }
}

#[test]
fn a_playlist_is_warmed_whole_and_from_any_country_and_its_redirect_is_named() {
    let only_germany = serde_json::json!({ "type": "whitelist", "locations": ["DE"] });
    let lab = restricted(|site| site.geo_restriction = serde_json::from_value(only_germany).ok());
    lab.origin.on("/video/a.m3u8", Reply::new("cache-control:max-age=60", "#EXTM3U\n0.ts\n"));
    assert!(warm(&lab, "/video/a.m3u8", "range:bytes=0-").playlist.is_some());
    lab.origin.on("/video/b.m3u8", Reply::status(301, "location:/video/a.m3u8", ""));
    assert_eq!(warm(&lab, "/video/b.m3u8", "").problem, "it redirects: warm /video/a.m3u8");
}

#[test]
fn warming_starts_no_prefetch() {
    let behavior = serde_json::json!({ "prefetch_segments": true });
    let lab = Lab::with_keys(serde_json::json!({}), behavior);
    lab.origin.on("/0.ts", Reply::new("cache-control:max-age=60", "0"));
    assert_eq!((warm(&lab, "/0.ts", "").problem.as_str(), lab.origin.count()), ("", 1));
}

//! Every line of `_redirects` and `_headers` has its effect, or is named.

use super::*;
use crate::settings::{Parsed, Settings};

/// The headers for `target` as lines, and the lines of `_headers` that conflict.
fn headers(blocks: &str, target: &str) -> (String, Vec<u64>) {
    let settings = Settings::after(None, Parsed::new("", blocks).unwrap());
    let mut conflicts = Vec::new();
    let url = lookup::normalized(target).unwrap();
    let headers = settings.headers(&url, &mut |line, _| conflicts.push(line));
    let lines = headers.iter().map(|(name, value)| format!("{name}:{}", value.to_str().unwrap()));
    (Vec::from_iter(lines).join("|"), conflicts)
}

#[tokio::test]
async fn placeholders_work_within_a_segment() {
    let (home, origin) = site();
    let rows = "/posts/:slug.html /blog/:slug 301
        /f/:name.:type /:type/:name 301
        /v:major/* /docs/:splat?v=:major 301
        /img/:size-*.png /:size/:splat 301
        /wiki/Category:Cats /cats 301
        /wiki/Category:Dogs /dogs 301";
    write(&home, "_redirects", rows);
    let cases = [
        ("/posts/first.html", "location: /blog/first\r"),
        ("/posts/.html", "404"),
        ("/posts/a/b.html", "404"),
        ("/f/a.b.c", "location: /c/a.b\r"),
        ("/v2/a/b", "location: /docs/a/b?v=2\r"),
        ("/img/16-a/b.png", "location: /16/a/b\r"),
        ("/img/a/16-b.png", "404"),
        ("/wiki/Category:Dogs", "location: /dogs\r"),
    ];
    check(&origin, &cases).await;
}

#[test]
fn paths_that_differ_before_their_wildcard_are_indexed_and_keep_their_order() {
    let blocks = (0..30_000).map(|at| format!("/a/{at}*\n Link: {at}\n/b/{at}-:c/d\n X: :c\n"));
    let blocks = String::from_iter(blocks);
    assert_eq!(headers(&blocks, "/a/123/b").0, "link:1|link:12|link:123");
    assert_eq!(headers(&blocks, "/b/29999-x/d").0, "x:x");
}

#[test]
fn placeholders_work_in_values_and_stay_text() {
    let blocks = "/spec-:version/*.md\n Link: <https://a:81/:version/:splat>; x=:y";
    for (target, expected) in [
        ("/spec-7/a/b.md", "link:<https://a:81/7/a/b>; x=:y"),
        ("/spec-7/%3E;%22,.md", "link:<https://a:81/7/%3E%3B%22%2C>; x=:y"),
        ("/spec/a.md", ""),
    ] {
        assert_eq!(headers(blocks, target).0, expected);
    }
    assert_eq!(headers("/*\n A: :splat:splat.", &format!("/{}", "a".repeat(5_000))).0, "a:.");
}

#[test]
fn lists_and_what_forbids_caching_survive_a_second_block() {
    for (first, second, expected) in [
        ("X-Robots-Tag: noindex", "X-Robots-Tag: a", "x-robots-tag:noindex|x-robots-tag:a"),
        ("Link: a", "! Link\n Link: b", "link:b"),
        ("Link: a", "Link: a", "link:a"),
        ("X-A: a", "X-A: b", "x-a:b"),
        ("Cache-Control: no-store", "Cache-Control: a", "cache-control:no-store|cache-control:a"),
        ("Cache-Control: no-cache", "Cache-Control: a", "cache-control:a"),
    ] {
        let (found, conflicts) = headers(&format!("/*\n {first}\n/a/*\n {second}"), "/a/b");
        assert_eq!(found, expected);
        assert_eq!(conflicts.is_empty(), first.starts_with("Link"), "{first}: {conflicts:?}");
    }
    let (found, _) = headers("/sw.js\n Cache-Control: no-cache\n/*\n Cache-Control: a", "/sw.js");
    assert_eq!(found, "cache-control:no-cache|cache-control:a");
}

#[tokio::test]
async fn only_307_and_308_redirect_any_method() {
    let (home, origin) = site();
    write(&home, "_redirects", "/a /x 307\n/b /x 308\n/c /x 301");
    for (target, status) in [("/a", 307), ("/b", 308), ("/c", 405), ("/docs", 405), ("/..", 405)] {
        let response = send(&origin, "POST", target, "").await;
        assert!(response.starts_with(&format!("HTTP/1.1 {status}")), "{target}: {response}");
    }
}

#[test]
fn row_that_a_file_hides_is_named_unless_it_is_a_fallback() {
    let rows = "/ /en/ 302\n/about /about.html 200\n/* /index.html 200";
    let settings = Settings::after(None, Parsed::new(rows, "").unwrap());
    let path = |text| model::Path::parse(text).unwrap();
    let hidden = |(url, file)| settings.hidden_row("a", &path(url), &path(file));
    let requests = [("/", "/index.html"), ("/about", "/about.html"), ("/a.css", "/a.css")];
    assert_eq!(requests.map(hidden), [Some(1), None, None]);
}

#[test]
fn line_that_differs_between_the_hosts_or_lacks_a_value_is_named() {
    for (rows, blocks, expected) in [
        ("/a /b\n/c /d", "", "_redirects: line 1: this and all further rows without a status"),
        ("/a /:splat 301", "", "_redirects: line 1: :splat is sent as it is"),
        ("/File:Logo /a 301", "", "_redirects: line 1: :Logo follows a word"),
        ("/*/:a.html /:a 301", "", "_redirects: line 1: is left out"),
        ("/:a* /:a 301", "", "_redirects: line 1: is left out"),
        ("", "/a\n X: :splat", "_headers: line 2: :splat is sent as it is"),
        ("", "/a\n/b\n X: 1", "_headers: line 1: is left out"),
    ] {
        let warnings = Parsed::new(rows, blocks).unwrap().warnings;
        assert!(matches!(&warnings[..], [one] if one.starts_with(expected)), "{warnings:?}");
    }
}

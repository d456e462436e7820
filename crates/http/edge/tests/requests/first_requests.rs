//! The first request for a URL reaches the origin as it was sent, where the origin may insist on
//! that.

use lab::{Ask, Lab, Reply, Seen};

const FRESH: &str = "cache-control:public, max-age=60|etag:\"1\"";

/// The method of a request at the origin, with its range and condition.
fn line(seen: &Seen) -> String {
    let values = ["range", "if-none-match"].into_iter().filter_map(|name| seen.headers.get(name));
    values.fold(seen.method.to_string(), |line, value| line + " " + value.to_str().unwrap())
}

fn lines(lab: &Lab) -> Vec<String> {
    lab.origin.seen().iter().map(line).collect()
}

fn share_if_public(lab: &Lab) {
    lab.configure(|shop| shop.default_cache_behavior.cache_policy.share_if_public = true);
}

#[test]
fn signed_miss_keeps_its_method_range_and_conditions() {
    for (target, signature) in [("/a", "authorization:AWS4 x|"), ("/a?X-Amz-Signature=1", "")] {
        for (lab, edge) in [(Lab::three_tiers(), "e1"), (Lab::alone(), "n1")] {
            share_if_public(&lab);
            lab.origin.on(target, Reply::new(FRESH, "content"));
            let head = lab.ask(edge, Ask::head(target).with(&format!("{signature}accept:*/*")));
            assert!(head.header("cache-status").ends_with("fwd=bypass; detail=as-sent"));
            for header in ["range:bytes=1-2", "if-none-match:\"0\""] {
                lab.ask(edge, Ask::get(target).with(&format!("{signature}{header}")));
            }
            assert_eq!(lines(&lab), ["HEAD", "GET bytes=1-2", "GET \"0\""], "{target}");
        }
    }
}

#[test]
fn signed_request_gets_a_fresh_copy_but_does_not_refresh_a_stale_one() {
    let lab = Lab::three_tiers();
    share_if_public(&lab);
    lab.origin
        .on("/a", Reply::new("cache-control:public, max-age=5, stale-while-revalidate=60", ""));
    lab.ask("e1", Ask::get("/a").with("authorization:x"));
    let head = || lab.ask("e1", Ask::head("/a").with("authorization:y")).header("x-cache");
    assert_eq!(head(), "Hit from shoal");
    lab.wait(10);
    assert_eq!(head(), "Miss from shoal");
    assert_eq!(lines(&lab), ["GET", "HEAD"]);
}

#[test]
fn head_with_a_header_of_the_application_stays_a_head() {
    for (header, method) in
        [("tus-resumable:1.0.0", "HEAD"), ("origin:https://a.example", "GET"), ("dnt:1", "GET")]
    {
        let lab = Lab::three_tiers();
        lab.origin.on("/a", Reply::new(FRESH, "content"));
        lab.ask("e1", Ask::head("/a").with(header));
        assert_eq!(lines(&lab), [method], "{header}");
    }
}

#[test]
fn answer_to_a_method_range_or_condition_sets_no_mark() {
    let part = "cache-control:public, max-age=60|content-range:bytes 0-0/7";
    for (ask, reply) in [
        (Ask::head("/a"), Reply::status(405, "", "")),
        (Ask::get("/a").with("range:bytes=0-0"), Reply::status(206, part, "c")),
        (Ask::get("/a").with("range:bytes=9-"), Reply::status(416, "", "")),
        (Ask::get("/a").with("if-match:\"0\""), Reply::status(412, "", "")),
    ] {
        let lab = Lab::three_tiers();
        lab.origin.on("/a", reply);
        lab.ask("e1", ask.with("authorization:x"));
        lab.origin.on("/a", Reply::new(FRESH, "content"));
        let next = lab.ask("e1", Ask::get("/a").with("authorization:x")).header("cache-status");
        assert!(next.ends_with("stored; detail=edge"), "{next}");
    }
}

#[test]
fn range_that_was_compressed_afterwards_reaches_the_viewer_as_it_came() {
    for (range, stated) in [("2-5", "2-5"), ("0-", "0-99")] {
        let lab = Lab::three_tiers();
        lab.origin.by("/a", |seen| {
            let asked = seen.headers["range"].to_str().unwrap();
            let range = if asked == "bytes=2-5" { "2-5" } else { "0-99" };
            let headers = format!("{FRESH}|content-encoding:gzip|content-range:bytes {range}/100");
            Reply::status(206, &headers, &format!("gzip of {range}")).unannounced()
        });
        for _ in 0..2 {
            let viewer = lab.ask("e1", Ask::get("/a").with(&format!("range:bytes={range}")));
            assert_eq!(viewer.answer(), (206, format!("gzip of {stated}")));
            assert_eq!(viewer.header("content-range"), format!("bytes {stated}/100"));
        }
        assert!(!lab.is_stored_anywhere("/a"));
    }
}

#[test]
fn grpc_call_that_an_http1_origin_does_not_answer_names_the_setting() {
    let lab = Lab::three_tiers();
    let call = |content_type: &str| {
        let ask = Ask::with_method(http::Method::POST, "/a.B/C");
        let viewer = lab.ask("e1", ask.with(&format!("content-type:{content_type}")));
        (viewer.status(), viewer.header("grpc-message").contains("http_version"))
    };
    lab.origin.on("/a.B/C", Reply::status(400, "", ""));
    assert_eq!(call("application/grpc+proto"), (502, true));
    assert_eq!(call("application/grpc-web"), (400, false));
    lab.origin.on("/a.B/C", Reply::new("content-type:application/grpc", ""));
    assert_eq!(call("application/grpc"), (200, false));
}

#[test]
fn ignored_parameters_survive_a_redirect_within_the_site() {
    let policy =
        serde_json::json!({ "cache_policy": { "query_strings": { "allExcept": ["utm_*"] } } });
    for (location, expect) in [
        ("/a/?size=2", "/a/?size=2&utm_source=ad"),
        ("https://www.shop.example/a#top", "https://www.shop.example/a?utm_source=ad#top"),
        ("b", "b?utm_source=ad"),
        ("/a/?utm_source=own", "/a/?utm_source=own"),
        ("https://bucket.example/a?sig=1", "https://bucket.example/a?sig=1"),
        ("//bucket.example/a", "//bucket.example/a"),
    ] {
        let lab = Lab::with_keys(serde_json::json!({}), policy.clone());
        let headers = format!("cache-control:max-age=60|location:{location}");
        lab.origin.on("/a?size=2", Reply::status(301, &headers, ""));
        assert_eq!(lab.get("e1", "/a?utm_source=ad&size=2").header("location"), expect);
        assert_eq!(lab.get("e1", "/a?size=2").header("location"), location);
        assert_eq!(lab.origin.count(), 1);
    }
}

//! `follow_redirects`: the origin decides for each viewer, and only the target's bytes are shared.

use lab::{Ask, Gate, Lab, Reply, Seen, Viewer};
use model::limits::origins::REDIRECT_HOPS_MAX;
use model::origin::OriginProtocolPolicy;
use model::{Authority, Distribution};
use serde_json::json;

pub(super) const STORE: &str = "files.store.example";
const FILE: &str = "cache-control:max-age=600|etag:\"1\"|content-type:application/zip";
const SHARED: &str = "cache-control:public, max-age=60";

/// Two edges below two tiers, whose origin may redirect to `*.store.example`.
pub(super) fn following(change: impl FnOnce(&mut Distribution)) -> Lab {
    let lab = Lab::of(&["e1 eu edge", "e2 eu edge", "r1 eu regional", "s1 us shield"]);
    lab.configure(|shop| {
        shop.origins[0].follow_redirects = vec![Authority::parse("*.store.example").unwrap()];
        change(shop);
    });
    lab
}

pub(super) fn redirect(rest: &str, lines: &str) -> Reply {
    Reply::status(307, &format!("location:http://{STORE}{rest}|{lines}"), "see there")
}

/// The token of a request at the origin.
pub(super) fn token(seen: &Seen) -> Option<&str> {
    seen.headers.get("authorization")?.to_str().unwrap().strip_prefix("Bearer ")
}

pub(super) fn pull(lab: &Lab, edge: &str, token: &str) -> Viewer {
    lab.ask(edge, Ask::get("/blob").with(&format!("authorization:Bearer {token}")))
}

pub(super) fn at_store(lab: &Lab) -> Vec<Seen> {
    lab.origin.seen().into_iter().filter(|seen| seen.server == STORE).collect()
}

/// `/blob` redirects each token to a URL of its own, and refuses requests without one.
pub(super) fn sign_for_tokens(lab: &Lab) {
    lab.origin.by("/blob", |seen| match token(seen) {
        Some(token) => redirect(&format!("/data?sig={token}"), &format!("x-user:{token}")),
        None => Reply::status(401, "www-authenticate:Bearer", "who?"),
    });
}

/// The store has `file` for every signature but `forged`.
pub(super) fn store(lab: &Lab, file: Reply) {
    lab.origin.otherwise(move |seen| match seen.target.ends_with("forged") {
        true => Reply::status(403, "cache-control:max-age=600", "bad sig=forged"),
        false => file.clone().or_not_modified(seen),
    });
}

fn registry(file: Reply) -> Lab {
    let lab = following(|_| {});
    sign_for_tokens(&lab);
    store(&lab, file);
    lab
}

/// The requests for which the store was to send the file.
pub(super) fn downloads(lab: &Lab) -> usize {
    at_store(lab).iter().filter(|seen| !seen.headers.contains_key("if-none-match")).count()
}

#[test]
fn tokens_share_the_bytes_and_each_asks_origin_and_target() {
    let lab = registry(Reply::new(FILE, "layer"));
    for (edge, name) in [("e1", "ann"), ("e1", "bob"), ("e2", "cy")] {
        let viewer = pull(&lab, edge, name);
        assert_eq!(
            (viewer.answer(), viewer.header("x-user")),
            ((200, "layer".into()), name.into())
        );
        assert_eq!(at_store(&lab).last().unwrap().target, format!("/data?sig={name}"));
    }
    assert_eq!((downloads(&lab), at_store(&lab).len(), lab.origin.count()), (1, 3, 6));
    assert_eq!(pull(&lab, "e2", "dee").header("x-cache"), "RefreshHit from shoal");
    assert_eq!(lab.get("e1", "/blob").answer(), (401, "who?".into()));
}

#[test]
fn viewers_during_a_fill_are_checked_and_share_it() {
    let gate = Gate::default();
    let lab = registry(Reply::new(FILE, "lay").then_wait(&gate).then("er"));
    let viewers = [("e1", "ann"), ("e1", "bob"), ("e2", "cy")].map(|it| pull(&lab, it.0, it.1));
    assert_eq!(lab.get("e1", "/blob").status(), 401);
    assert_eq!(pull(&lab, "e1", "forged").answer(), (403, String::new()));
    gate.open();
    lab.run();
    assert!(viewers.iter().all(|viewer| viewer.body() == "layer"));
    assert_eq!(downloads(&lab), 1);
}

#[test]
fn refusal_of_one_url_is_neither_stored_nor_shared() {
    let (lab, gate) = (registry(Reply::new(FILE, "layer")), Gate::default());
    lab.origin.on("/data?sig=late", Reply::status(618, FILE, "sig=late").held_at(&gate));
    let viewers = ["late", "ann"].map(|name| pull(&lab, "e1", name));
    gate.open();
    lab.run();
    assert_eq!(viewers.each_ref().map(Viewer::answer), [(403, "".into()), (200, "layer".into())]);
    assert_eq!(viewers[0].header("cache-control"), "no-store");
    assert_eq!(pull(&lab, "e2", "bob").header("x-cache"), "RefreshHit from shoal");
}

#[test]
fn target_that_selects_by_query_gives_each_viewer_its_own_file() {
    let dated = "last-modified:Mon, 01 Jan 2001 00:00:00 GMT";
    let validators: [&dyn Fn(&str) -> String; 3] =
        [&|name| format!("etag:\"{name}\""), &|_| "etag:W/\"1\"".into(), &|_| dated.into()];
    for (validator, ttl) in validators.iter().flat_map(|it| [(it, 0), (it, 600)]) {
        let lab = registry(Reply::new("", ""));
        for name in ["ann", "bob"] {
            let lines = format!("cache-control:max-age={ttl}|{}", validator(name));
            let file = Reply::new(&lines, name);
            lab.origin.by(&format!("/data?sig={name}"), move |seen| {
                match seen.headers.contains_key("if-modified-since") {
                    true => Reply::status(304, "", ""),
                    false => file.clone().or_not_modified(seen),
                }
            });
        }
        for (edge, name) in [("e1", "ann"), ("e1", "bob"), ("e2", "ann"), ("e2", "bob")] {
            assert_eq!(pull(&lab, edge, name).body(), name, "{} {ttl}", validator(name));
        }
    }
}

#[test]
fn changed_file_replaces_the_copy_in_all_tiers() {
    let lab = registry(Reply::new(FILE, "old"));
    pull(&lab, "e1", "ann").body();
    store(&lab, Reply::new("cache-control:max-age=600|etag:\"2\"", "new"));
    assert_eq!([pull(&lab, "e1", "bob").body(), pull(&lab, "e2", "cy").body()], ["new"; 2]);
    assert_eq!(downloads(&lab), 2);
}

#[test]
fn shared_redirect_gives_plain_hits_while_both_are_fresh() {
    let lab = registry(Reply::new(FILE, "layer"));
    for (signature, requests) in [("one", 2), ("two", 4)] {
        lab.origin.on("/a", redirect(&format!("/data?sig={signature}"), SHARED));
        assert_eq!(lab.get("e1", "/a").body(), "layer");
        for ask in [Ask::get("/a"), Ask::head("/a")] {
            let viewer = lab.ask("e1", ask);
            assert_eq!((viewer.status(), viewer.header("x-cache")), (200, "Hit from shoal".into()));
        }
        assert_eq!(lab.origin.count(), requests);
        lab.wait(61);
    }
    assert_eq!(downloads(&lab), 1);
}

#[test]
fn shared_redirect_whose_signature_has_expired_is_replaced() {
    let lab = registry(Reply::new(FILE, "layer"));
    lab.origin.by("/a", |seen| {
        redirect(if seen.earlier == 0 { "/data?sig=forged" } else { "/data?sig=new" }, SHARED)
    });
    assert_eq!([lab.get("e1", "/a").body(), lab.get("e1", "/a").body()], ["layer"; 2]);
    assert_eq!(lab.origin.count(), 4);
}

#[test]
fn viewer_gets_the_origin_s_second_answer_if_that_is_no_redirect() {
    let lab = registry(Reply::new(FILE, "layer"));
    lab.origin.by("/blob", |seen| match seen.earlier {
        0 => redirect("/data?sig=forged", ""),
        _ => Reply::status(401, "", "expired"),
    });
    assert_eq!(pull(&lab, "e1", "ann").answer(), (401, "expired".into()));
}

#[test]
fn private_target_is_not_stored_whatever_the_cache_policy_says() {
    for directive in ["private", "no-store"] {
        let lab = following(|shop| {
            shop.default_cache_behavior.cache_policy.dangerously_cache_private = true;
        });
        lab.origin.on("/a", redirect("/data", SHARED));
        store(&lab, Reply::new(&format!("cache-control:{directive}, max-age=9|etag:\"1\""), "x"));
        (0..3).for_each(|_| assert_eq!(lab.get("e1", "/a").body(), "x"));
        assert_eq!(downloads(&lab), 3, "{directive}");
    }
}

#[test]
fn purge_of_the_first_url_or_its_tag_covers_the_bytes() {
    let purges: [fn(&Lab); 2] = [|lab| _ = lab.purge("/a"), |lab| _ = lab.purge_tag("release")];
    for (purge, lines) in purges.iter().flat_map(|it| [(it, SHARED), (it, "")]) {
        let lab = registry(Reply::new(FILE, "old"));
        lab.origin.on("/a", redirect("/data", &format!("surrogate-key:release|{lines}")));
        lab.get("e1", "/a").body();
        store(&lab, Reply::new(FILE, "new"));
        purge(&lab);
        assert_eq!(lab.get("e1", "/a").body(), "new", "{lines}");
    }
}

#[test]
fn redirect_that_is_purged_during_its_hop_is_not_used() {
    let (lab, gate) = (following(|_| {}), Gate::default());
    lab.origin.on("/a", redirect("/old", SHARED));
    lab.origin.on("/old", Reply::new(FILE, "old").held_at(&gate));
    lab.origin.on("/new", Reply::new(FILE, "new"));
    let viewer = lab.get("e1", "/a");
    lab.origin.on("/a", redirect("/new", SHARED));
    lab.purge("/a");
    gate.open();
    lab.run();
    assert_eq!(viewer.body(), "new");
}

#[test]
fn purge_of_a_shared_redirect_stops_the_private_body_behind_it() {
    let gate = Gate::default();
    let lab = registry(Reply::new("cache-control:private", "o").then_wait(&gate).then("ld"));
    lab.origin.on("/a", redirect("/data", SHARED));
    // The first one is a fill, and the second one is passed.
    let viewers = [(); 2].map(|()| lab.get("e1", "/a"));
    lab.purge("/a");
    gate.open();
    lab.run();
    assert!(viewers.iter().all(|viewer| viewer.is_broken() && viewer.so_far() == "o"));
}

#[test]
fn viewer_gets_the_headers_of_its_redirect_and_those_of_the_body() {
    let lab = registry(Reply::new(
        &format!("{FILE}|set-cookie:cdn=1|x-amz-id:1|content-location:/data?sig=1|age:7"),
        "layer",
    ));
    let own = "x-repo-commit:abc|set-cookie:own=1|content-type:text/html|etag:\"page\"";
    lab.origin.on("/blob", redirect("/data?sig=1", own));
    for viewer in [pull(&lab, "e1", "ann"), pull(&lab, "e1", "ann")] {
        let (_, headers) = viewer.head();
        let is_listed = |name: &str| !["date", "via", "x-cache", "cache-status"].contains(&name);
        let lines = headers.iter().filter(|(name, _)| is_listed(name.as_str()));
        let mut lines =
            Vec::from_iter(lines.map(|it| format!("{}:{}", it.0, it.1.to_str().unwrap())));
        lines.sort();
        let expect = "accept-ranges:bytes|cache-control:private|content-length:5|\
            content-type:application/zip|etag:\"1\"|set-cookie:own=1|x-repo-commit:abc";
        assert_eq!(lines.join("|"), expect);
    }
    assert_eq!(downloads(&lab), 1);
    let known = Ask::get("/blob").with("if-none-match:\"1\"");
    assert_eq!(lab.ask("e1", known).status(), 304);
}

#[test]
fn hop_keeps_accept_and_range_and_has_no_credentials() {
    for bypass in [json!({}), json!({"paths": ["/blob"]})] {
        let lab = following(|shop| {
            let secret = json!([{"name": "x-origin-key", "value": "secret"}]);
            shop.origins[0].custom_headers = serde_json::from_value(secret).unwrap();
            shop.default_cache_behavior.bypass = serde_json::from_value(bypass).unwrap();
        });
        sign_for_tokens(&lab);
        store(&lab, Reply::status(206, &format!("{FILE}|content-range:bytes 0-4/5"), "layer"));
        let lines = "authorization:Bearer ann|cookie:a=1|x-api-key:1|accept:a/b|range:bytes=0-";
        assert_eq!(lab.ask("e1", Ask::get("/blob").with(lines)).answer(), (206, "layer".into()));
        let [seen] = &at_store(&lab)[..] else { panic!("one request") };
        let mut names = Vec::from_iter(seen.headers.keys().map(|name| name.as_str()));
        names.sort_unstable();
        assert_eq!(names, ["accept", "cdn-loop", "range", "user-agent"]);
        assert_eq!(seen.hosts, [STORE]);
    }
}

#[test]
fn bypassed_request_gets_no_copy_of_the_target() {
    let lab = following(|shop| {
        let bypass = json!({"paths": ["/blob"]});
        shop.default_cache_behavior.bypass = serde_json::from_value(bypass).unwrap();
    });
    sign_for_tokens(&lab);
    store(&lab, Reply::new(FILE, "layer"));
    (0..2).for_each(|_| assert_eq!(pull(&lab, "e1", "ann").body(), "layer"));
    assert_eq!(downloads(&lab), 2);
}

#[test]
fn head_gets_a_200_without_a_download() {
    for takes_head in [true, false] {
        let lab = following(|_| {});
        lab.origin.on("/a", redirect("/data", "cache-control:no-store|x-repo-commit:abc"));
        lab.origin.by("/data", move |seen| match seen.headers.get("range") {
            Some(_) => Reply::status(206, &format!("{FILE}|content-range:bytes 0-0/5"), "l"),
            None if takes_head && seen.method == "HEAD" => Reply::new(FILE, "").announced(5),
            None => Reply::status(403, "", ""),
        });
        for viewer in [(); 2].map(|()| lab.ask("e1", Ask::head("/a"))) {
            let headers = ["content-length", "x-repo-commit", "location", "content-range"];
            assert_eq!(viewer.status(), 200);
            assert_eq!(headers.map(|name| viewer.header(name)), ["5", "abc", "", ""]);
        }
    }
}

#[test]
fn other_redirects_reach_the_viewer() {
    let lab = following(|shop| {
        shop.origins[0].protocol_policy = OriginProtocolPolicy::HttpsOnly;
        let listed = ["minio:9000", "shop.example"].map(|it| Authority::parse(it).unwrap());
        shop.origins[0].follow_redirects.extend(listed);
    });
    for location in [
        "https://store.example.evil.example/",
        "https://minio:9001/data",
        "http://files.store.example/data",
        "https://shop.example/b",
        "/b",
    ] {
        lab.origin.on("/a", Reply::status(302, &format!("location:{location}"), ""));
        let viewer = lab.get("e1", "/a");
        assert_eq!((viewer.status(), viewer.header("location")), (302, location.into()));
    }
    lab.origin.on("/a", Reply::status(303, "location:https://minio:9000/data", ""));
    lab.origin.on("/data", Reply::new(FILE, "layer"));
    assert_eq!(lab.ask("e1", Ask::with_method(http::Method::POST, "/a")).status(), 303);
    assert_eq!(lab.get("e1", "/a").body(), "layer");
}

#[test]
fn log_names_each_unlisted_host_once_and_only_so_many() {
    let lab = following(|_| {});
    lab.origin.otherwise(|seen| {
        Reply::status(302, &format!("location:https:/{}.example/a?sig=1", seen.target), "")
    });
    for number in (0..40).flat_map(|number| [number; 2]) {
        lab.get("e1", &format!("/cdn{number}"));
    }
    let named = Vec::from_iter((0..16).map(|number| format!("https://cdn{number}.example")));
    assert_eq!(lab.unfollowed("e1"), named);
}

#[test]
fn redirects_of_targets_are_followed_up_to_a_limit() {
    let lab = following(|_| {});
    lab.origin.otherwise(|seen| match seen.target[1..].parse::<usize>().unwrap() {
        0 => Reply::new(FILE, "layer"),
        left if seen.server == STORE => Reply::status(302, &format!("location:{}", left - 1), ""),
        left => redirect(&format!("/{}", left - 1), ""),
    });
    assert_eq!(lab.get("e1", &format!("/{REDIRECT_HOPS_MAX}")).body(), "layer");
    let before = at_store(&lab).len();
    assert_eq!(lab.get("e1", &format!("/{}", REDIRECT_HOPS_MAX + 1)).status(), 502);
    assert_eq!(at_store(&lab).len() - before, REDIRECT_HOPS_MAX);
}

#[test]
fn target_s_redirect_to_an_unlisted_host_or_to_http_reaches_the_viewer() {
    let lab = following(|_| {});
    lab.origin.on("/a", Reply::status(302, &format!("location:https://{STORE}/data?sig=1"), ""));
    for location in ["https://mirror.example/data", "http://files.store.example/plain"] {
        lab.origin.on("/data?sig=1", Reply::status(302, &format!("location:{location}"), "sig=1"));
        let viewer = lab.get("e1", "/a");
        assert_eq!(
            (viewer.answer(), viewer.header("location")),
            ((302, "".into()), location.into())
        );
    }
}

#[test]
fn trace_shows_the_hop_without_its_query() {
    let lab = Lab::alone();
    lab.configure(|shop| shop.origins[0].follow_redirects = vec![Authority::parse(STORE).unwrap()]);
    lab.origin.on("/a", redirect("/data?sig=secret", SHARED));
    store(&lab, Reply::new(FILE, "layer"));
    let edge = lab.edge("n1").clone();
    let url = model::Url::parse("http://shop.example/a").unwrap();
    let traced = lab.finish(async move { edge::trace(&edge, &url, &Default::default(), 1).await });
    let steps = traced.steps.iter().map(|it| format!("{}: {}\n", it.step, it.effect));
    let steps = String::from_iter(steps);
    assert!(steps.contains("follow-redirect: to http://files.store.example/data\n"), "{steps}");
    assert!(steps.contains("ask (target)") && !steps.contains("secret"), "{steps}");
}

#[test]
fn viewer_gets_the_restrictions_of_the_target_and_the_headers_of_a_radio() {
    for (lines, name, expected) in [
        ("cache-control:no-store", "cache-control", "no-store"),
        ("cache-control:private", "cache-control", "private, no-cache"),
        ("icy-name:Radio", "icy-name", "Radio"),
    ] {
        let lab = following(|_| {});
        lab.origin.on("/blob", redirect("/data", SHARED));
        store(&lab, Reply::new(lines, "bytes"));
        assert_eq!(lab.get("e1", "/blob").header(name), expected);
    }
}

#[test]
fn target_s_retry_after_reaches_the_viewer() {
    for (status, has_copy) in [(429, false), (503, false), (429, true), (503, true)] {
        let lab = registry(Reply::new(FILE, "layer"));
        if has_copy {
            pull(&lab, "e1", "ann").body();
        }
        store(&lab, Reply::status(status, "retry-after:17", "slow down"));
        for viewer in [pull(&lab, "e1", "bob"), pull(&lab, "e2", "cy")] {
            assert_eq!((viewer.status(), viewer.header("retry-after")), (status, "17".into()));
        }
    }
}

#[test]
fn request_to_a_target_that_hangs_ends_with_its_last_viewer() {
    for is_anybody_left in [true, false] {
        let gate = Gate::default();
        let lab = registry(Reply::new(FILE, "layer").held_at(&gate));
        let viewers = ["ann", "ann"].map(|name| pull(&lab, "e1", name));
        viewers[usize::from(is_anybody_left)..].iter().for_each(Viewer::hang_up);
        lab.run();
        gate.open();
        lab.run();
        assert_eq!(pull(&lab, "e1", "ann").body(), "layer");
        assert_eq!(downloads(&lab), if is_anybody_left { 1 } else { 2 });
    }
}

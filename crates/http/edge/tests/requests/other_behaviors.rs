//! What the behaviors of a path's other readings, and the guards of index files, leave as it is.
//! `guard_matrix` has what they refuse.

use http::Method;
use lab::{Ask, Lab, Reply};
use serde_json::{Value, json};

use super::access::restricted;

fn lab(keys: Value) -> Lab {
    let lab = restricted(|shop| {
        let mut site = serde_json::to_value(&*shop).unwrap();
        site["cache_behaviors"] = json!([]);
        site.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
        for behavior in site["cache_behaviors"].as_array_mut().unwrap() {
            behavior["target_origin_id"] = "main".into();
        }
        site["default_cache_behavior"]["target_origin_id"] = "main".into();
        *shop = serde_json::from_value(site).unwrap();
    });
    lab.origin.otherwise(|seen| Reply::new("cache-control:max-age=60", &seen.target));
    lab
}

#[test]
fn escaped_slashes_reach_the_origin_as_they_were_sent() {
    let lab = lab(json!({
        "default_cache_behavior": { "fixed_response": { "response_code": 404 } },
        "cache_behaviors": [
            { "path_pattern": "/staff/*", "functions": { "viewer_request": "own" } },
            { "path_pattern": "/api/*" },
            { "path_pattern": "/@*" },
        ],
    }));
    for target in ["/api/v4/projects/a%2Fb/files/c%2Fd", "/@scope%2Fname", "/api/a//b;c"] {
        assert_eq!(lab.get("e1", target).body(), target);
        assert_eq!(lab.get("e1", target).header("x-cache"), "Hit from shoal");
        assert_eq!(lab.ask("e1", Ask::with_method(Method::PUT, target)).body(), target);
    }
    assert_eq!(lab.get("e1", "/api/..%2Fstaff/a").status(), 401);
    assert_eq!(lab.get("e1", "/api/..%2Fother").status(), 404);
}

#[test]
fn function_that_refuses_by_a_rewrite_or_after_a_redirect_holds_for_other_spellings() {
    let staff = json!({ "path_pattern": "/staff/*", "functions": { "viewer_request": "own" } });
    let lab = lab(json!({ "cache_behaviors": [staff] }));
    for target in ["//staff/a", "/staff%2Fa", "/Staff/a", "/x//..%2Fstaff/a"] {
        let get = |headers| lab.ask("e1", Ask::get(target).with(headers));
        assert_eq!(get("x-staff:1").body(), target);
        assert_eq!(get("x-rewrite:/login.html").body(), "/login.html");
        assert!(get("x-blur:1").body().ends_with("?blur=1"));
    }
    let get = |headers| lab.ask("e1", Ask::get("/Staff/a").with(headers));
    assert_eq!(get("x-lower-case:1").status(), 401);
    assert_eq!(get("x-lower-case:1|x-staff:1").body(), "/Staff/a");
}

#[test]
fn rewrite_of_an_index_file_holds_for_its_directory_unless_it_only_moves_all_html_files() {
    const MOVED: &str = "/legacy/staff/index.html";
    for (pattern, expected) in [("/staff/index.html", MOVED), ("*.html", "/staff/")] {
        let html = json!({ "path_pattern": pattern, "functions": { "viewer_request": "own" } });
        let lab = lab(json!({ "cache_behaviors": [html] }));
        let get = |to| lab.ask("e1", Ask::get("/staff/").with(&format!("x-rewrite:{to}"))).body();
        assert_eq!(["/login.html", MOVED].map(get), ["/login.html", expected]);
        let blurred = lab.ask("e1", Ask::get("/staff/").with("x-blur:1"));
        assert_eq!(blurred.body(), "/staff/index.html?blur=1");
    }
}

#[test]
fn function_that_removes_index_html_does_not_redirect_a_directory_to_itself() {
    let html = json!({ "path_pattern": "*.html", "functions": { "viewer_request": "own" } });
    let lab = lab(json!({ "cache_behaviors": [html] }));
    let status = |target| lab.ask("e1", Ask::get(target).with("x-redirect:/docs/")).status();
    assert_eq!(["/docs/index.html", "/docs/"].map(status), [301, 200]);
}

#[test]
fn fixed_page_hides_the_file_under_every_spelling() {
    let lab =
        lab(json!({ "cache_behaviors": [{ "path_pattern": "/soon/*", "fixed_response": {} }] }));
    for target in ["//soon/a", "/Soon/a", "/x//..%2Fsoon/a", "/x;%2F..%2Fsoon/a"] {
        assert_eq!(lab.get("e1", target).status(), 200);
    }
    assert!(lab.origin.seen().is_empty());
}

#[test]
fn page_under_the_url_of_a_static_file_is_not_stored() {
    for default in
        [json!({ "cache_policy": "CachingDisabled" }), json!({ "bypass": { "paths": ["/me"] } })]
    {
        let behaviors = json!([{ "path_pattern": "*.css" }, { "path_pattern": "/static/*" }]);
        let lab = lab(json!({ "default_cache_behavior": default, "cache_behaviors": behaviors }));
        for target in ["/me;.css", "/static/..%2Fme"] {
            assert!(
                lab.get("e1", target).header("cache-status").contains("bypass-path"),
                "{target}"
            );
        }
        assert!(lab.get("e1", "/static/a%20b.css").header("cache-status").contains("stored"));
    }
}

#[test]
fn other_spelling_gets_the_security_headers_and_the_redirect_but_no_cors() {
    let policy = json!({
        "security_headers": { "frame_options": { "frame_option": "DENY" } },
        "cors": { "allow_origins": ["*"] },
    });
    let location = json!({ "custom_headers": [{ "header": "location", "value": "/new" }] });
    let moved = json!({ "response_code": 301 });
    let lab = lab(json!({ "cache_behaviors": [
        { "path_pattern": "/uploads/*", "response_headers_policy": policy },
        { "path_pattern": "/old", "fixed_response": moved, "response_headers_policy": location },
    ] }));
    for _ in 0..2 {
        let viewer = lab.ask("e1", Ask::get("//uploads/a").with("origin:https://a.example"));
        assert_eq!(viewer.header("x-frame-options"), "DENY");
        assert_eq!(viewer.header("access-control-allow-origin"), "");
    }
    assert_eq!(lab.get("e1", "//old").header("location"), "/new");
    assert_eq!(lab.get("e1", "/old/").status(), 200, "it may be the target of such a redirect");
}

#[test]
fn refusal_of_all_html_files_does_not_close_the_directories() {
    let gone = json!({ "response_code": 410 });
    for keys in [
        json!({ "rules": [{ "when": { "path": "*.html" }, "block": true }] }),
        json!({ "rules": [{ "when": { "path": "/blog/*.html" }, "block": true }] }),
        json!({ "cache_behaviors": [{ "path_pattern": "/blog/*.html", "fixed_response": gone }] }),
        json!({ "rules": [{ "when": { "path_regex": "index" }, "respond": { "status": 404 } }] }),
        json!({ "cache_behaviors": [{ "path_pattern": "*.html", "fixed_response": gone }] }),
    ] {
        let lab = lab(keys.clone());
        assert_eq!(["/", "/blog/"].map(|it| lab.get("e1", it).status()), [200; 2], "{keys}");
        assert!(lab.get("e1", "/blog/index.html").status() >= 400);
    }
}

#[test]
fn settings_for_html_files_that_refuse_no_reader_stay_with_these_files() {
    let headers =
        json!({ "when": { "path": "/blog/*.html" }, "response_headers": { "set": { "a": "b" } } });
    let lab = lab(json!({
        "rules": [headers],
        "cache_behaviors": [{
            "path_pattern": "/blog/*.html",
            "allowed_methods": ["GET", "HEAD"],
            "cache_policy": "CachingDisabled",
            "functions": { "viewer_request": "own" },
        }],
    }));
    assert_eq!(lab.get("e1", "/blog/").status(), 401);
    let page = lab.ask("e1", Ask::get("/blog/").with("x-staff:1"));
    assert!(page.header("cache-status").contains("stored") && page.header("a").is_empty());
    assert_eq!(
        lab.ask("e1", Ask::with_method(Method::POST, "/blog/").with("x-staff:1")).status(),
        200
    );
}

#[test]
fn open_home_page_of_a_signed_site_stays_open() {
    let lab = lab(json!({
        "default_cache_behavior": { "trusted_key_groups": ["players"] },
        "cache_behaviors": [{ "path_pattern": "/" }],
    }));
    assert_eq!(["/", "/index.html"].map(|it| lab.get("e1", it).status()), [200, 403]);
}

#[test]
fn identity_header_is_removed_in_every_mode() {
    for mode in ["enforce", "count", "off"] {
        let auth = json!({ "url": "http://sso.example/auth", "copy_headers": ["X-User"] });
        let rule = json!({ "mode": mode, "when": { "path": "/staff/*" }, "forward_auth": auth });
        let lab = lab(json!({ "rules": [rule] }));
        for path in ["/staff/a", "/a"] {
            lab.ask("e1", Ask::with_method(Method::POST, path).with("x-user:admin|x_user:admin"));
            let seen = lab.origin.seen().pop().unwrap();
            assert!(
                seen.target == path && !format!("{:?}", seen.headers).contains("admin"),
                "{mode}"
            );
        }
    }
}

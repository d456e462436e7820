//! A folder behind three tiers: its targets, its restricted paths, and the site's TTLs.

use std::sync::Arc;

use control::{Change, Command};
use folder_fixture::Folder;
use lab::{Ask, Lab, Reply};
use serde_json::{Value, json};

use super::two_sites::token;

const ANN: &str = "authorization:Basic YW5uOmdvb2Q=";

/// A site with these `keys` in front of a folder with these `files`, which have their own names
/// unless a content follows a colon.
fn site(keys: Value, files: &[&str]) -> (Lab, Arc<Folder>) {
    let folder = Arc::new(Folder::new().unwrap());
    for file in files {
        let (name, content) = file.split_once(':').unwrap_or((file, file));
        folder.write(name, content).unwrap();
    }
    let lab = Lab::three_tiers();
    lab.configure(|shop| {
        shop.origins[0].domain_name = "local://shop".into();
        shop.default_cache_behavior.cache_policy.default_ttl_seconds = 0;
        let mut site = serde_json::to_value(&*shop).unwrap();
        site.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
        *shop = serde_json::from_value(site).unwrap();
    });
    let served = folder.clone();
    lab.origin.otherwise(move |seen| {
        let names = ["if-none-match", "range", "shoal-authenticated", "shoal-file"];
        let line =
            |name: &&str| Some(format!("{name}: {}\r\n", seen.headers.get(*name)?.to_str().ok()?));
        reply(&served.get(&seen.target, &String::from_iter(names.iter().filter_map(line))).unwrap())
    });
    (lab, folder)
}

/// A response in HTTP/1.1, without the headers that depend on the clock or the connection.
pub(super) fn reply(response: &str) -> Reply {
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    // A node keeps its connections to a folder open.
    let head = head.replace(", close", "");
    let names = ["date:", "last-modified:", "content-length:", "connection: close"];
    let headers = head.lines().skip(1).filter(|line| !names.iter().any(|it| line.starts_with(it)));
    Reply::status(head[9..12].parse().unwrap(), &Vec::from_iter(headers).join("|"), body)
}

fn password(path: &str) -> Value {
    let users = json!({ "ann": "{SHA}UWuXg/ylF+7L0dBk2i0WUxCxl1k=" });
    json!({ "when": { "path": path }, "basic_auth": { "users": users } })
}

#[test]
fn page_without_its_extension_has_ranges_validators_and_the_headers_of_its_url() {
    let (lab, _) = site(
        json!({}),
        &["/about.html", "/_headers:/app/*\n X-App: 1", "/_redirects:/app/* /about 200"],
    );
    let page = lab.get("e1", "/about?from=mail");
    assert_eq!(page.answer(), (200, "/about.html".into()));
    assert_eq!(page.header("shoal-file") + &page.header("x-app"), "");
    let again = Ask::get("/about").with(&format!("if-none-match:{}", page.header("etag")));
    assert_eq!(lab.ask("e1", again).status(), 304);
    assert_eq!(
        lab.ask("e1", Ask::get("/about").with("range:bytes=1-5")).answer(),
        (206, "about".into())
    );
    assert_eq!(lab.get("e1", "/app/a").header("x-app"), "1");
    assert_eq!(
        lab.origin.seen().iter().filter(|it| it.target.starts_with("/about.html")).count(),
        1
    );
}

#[test]
fn missing_page_has_the_404_page_unless_that_is_guarded() {
    let files = ["/404.html", "/staff/404.html", "/.env"];
    let (lab, _) = site(json!({ "rules": [password("/staff/404.html")] }), &files);
    let etag = lab.get("e1", "/404.html").header("etag");
    let request = Ask::get("/.env").with(&format!("if-none-match:{etag}|range:bytes=0-1"));
    let missing = lab.ask("e1", request);
    assert_eq!(missing.answer(), (404, "/404.html".into()));
    assert_eq!(missing.header("etag") + &missing.header("shoal-refused"), "");
    let guarded = lab.get("e1", "/staff/a");
    assert_eq!(
        (guarded.answer(), guarded.header("www-authenticate")),
        ((404, "".into()), "".into())
    );
    assert_eq!(lab.ask("e1", Ask::get("/staff/a").with(ANN)).body(), "/staff/404.html");
}

#[test]
fn rules_that_the_viewer_has_met_or_that_only_respell_do_not_apply_to_a_target() {
    let rules = json!([
        { "when": { "path": "/*.html" }, "redirect": { "to": "/$1" } },
        { "when": { "path": "/en/*" }, "rewrite": "/$1" },
        { "rate_limit": { "requests": 2, "per": "1h" } },
    ]);
    let (lab, _) = site(json!({ "rules": rules }), &["/about.html"]);
    assert_eq!(lab.get("e1", "/about").status(), 200);
    assert_eq!(lab.get("e1", "/en/about").status(), 200);
    assert_eq!(lab.get("e1", "/about").status(), 429);
}

#[test]
fn rules_that_lead_strangers_elsewhere_guard_a_target() {
    let strangers = |path| json!({ "path": path, "not": { "cookie": { "session": "*" } } });
    let rules = json!([
        { "when": strangers("/a.html"), "redirect": { "to": "/login" } },
        { "when": strangers("/b.html"), "rewrite": "/login.html" },
    ]);
    let (lab, _) = site(json!({ "rules": rules }), &["/a.html", "/b.html", "/login.html"]);
    assert_eq!(lab.get("e1", "/a").header("location"), "/login");
    assert_eq!(lab.get("e1", "/b").answer(), (404, "".into()));
    assert_eq!(lab.ask("e1", Ask::get("/b").with("cookie:session=1")).body(), "/b.html");
}

#[test]
fn restricted_path_gets_403_until_a_rule_authenticates_its_viewer() {
    let files = ["/a/x.html", "/b/x.html", "/_headers:/*\n Basic-Auth: bob:old"];
    let (lab, _) = site(json!({ "rules": [password("/a/*")] }), &files);
    assert_eq!(lab.ask("e1", Ask::get("/a/x").with(ANN)).answer(), (200, "/a/x.html".into()));
    assert_eq!(lab.get("e1", "/a/x").status(), 401);
    for headers in [ANN, "shoal-authenticated:1"] {
        assert_eq!(lab.ask("e1", Ask::get("/b/x.html").with(headers)).status(), 403);
    }
}

#[test]
fn ttls_of_the_site_apply_and_versioned_files_live_long() {
    let responses = json!([{ "path_pattern": "/docs/*", "default_ttl_seconds": 600 }]);
    let files = ["/a.html", "/docs/a.html", "/assets/index-B7x2kQ9a.js"];
    let keys = json!({ "origin_responses": responses, "versioned_files": true });
    let (lab, folder) = site(keys, &files);
    let urls = ["/a", "/docs/a", files[2], "/docs/new.html", "/assets/index-C8y3kR0b.js"];
    let lifetimes = urls.map(|url| lab.get("e1", url).header("cache-control"));
    assert!(lifetimes[1].contains("max-age=2, s-maxage=600"), "{lifetimes:?}");
    assert!(lifetimes[2].contains("max-age=31536000, immutable"), "{lifetimes:?}");
    files.iter().chain(&urls[3..]).for_each(|file| folder.write(file, "new").unwrap());
    lab.wait(5);
    assert_eq!(
        urls.map(|url| lab.get("e1", url).body()),
        ["new", files[1], files[2], "new", "new"]
    );
}

#[test]
fn name_alone_gives_no_lifetime() {
    let script = "/assets/index-B7x2kQ9a.js";
    let (lab, folder) = site(json!({}), &[script]);
    assert!(lab.get("e1", script).header("cache-control").contains("max-age=2,"));
    folder.write(script, "new").unwrap();
    lab.wait(3);
    assert_eq!(lab.get("e1", script).body(), "new");
}

#[test]
fn lifetimes_of_headers_are_for_browsers_and_what_forbids_caching_holds() {
    let blocks = "/_headers:/a\n Cache-Control: max-age=600, s-maxage=600\n\
        /b\n CDN-Cache-Control: max-age=600\n/c\n Cache-Control: private, max-age=600\n\
        /ttl\n Cache-Control: max-age=1\n/set\n Cache-Control: max-age=1";
    let set = json!([{ "name": "Cache-Control", "value": "max-age=60" }]);
    let responses = json!([
        { "path_pattern": "/ttl", "default_ttl_seconds": 600 },
        { "path_pattern": "/set", "set_headers": set },
    ]);
    let rules = json!([{ "when": { "query": { "pass": "*" } }, "bypass_cache": true }]);
    let files = ["/a", "/b", "/c", "/ttl", "/set"];
    let keys = json!({ "origin_responses": responses, "rules": rules });
    let (lab, folder) = site(keys, &[&files[..], &[blocks]].concat());
    let bodies = || files.map(|url| lab.get("e1", url).body());
    assert_eq!(bodies(), files);
    for url in ["/a", "/a?pass=1"] {
        let response = lab.get("e1", url);
        assert_eq!(response.header("cache-control"), "max-age=600, s-maxage=600");
        assert_eq!(response.header("shoal-lifetime"), "");
    }
    files.iter().for_each(|file| folder.write(file, "new").unwrap());
    assert_eq!(bodies(), ["/a", "/b", "new", "/ttl", "/set"]);
    lab.wait(3);
    assert_eq!(bodies(), ["new", "new", "new", "/ttl", "/set"]);
}

#[test]
fn unfinished_file_gets_no_long_lifetime_from_any_setting_until_it_is_complete() {
    let script = "/app-B7x2kQ9a.js";
    let year = "max-age=31536000";
    let set = json!([{ "name": "Cache-Control", "value": year }]);
    let behavior = |keys: Value| {
        let mut behavior = json!({ "target_origin_id": "main" });
        behavior.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
        json!({ "default_cache_behavior": behavior })
    };
    for (keys, blocks) in [
        (json!({ "versioned_files": true }), ""),
        (json!({}), "/*\n Cache-Control: max-age=31536000"),
        (json!({ "origin_responses": [{ "default_ttl_seconds": 31_536_000 }] }), ""),
        (json!({ "origin_responses": [{ "browser_ttl_seconds": 31_536_000 }] }), ""),
        (
            json!({ "origin_responses": [{ "status_codes": [200], "path_pattern": "*.js", "set_headers": set }] }),
            "",
        ),
        (json!({ "rules": [{ "response_headers": { "set": { "Cache-Control": year } } }] }), ""),
        (
            behavior(
                json!({ "cache_policy": { "min_ttl_seconds": 600, "default_ttl_seconds": 31_536_000 } }),
            ),
            "",
        ),
    ] {
        let (lab, folder) = site(keys.clone(), &[script, &format!("/_headers:{blocks}")]);
        folder.set_deploying(true);
        let part = lab.get("e1", script);
        let again = Ask::get(script).with(&format!("if-none-match:{}", part.header("etag")));
        for response in [part, lab.get("e1", script), lab.ask("e1", again)] {
            let given = response.header("cache-control");
            assert!(given.ends_with("max-age=2, shoal-unfinished"), "{keys}: {given}");
            assert!(!given.contains("31536000"), "{keys}: {given}");
        }
        folder.write(script, "whole").unwrap();
        lab.wait(3);
        assert_eq!(lab.get("e1", script).body(), "whole", "{keys}");
        folder.set_deploying(false);
        lab.wait(3);
        let given = lab.get("e1", script).header("cache-control");
        assert!(given.contains("31536000") && !given.contains("unfinished"), "{keys}: {given}");
    }
}

#[test]
fn no_viewer_can_tell_the_folder_of_a_connector_that_it_is_authenticated() {
    let origins = json!([{ "id": "main", "domain_name": "tunnel://home" }]);
    let keys = json!({ "origins": origins, "rules": [password("/a/*")] });
    let files = ["/a/x.html", "/b/x.html", "/_headers:/*\n Basic-Auth: bob:old"];
    let (lab, _) = site(keys, &files);
    lab.log(Command::Apply(vec![Change::put(token("home", "tunnel", "shop"))].into()));
    lab.catch_up_all();
    assert_eq!(lab.ask("e1", Ask::get("/a/x").with(ANN)).answer(), (200, "/a/x.html".into()));
    let forged = Ask::get("/b/x.html").with("shoal-authenticated:1|shoal-file:1");
    assert_eq!(lab.ask("e1", forged).status(), 403);
}

#[test]
fn page_is_found_although_the_cached_name_of_its_file_is_of_the_last_release() {
    let rules = json!([{ "when": { "path": "/*.html" }, "bypass_cache": true }]);
    let files = ["/1.html", "/about.html", "/_redirects:/app/* id=:id /1.html 200"];
    let (lab, folder) = site(json!({ "rules": rules }), &files);
    assert_eq!(["/app/a?id=7", "/about"].map(|url| lab.get("e1", url).status()), [200, 200]);
    ["/1.html", "/about.html"].iter().for_each(|file| folder.remove(file).unwrap());
    for (file, content) in
        [("/2.html", "2"), ("/about/index.html", ""), ("/_redirects", "/app/* id=:id /2.html 200")]
    {
        folder.write(file, content).unwrap();
    }
    assert_eq!(lab.get("e1", "/app/a?id=7").answer(), (200, "2".into()));
    assert_eq!(lab.get("e1", "/about").header("location"), "./about/");
}

#[test]
fn fallback_page_does_not_get_the_lifetime_of_its_file() {
    let blocks = "/_headers:/*\n Cache-Control: max-age=600";
    let (lab, _) = site(json!({}), &["/app.html", blocks, "/_redirects:/* /app.html 200"]);
    assert_eq!(lab.get("e1", "/app").header("cache-control"), "max-age=600");
    assert!(lab.get("e1", "/missing.js").header("cache-control") == "max-age=2");
}

#[test]
fn target_loses_the_origin_path_and_never_leaves_it() {
    let origins = json!([{ "id": "main", "domain_name": "local://shop", "origin_path": "/site" }]);
    let (lab, _) = site(json!({ "origins": origins }), &["/404.html", "/site/about.html"]);
    assert_eq!(lab.get("e1", "/about").body(), "/site/about.html");
    assert_eq!(lab.get("e1", "/missing").answer(), (404, "".into()));
}

#[test]
fn declared_coding_is_only_for_the_files() {
    let responses = json!([{ "path_pattern": "*.pbf", "content_encoding": "gzip" }]);
    let (lab, _) = site(json!({ "origin_responses": responses }), &["/1.pbf", "/404.html"]);
    let coding =
        |url| lab.ask("e1", Ask::get(url).with("accept-encoding:gzip")).header("content-encoding");
    assert_eq!([coding("/1.pbf"), coding("/2.pbf")], ["gzip", ""]);
    lab.wait(5);
    assert_eq!(coding("/1.pbf"), "gzip");
}

#[test]
fn rules_that_hide_a_page_from_everybody_hide_it_as_a_target() {
    let rules = json!([
        { "when": { "path": "/a.html" }, "redirect": { "to": "https://intranet.example/a" } },
        { "when": { "path": "/b.html", "status": 200 }, "respond": { "status": 403 } },
    ]);
    let (lab, _) = site(json!({ "rules": rules }), &["/a.html", "/b.html"]);
    assert_eq!(["/a", "/b"].map(|url| lab.get("e1", url).status()), [301, 403]);
}

#[test]
fn redirect_of_a_target_to_the_requested_url_is_left_out() {
    let rules = json!([{ "when": { "path": "/a.html" }, "redirect": { "to": "/home" } }]);
    let (lab, _) = site(json!({ "rules": rules }), &["/a.html", "/_redirects:/home /a.html 200"]);
    assert_eq!(lab.get("e1", "/home").answer(), (200, "/a.html".into()));
}

#[test]
fn forced_row_does_not_apply_to_a_target_and_no_viewer_can_claim_to_ask_for_one() {
    let (lab, _) = site(json!({}), &["/a.html", "/_redirects:/a.html /a 301!"]);
    assert_eq!(lab.get("e1", "/a").answer(), (200, "/a.html".into()));
    assert_eq!(lab.ask("e1", Ask::get("/a.html").with("shoal-file:1")).status(), 301);
}

#[test]
fn tags_bypasses_and_purges_hold_for_a_target_with_a_long_ttl() {
    let responses =
        json!([{ "path_pattern": "/a", "tags": ["t"] }, { "default_ttl_seconds": 600 }]);
    let rules = json!([{ "when": { "path": "/b" }, "bypass_cache": true }]);
    let files = ["/a.html", "/b.html", "/c.html"];
    let (lab, folder) = site(json!({ "origin_responses": responses, "rules": rules }), &files);
    let bodies = || ["/a", "/b", "/c"].map(|url| lab.get("e1", url).body());
    assert_eq!(bodies(), files);
    files.iter().for_each(|file| folder.write(file, "new").unwrap());
    assert_eq!(bodies(), ["new", "new", "/c.html"]);
    folder.write("/c/index.html", "moved").unwrap();
    lab.purge_as_operator("/c.html");
    assert_eq!(lab.get("e1", "/c").status(), 307);
}

#[test]
fn restricted_error_page_is_for_authenticated_viewers() {
    let pages =
        json!([{ "error_code": 404, "response_page_path": "/app.html", "response_code": 200 }]);
    let keys = json!({ "rules": [password("/*")], "custom_error_responses": pages });
    let (lab, _) = site(keys, &["/app.html", "/_headers:/*\n Basic-Auth: bob:old"]);
    assert_eq!(lab.ask("e1", Ask::get("/route").with(ANN)).answer(), (200, "/app.html".into()));
}

#[test]
fn folder_is_asked_once_for_a_viewer_with_credentials() {
    for credential in ["cookie:session=1", "authorization:Bearer a"] {
        let (lab, _) = site(json!({}), &["/a.png", "/a.html"]);
        for path in ["/a.png", "/a.html"] {
            let count = || lab.origin.seen().iter().filter(|it| it.target == path).count();
            let first = lab.ask("e1", Ask::get(path).with(credential));
            assert_eq!((first.status(), count()), (200, 1), "{path} {credential}");
            assert_eq!(first.header("shoal-impersonal"), "");
            assert_eq!((lab.get("e1", path).body(), count()), (path.into(), 1));
            lab.wait(30);
            let expired = lab.ask("e1", Ask::get(path).with(credential));
            assert_eq!((expired.body(), count()), (path.into(), 2), "{path} {credential}");
        }
    }
}

#[test]
fn only_a_folder_may_say_that_credentials_make_no_difference() {
    // A proxy behind a socket passes headers on, but no options of `Connection`.
    for (origin, mark) in [
        ("app.example", "shoal-impersonal:1"),
        ("app.example", "connection:shoal-impersonal"),
        ("local://shop", "shoal-impersonal:1"),
    ] {
        let lab = Lab::three_tiers();
        lab.configure(|shop| shop.origins[0].domain_name = origin.into());
        let headers = format!("cache-control:public, max-age=60|content-type:image/png|{mark}");
        lab.origin.otherwise(move |seen| match seen.headers.contains_key("cookie") {
            true => Reply::status(200, &headers, "secret"),
            false => Reply::status(401, "", ""),
        });
        let own = lab.ask("e1", Ask::get("/a.png").with("cookie:session=1"));
        assert_eq!((own.body(), own.header("shoal-impersonal")), ("secret".into(), "".into()));
        assert_eq!(lab.get("e1", "/a.png").status(), 401, "{origin} {mark}");
    }
}

#[test]
fn file_of_a_backup_folder_is_not_shared_if_credentials_have_caused_the_failover() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| {
        let mut site = serde_json::to_value(&*shop).unwrap();
        site["origins"] = json!([
            { "id": "app", "domain_name": "app.example" },
            { "id": "files", "domain_name": "local://shop", "origin_path": "/files" },
        ]);
        site["origin_groups"] =
            json!([{ "id": "both", "members": ["app", "files"], "failover_status_codes": [404] }]);
        site["default_cache_behavior"]["target_origin_id"] = "both".into();
        *shop = serde_json::from_value(site).unwrap();
    });
    let headers = "cache-control:public, max-age=60|connection:shoal-impersonal";
    lab.origin.otherwise(move |seen| match seen.headers.contains_key("cookie") {
        _ if seen.target.starts_with("/files") => Reply::status(200, headers, "secret"),
        true => Reply::status(404, "", ""),
        false => Reply::status(401, "", ""),
    });
    assert_eq!(lab.ask("e1", Ask::get("/a.pdf").with("cookie:session=1")).body(), "secret");
    assert_eq!(lab.get("e1", "/a.pdf").status(), 401);
}

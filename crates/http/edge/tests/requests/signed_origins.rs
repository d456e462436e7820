//! Origins that get signed requests are only read from, unless the site lists more methods, and
//! only within their buckets and prefixes. Viewers read objects, and no other part of S3's API.

use std::sync::Arc;

use http::Method;
use lab::{Ask, Lab, Reply, attributes};
use model::behavior::Methods;
use model::origin::OriginAccess;
use model::{Distribution, Origin, OriginGroup};
use policy::Scheme;
use policy::function::ChosenOrigin;
use ports::resolved::{Detour, Resolved};
use serde_json::{Value, json};
use serve::origin::works;

#[test]
fn signed_origin_allows_only_get_and_head_unless_methods_are_listed() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new("cache-control:no-store", "done"));
    let add_origins = |shop: &mut Distribution| {
        let access = Some(OriginAccess::by_node("eu"));
        let plain = Origin { id: "plain".into(), ..shop.origins[0].clone() };
        shop.origins.extend([Origin { id: "bucket".into(), access, ..plain.clone() }, plain]);
        let members = vec!["plain".into(), "bucket".into()];
        shop.origin_groups = vec![OriginGroup {
            id: "both".into(),
            members,
            failover_status_codes: vec![503],
            always_try_primary: false,
            balance: None,
        }];
    };
    for (target, methods, may_write) in [
        ("bucket", Methods::Unlisted, false),
        ("both", Methods::Unlisted, false),
        ("plain", Methods::Unlisted, true),
        ("bucket", Methods::All, true),
    ] {
        lab.configure(|shop| {
            add_origins(shop);
            shop.default_cache_behavior.target_origin_id = target.into();
            shop.default_cache_behavior.allowed_methods = methods;
        });
        assert_eq!(lab.get("e1", "/a").body(), "done");
        for method in ["PUT", "DELETE", "OPTIONS", "MKCOL"] {
            let viewer = lab.ask("e1", Ask::with_method(method.parse::<Method>().unwrap(), "/a"));
            assert_eq!(viewer.status(), if may_write { 200 } else { 405 }, "{target} {method}");
            assert!(may_write || viewer.header("allow") == "GET, HEAD");
        }
    }
}

/// A site with the signed origins `main` and `other`, each with a bucket and a prefix.
fn with_buckets(change: impl FnOnce(&mut Distribution)) -> Lab {
    let lab = Lab::alone();
    let bucket = |id: &str| {
        let access = json!({ "kind": "s3", "region": "eu", "credentials": "env" });
        let origin = json!({
            "id": id, "domain_name": "s3.test", "host": format!("{id}.s3.test"), "access": access,
            "origin_path": "/site", "custom_headers": [{ "name": "x-amz-a", "value": "1" }],
        });
        serde_json::from_value(origin).unwrap()
    };
    lab.configure(|shop| {
        shop.origins = vec![bucket("main"), bucket("other")];
        change(shop);
    });
    for target in ["/site/a", "/site/v2/a"] {
        lab.origin.on(target, Reply::new("cache-control:no-store", "done"));
    }
    lab
}

#[test]
fn origin_that_a_function_makes_up_is_signed_only_within_a_configured_one() {
    for (changes, is_sent) in [
        (json!({ "originPath": "/site/v2" }), true),
        (json!({ "hostHeader": "other.s3.test" }), true),
        (json!({ "customHeaders": { "x-amz-a": "1", "x-own": "2" } }), true),
        (json!({ "hostHeader": "theirs.s3.test" }), false),
        (json!({ "hostHeader": "viewer" }), false),
        (json!({ "domainName": "theirs.test", "hostHeader": "main.s3.test" }), false),
        (json!({ "customOriginConfig": { "port": 81, "protocol": "http" } }), false),
        (json!({ "originPath": "" }), false),
        (json!({ "originPath": "/site-2" }), false),
        (json!({ "customHeaders": { "x-amz-a": "2" } }), false),
    ] {
        let lab = with_buckets(|_| {});
        let world = lab.world("n1").clone();
        let site = world.ledger.state().distributions().next().unwrap().clone();
        let chosen = ChosenOrigin::from_text(json!({ "changes": changes }).to_string().as_bytes());
        let detour = Detour::along(&site.default_cache_behavior, Some(chosen));
        let resolved = Resolved::by(site, Arc::new(attributes("/a")), detour).unwrap();
        lab.spawn(Box::pin(async move {
            works(&world, &resolved, (Scheme::Http, None)).await;
        }));
        lab.run();
        assert_eq!(lab.origin.count(), usize::from(is_sent), "{changes}");
    }
}

#[test]
fn signed_request_has_the_host_of_its_origin_and_names_no_second_object() {
    let lab = with_buckets(|shop| {
        shop.default_cache_behavior.origin_request_policy =
            serde_json::from_value(json!({ "forward_host": true, "query_strings": "all" }))
                .unwrap();
    });
    assert_eq!(lab.get("n1", "/a").body(), "done");
    assert_eq!(lab.origin.seen()[0].hosts[0], "main.s3.test");
    assert_eq!(lab.get("n1", "/a?X-Amz-Copy%2Dsource=/theirs/b").status(), 502);
    let lab = with_buckets(|shop| {
        let header = json!([{ "name": "x-amz-copy-source", "value": "/theirs/b" }]);
        shop.origins[0].custom_headers = serde_json::from_value(header).unwrap();
    });
    assert_eq!((lab.get("n1", "/a").status(), lab.origin.count()), (502, 0));
}

const WRITES: [&str; 7] = ["GET", "HEAD", "OPTIONS", "PUT", "POST", "PATCH", "DELETE"];

/// A site with this default `behavior`, whose store answers every request.
fn with_behavior(behavior: Value, origin_path: Option<&str>) -> Lab {
    let lab = with_buckets(|shop| {
        shop.default_cache_behavior = serde_json::from_value(behavior).unwrap();
        shop.default_cache_behavior.target_origin_id = "main".into();
        shop.origins[0].origin_path = serde_json::from_value(json!(origin_path)).unwrap();
    });
    lab.origin.otherwise(|_| Reply::new("etag:\"1\"", "done"));
    lab
}

/// Behaviors that name no parameter: with the cache, on the pass path, and as CloudFront has them.
fn naming_nothing() -> [Value; 5] {
    [
        json!({}),
        json!({ "bypass": { "paths": ["/*"] } }),
        json!({ "cache_policy": "CachingDisabled", "origin_request_policy": "AllViewer" }),
        json!({ "cache_policy": { "query_strings": { "allExcept": ["utm_*"] } } }),
        json!({ "allowed_methods": ["GET", "HEAD", "OPTIONS"] }),
    ]
}

fn last_target(lab: &Lab) -> String {
    lab.origin.seen().last().unwrap().target.clone()
}

#[test]
fn parameters_that_no_whitelist_names_are_not_signed() {
    for behavior in naming_nothing() {
        let lab = with_behavior(behavior.clone(), None);
        for query in ["v=2", "acl", "versionId=1", "%61cl&", "response-content-type=text/html"] {
            assert_eq!(lab.get("n1", &format!("/b?{query}")).answer(), (200, "done".into()));
            assert_eq!(last_target(&lab), "/b", "{behavior} {query}");
        }
    }
}

#[test]
fn no_spelling_of_the_bucket_s_root_is_signed() {
    let roots = ["/", "/?list-type=2", "/?policy", "//", "/%2F", "/%2e", "/.%2F", "/%5C", "/a/.."];
    for behavior in naming_nothing() {
        for origin_path in [None, Some("/bucket")] {
            let lab = with_behavior(behavior.clone(), origin_path);
            for root in roots {
                assert_eq!(lab.get("n1", root).status(), 403, "{behavior} {root}");
                assert_eq!(lab.ask("n1", Ask::head(root)).status(), 403, "{behavior} {root}");
            }
            assert!(matches!(lab.get("n1", "/a%2F..").status(), 400 | 403));
            assert_eq!(lab.origin.count(), 0, "{behavior}");
            assert_eq!(lab.get("n1", "/about/").body(), "done");
        }
    }
}

#[test]
fn root_of_a_bucket_gets_the_root_object_or_the_page_for_403() {
    let lab = with_buckets(|shop| {
        shop.default_cache_behavior.allowed_methods = Methods::Unlisted;
        shop.default_root_object = serde_json::from_value(json!("a")).unwrap();
        let page = json!([{ "error_code": 403, "response_page_path": "/a", "response_code": 200 }]);
        shop.custom_error_responses = serde_json::from_value(page).unwrap();
    });
    for root in ["/?list-type=2", "/%2F?list-type=2"] {
        assert_eq!(lab.get("n1", root).answer(), (200, "done".into()));
        assert_eq!(last_target(&lab), "/site/a");
    }
}

#[test]
fn path_style_endpoint_gives_viewers_objects_and_no_listing() {
    let naming = json!({ "cache_policy": { "query_strings": { "whitelist": ["v"] } } });
    for behavior in naming_nothing().into_iter().chain([naming]) {
        let lab = with_behavior(behavior.clone(), None);
        lab.origin.otherwise(|seen| match seen.target.as_str() {
            "/feed.xml" => Reply::new("content-type:application/xml|etag:\"1\"", "feed"),
            "/admin/info" => Reply::new("content-type:application/json", "users"),
            _ => Reply::new("content-type:application/xml; charset=UTF-8", "keys"),
        });
        for target in ["/bucket", "/bucket/", "/bucket?v=1", "/bucket%2F", "/admin/info"] {
            assert_eq!(lab.get("n1", target).answer(), (403, "".into()), "{behavior} {target}");
        }
        assert_eq!(lab.get("n1", "/feed.xml").body(), "feed");
    }
}

#[test]
fn behavior_keeps_the_parameters_that_it_names_and_all_if_it_allows_writes() {
    let naming =
        |policy: &str, name| json!({ policy: { "query_strings": { "whitelist": [name] } } });
    let forwarding = |name| naming("origin_request_policy", name);
    let writing = || json!({ "allowed_methods": WRITES });
    for (behavior, target, sent) in [
        (naming("cache_policy", "versionId"), "/b?acl&versionId=1", Some("/b?versionId=1")),
        (forwarding("response-*"), "/b?acl&response-expires=0", Some("/b?response-expires=0")),
        (forwarding("tagging"), "/b?tagging", Some("/b?tagging")),
        (naming("cache_policy", "v"), "/?v=1", None),
        (naming("cache_policy", "list-type"), "/?list-type=2&policy", Some("/?list-type=2")),
        (naming("cache_policy", "prefix"), "/?prefix=a", Some("/?prefix=a")),
        (writing(), "/b?uploadId=1", Some("/b?uploadId=1")),
        (writing(), "/?uploads", Some("/?uploads")),
    ] {
        let lab = with_behavior(behavior, Some("/bucket"));
        lab.origin.otherwise(|_| Reply::new("content-type:application/xml", "done"));
        assert_eq!(lab.get("n1", target).status(), if sent.is_some() { 200 } else { 403 });
        let seen = lab.origin.seen().pop().map(|it| it.target);
        assert_eq!(seen, sent.map(|it| format!("/bucket{it}")), "{target}");
    }
}

#[test]
fn writes_of_one_behavior_do_not_open_the_others() {
    let lab = with_buckets(|shop| {
        let uploads = json!({
            "path_pattern": "/up/*", "target_origin_id": "main", "allowed_methods": WRITES,
        });
        shop.cache_behaviors = vec![serde_json::from_value(uploads).unwrap()];
        shop.default_cache_behavior.allowed_methods = Methods::Unlisted;
    });
    assert_eq!(lab.get("n1", "/a?acl").body(), "done");
    assert_eq!(last_target(&lab), "/site/a");
}

#[test]
fn bucket_that_a_rule_chooses_only_gives_objects() {
    let lab = with_buckets(|shop| {
        shop.origins[0].access = None;
        shop.default_cache_behavior.allowed_methods = Methods::Unlisted;
        shop.rules = serde_json::from_value(json!([{ "origin": "other" }])).unwrap();
    });
    assert_eq!(lab.get("n1", "/a?acl").body(), "done");
    assert_eq!((lab.get("n1", "/").status(), last_target(&lab)), (403, "/site/a".into()));
}

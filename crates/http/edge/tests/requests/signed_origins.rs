//! Origins that get signed requests are only read from, unless the site lists more methods, and
//! only within their buckets and prefixes.

use std::sync::Arc;

use http::Method;
use lab::{Ask, Lab, Reply, attributes};
use model::behavior::Methods;
use model::origin::{AccessKind, Credentials, OriginAccess};
use model::{Distribution, Origin, OriginGroup};
use policy::Scheme;
use policy::function::ChosenOrigin;
use ports::resolved::{Detour, Resolved};
use serde_json::json;
use serve::origin::works;

#[test]
fn signed_origin_allows_only_get_and_head_unless_methods_are_listed() {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new("cache-control:no-store", "done"));
    let add_origins = |shop: &mut Distribution| {
        let (kind, region, credentials) = (AccessKind::S3, "eu".into(), Credentials::Env);
        let access = Some(OriginAccess { kind, region, credentials, plus: None });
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

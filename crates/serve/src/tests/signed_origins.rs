//! Origins that get signed requests are only read from, unless the site lists more methods.

use http::Method;
use model::behavior::Methods;
use model::origin::{AccessKind, Credentials, OriginAccess};
use model::{Distribution, Origin, OriginGroup};

use super::origin::Reply;
use super::viewer::Ask;
use super::world::Lab;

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

//! Restricted content: who gets it, and that all who do share one copy.

use control::{Command, Site};
use lab::{Ask, Granted, Lab, Reply, Stamps};
use model::behavior::{PathPattern, ViewerProtocolPolicy};
use model::{
    CacheBehavior, Country, CustomErrorResponse, Definition, Definitions, Distribution,
    GeoRestriction, KeyGroup, NamedKey, Path, RestrictionType, WhenFenced,
};
use policy::access::encode;

const KEY: &str = "-----BEGIN PUBLIC KEY-----\n\
    MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEet/4nRJnf0vZA6SLr8PsM1N14yrs\n\
    nI4H6KpBdmggk9KIUHxzz+TFsU9M8hESEIoRtFtxp9b3E37h0bnnNttBdg==\n\
    -----END PUBLIC KEY-----\n";

/// A mesh in which `/video/*` needs a signature by `signer`.
pub(super) fn restricted(change: impl FnOnce(&mut Distribution)) -> Lab {
    let lab = Lab::three_tiers();
    let [signer, players] = ["signer", "players"].map(|name| name.parse().unwrap());
    let definitions = Definitions {
        public_keys: vec![NamedKey { name: signer, pem: KEY.to_owned().try_into().unwrap() }],
        key_groups: vec![KeyGroup { name: players, keys: vec!["signer".parse().unwrap()] }],
        ..Definitions::default()
    };
    let given = Site { definitions, distributions: Vec::new() };
    lab.log(Command::Apply(given.changes(&Site::default()).into()));
    lab.log(Command::Apply(super::two_sites::definitions("own").into()));
    lab.configure(|shop| {
        shop.cache_behaviors = vec![CacheBehavior {
            path_pattern: PathPattern::parse("/video/*").ok(),
            trusted_key_groups: vec!["players".parse().unwrap()],
            ..CacheBehavior::to_origin("main")
        }];
        change(shop);
    });
    lab.origin.on("/video/a", Reply::new("cache-control:max-age=60", "film"));
    lab
}

/// `target` with a canned policy that expires long after the lab's clock.
fn signed(target: &str, signature: &[u8]) -> String {
    let separator = if target.contains('?') { '&' } else { '?' };
    let signature = encode(signature);
    format!("{target}{separator}Expires=900000000&Signature={signature}&Key-Pair-Id=signer")
}

#[test]
fn viewers_whom_the_edge_has_admitted_share_what_the_origin_calls_public() {
    let users = serde_json::json!({ "ann": "{SHA}UWuXg/ylF+7L0dBk2i0WUxCxl1k=" });
    for (target, is_shared, fetches) in [("/video/b", true, 1), ("/b", true, 1), ("/b", false, 3)] {
        let auth = serde_json::json!({ "users": users, "shared": is_shared });
        let rules = serde_json::json!([{ "when": { "path": "/b" }, "basic_auth": auth }]);
        let lab = restricted(|shop| shop.rules = serde_json::from_value(rules).unwrap());
        lab.origin.by(target, |seen| match seen.headers.contains_key("cookie") {
            true => Reply::new("cache-control:public, max-age=60", "film"),
            false => Reply::status(401, "", ""),
        });
        let url = if target == "/b" { target.to_owned() } else { good(target) };
        for session in ["cookie:s=1", "cookie:s=2"] {
            let password = if target == "/b" { "authorization:Basic YW5uOmdvb2Q=" } else { "" };
            assert_eq!(lab.ask("e1", Ask::get(&url).with(session).with(password)).body(), "film");
        }
        assert_eq!(lab.origin.count(), fetches, "{target} {is_shared}");
    }
}

pub(super) fn good(target: &str) -> String {
    signed(target, Stamps::GOOD)
}

#[test]
fn without_a_signature_nobody_is_asked() {
    let lab = restricted(|_| {});
    for (target, code) in [
        ("/video/a".to_owned(), "MissingKey"),
        (signed("/video/a", b"bad"), "AccessDenied"),
        (good("/video/a").replace("signer", "other"), "InvalidKey"),
        (good("/video/a").replace("900000000", "784111777"), "AccessDenied"),
    ] {
        let viewer = lab.get("e1", &target);
        assert_eq!((viewer.status(), viewer.header("content-type")), (403, "text/xml".into()));
        assert!(viewer.body().contains(&format!("<Code>{code}</Code>")), "{}", viewer.body());
        assert_eq!(viewer.header("x-cache"), "Error from shoal");
    }
    assert_eq!(lab.origin.count(), 0);
}

#[test]
fn all_signatures_share_one_copy_that_knows_none_of_them() {
    let lab = restricted(|_| {});
    assert_eq!(lab.get("e1", &good("/video/a")).answer(), (200, "film".into()));
    let later = good("/video/a").replace("900000000", "900000001");
    assert_eq!(lab.get("e1", &later).header("x-cache"), "Hit from shoal");
    let cookies = format!(
        "cookie:CloudFront-Expires=900000000; CloudFront-Key-Pair-Id=signer; \
         CloudFront-Signature={}",
        encode(Stamps::GOOD)
    );
    let viewer = lab.ask("e1", Ask::get("/video/a").with(&cookies));
    assert_eq!(viewer.header("x-cache"), "Hit from shoal");
    let [seen] = &lab.origin.seen()[..] else { panic!("one request") };
    assert_eq!((seen.target.as_str(), seen.headers.get("cookie")), ("/video/a", None));
    let paths = lab.accounts("e1").into_iter().filter_map(|account| account.path);
    assert!(paths.map(|path| path.to_string()).all(|path| path == "/video/a"));
}

#[test]
fn odd_slashes_need_the_same_signature() {
    let lab = restricted(|_| {});
    for target in ["//video/a", "/%2Fvideo/a", "/free/..%2fvideo%2Fa"] {
        assert_eq!(lab.get("e1", target).status(), 403, "{target}");
    }
    assert_eq!(lab.origin.count(), 0);
    lab.origin.on("//video/a", Reply::new("", "film"));
    assert_eq!(lab.get("e1", &good("//video/a")).status(), 200);
}

#[test]
fn a_deleted_key_opens_nothing_not_even_what_is_cached() {
    let lab = restricted(|_| {});
    assert_eq!(lab.get("e1", &good("/video/a")).status(), 200);
    let key = Definition::PublicKey("signer".parse().unwrap());
    lab.log(Command::delete(&key));
    assert_eq!(lab.get("e1", &good("/video/a")).status(), 200, "this node does not know yet");
    lab.catch_up("e1");
    let viewer = lab.get("e1", &good("/video/a"));
    assert!(viewer.status() == 403 && viewer.body().contains("InvalidKey"));
}

#[test]
fn without_a_lease_a_site_may_want_no_signature_to_count() {
    for (when_fenced, expect) in [(WhenFenced::Revalidate, 200), (WhenFenced::Refuse, 503)] {
        let lab = restricted(|shop| shop.purging.when_fenced = when_fenced);
        lab.lease("e1", Granted::Never);
        assert_eq!(lab.get("e1", &good("/video/a")).status(), expect, "{when_fenced:?}");
    }
}

#[test]
fn a_redirect_keeps_the_signature_and_the_log_does_not() {
    let lab = restricted(|shop| {
        let policy = ViewerProtocolPolicy::RedirectToHttps;
        shop.cache_behaviors[0].viewer_protocol_policy = policy;
    });
    let viewer = lab.get("e1", &good("/video/a"));
    let location = format!("https://shop.example{}", good("/video/a"));
    assert_eq!((viewer.status(), viewer.header("location")), (301, location));
    let [account] = &lab.accounts("e1")[..] else { panic!("one request") };
    assert_eq!(account.path, Path::parse("/video/a").ok());
}

#[test]
fn countries_are_told_apart_by_the_viewers_address() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| {
        let locations = vec![Country::parse("CH").unwrap()];
        shop.geo_restriction = Some(GeoRestriction { kind: RestrictionType::Whitelist, locations });
        shop.custom_error_responses = vec![CustomErrorResponse {
            error_code: 403,
            response_page_path: Path::parse("/sorry").ok(),
            response_code: Some(451),
            error_caching_min_ttl_seconds: 10,
        }];
    });
    lab.origin.on("/a", Reply::new("", "hello"));
    lab.origin.on("/sorry", Reply::new("", "not there"));
    let claim = "x-forwarded-for:198.51.100.1|cloudfront-viewer-country:CH";
    for (viewer, expect) in [
        ([198, 51, 100, 1], (200, "hello")),
        ([203, 0, 113, 1], (451, "not there")),
        ([192, 0, 2, 1], (200, "hello")),
    ] {
        let found = lab.ask("e1", Ask::get("/a").from(viewer).with(claim));
        assert_eq!(found.answer(), (expect.0, expect.1.into()), "{viewer:?}");
    }
    assert!(lab.accounts("e1").iter().any(|one| one.detail == Some("ClientGeoBlocked")));
}

//! Translations, and their way back. Real clients are in `tests/apps/cloudfront*`.

use std::collections::BTreeMap;

use model::resource::{Document, Key};
use serde_json::{Value, json};

use crate::import::import;
use crate::shape::{
    CachePolicyConfig, DistributionConfig, OriginRequestPolicyConfig, ResponseHeadersPolicyConfig,
};
use crate::store::Config;
use crate::translate::{Context, Scope};
use crate::{call, id, json};

const OPTIMIZED: &str = "658327ea-f89d-4fab-a63d-7e88639e58f6";

fn distribution(mut behavior: Value) -> Value {
    behavior["TargetOriginId"] = "o".into();
    behavior["ViewerProtocolPolicy"] = "allow-all".into();
    let custom = json!({ "HTTPPort": 80, "HTTPSPort": 443, "OriginProtocolPolicy": "http-only" });
    let origin = json!({ "Id": "o", "DomainName": "origin.example", "CustomOriginConfig": custom });
    json!({
        "CallerReference": "first",
        "Enabled": true,
        "Aliases": { "Items": ["shop.example"] },
        "Origins": { "Quantity": 1, "Items": [origin] },
        "DefaultCacheBehavior": behavior,
    })
}

fn legacy(headers: &[&str], cookies: &str, has_query: bool) -> Value {
    let cookies = json!({ "Forward": cookies });
    let values =
        json!({ "QueryString": has_query, "Cookies": cookies, "Headers": { "Items": headers } });
    distribution(json!({ "ForwardedValues": values }))
}

/// Checks that `config` is derived from its document as one that gives the same document, and
/// that both read back from a record.
fn survives<C: Config>(mut config: C) -> Document {
    let (key, names) = (Key::new(C::KIND, "shop").unwrap(), BTreeMap::new());
    let mut cx = Context::new(&key, Scope::Import(&names));
    config.prepare(None).ok();
    let keys = config.translate(&mut cx).unwrap();
    let document = cx.document(keys).unwrap();
    let derived = C::derive(&document, C::default(), &mut cx);
    for written in [json!(config), json!(derived), json!(C::default())] {
        assert_eq!(json!(json::read_record::<C>(&written.to_string())), written);
    }
    let keys = derived.translate(&mut cx).unwrap();
    assert_eq!(cx.document(keys).unwrap(), document);
    document
}

#[test]
fn managed_policies_are_derived_from_their_documents() {
    fn all<C: Config>() -> Vec<Document> {
        C::managed().into_iter().map(|(_, config)| survives(config)).collect()
    }
    assert_eq!(all::<CachePolicyConfig>().len(), 11);
    assert_eq!(all::<OriginRequestPolicyConfig>().len(), 8);
    assert_eq!(all::<ResponseHeadersPolicyConfig>().len(), 5);
}

#[test]
fn distributions_are_derived_from_their_documents_and_have_no_lint_warnings() {
    for config in [
        distribution(json!({ "CachePolicyId": OPTIMIZED })),
        legacy(&[], "none", false),
        legacy(&["Host", "Referer", "CloudFront-Forwarded-Proto"], "all", true),
        legacy(&["*"], "all", true),
    ] {
        let document = survives(call::shape::<DistributionConfig>(&config).unwrap());
        assert_eq!(lint::inspect(document.as_distribution().unwrap()), [], "{config}");
    }
}

#[test]
fn aliases_share_copies_unless_the_origin_gets_the_host() {
    for (headers, shares) in [(&["Referer"], true), (&["Host"], false), (&["*"], false)] {
        let config = legacy(headers, "none", false);
        let document = survives(call::shape::<DistributionConfig>(&config).unwrap());
        let site = document.as_distribution().unwrap();
        assert_eq!(site.shared_host(&site.default_cache_behavior).is_some(), shares, "{headers:?}");
    }
}

#[test]
fn member_that_is_unknown_is_refused_only_if_it_is_set() {
    let mut config = distribution(json!({ "CachePolicyId": OPTIMIZED }));
    config["TenantConfig"] = json!({ "Quantity": "0", "Enabled": "false", "Name": "" });
    assert!(call::shape::<DistributionConfig>(&config).is_ok());
    config["Origins"]["Items"][0]["VpcOriginConfig"] = json!({ "VpcOriginId": "vo_1" });
    let error = call::shape::<DistributionConfig>(&config).unwrap_err();
    assert_eq!(error.message, "Origins.Items[0].VpcOriginConfig: Shoal does not have this");
}

#[test]
fn errors_name_their_member() {
    let mut config = distribution(json!({ "CachePolicyId": OPTIMIZED, "Compress": "yes" }));
    let error = call::shape::<DistributionConfig>(&config).unwrap_err();
    assert!(error.message.starts_with("DefaultCacheBehavior.Compress: "), "{error}");
    config["Aliases"]["Quantity"] = "2".into();
    let error = call::shape::<DistributionConfig>(&config).unwrap_err();
    assert_eq!(error.code, "InconsistentQuantities");
}

#[test]
fn import_lists_what_it_leaves_out_and_keeps_references_to_missing_key_groups() {
    let group = id::uuid(7);
    let trusted = json!({ "Enabled": true, "Items": [group] });
    let mut config =
        distribution(json!({ "CachePolicyId": OPTIMIZED, "TrustedKeyGroups": trusted }));
    config["WebACLId"] = "arn:aws:wafv2:us-east-1:1:global/webacl/a/b".into();
    let imported = import(&[("a.json".into(), config)], None).unwrap();
    let site = imported.documents[0].as_distribution().unwrap();
    assert_eq!(site.name.as_str(), "shop-example");
    assert_eq!(site.default_cache_behavior.trusted_key_groups[0].as_str(), format!("cf-{group}"));
    let [waf, groups] = &imported.left_out[..] else { panic!("{:?}", imported.left_out) };
    assert!(waf.contains("WebACLId") && groups.contains("TrustedKeyGroups"), "{waf} {groups}");
    assert!(site.rules[0].block && site.rules[0].when.path[0].canonical() == "/*");
}

#[test]
fn import_blocks_the_paths_whose_guard_it_leaves_out() {
    let lambda = json!({ "EventType": "viewer-request", "LambdaFunctionARN": "arn:aws:lambda:a" });
    for (key, value) in [
        ("TrustedSigners", json!({ "Enabled": true, "Items": ["self"] })),
        ("LambdaFunctionAssociations", json!({ "Items": [lambda] })),
    ] {
        let mut config = distribution(json!({ "CachePolicyId": OPTIMIZED }));
        let mut paid = config["DefaultCacheBehavior"].clone();
        paid["PathPattern"] = "paid/*".into();
        paid[key] = value;
        config["CacheBehaviors"] = json!({ "Items": [paid] });
        let imported = import(&[("a.json".into(), config)], None).unwrap();
        let rule = &imported.documents[0].as_distribution().unwrap().rules[0];
        assert!(rule.block && rule.when.path[0].canonical() == "/paid/*", "{key}: {rule:?}");
        assert!(imported.left_out[0].contains("remove the rule not-carried-over"), "{key}");
    }
}

#[test]
fn import_blocks_a_site_whose_client_certificates_it_leaves_out() {
    for (key, value, is_blocked) in [
        ("ViewerMtlsConfig", json!({ "Mode": "required" }), true),
        ("ViewerMtlsConfig", json!({ "Mode": "optional" }), false),
        ("ConnectionFunctionAssociation", json!({ "Id": "a" }), true),
    ] {
        let mut config = distribution(json!({ "CachePolicyId": OPTIMIZED }));
        config[key] = value;
        let imported = import(&[("a.json".into(), config)], None).unwrap();
        let site = imported.documents[0].as_distribution().unwrap();
        assert_eq!(site.restricts_viewers(), is_blocked, "{key}");
    }
}

#[test]
fn ids_lead_to_their_resources_and_back() {
    for random in [0, 1, u128::MAX, 0x1234_5678_9abc_def0_0fed_cba9_8765_4321] {
        let ids = [
            (DistributionConfig::KIND, DistributionConfig::new_id(random)),
            (CachePolicyConfig::KIND, CachePolicyConfig::new_id(random)),
        ];
        for (kind, id) in ids {
            assert_eq!(id::of(kind, id::key(kind, &id).unwrap().name()), id);
        }
    }
}

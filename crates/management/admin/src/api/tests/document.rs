//! The OpenAPI document is the committed one, covers every route, and describes distributions.
//!
//! After an intended change, update it with `UPDATE=1 tests/run -p admin`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::generate::generate;
use crate::api::openapi;
use crate::rules::RULES;
use crate::testing::{Caller, FakeBackend, distribution};

fn document() -> Value {
    serde_json::from_str(openapi()).unwrap()
}

#[test]
fn the_document_is_the_one_that_was_committed() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("openapi.json");
    if std::env::var_os("UPDATE").is_some() {
        fs::write(&file, generate()).unwrap();
    }
    let committed = fs::read_to_string(&file).unwrap_or_default();
    assert!(
        committed == generate(),
        "the API is no longer what {} says. If that is meant, run: UPDATE=1 tests/run -p admin",
        file.display()
    );
}

#[tokio::test]
async fn the_document_is_served() {
    let answer = Caller::of(&FakeBackend::new()).get("/openapi.json").await;
    assert_eq!(answer.field("content-type"), "application/json");
    assert_eq!(answer.json(), document());
}

#[test]
fn every_route_is_documented_and_has_a_rule() {
    let paths = document()["paths"].clone();
    let mut found = BTreeSet::new();
    for (path, item) in paths.as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            assert!(operation["summary"].is_string(), "{method} {path} has no summary");
            found.insert(format!("{method} {path}"));
        }
    }
    let ruled = RULES.iter().flat_map(|(methods, path, _)| {
        methods.split(' ').map(move |method| format!("{} {path}", method.to_lowercase()))
    });
    assert_eq!(found, ruled.collect(), "every route needs a rule, and every rule a route");
}

#[test]
fn every_reference_in_the_document_leads_somewhere() {
    let document = document();
    let mut left = vec![&document];
    let mut followed = 0;
    while let Some(value) = left.pop() {
        match value {
            Value::Object(map) => {
                if let Some(Value::String(reference)) = map.get("$ref") {
                    let pointer = reference.strip_prefix('#').unwrap();
                    assert!(document.pointer(pointer).is_some(), "{reference} leads nowhere");
                    followed += 1;
                }
                left.extend(map.values());
            }
            Value::Array(list) => left.extend(list),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }
    assert!(followed > 10);
}

const RESPONSE_HEADERS: &str = "/default_cache_behavior/response_headers_policy";
const SECURITY: &str = "/default_cache_behavior/response_headers_policy/security_headers";

/// A distribution with at least one of each setting.
fn elaborate() -> Value {
    let mut written = distribution("shop", "shop.example");
    written["custom_error_responses"] = json!([{ "error_code": 404 }]);
    written["pages"] = json!([{ "path": "/down.html", "html": "down" }]);
    let mut origin = written["origins"][0].clone();
    for (key, value) in [
        ("id", json!("backup")),
        ("protocol_policy", json!("https-only")),
        ("https_port", json!(8443)),
        ("http_version", json!("http2")),
        ("roots", json!("-----BEGIN CERTIFICATE-----")),
        ("origin_path", json!("/production")),
        ("custom_headers", json!([{ "name": "x-shop", "value": "1" }])),
        (
            "access",
            json!({ "kind": "s3", "region": "eu", "key": "a:b", "credentials": "env", "plus": "space" }),
        ),
        ("health_check", json!({ "path": "/up", "timeout_seconds": 3 })),
        ("shield", json!("auto")),
        ("response_completion_timeout_seconds", json!(60)),
        ("stream_idle_timeout_seconds", json!(600)),
        ("long_poll_timeout_seconds", json!(300)),
        ("hedge", json!(true)),
        ("direct", json!(true)),
        ("adaptive_concurrency", json!(false)),
        ("requests_max", json!(100)),
        ("sni", json!("www.example")),
        ("connection_attempts", json!(1)),
        ("via", json!(["eu"])),
        ("weight", json!(2)),
        ("backup", json!(true)),
        ("drain", json!(true)),
    ] {
        origin[key] = value;
    }
    let members = [written["origins"][0]["id"].clone(), json!("backup")];
    written["origin_groups"] = json!([{ "id": "both", "members": members, "always_try_primary": true, "balance": "cookie" }]);
    written["origins"].as_array_mut().unwrap().push(origin);
    written["geo_restriction"] = json!({ "type": "whitelist", "locations": ["CH"] });
    written["logging"] = json!({ "prefix": "shop/" });
    written["default_cache_behavior"]["allowed_methods"] = json!(["GET", "HEAD"]);
    written["ignore_headers"] = json!(["x-trace-*"]);
    written["default_cache_behavior"]["cache_policy"]["set_cookie"] = json!("strip");
    written["default_cache_behavior"]["cache_policy"]["collapse_timeout_ms"] = json!(250);
    written["default_cache_behavior"]["cache_policy"]["viewer_cache_control"] = json!("ignore");
    written["client_roots"] = json!("-----BEGIN CERTIFICATE-----");
    written["versioned_files"] = json!(true);
    written["keep_versioned_files_seconds"] = json!(60);
    written["images"] = json!(true);
    written["prefer"] = json!("nearest");
    written["nextjs_images"] = json!(false);
    written["signature_in_path"] = json!(true);
    written["dns"] = json!("main");
    written["dns_regions"] = json!(["eu"]);
    written["index_file"] = json!("index.html");
    written["origin_responses"] = json!([
        { "max_ttl_seconds": 1, "redirect_target": true },
        { "default_ttl_seconds": 1, "heuristic_max_ttl_seconds": 30 },
    ]);
    written["default_cache_behavior"]["cache_policy"]["share_despite_cookie"] = json!("if-ttl");
    written["purging"] = json!({
        "allow_from": ["192.0.2.1"], "tag_headers": [{ "name": "xkey", "ignore_case": true }],
        "get_prefix": "/purge",
    });
    add_cloudfront_keys(&mut written);
    for (key, value) in [
        ("bypass", json!({ "cookies": ["login"] })),
        ("esi", json!(true)),
        ("esi_continue_on_error", json!(true)),
        ("esi_content_types", json!(["text/html"])),
        ("fallback_page", json!("/index.html")),
        ("prefetch_segments", json!(true)),
        ("serve_stale_on_error", json!(true)),
        ("serve_stale_after_seconds", json!(2)),
        ("ignore_origin_header", json!(true)),
    ] {
        written["default_cache_behavior"][key] = value;
    }
    written["default_cache_behavior"]["cache_policy"]["normalize_accept"] = json!(true);
    written["origins"][1]["rewrite_location"] = json!(true);
    written["origins"][1]["follow_redirects"] = json!(["*.store.example", "minio:9000"]);
    written["rules"] = json!([{ "challenge": true }]);
    written["origin_budget"] = json!({ "requests_per_second": 50 });
    written["challenge"] = json!({});
    written["request_log_seconds"] = json!(60);
    written["crawlers"] = json!([{ "user_agent": "Googlebot", "address_set": "google" }]);
    written["price_class"] = json!("PriceClass_100");
    written["cache_share"] = json!({ "disk_min_percent": 5, "disk_max_percent": 40 });
    written["default_cache_behavior"]["trusted_key_groups"] = json!(["players"]);
    written["default_cache_behavior"]["field_level_encryption"] = json!("payment");
    written["default_cache_behavior"]["real_time_log_config"] = json!("live");
    written["default_cache_behavior"]["functions"] = json!({ "viewer_request": "rewrite" });
    written["default_cache_behavior"]["response_headers_policy"] = elaborate_response_headers();
    written
}

fn add_cloudfront_keys(written: &mut Value) {
    written["enabled"] = json!(false);
    for key in ["aliases_share_cache", "cloudfront_headers", "cloudfront_statuses"] {
        written[key] = json!(true);
    }
    for (policy, key) in [
        ("cache_policy", "cache_temporary_redirects"),
        ("cache_policy", "forward_host"),
        ("cache_policy", "share_if_public"),
        ("cache_policy", "min_ttl_overrides_no_cache"),
        ("origin_request_policy", "forward_host"),
        ("origin_request_policy", "vary_by_headers"),
    ] {
        written["default_cache_behavior"][policy][key] = json!(true);
    }
}

fn elaborate_response_headers() -> Value {
    json!({
        "cors": { "allow_origins": ["*"] },
        "custom_headers": [{ "header": "x-shop", "value": "1" }],
        "server_timing": { "sampling_rate": 12.5 },
        "security_headers": {
            "strict_transport_security": { "max_age_seconds": 60 },
            "content_type_options": {},
            "frame_options": { "frame_option": "SAMEORIGIN" },
            "referrer_policy": { "referrer_policy": "no-referrer" },
            "content_security_policy": { "content_security_policy": "default-src 'self'" },
            "xss_protection": { "protection": true },
        },
    })
}

#[test]
fn the_documents_distribution_is_the_models() {
    let written = elaborate();
    let parsed: model::Distribution = serde_json::from_value(written.clone()).unwrap();
    let full = serde_json::to_value(parsed).unwrap();
    let schemas = document()["components"]["schemas"].clone();
    for (schema, pointer) in [
        ("Distribution", ""),
        ("Origin", "/origins/1"),
        ("OriginHeader", "/origins/1/custom_headers/0"),
        ("OriginAccess", "/origins/1/access"),
        ("HealthCheck", "/origins/1/health_check"),
        ("OriginGroup", "/origin_groups/0"),
        ("Purging", "/purging"),
        ("GeoRestriction", "/geo_restriction"),
        ("CacheBehavior", "/default_cache_behavior"),
        ("CachePolicy", "/default_cache_behavior/cache_policy"),
        ("OriginRequestPolicy", "/default_cache_behavior/origin_request_policy"),
        ("CustomErrorResponse", "/custom_error_responses/0"),
        ("StoredPage", "/pages/0"),
        ("RequestLimits", "/limits"),
        ("CacheShare", "/cache_share"),
        ("ResponseHeadersPolicy", RESPONSE_HEADERS),
        ("Cors", &format!("{RESPONSE_HEADERS}/cors")),
        ("SecurityHeaders", SECURITY),
        ("TransportSecurity", &format!("{SECURITY}/strict_transport_security")),
        ("Plain", &format!("{SECURITY}/content_type_options")),
        ("FrameOptions", &format!("{SECURITY}/frame_options")),
        ("Referrer", &format!("{SECURITY}/referrer_policy")),
        ("ContentSecurity", &format!("{SECURITY}/content_security_policy")),
        ("XssProtection", &format!("{SECURITY}/xss_protection")),
        ("CustomHeader", &format!("{RESPONSE_HEADERS}/custom_headers/0")),
        ("ServerTiming", &format!("{RESPONSE_HEADERS}/server_timing")),
    ] {
        let (schema_name, schema) = (schema, &schemas[schema]);
        let object = full.pointer(pointer).unwrap().as_object().unwrap();
        let mut properties = schema["properties"].as_object().unwrap().clone();
        // A policy inside a behavior has no name.
        properties.retain(|key, _| key != "name" || !schema_name.ends_with("Policy"));
        assert!(object.keys().eq(properties.keys()), "{schema_name}: {object:?}");
        assert_eq!(schema["additionalProperties"], false, "{schema_name}");
        let required = schema["required"].as_array().cloned().unwrap_or_default();
        for (key, property) in &properties {
            let mut without = full.clone();
            without.pointer_mut(pointer).unwrap().as_object_mut().unwrap().remove(key);
            let optional = serde_json::from_value::<model::Distribution>(without);
            let listed = required.iter().any(|name| name == key);
            assert_eq!(optional.is_err(), listed, "{schema_name}.{key}");
            let Some(default) = property.get("default") else { continue };
            let optional = serde_json::to_value(optional.unwrap()).unwrap();
            // Some defaults are not written.
            let found = optional.pointer(pointer).unwrap().get(key).unwrap_or(default);
            assert_eq!(found, default, "{schema_name}.{key}");
        }
    }
}

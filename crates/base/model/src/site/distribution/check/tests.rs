use super::*;
use crate::behavior::{Methods, PathPattern};
use crate::limits::origins::{ORIGIN_GROUPS_MAX, ORIGIN_HEADERS_MAX};
use crate::origin::{self, Origin, OriginGroup};
use crate::policy::response_headers::{Cors, CustomHeader, SecurityHeaders, XssProtection};
use crate::url::Path;
use crate::{FieldName, FieldValue};

fn shop() -> Distribution {
    Distribution::of_origin("shop".parse().unwrap(), "http://origin.example").unwrap()
}

/// Checks that the shop is refused after `change`, with an error that names `key`.
#[track_caller]
fn refuses(key: &str, change: impl FnOnce(&mut Distribution)) {
    let mut given = shop();
    change(&mut given);
    assert_eq!(given.check().expect_err(key).key, key);
}

fn covering(pattern: &str) -> CacheBehavior {
    let path_pattern = Some(PathPattern::parse(pattern).unwrap());
    CacheBehavior { path_pattern, ..CacheBehavior::default() }
}

fn name(given: &str) -> FieldName {
    FieldName::parse(given).unwrap()
}

fn values(given: &[&str]) -> Vec<FieldValue> {
    given.iter().map(|value| FieldValue::parse(value).unwrap()).collect()
}

fn page(code: u16) -> CustomErrorResponse {
    CustomErrorResponse {
        error_code: code,
        response_page_path: Some(Path::parse("/sorry.html").unwrap()),
        response_code: Some(200),
        error_caching_min_ttl_seconds: 10,
    }
}

#[test]
fn a_distribution_with_every_default_fits() {
    assert_eq!(shop().check(), Ok(()));
}

#[test]
fn what_people_write_is_checked_more_strictly_than_the_log() {
    let mut site = shop();
    site.origins[0].http_port = 0;
    assert_eq!(site.check(), Ok(()));
    assert_eq!(site.check_new().unwrap_err().key, "origins[0].http_port");
    let twice = Distribution { aliases: [shop().aliases, shop().aliases].concat(), ..shop() };
    assert_eq!(twice.check_new().unwrap_err().key, "aliases[1]");
}

#[test]
fn every_behavior_has_its_own_pattern_and_the_default_has_none() {
    refuses("cache_behaviors[0].path_pattern", |shop| {
        shop.cache_behaviors = vec![CacheBehavior::default()];
    });
    refuses("cache_behaviors[1].path_pattern", |shop| {
        shop.cache_behaviors = vec![covering("/a"), covering("/a")];
    });
    refuses("default_cache_behavior.path_pattern", |shop| {
        shop.default_cache_behavior = covering("*");
    });
    refuses("cache_behaviors[0].target_origin_id", |shop| {
        shop.cache_behaviors =
            vec![CacheBehavior { target_origin_id: "cgi".into(), ..covering("/a") }];
    });
    let many = |count: usize| (0..count).map(|at| covering(&format!("/{at}"))).collect();
    refuses("cache_behaviors", |shop| shop.cache_behaviors = many(BEHAVIORS_MAX + 1));
    let full = Distribution { cache_behaviors: many(BEHAVIORS_MAX), ..shop() };
    assert_eq!(full.check(), Ok(()));
}

#[test]
fn only_answers_to_get_and_head_are_kept() {
    // RFC 9110 §9.3.7: those to OPTIONS are not cacheable.
    let key = "default_cache_behavior.cached_methods";
    for methods in [Methods::ReadingAndOptions, Methods::All] {
        refuses(key, |shop| shop.default_cache_behavior.cached_methods = methods);
    }
}

#[test]
fn a_cache_key_cannot_list_built_in_or_unknown_derived_fields() {
    let key = "default_cache_behavior.cache_policy.headers";
    for listed in ["Host", "Cookie", "If-None-Match", "CloudFront-Viewer-City"] {
        refuses(key, |shop| {
            let policy = &mut shop.default_cache_behavior.cache_policy;
            policy.headers = KeyHeaders::Whitelist(vec![name(listed)]);
        });
    }
    refuses(key, |shop| {
        let policy = &mut shop.default_cache_behavior.cache_policy;
        policy.headers = KeyHeaders::Whitelist(vec![name("accept-encoding")]);
        policy.enable_accept_encoding_gzip = true;
    });
    let mut fits = shop();
    let listed = DERIVED_HEADERS.map(name).to_vec();
    fits.default_cache_behavior.cache_policy.headers = KeyHeaders::Whitelist(listed);
    assert_eq!(fits.check(), Ok(()));
}

#[test]
fn lists_of_names_have_a_limit_and_are_not_empty() {
    let key = "default_cache_behavior.cache_policy.query_strings";
    let listed = |count: usize| Names::Whitelist((0..count).map(|at| at.to_string()).collect());
    for count in [0, POLICY_NAMES_MAX + 1] {
        refuses(key, |shop| {
            shop.default_cache_behavior.cache_policy.query_strings = listed(count);
        });
    }
    let mut fits = shop();
    fits.default_cache_behavior.cache_policy.query_strings = listed(POLICY_NAMES_MAX);
    assert_eq!(fits.check(), Ok(()));
    let bytes = |length| Names::AllExcept(vec!["x".repeat(length)]);
    refuses("default_cache_behavior.origin_request_policy.cookies", |shop| {
        let policy = &mut shop.default_cache_behavior.origin_request_policy;
        policy.cookies = bytes(POLICY_NAMES_BYTES_MAX + 1);
    });
}

#[test]
fn an_error_page_comes_with_its_status_once_per_error() {
    let key = |part: &str| format!("custom_error_responses[0].{part}");
    refuses(&key("error_code"), |shop| shop.custom_error_responses = vec![page(402)]);
    refuses("custom_error_responses[1].error_code", |shop| {
        shop.custom_error_responses = vec![page(404), page(404)];
    });
    refuses(&key("response_code"), |shop| {
        shop.custom_error_responses =
            vec![CustomErrorResponse { response_code: None, ..page(404) }];
    });
    refuses(&key("response_page_path"), |shop| {
        shop.custom_error_responses =
            vec![CustomErrorResponse { response_page_path: None, ..page(404) }];
    });
    refuses(&key("response_code"), |shop| {
        shop.custom_error_responses =
            vec![CustomErrorResponse { response_code: Some(600), ..page(404) }];
    });
    let fits = Distribution { custom_error_responses: ERROR_CODES.map(page).into(), ..shop() };
    assert_eq!(fits.check(), Ok(()));
}

#[test]
fn fields_that_frame_a_message_are_neither_set_nor_removed() {
    let at = "default_cache_behavior.response_headers_policy";
    refuses(&format!("{at}.custom_headers"), |shop| {
        let header = name("Content-Length");
        let value = FieldValue::parse("1").unwrap();
        let custom = CustomHeader { header, value, wins: true };
        shop.default_cache_behavior.response_headers_policy.custom_headers = vec![custom];
    });
    refuses(&format!("{at}.remove_headers"), |shop| {
        let policy = &mut shop.default_cache_behavior.response_headers_policy;
        policy.remove_headers = vec![name("Via")];
    });
    refuses(&format!("{at}.security_headers.xss_protection.report_uri"), |shop| {
        let xss_protection = Some(XssProtection {
            protection: true,
            mode_block: true,
            report_uri: FieldValue::parse("/report").ok(),
            wins: false,
        });
        shop.default_cache_behavior.response_headers_policy.security_headers =
            SecurityHeaders { xss_protection, ..SecurityHeaders::default() };
    });
}

#[test]
fn credentials_cannot_be_allowed_for_every_origin() {
    let cors = |origins: &[&str], exposed: &[&str]| Cors {
        allow_origins: values(origins),
        allow_methods: values(&["ALL"]),
        allow_headers: Vec::new(),
        expose_headers: values(exposed),
        allow_credentials: true,
        max_age_seconds: 600,
        origin_override: true,
    };
    let at = "default_cache_behavior.response_headers_policy.cors";
    for (key, cors) in [
        ("allow_origins", cors(&["*"], &[])),
        ("expose_headers", cors(&["https://app.example"], &["*"])),
        ("allow_origins", cors(&[], &[])),
    ] {
        refuses(&format!("{at}.{key}"), |shop| {
            shop.default_cache_behavior.response_headers_policy.cors = Some(cors);
        });
    }
}

#[test]
fn limits_cannot_exceed_those_of_the_gateway() {
    refuses("limits.header_bytes_max", |shop| {
        shop.limits.header_bytes_max = HEADER_BYTES_MAX as u32 + 1;
    });
    refuses("limits.header_fields_max", |shop| {
        shop.limits.header_fields_max = HEADER_FIELDS_MAX as u32 + 1;
    });
    refuses("default_cache_behavior.origin_request_policy.body_bytes_max", |shop| {
        shop.default_cache_behavior.origin_request_policy.body_bytes_max =
            REQUEST_BODY_BYTES_MAX + 1;
    });
}

fn group(members: &[&str], codes: &[u16]) -> OriginGroup {
    OriginGroup {
        id: "both".into(),
        members: members.iter().map(|id| (*id).to_owned()).collect(),
        failover_status_codes: codes.to_vec(),
        always_try_primary: false,
        balance: None,
    }
}

#[test]
fn a_group_has_two_known_origins_and_cloudfronts_codes() {
    let with = |groups: Vec<OriginGroup>| {
        let mut shop = shop();
        shop.origins.push(Origin { id: "backup".into(), ..shop.origins[0].clone() });
        Distribution { origin_groups: groups, ..shop }
    };
    let members = ["origin", "backup"];
    let mut good = with(vec![group(&members, &[500, 404])]);
    good.default_cache_behavior.target_origin_id = "both".into();
    assert_eq!(good.check(), Ok(()));
    assert_eq!(good.origin_of(&good.default_cache_behavior).unwrap().id, "origin");
    for (groups, key) in [
        (vec![group(&members[..1], &[500])], "origin_groups[0].members"),
        (vec![group(&["origin", "origin"], &[500])], "origin_groups[0].members"),
        (vec![group(&["origin", "cgi"], &[500])], "origin_groups[0].members"),
        (vec![group(&members, &[])], "origin_groups[0].failover_status_codes"),
        (vec![group(&members, &[501])], "origin_groups[0].failover_status_codes"),
        (vec![group(&members, &[500]); 2], "origin_groups[1].id"),
        (
            vec![OriginGroup { id: "backup".into(), ..group(&members, &[500]) }],
            "origin_groups[0].id",
        ),
        (vec![group(&members, &[500]); ORIGIN_GROUPS_MAX + 1], "origin_groups"),
    ] {
        assert_eq!(with(groups).check().unwrap_err().key, key);
    }
}

#[test]
fn an_origins_own_fields_are_few_and_none_of_ours() {
    let custom = |header: &str| origin::OriginHeader {
        name: name(header),
        value: origin::SecretValue::new(FieldValue::parse("1").unwrap()),
    };
    for header in ["Host", "Via", "Range", "Cookie"] {
        refuses("origins[0].custom_headers", |shop| {
            shop.origins[0].custom_headers = vec![custom(header)];
        });
    }
    let many = |count: usize| (0..count).map(|at| custom(&format!("x-{at}"))).collect();
    refuses("origins[0].custom_headers", |shop| {
        shop.origins[0].custom_headers = many(ORIGIN_HEADERS_MAX + 1);
    });
    let mut full = shop();
    full.origins[0].custom_headers = many(ORIGIN_HEADERS_MAX);
    assert_eq!(full.check(), Ok(()));
    assert!(!format!("{full:?}").contains("\"1\""), "no log shows their values");
}

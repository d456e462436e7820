//! Response headers policies.

use serde_json::{Value, json};

use crate::shape::{CorsConfig, ResponseHeadersPolicyConfig, SecurityHeadersConfig, items};

/// How long browsers cache a preflight that has no `Access-Control-Max-Age` (Fetch §3.3.3).
pub(crate) const PREFLIGHT_SECONDS: u32 = 5;

pub(crate) fn policy(config: &ResponseHeadersPolicyConfig) -> Value {
    let custom = items(config.custom_headers_config.as_ref()).iter();
    let custom = custom
        .map(|it| json!({ "header": it.header, "value": it.value, "override": it.r#override }));
    let removed = items(config.remove_headers_config.as_ref()).iter().map(|it| &it.header);
    let timing = config.server_timing_headers_config.as_ref().filter(|it| it.enabled);
    let timing = timing.map(|it| json!({ "sampling_rate": it.sampling_rate.unwrap_or(0.0) }));
    json!({
        "cors": config.cors_config.as_ref().map(cors),
        "security_headers": security(&config.security_headers_config.clone().unwrap_or_default()),
        "custom_headers": custom.collect::<Vec<_>>(),
        "remove_headers": removed.collect::<Vec<_>>(),
        "server_timing": timing,
    })
}

fn cors(config: &CorsConfig) -> Value {
    json!({
        "allow_origins": config.access_control_allow_origins.items,
        "allow_methods": config.access_control_allow_methods.items,
        "allow_headers": config.access_control_allow_headers.items,
        "expose_headers": items(config.access_control_expose_headers.as_ref()),
        "allow_credentials": config.access_control_allow_credentials,
        "max_age_seconds": config.access_control_max_age_sec.unwrap_or(PREFLIGHT_SECONDS),
        "origin_override": config.origin_override,
    })
}

fn security(config: &SecurityHeadersConfig) -> Value {
    json!({
        "strict_transport_security": config.strict_transport_security.as_ref().map(|it| json!({
            "max_age_seconds": it.access_control_max_age_sec,
            "include_subdomains": it.include_subdomains == Some(true),
            "preload": it.preload == Some(true),
            "override": it.r#override,
        })),
        "content_type_options": config.content_type_options.as_ref().map(|it| json!({
            "override": it.r#override,
        })),
        "frame_options": config.frame_options.as_ref().map(|it| json!({
            "frame_option": it.frame_option,
            "override": it.r#override,
        })),
        "referrer_policy": config.referrer_policy.as_ref().map(|it| json!({
            "referrer_policy": it.referrer_policy,
            "override": it.r#override,
        })),
        "content_security_policy": config.content_security_policy.as_ref().map(|it| json!({
            "content_security_policy": it.content_security_policy,
            "override": it.r#override,
        })),
        "xss_protection": config.xss_protection.as_ref().map(|it| json!({
            "protection": it.protection,
            "mode_block": it.mode_block == Some(true),
            "report_uri": it.report_uri,
            "override": it.r#override,
        })),
    })
}

//! Response headers policies.

use model::policy::response_headers::{Cors, SecurityHeaders};
use model::{FieldValue, ResponseHeadersPolicy};

use super::policies::nonempty;
use super::word;
use crate::shape::{
    ContentSecurityPolicy, ContentTypeOptions, CorsConfig, CustomHeader, FrameOptions, List,
    ReferrerPolicy, RemoveHeader, ResponseHeadersPolicyConfig, SecurityHeadersConfig,
    ServerTimingConfig, StrictTransportSecurity, XssProtection,
};

pub(crate) fn response_headers_policy(
    policy: &ResponseHeadersPolicy,
    earlier: ResponseHeadersPolicyConfig,
) -> ResponseHeadersPolicyConfig {
    let custom = policy.custom_headers.iter().map(|it| CustomHeader {
        header: word(&it.header),
        value: word(&it.value),
        r#override: it.wins,
    });
    let removed = policy.remove_headers.iter().map(|name| RemoveHeader { header: word(name) });
    let timing = policy.server_timing.map(|it| ServerTimingConfig {
        enabled: true,
        sampling_rate: Some(it.sampling_rate.into()),
    });
    let security = security(&policy.security_headers);
    ResponseHeadersPolicyConfig {
        cors_config: policy.cors.as_ref().map(cors),
        security_headers_config: Some(security).filter(|it| *it != Default::default()),
        server_timing_headers_config: timing,
        custom_headers_config: nonempty(custom.collect()),
        remove_headers_config: nonempty(removed.collect()),
        ..earlier
    }
}

fn cors(cors: &Cors) -> CorsConfig {
    let list = |values: &[FieldValue]| List::of(values.iter().map(FieldValue::as_str));
    CorsConfig {
        access_control_allow_origins: list(&cors.allow_origins),
        access_control_allow_headers: list(&cors.allow_headers),
        access_control_allow_methods: list(&cors.allow_methods),
        access_control_allow_credentials: cors.allow_credentials,
        access_control_expose_headers: nonempty(list(&cors.expose_headers)),
        access_control_max_age_sec: Some(cors.max_age_seconds),
        origin_override: cors.origin_override,
    }
}

fn security(headers: &SecurityHeaders) -> SecurityHeadersConfig {
    SecurityHeadersConfig {
        xss_protection: headers.xss_protection.as_ref().map(|it| XssProtection {
            r#override: it.wins,
            protection: it.protection,
            mode_block: Some(it.mode_block),
            report_uri: it.report_uri.as_ref().map(word),
        }),
        frame_options: (headers.frame_options)
            .map(|it| FrameOptions { r#override: it.wins, frame_option: word(&it.frame_option) }),
        referrer_policy: headers.referrer_policy.map(|it| ReferrerPolicy {
            r#override: it.wins,
            referrer_policy: word(&it.referrer_policy),
        }),
        content_security_policy: headers.content_security_policy.as_ref().map(|it| {
            let content_security_policy = word(&it.content_security_policy);
            ContentSecurityPolicy { r#override: it.wins, content_security_policy }
        }),
        content_type_options: (headers.content_type_options)
            .map(|it| ContentTypeOptions { r#override: it.wins }),
        strict_transport_security: headers.strict_transport_security.map(|it| {
            StrictTransportSecurity {
                r#override: it.wins,
                include_subdomains: Some(it.include_subdomains),
                preload: Some(it.preload),
                access_control_max_age_sec: it.max_age_seconds,
            }
        }),
    }
}

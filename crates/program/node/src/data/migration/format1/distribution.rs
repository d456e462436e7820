//! A distribution of format 1: the keys of version 1 of its document, stored by position.

use serde::{Deserialize, Serialize};

impl Distribution {
    /// The version and text of its document. All keys are written, so no later default applies.
    pub(super) fn document(&self) -> serde_json::Result<(u16, String)> {
        Ok((1, serde_json::to_string(self)?))
    }
}

/// Derives what reads these types from bincode, and writes them as JSON.
macro_rules! stored {
    ($($item:item)+) => { $(#[derive(Serialize, Deserialize)] $item)+ };
}

type List = Vec<String>;

stored! {
    pub(super) struct Distribution {
        name: String, aliases: List, origins: Vec<Origin>, default_cache_behavior: Behavior,
        cache_behaviors: Vec<Behavior>, custom_error_responses: Vec<ErrorResponse>,
        default_root_object: Option<String>, merge_slashes: bool, limits: Limits, purging: Purging,
    }
    struct Origin {
        id: String, domain_name: String, http_port: u16, connection_timeout_seconds: u32,
        response_timeout_seconds: u32, keepalive_timeout_seconds: u32, connections_max: u32,
    }
    struct ErrorResponse {
        error_code: u16, response_page_path: Option<String>, response_code: Option<u16>,
        error_caching_min_ttl_seconds: u32,
    }
    struct Limits { header_bytes_max: u32, header_fields_max: u32 }

    struct Purging {
        freshness: Freshness, when_fenced: WhenFenced, stop_in_flight: bool, expose_tags: bool,
        unsafe_methods: UnsafeMethods, viewer_token_sha256: Option<String>,
    }
    #[serde(rename_all = "kebab-case")]
    enum Freshness { Leased, Confirm }
    #[serde(rename_all = "kebab-case")]
    enum WhenFenced { Revalidate, Refuse, StaleOk }
    #[serde(rename_all = "kebab-case")]
    enum UnsafeMethods { Invalidate, Ignore }

    struct Behavior {
        path_pattern: Option<String>, target_origin_id: String, allowed_methods: List,
        cached_methods: List, viewer_protocol_policy: ViewerProtocolPolicy, compress: bool,
        cache_policy: CachePolicy, origin_request_policy: OriginRequestPolicy,
        response_headers_policy: ResponseHeadersPolicy,
    }
    #[serde(rename_all = "kebab-case")]
    enum ViewerProtocolPolicy { AllowAll, RedirectToHttps, HttpsOnly }

    struct CachePolicy {
        min_ttl_seconds: u32, default_ttl_seconds: u32, max_ttl_seconds: u32,
        stale_while_revalidate_seconds: u32, stale_if_error_seconds: u32,
        cache_control_targets: List, query_strings: Names, query_string_order: QueryOrder,
        headers: KeyHeaders, cookies: Names, enable_accept_encoding_gzip: bool,
        enable_accept_encoding_brotli: bool, enable_accept_encoding_zstd: bool,
        dangerously_cache_private: bool,
    }
    #[serde(rename_all = "camelCase")]
    enum Names { None, Whitelist(List), AllExcept(List), All }
    #[serde(rename_all = "camelCase")]
    enum QueryOrder { Kept, Normalised }
    #[serde(rename_all = "camelCase")]
    enum KeyHeaders { None, Whitelist(List) }

    struct OriginRequestPolicy {
        query_strings: Names, headers: ForwardedHeaders, cookies: Names, body_bytes_max: u64,
    }
    #[serde(rename_all = "camelCase")]
    enum ForwardedHeaders {
        None, Whitelist(List), AllViewer, AllViewerAndWhitelistCloudFront(List), AllExcept(List),
    }

    struct ResponseHeadersPolicy {
        cors: Option<Cors>, security_headers: SecurityHeaders, custom_headers: Vec<CustomHeader>,
        remove_headers: List, server_timing: Option<ServerTiming>,
    }
    struct Cors {
        allow_origins: List, allow_methods: List, allow_headers: List, expose_headers: List,
        allow_credentials: bool, max_age_seconds: u32, origin_override: bool,
    }
    struct CustomHeader { header: String, value: String, r#override: bool }
    struct ServerTiming { sampling_rate: f64 }

    struct SecurityHeaders {
        strict_transport_security: Option<TransportSecurity>,
        content_type_options: Option<ContentTypeOptions>, frame_options: Option<FrameOptions>,
        referrer_policy: Option<Referrer>, content_security_policy: Option<ContentSecurity>,
        xss_protection: Option<XssProtection>,
    }
    struct TransportSecurity {
        max_age_seconds: u32, include_subdomains: bool, preload: bool, r#override: bool,
    }
    struct ContentTypeOptions { r#override: bool }
    struct FrameOptions { frame_option: FrameOption, r#override: bool }
    #[serde(rename_all = "UPPERCASE")]
    enum FrameOption { Deny, SameOrigin }
    struct Referrer { referrer_policy: ReferrerPolicy, r#override: bool }
    #[serde(rename_all = "kebab-case")]
    enum ReferrerPolicy {
        NoReferrer, NoReferrerWhenDowngrade, Origin, OriginWhenCrossOrigin, SameOrigin,
        StrictOrigin, StrictOriginWhenCrossOrigin, UnsafeUrl,
    }
    struct ContentSecurity { content_security_policy: String, r#override: bool }
    struct XssProtection {
        protection: bool, mode_block: bool, report_uri: Option<String>, r#override: bool,
    }
}

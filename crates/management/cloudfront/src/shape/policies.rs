//! The three kinds of policies.

use super::{List, shapes};

/// The TTLs of a cache policy, or of a behavior without one.
#[derive(Clone, Copy)]
pub(crate) struct Ttls {
    pub(crate) min: u64,
    pub(crate) default: u64,
    pub(crate) max: u64,
}

shapes! {
    struct CachePolicyConfig {
        #[serde(default)] comment: String,
        name: String,
        #[serde(rename = "MinTTL")] min_ttl: u64,
        #[serde(rename = "DefaultTTL")] default_ttl: Option<u64>,
        #[serde(rename = "MaxTTL")] max_ttl: Option<u64>,
        #[serde(default, rename = "ParametersInCacheKeyAndForwardedToOrigin")] key: KeyParameters,
    }

    struct KeyParameters {
        enable_accept_encoding_gzip: bool,
        #[serde(default)] enable_accept_encoding_brotli: bool,
        headers_config: HeadersConfig,
        cookies_config: CookiesConfig,
        query_strings_config: QueryStringsConfig,
    }

    struct HeadersConfig {
        header_behavior: Mode,
        headers: Option<List<String>>,
    }

    struct CookiesConfig {
        cookie_behavior: Mode,
        cookies: Option<List<String>>,
    }

    struct QueryStringsConfig {
        query_string_behavior: Mode,
        query_strings: Option<List<String>>,
    }

    struct OriginRequestPolicyConfig {
        #[serde(default)] comment: String,
        name: String,
        headers_config: HeadersConfig,
        cookies_config: CookiesConfig,
        query_strings_config: QueryStringsConfig,
    }

    struct ResponseHeadersPolicyConfig {
        #[serde(default)] comment: String,
        name: String,
        cors_config: Option<CorsConfig>,
        security_headers_config: Option<SecurityHeadersConfig>,
        server_timing_headers_config: Option<ServerTimingConfig>,
        custom_headers_config: Option<List<CustomHeader>>,
        remove_headers_config: Option<List<RemoveHeader>>,
    }

    struct CorsConfig {
        access_control_allow_origins: List<String>,
        #[serde(default)] access_control_allow_headers: List<String>,
        #[serde(default)] access_control_allow_methods: List<String>,
        access_control_allow_credentials: bool,
        access_control_expose_headers: Option<List<String>>,
        access_control_max_age_sec: Option<u32>,
        origin_override: bool,
    }

    struct SecurityHeadersConfig {
        #[serde(rename = "XSSProtection")] xss_protection: Option<XssProtection>,
        frame_options: Option<FrameOptions>,
        referrer_policy: Option<ReferrerPolicy>,
        content_security_policy: Option<ContentSecurityPolicy>,
        content_type_options: Option<ContentTypeOptions>,
        strict_transport_security: Option<StrictTransportSecurity>,
    }

    struct XssProtection {
        r#override: bool,
        protection: bool,
        mode_block: Option<bool>,
        report_uri: Option<String>,
    }

    struct FrameOptions {
        r#override: bool,
        frame_option: String,
    }

    struct ReferrerPolicy {
        r#override: bool,
        referrer_policy: String,
    }

    struct ContentSecurityPolicy {
        r#override: bool,
        content_security_policy: String,
    }

    struct ContentTypeOptions {
        r#override: bool,
    }

    struct StrictTransportSecurity {
        r#override: bool,
        include_subdomains: Option<bool>,
        preload: Option<bool>,
        access_control_max_age_sec: u32,
    }

    struct ServerTimingConfig {
        enabled: bool,
        sampling_rate: Option<f64>,
    }

    struct CustomHeader {
        header: String,
        #[serde(default)] value: String,
        r#override: bool,
    }

    struct RemoveHeader {
        header: String,
    }
}

/// Which headers, cookies or query strings a policy selects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Mode {
    #[default]
    None,
    Whitelist,
    AllExcept,
    All,
    AllViewer,
    AllViewerAndWhitelistCloudFront,
}

impl Ttls {
    /// With CloudFront's defaults: a day and a year.
    pub(crate) fn new(min: u64, default: Option<u64>, max: Option<u64>) -> Ttls {
        let default = default.unwrap_or(min.max(86_400));
        Ttls { min, default, max: max.unwrap_or(default.max(31_536_000)) }
    }
}

impl CachePolicyConfig {
    pub(crate) fn ttls(&self) -> Ttls {
        Ttls::new(self.min_ttl, self.default_ttl, self.max_ttl)
    }
}

/// The items of a list that may be missing.
pub(crate) fn items<T>(list: Option<&List<T>>) -> &[T] {
    list.map_or(&[], |list| list)
}

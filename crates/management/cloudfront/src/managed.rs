//! The policies that AWS manages, under their ids. Modules and the CDK hard-code those.

use crate::shape::{
    CachePolicyConfig, ContentTypeOptions, CookiesConfig, CorsConfig, FrameOptions, HeadersConfig,
    KeyParameters, List, Mode, OriginRequestPolicyConfig, QueryStringsConfig, ReferrerPolicy,
    ResponseHeadersPolicyConfig, SecurityHeadersConfig, StrictTransportSecurity, XssProtection,
};

/// What follows `CloudFront-` in the headers of `AllViewerAndCloudFrontHeaders-2022-06`.
const VIEWER_HEADERS: &str = "Forwarded-Proto Is-Android-Viewer Is-Desktop-Viewer Is-IOS-Viewer \
    Is-Mobile-Viewer Is-SmartTV-Viewer Is-Tablet-Viewer Viewer-Address Viewer-ASN Viewer-City \
    Viewer-Country Viewer-Country-Name Viewer-Country-Region Viewer-Country-Region-Name \
    Viewer-Http-Version Viewer-Latitude Viewer-Longitude Viewer-Metro-Code Viewer-Postal-Code \
    Viewer-Time-Zone Viewer-TLS";

/// The policy to whose headers CloudFront adds its own, although its configuration lists none.
pub(crate) const ALL_EXCEPT_HOST: &str = "b689b0a8-53d0-40ab-baf2-68738e2966ac";

const YEAR: u64 = 31_536_000;

pub(crate) fn cache_policies() -> Vec<(&'static str, CachePolicyConfig)> {
    let long = [1, 86_400, YEAR];
    let mut package =
        keyed("Managed-Elemental-MediaPackage", [0, 86_400, YEAR], "origin", [Mode::None; 2]);
    package.key.enable_accept_encoding_brotli = false;
    package.key.query_strings_config = QueryStringsConfig {
        query_string_behavior: Mode::Whitelist,
        query_strings: Some(List::of(["aws.manifestfilter", "start", "end", "m"])),
    };
    let by_origin =
        |name, headers, cookies, queries| keyed(name, [0, 0, YEAR], headers, [cookies, queries]);
    let overrides = "host origin x-http-method x-http-method-override x-method-override";
    let amplify = "Accept Authorization CloudFront-Viewer-Country Host";
    vec![
        ("658327ea-f89d-4fab-a63d-7e88639e58f6", plain("Managed-CachingOptimized", long, true)),
        ("4135ea2d-6df8-44a3-9df3-4b5a84be39ad", plain("Managed-CachingDisabled", [0; 3], false)),
        (
            "b2884449-e4de-46a7-ac36-70bc7f1ddd6d",
            plain("Managed-CachingOptimizedForUncompressedObjects", long, false),
        ),
        ("08627262-05a9-4f76-9ded-b50ca2e3a84f", package),
        (
            "83da9c7e-98b4-4e11-a168-04f0df8e2c65",
            by_origin("UseOriginCacheControlHeaders", overrides, Mode::All, Mode::None),
        ),
        (
            "4cc15a8a-d715-48a4-82b8-cc0b614638fe",
            by_origin("UseOriginCacheControlHeaders-QueryStrings", overrides, Mode::All, Mode::All),
        ),
        (
            "2e54312d-136d-493c-8eb9-b001f22f67d2",
            keyed(
                "Managed-Amplify",
                [2, 2, 600],
                "Authorization CloudFront-Viewer-Country Host",
                [Mode::All; 2],
            ),
        ),
        (
            "4d1d2f1d-3a71-49ad-9e08-7ea5d843a556",
            by_origin("Managed-Amplify-Default", amplify, Mode::All, Mode::All),
        ),
        (
            "a6bad946-36c3-4c33-aa98-362c74a7fb13",
            by_origin("Managed-Amplify-DefaultNoCookies", amplify, Mode::None, Mode::All),
        ),
        (
            "1c6db51a-a33f-469a-8245-dae26771f530",
            by_origin(
                "Managed-Amplify-ImageOptimization",
                "Accept Authorization Host",
                Mode::None,
                Mode::All,
            ),
        ),
        (
            "7e5fad67-ee98-4ad0-b05a-394999eefc1a",
            by_origin(
                "Managed-Amplify-StaticContent",
                "Authorization Host",
                Mode::None,
                Mode::None,
            ),
        ),
    ]
}

/// A policy whose key has only the path.
fn plain(name: &str, [min_ttl, default, max]: [u64; 3], compresses: bool) -> CachePolicyConfig {
    CachePolicyConfig {
        name: name.to_owned(),
        comment: String::new(),
        min_ttl,
        default_ttl: Some(default),
        max_ttl: Some(max),
        key: KeyParameters {
            enable_accept_encoding_gzip: compresses,
            enable_accept_encoding_brotli: compresses,
            ..KeyParameters::default()
        },
    }
}

/// One whose key also has `headers`, which spaces separate, and all or no cookies and parameters.
fn keyed(
    name: &str,
    ttls: [u64; 3],
    headers: &str,
    [cookies, queries]: [Mode; 2],
) -> CachePolicyConfig {
    let mut policy = plain(name, ttls, true);
    let headers = Some(List::of(headers.split(' ')));
    policy.key.headers_config = HeadersConfig { header_behavior: Mode::Whitelist, headers };
    policy.key.cookies_config.cookie_behavior = cookies;
    policy.key.query_strings_config.query_string_behavior = queries;
    policy
}

pub(crate) fn origin_request_policies() -> Vec<(&'static str, OriginRequestPolicyConfig)> {
    let policy = |name: &str, header_behavior, headers: &[&str]| {
        let rest = if header_behavior == Mode::Whitelist { Mode::None } else { Mode::All };
        let headers = (!headers.is_empty()).then(|| List::of(headers));
        OriginRequestPolicyConfig {
            name: format!("Managed-{name}"),
            comment: String::new(),
            headers_config: HeadersConfig { header_behavior, headers },
            cookies_config: CookiesConfig { cookie_behavior: rest, cookies: None },
            query_strings_config: QueryStringsConfig {
                query_string_behavior: rest,
                query_strings: None,
            },
        }
    };
    let derived: Vec<_> = VIEWER_HEADERS.split(' ').map(|it| format!("CloudFront-{it}")).collect();
    let derived: Vec<_> = derived.iter().map(String::as_str).collect();
    let cors = ["origin", "access-control-request-headers", "access-control-request-method"];
    let (only, with_derived) = (Mode::Whitelist, Mode::AllViewerAndWhitelistCloudFront);
    let tailored = [&cors[..], &["user-agent", "x-forwarded-for"]].concat();
    let mut tailor = policy("Elemental-MediaTailor-PersonalizedManifests", only, &tailored);
    tailor.query_strings_config.query_string_behavior = Mode::All;
    vec![
        ("775133bc-15f2-49f9-abea-afb2e0bf67d2", tailor),
        ("bf0718e1-ba1e-49d1-88b1-f726733018ae", policy("HostHeaderOnly", only, &["host"])),
        ("216adef6-5c7f-47e4-b989-5492eafa07d3", policy("AllViewer", Mode::AllViewer, &[])),
        (ALL_EXCEPT_HOST, policy("AllViewerExceptHostHeader", Mode::AllExcept, &["host"])),
        ("88a5eaf4-2fd4-4709-b370-b4c650ea3fcf", policy("CORS-S3Origin", only, &cors)),
        ("59781a5b-3903-41f3-afcb-af62929ccde1", policy("CORS-CustomOrigin", only, &["origin"])),
        (
            "acba4595-bd28-49b8-b9fe-13317c0390fa",
            policy("UserAgentRefererHeaders", only, &["referer", "user-agent"]),
        ),
        (
            "33f36d7e-f396-46d9-90e0-52428a34d9dc",
            policy("AllViewerAndCloudFrontHeaders-2022-06", with_derived, &derived),
        ),
    ]
}

pub(crate) fn response_headers_policies() -> Vec<(&'static str, ResponseHeadersPolicyConfig)> {
    let simple = CorsConfig { access_control_allow_origins: List::of(["*"]), ..Default::default() };
    let methods = ["GET", "HEAD", "PUT", "POST", "PATCH", "DELETE", "OPTIONS"];
    let preflight = CorsConfig {
        access_control_allow_methods: List::of(methods),
        access_control_expose_headers: Some(List::of(["*"])),
        ..simple.clone()
    };
    let policy =
        |name: &str, cors: Option<&CorsConfig>, secures: bool| ResponseHeadersPolicyConfig {
            name: format!("Managed-{name}"),
            cors_config: cors.cloned(),
            security_headers_config: secures.then(security_headers),
            ..Default::default()
        };
    let (simple, preflight) = (Some(&simple), Some(&preflight));
    vec![
        ("60669652-455b-4ae9-85a4-c4c02393f86c", policy("SimpleCORS", simple, false)),
        ("5cc3b908-e619-4b99-88e5-2cf7f45965bd", policy("CORS-With-Preflight", preflight, false)),
        ("67f7725c-6f97-4210-82d7-5512b31e9d03", policy("SecurityHeadersPolicy", None, true)),
        (
            "e61eb60c-9c35-4d20-a928-2b84e02af89c",
            policy("CORS-and-SecurityHeadersPolicy", simple, true),
        ),
        (
            "eaab4381-ed33-4a86-88ca-d9558dc6cd63",
            policy("CORS-with-preflight-and-SecurityHeadersPolicy", preflight, true),
        ),
    ]
}

fn security_headers() -> SecurityHeadersConfig {
    let referrer_policy = "strict-origin-when-cross-origin".into();
    SecurityHeadersConfig {
        xss_protection: Some(XssProtection {
            protection: true,
            mode_block: Some(true),
            ..Default::default()
        }),
        frame_options: Some(FrameOptions { r#override: false, frame_option: "SAMEORIGIN".into() }),
        referrer_policy: Some(ReferrerPolicy { r#override: false, referrer_policy }),
        content_security_policy: None,
        content_type_options: Some(ContentTypeOptions { r#override: true }),
        strict_transport_security: Some(StrictTransportSecurity {
            access_control_max_age_sec: 31_536_000,
            ..Default::default()
        }),
    }
}

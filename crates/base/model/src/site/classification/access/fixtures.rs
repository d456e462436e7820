//! The settings with which the test of guards tries each key.

use super::{Credential, Guards, OtherUrls, Refusal};

pub(super) const NO: &[Refusal] = &[];
pub(super) const NONE: &[OtherUrls] = &[];

const PAGE: &str = "/staff/plan.html";
const INDEX: &str = "/staff/index.html";
const IMAGE: &str = "/staff/plan.png";

const fn refusal(keys: &'static str, credential: Credential) -> Refusal {
    Refusal { keys, credential }
}

pub(super) const DISABLED: &[Refusal] = &[refusal(r#"{ "enabled": false }"#, Credential::Nothing)];
pub(super) const COUNTRY: &[Refusal] = &[refusal(
    r#"{ "geo_restriction": { "type": "blacklist", "locations": ["DE"] } }"#,
    Credential::Address,
)];

pub(super) const READ_ONLY: &[Refusal] =
    &[refusal(r#"{ "allowed_methods": ["GET", "HEAD"] }"#, Credential::ReadOnly)];
pub(super) const SHORT_BODY: &[Refusal] =
    &[refusal(r#"{ "origin_request_policy": { "body_bytes_max": 3 } }"#, Credential::ReadOnly)];
/// It refuses a body that is no form.
pub(super) const ENCRYPTION: &[Refusal] =
    &[refusal(r#"{ "field_level_encryption": "own" }"#, Credential::ReadOnly)];
pub(super) const HTTPS: &[Refusal] = &[
    refusal(r#"{ "viewer_protocol_policy": "https-only" }"#, Credential::Https),
    refusal(r#"{ "viewer_protocol_policy": "redirect-to-https" }"#, Credential::Https),
];
pub(super) const FIXED_RESPONSE: &[Refusal] =
    &[refusal(r#"{ "fixed_response": { "response_code": 403 } }"#, Credential::Nothing)];
pub(super) const SIGNATURE: &[Refusal] =
    &[refusal(r#"{ "trusted_key_groups": ["players"] }"#, Credential::Signature)];
pub(super) const FUNCTION: &[Refusal] =
    &[refusal(r#"{ "functions": { "viewer_request": "own" } }"#, Credential::Header)];

pub(super) const BLOCK: &[Refusal] = &[refusal(
    r#"{ "block": true, "when": { "not": { "address": "198.51.100.1" } } }"#,
    Credential::Address,
)];
pub(super) const RESPOND: &[Refusal] =
    &[refusal(r#"{ "respond": { "status": 404 } }"#, Credential::Nothing)];
pub(super) const RATE_LIMIT: &[Refusal] = &[refusal(
    r#"{ "rate_limit": { "requests": 1, "per": "1h", "by": { "header": "x-client" } } }"#,
    Credential::Quota,
)];
pub(super) const PASSWORD: &[Refusal] = &[refusal(
    r#"{ "basic_auth": { "users": { "ann": "{SHA}UWuXg/ylF+7L0dBk2i0WUxCxl1k=" } } }"#,
    Credential::Password,
)];
pub(super) const TOKEN: &[Refusal] = &[refusal(
    r#"{ "jwt": {
        "algorithm": "HS256", "secret": "0123456789abcdef0123456789abcdef", "audience": "shop"
    } }"#,
    Credential::Token,
)];
pub(super) const FORWARD_AUTH: &[Refusal] =
    &[refusal(r#"{ "forward_auth": { "url": "http://sso.example/auth" } }"#, Credential::Header)];
pub(super) const CERTIFICATE: &[Refusal] =
    &[refusal(r#"{ "client_certificate": {} }"#, Credential::Certificate)];
pub(super) const CHALLENGE: &[Refusal] = &[refusal(r#"{ "challenge": true }"#, Credential::Pass)];

pub(super) const ALIASES: &[OtherUrls] = &[OtherUrls {
    keys: r#"{ "aliases": ["shop.example", "*.shop.example"] }"#,
    file: PAGE,
    urls: &["$file", "http://www.shop.example$file"],
    guards: Guards::All,
}];
pub(super) const SHARED_ALIASES: &[OtherUrls] = &[OtherUrls {
    keys: r#"{
        "aliases": ["shop.example", "www.shop.example"], "aliases_share_cache": true,
        "purging": { "unsafe_methods": "ignore" }
    }"#,
    file: PAGE,
    urls: &["http://www.shop.example$file"],
    guards: Guards::All,
}];
pub(super) const MERGED_SLASHES: &[OtherUrls] = &[OtherUrls {
    keys: r#"{ "merge_slashes": true }"#,
    file: PAGE,
    urls: &["/$file"],
    guards: Guards::All,
}];
/// Where no signature is needed, none is checked.
pub(super) const SIGNED_PATH: &[OtherUrls] = &[OtherUrls {
    keys: r#"{ "signature_in_path": true }"#,
    file: PAGE,
    urls: &["/Policy=e30_&Signature=AA__&Key-Pair-Id=signer$file"],
    guards: Guards::All,
}];
/// Most servers add the index file themselves.
pub(super) const ORIGINS_INDEX: &[OtherUrls] =
    &[OtherUrls { keys: "{}", file: INDEX, urls: &["$directory"], guards: Guards::Reading }];
pub(super) const INDEX_FILE: &[OtherUrls] = &[OtherUrls {
    keys: r#"{ "index_file": "index.html" }"#,
    file: INDEX,
    urls: &["$directory"],
    guards: Guards::Reading,
}];
pub(super) const ROOT_OBJECT: &[OtherUrls] = &[OtherUrls {
    keys: r#"{ "default_root_object": "staff/plan.html" }"#,
    file: PAGE,
    urls: &["/"],
    guards: Guards::All,
}];
pub(super) const ERROR_PAGE: &[OtherUrls] = &[OtherUrls {
    keys: r#"{ "custom_error_responses": [
        { "error_code": 404, "response_page_path": "/staff/plan.html", "response_code": 404 }
    ] }"#,
    file: PAGE,
    urls: &["/missing"],
    guards: Guards::Credentials,
}];
pub(super) const IMAGE_SIZES: &[OtherUrls] = &[OtherUrls {
    keys: r#"{ "images": true }"#,
    file: IMAGE,
    urls: &["$file?w=64&crop=faces", "$file?v=2"],
    guards: Guards::All,
}];
pub(super) const NEXTJS_URL: &[OtherUrls] = &[
    nextjs_url(r#"{ "images": true, "nextjs_images": true }"#),
    nextjs_url(r#"{ "images": true, "nextjs_images": false }"#),
];

const fn nextjs_url(keys: &'static str) -> OtherUrls {
    let urls = &["/_next/image?url=$encoded&w=64", "//_next/image?url=$encoded&w=64"];
    OtherUrls { keys, file: IMAGE, urls, guards: Guards::Reading }
}

/// The function removes `/en`.
pub(super) const FUNCTION_REWRITE: &[OtherUrls] = &[OtherUrls {
    keys: r#"{ "functions": { "viewer_request": "own" } }"#,
    file: PAGE,
    urls: &["/en$file"],
    guards: Guards::Rewritten,
}];
pub(super) const IGNORED_QUERY: &[OtherUrls] = &[OtherUrls {
    keys: r#"{ "cache_policy": { "query_strings": "none" } }"#,
    file: PAGE,
    urls: &["$file?from=mail"],
    guards: Guards::All,
}];
pub(super) const FALLBACK_PAGE: &[OtherUrls] = &[OtherUrls {
    keys: r#"{ "fallback_page": "/staff/plan.html" }"#,
    file: PAGE,
    urls: &["/missing"],
    guards: Guards::Credentials,
}];
/// The origin's `/page.txt` includes the file.
pub(super) const FRAGMENT: &[OtherUrls] = &[OtherUrls {
    keys: r#"{ "esi": true, "esi_content_types": ["text/plain"] }"#,
    file: PAGE,
    urls: &["/page.txt"],
    guards: Guards::Fragment,
}];

/// The folder's `_redirects` has the rows `/row` with 200, and `/gone` with 404.
pub(super) const FOLDER: &[OtherUrls] = &[
    in_folder(PAGE, &["$directoryplan", "/row", "/gone"]),
    in_folder("/staff/404.html", &["$directory404", "$directorymissing/page"]),
];

const fn in_folder(file: &'static str, urls: &'static [&'static str]) -> OtherUrls {
    OtherUrls { keys: r#"{ "domain_name": "local://shop" }"#, file, urls, guards: Guards::Reading }
}

pub(super) const REWRITE: &[OtherUrls] = &[OtherUrls {
    keys: r#"{ "when": { "path": "/go/*" }, "rewrite": "/$1" }"#,
    file: PAGE,
    urls: &["/go$file"],
    guards: Guards::All,
}];
pub(super) const RESPONSE_PAGE: &[OtherUrls] = &[OtherUrls {
    keys: r#"{
        "when": { "path": "/sorry" }, "respond": { "status": 200, "page": "/staff/plan.html" }
    }"#,
    file: PAGE,
    urls: &["/sorry"],
    guards: Guards::Credentials,
}];

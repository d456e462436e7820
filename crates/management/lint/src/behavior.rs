//! Keys of a behavior that its methods or its fixed response keep from working.

use model::behavior::{FixedResponse, Methods};
use model::{CacheBehavior, CachePolicy, Distribution, OriginRequestPolicy};

use crate::Warnings;

pub(crate) fn check(at: &str, site: &Distribution, given: &CacheBehavior, warnings: &mut Warnings) {
    preflight(at, site, given, warnings);
    if let Some(fixed) = &given.fixed_response {
        return fixed_response(at, given, fixed, warnings);
    }
    let keys = [
        ("esi_content_types", !given.esi && !given.esi_content_types.is_empty()),
        ("esi_continue_on_error", !given.esi && given.esi_continue_on_error),
    ];
    warnings.add_each(at, &keys, "has no effect without esi = true");
    let keys = [
        ("prefetch_segments", given.prefetch_segments),
        ("serve_stale_after_seconds", given.serve_stale_after_seconds.is_some()),
        ("ignore_origin_header", given.ignore_origin_header),
    ];
    let keys = keys.map(|(key, is_set)| (key, is_set && given.cache_policy.is_disabled()));
    warnings.add_each(at, &keys, "has no effect, since this behavior caches nothing: remove it");
    if given.field_level_encryption.is_some() && site.methods_of(given) != Methods::All {
        let message = "has no effect, since forms are sent with POST, which gets 405 here: list \
            all seven methods in allowed_methods";
        warnings.add(format!("{at}.field_level_encryption"), message);
    }
    let keys =
        [("origin_request_policy.body_bytes_max", given.origin_request_policy.body_bytes_max == 0)];
    let message = "0 refuses every body with 413: for the largest limit, write \"64GiB\"";
    warnings.add_each(at, &keys, message);
    // A file that an older `shoal get` wrote lists all methods, although nobody chose them.
    let is_open = given.trusted_key_groups.is_empty();
    if is_open && given.allowed_methods == Methods::All && site.signs_for(given) {
        let message = "lets any viewer PUT and DELETE with the node's S3 key: remove it unless \
            that is intended";
        warnings.add(format!("{at}.allowed_methods"), message);
    }
}

fn preflight(at: &str, site: &Distribution, given: &CacheBehavior, warnings: &mut Warnings) {
    let Some(cors) = &given.response_headers_policy.cors else { return };
    let methods = match given.fixed_response {
        Some(_) => given.allowed_methods,
        None => site.methods_of(given),
    };
    if methods == Methods::Reading {
        let mut allowed = cors.allow_methods.iter().map(|method| method.as_str());
        let keys = [
            ("allow_headers", !cors.allow_headers.is_empty()),
            ("allow_methods", allowed.any(|method| !methods.names().contains(&method))),
        ];
        let message = "has no effect, since a preflight gets 405: write allowed_methods = \
            [\"GET\", \"HEAD\", \"OPTIONS\"]";
        warnings.add_each(&format!("{at}.response_headers_policy.cors"), &keys, message);
    }
}

fn fixed_response(at: &str, given: &CacheBehavior, fixed: &FixedResponse, warnings: &mut Warnings) {
    let status = fixed.response_code;
    if given.functions.as_ref().is_some_and(|functions| functions.viewer_request.is_some()) {
        let key = format!("{at}.functions.viewer_request");
        let message = "never runs, since fixed_response answers every viewer before it: remove \
            one of them";
        match status < 300 && !fixed.body.is_empty() && given.trusted_key_groups.is_empty() {
            true => warnings.add_exposure(key, message.to_owned()),
            false => warnings.add(key, message),
        }
    }
    let keys = [
        ("cache_policy", given.cache_policy != CachePolicy::default()),
        ("origin_request_policy", given.origin_request_policy != OriginRequestPolicy::default()),
        ("compress", given.compress),
        ("bypass", !given.bypass.is_empty()),
        ("fallback_page", given.fallback_page.is_some()),
        ("esi", given.esi),
        ("prefetch_segments", given.prefetch_segments),
        ("field_level_encryption", given.field_level_encryption.is_some()),
    ];
    let message = "has no effect, since fixed_response uses neither cache nor origin: remove it";
    warnings.add_each(at, &keys, message);
    // RFC 9110 §6.4.1.
    if matches!(status, 204 | 304) && !fixed.body.is_empty() {
        let message = format!("is never sent, since a {status} has no body: use response_code 200");
        warnings.add(format!("{at}.fixed_response.body"), message);
    }
    let mut set = given.response_headers_policy.custom_headers.iter();
    let has_location = set.any(|custom| custom.header.as_str() == "location");
    if matches!(status, 301..=303 | 307 | 308) && !has_location && given.functions.is_none() {
        let message = "redirects nowhere without a Location header: add one to \
            response_headers_policy.custom_headers";
        warnings.add(format!("{at}.fixed_response.response_code"), message);
    }
}

//! Keys of the distribution itself: aliases, what is ignored, error responses and logging.

use std::net::IpAddr;

use model::error_page::ERROR_CACHING_MIN_TTL_SECONDS;
use model::{CacheBehavior, Distribution, FieldName, FieldValue, LogFormat};

use crate::{Warnings, pattern};

/// Headers that the origin gets for shared responses whatever `ignore_headers` says.
const NEVER_IGNORED: [&str; 9] = [
    "accept",
    "accept-charset",
    "accept-encoding",
    "accept-language",
    "authorization",
    "cookie",
    "origin",
    "user-agent",
    "x-forwarded-for",
];

pub(crate) fn check(site: &Distribution, warnings: &mut Warnings) {
    aliases(site, warnings);
    ignored(site, warnings);
    origin_responses(site, warnings);
    redirect_targets(site, warnings);
    if site.signature_in_path && !site.has_restricted_behavior() {
        let message = "has no effect, since no behavior has trusted_key_groups: add those";
        warnings.add("signature_in_path", message);
    }
    for (index, custom) in site.custom_error_responses.iter().enumerate() {
        let is_own =
            ![0, ERROR_CACHING_MIN_TTL_SECONDS].contains(&custom.error_caching_min_ttl_seconds);
        let keys = [("error_caching_min_ttl_seconds", is_own && caching(site).next().is_none())];
        let message = "has no effect, since no behavior caches: remove it";
        let at = format!("custom_error_responses[{index}]");
        warnings.add_each(&at, &keys, message);
        if is_own && !custom.has_min_ttl(site.cloudfront_statuses) {
            let message = "has no effect, since this status may refuse just one viewer: remove it, \
                or give the status a default_ttl_seconds in origin_responses";
            warnings.add(format!("{at}.error_caching_min_ttl_seconds"), message);
        }
    }
    if let Some(logging) = &site.logging
        && logging.include_cookies
        && logging.format == LogFormat::Combined
    {
        let message = "has no effect, since the combined format has no cookies: write format = \
            \"cloudfront\" or \"json\"";
        warnings.add("logging.include_cookies", message);
    }
}

fn aliases(site: &Distribution, warnings: &mut Warnings) {
    for (index, alias) in site.aliases.iter().enumerate() {
        if alias.as_str().split('.').any(str::is_empty) {
            let message = format!(
                "\"{alias}\" never matches, since it has an empty label: remove the extra dot"
            );
            warnings.add(format!("aliases[{index}]"), message);
        }
    }
    let is_public_name = |alias: &str| {
        alias.trim_start_matches("*.").contains('.') && alias.parse::<IpAddr>().is_err()
    };
    if site.orders_certificates() && !site.aliases.iter().any(|one| is_public_name(one.as_str())) {
        let message = "orders nothing, since no domain is a full name: write domains = \
            [\"www.example.org\"]";
        warnings.add("viewer_certificate.certificate", message);
    }
}

fn ignored(site: &Distribution, warnings: &mut Warnings) {
    for (index, pattern) in site.ignore_headers.iter().enumerate() {
        if NEVER_IGNORED.iter().any(|name| pattern.as_str().eq_ignore_ascii_case(name)) {
            let message = format!(
                "\"{pattern}\" is never ignored: leave it out with origin_request_policy instead"
            );
            warnings.add(format!("ignore_headers[{index}]"), message);
        }
    }
    let Ok(usual) = Distribution::of_origin(site.name.clone(), "http://origin") else { return };
    let has_own = !site.ignore_headers.is_empty() && site.ignore_headers != usual.ignore_headers;
    if has_own && caching(site).next().is_none() {
        warnings.add("ignore_headers", "has no effect, since no behavior caches: remove it");
    }
    let has_own = !site.ignore_cookies.is_empty() && site.ignore_cookies != usual.ignore_cookies;
    if has_own && caching(site).next().is_none() {
        warnings.add("ignore_cookies", "has no effect, since no behavior caches: remove it");
    }
}

/// An entry that replaces `Cache-Control` everywhere also replaces the `private` of personal pages.
fn origin_responses(site: &Distribution, warnings: &mut Warnings) {
    let is_obeyed = |name: &FieldName| {
        let is_target = |it: &CacheBehavior| it.cache_policy.cache_control_targets.contains(name);
        let mut obeying = caching(site).filter(|it| !it.cache_policy.dangerously_cache_private);
        obeying.any(|it| name.as_str() == "cache-control" || is_target(it))
    };
    let forbids_sharing = |value: &FieldValue| {
        let value = String::from_utf8_lossy(value.as_header().as_bytes()).to_ascii_lowercase();
        let has = |wanted: &[&str]| value.split(',').any(|it| wanted.contains(&it.trim()));
        has(&["private", "no-store", "no-cache"])
            || has(&["max-age=0"]) && !value.contains("s-maxage") && !value.contains("stale-")
    };
    for (at, rule) in site.origin_responses.iter().enumerate() {
        let has_path =
            rule.path_pattern.as_ref().is_some_and(|it| !pattern::covers(it.as_str(), "*"));
        let has_pages = rule.status_codes.is_empty()
            || rule.status_codes.iter().any(|it| !matches!(it, 301 | 308 | 404 | 410));
        if has_path || !has_pages || !rule.content_types.is_empty() || rule.redirect_target {
            continue;
        }
        let sets =
            rule.set_headers.iter().any(|it| is_obeyed(&it.name) && !forbids_sharing(&it.value));
        let removes =
            rule.remove_headers.iter().any(|it| it.as_str() == "cache-control" && is_obeyed(it));
        let message = "overrides `private` on every page, so one viewer may get another's: use \
            default_ttl_seconds instead, or add path_pattern or content_types";
        for (key, _) in
            [("set_headers", sets), ("remove_headers", removes)].iter().filter(|it| it.1)
        {
            warnings.add_exposure(format!("origin_responses[{at}].{key}"), message.to_owned());
        }
    }
}

fn redirect_targets(site: &Distribution, warnings: &mut Warnings) {
    let follows = site.origins.iter().any(|origin| !origin.follow_redirects.is_empty());
    for (at, rule) in site.origin_responses.iter().enumerate().filter(|it| it.1.redirect_target) {
        let at = format!("origin_responses[{at}]");
        let message = "never holds, since no origin has follow_redirects: add that, or remove it";
        warnings.add_each(&at, &[("redirect_target", !follows)], message);
        let keys = [
            ("sets_cookie", rule.sets_cookie.is_some()),
            ("browser_ttl_seconds", rule.browser_ttl_seconds.is_some()),
        ];
        let message = "has no effect with redirect_target, since viewers get the cookies and the \
            lifetime of the redirect: remove it";
        warnings.add_each(&at, &keys, message);
        if rule.set_headers.iter().any(|it| it.name.as_str() == "etag") {
            let message = "would give one viewer another's file, since a target confirms a copy by \
                its ETag: do not set that header";
            warnings.add_exposure(format!("{at}.set_headers"), message.into());
        }
    }
}

fn caching(site: &Distribution) -> impl Iterator<Item = &CacheBehavior> {
    let behaviors = site.behaviors().map(|(_, behavior)| behavior);
    behaviors.filter(|one| one.fixed_response.is_none() && !one.cache_policy.is_disabled())
}

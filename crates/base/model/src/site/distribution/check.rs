//! Checks of a distribution that its types alone cannot make: ranges, references between keys, and
//! lists that exclude each other. An error names the first wrong key and what was expected.

use super::{Distribution, Misfit};
use crate::behavior::{CacheBehavior, Methods};
use crate::country::GeoRestriction;
use crate::error_page::{CustomErrorResponse, ERROR_CODES, StoredPage};
use crate::field::FieldName;
use crate::limits::access::TRUSTED_GROUPS_MAX;
use crate::limits::origins::{STORED_PAGES_BYTES_MAX, STORED_PAGES_MAX};
use crate::limits::versioned::{KEEP_SECONDS_MAX, VERSIONED_PATTERNS_MAX};
use crate::limits::{
    ALIASES_MAX, BEHAVIORS_MAX, FIXED_BODY_BYTES_MAX, HEADER_BYTES_MAX, HEADER_FIELDS_MAX,
    POLICY_NAMES_BYTES_MAX, POLICY_NAMES_MAX, REQUEST_BODY_BYTES_MAX,
};
use crate::policy::origin_request::ForwardedHeaders;
use crate::policy::response_headers::ResponseHeadersPolicy;
use crate::policy::{CachePolicy, DERIVED_HEADERS, KeyHeaders, Names};
use crate::purging::UnsafeMethods;
use crate::url::Host;
use crate::versioned::VersionedFiles;

mod applications;
mod origins;
mod jwt;
mod rules;

/// Fields that a response headers policy cannot remove, set or replace: without the origin's or our
/// own value, the message would be broken, or a viewer could not tell what happened.
const OURS: [&str; 13] = [
    "connection",
    "content-encoding",
    "content-length",
    "content-range",
    "date",
    "keep-alive",
    "proxy-connection",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "via",
    "cache-status",
];

/// Fields that a cache policy cannot add to the cache key: they are in it already, or must never
/// be.
const NOT_IN_A_KEY: [&str; 12] = [
    "cache-control",
    "connection",
    "content-length",
    "cookie",
    "host",
    "if-match",
    "if-modified-since",
    "if-none-match",
    "if-range",
    "range",
    "transfer-encoding",
    "x-forwarded-for",
];

fn misfit(key: impl Into<String>, problem: impl Into<String>) -> Result<(), Misfit> {
    Err(Misfit { key: key.into(), problem: problem.into() })
}

pub(super) fn distribution(given: &Distribution) -> Result<(), Misfit> {
    aliases(&given.aliases)?;
    origins::all(given)?;
    let kept = given.request_log_seconds.unwrap_or_default();
    within("request_log_seconds", kept, 0, crate::limits::management::REQUEST_LOG_SECONDS_MAX)?;
    versioned_files(given)?;
    images(given)?;
    behavior("default_cache_behavior", given, &given.default_cache_behavior)?;
    if given.default_cache_behavior.path_pattern.is_some() {
        let problem = "the default behavior covers all other paths, expected no pattern";
        return misfit("default_cache_behavior.path_pattern", problem);
    }
    count("cache_behaviors", given.cache_behaviors.len(), BEHAVIORS_MAX)?;
    for (at, one) in given.cache_behaviors.iter().enumerate() {
        let key = format!("cache_behaviors[{at}]");
        behavior(&key, given, one)?;
        let Some(pattern) = &one.path_pattern else {
            return misfit(format!("{key}.path_pattern"), "missing, expected one such as /img/*");
        };
        let earlier = given.cache_behaviors[..at].iter();
        if earlier.filter_map(|one| one.path_pattern.as_ref()).any(|known| known == pattern) {
            let problem = format!("\"{}\" is used twice", pattern.as_str());
            return misfit(format!("{key}.path_pattern"), problem);
        }
    }
    for (at, one) in given.custom_error_responses.iter().enumerate() {
        let earlier = &given.custom_error_responses[..at];
        error_response(&format!("custom_error_responses[{at}]"), one, earlier)?;
    }
    pages(&given.pages)?;
    let (bytes, fields) = (HEADER_BYTES_MAX as u32, HEADER_FIELDS_MAX as u32);
    within("limits.header_bytes_max", given.limits.header_bytes_max, 1_024, bytes)?;
    within("limits.header_fields_max", given.limits.header_fields_max, 8, fields)?;
    given.cache_share.check_beside([])?;
    if given.aliases_share_cache && given.purging.unsafe_methods != UnsafeMethods::Ignore {
        let problem = "needs purging.unsafe_methods = \"ignore\", since a POST purges for one host";
        return misfit("aliases_share_cache", problem);
    }
    applications::all(given)?;
    rules::all(given)?;
    count("ignore_headers", given.ignore_headers.len(), POLICY_NAMES_MAX)?;
    count("ignore_cookies", given.ignore_cookies.len(), POLICY_NAMES_MAX)
}

/// What was not always checked, or will be checked otherwise one day.
pub(super) fn new(given: &Distribution) -> Result<(), Misfit> {
    if let Some(restriction) = &given.geo_restriction {
        countries(restriction)?;
    }
    for (at, alias) in given.aliases.iter().enumerate() {
        if given.aliases[..at].contains(alias) {
            return misfit(format!("aliases[{at}]"), format!("\"{alias}\" is in the list twice"));
        }
    }
    if given.dns.is_some() && given.dns_domains().next().is_none() {
        return misfit("dns", "has no effect without a domain such as shop.example: set domains");
    }
    if given.dns.is_none() && !given.dns_regions.is_empty() {
        return misfit("dns_regions", "has no effect without `dns`: name a [[dns_provider]]");
    }
    match given.origins.iter().position(|origin| origin.http_port == 0) {
        Some(at) => {
            misfit(format!("origins[{at}].http_port"), "expected a port from 1 to 65535, found 0")
        }
        None => Ok(()),
    }
}

fn images(given: &Distribution) -> Result<(), Misfit> {
    use crate::limits::images::{LIST_MAX, SIZE_MAX};
    let Some(settings) = given.images.settings() else { return Ok(()) };
    let lists = [
        ("images.sizes", &settings.sizes, SIZE_MAX),
        ("images.qualities", &settings.qualities, 100),
    ];
    for (key, list, max) in lists {
        if list.is_empty() {
            return misfit(key, "none given: leave the key out for the default list");
        }
        count(key, list.len(), LIST_MAX)?;
        list.iter().try_for_each(|value| within(key, (*value).into(), 1, max))?;
    }
    count("images.paths", settings.paths.len(), LIST_MAX)
}

fn versioned_files(given: &Distribution) -> Result<(), Misfit> {
    if let VersionedFiles::Paths(patterns) = &given.versioned_files {
        if patterns.is_empty() {
            return misfit(
                "versioned_files",
                "no pattern given: list some, or write true or false",
            );
        }
        count("versioned_files", patterns.len(), VERSIONED_PATTERNS_MAX)?;
    }
    let key = "keep_versioned_files_seconds";
    match given.keep_versioned_files_seconds {
        Some(_) if !given.versioned_files.is_on() => misfit(key, "it needs versioned_files = true"),
        seconds => within(key, seconds.unwrap_or_default(), 0, KEEP_SECONDS_MAX),
    }
}

fn countries(restriction: &GeoRestriction) -> Result<(), Misfit> {
    if restriction.locations.is_empty() {
        return misfit("geo_restriction.locations", "none given, expected at least one country");
    }
    let mut listed = restriction.locations.iter().enumerate();
    match listed.find(|(_, country)| !country.is_assigned()) {
        Some((at, country)) => {
            let hint = if country.as_str() == "UK" { ": the United Kingdom is GB" } else { "" };
            let problem = format!("\"{country}\" is no country's code (ISO 3166-1){hint}");
            misfit(format!("geo_restriction.locations[{at}]"), problem)
        }
        None => Ok(()),
    }
}

fn aliases(aliases: &[Host]) -> Result<(), Misfit> {
    if aliases.is_empty() || aliases.len() > ALIASES_MAX {
        let problem = format!("{} given, expected 1 to {ALIASES_MAX}", aliases.len());
        return misfit("aliases", problem);
    }
    for (at, alias) in aliases.iter().enumerate() {
        let starred = alias.as_str().strip_prefix('*').unwrap_or(alias.as_str());
        let whole_label =
            starred.len() == alias.as_str().len() || starred.is_empty() || starred.starts_with('.');
        if starred.contains('*') || !whole_label {
            let problem = format!("\"{alias}\": * may only stand for the whole first label");
            return misfit(format!("aliases[{at}]"), problem);
        }
    }
    Ok(())
}

fn unknown_origin(key: String, site: &Distribution, id: &str) -> Result<(), Misfit> {
    let known = site.origin_ids().collect::<Vec<_>>().join(", ");
    misfit(key, format!("\"{id}\" is no origin's id, expected one of: {known}"))
}

fn behavior(at: &str, whole: &Distribution, given: &CacheBehavior) -> Result<(), Misfit> {
    if whole.origin_of(given).is_none() {
        return unknown_origin(format!("{at}.target_origin_id"), whole, &given.target_origin_id);
    }
    if given.cached_methods != Methods::Reading {
        let problem =
            "expected [\"GET\", \"HEAD\"]: no other answers are cacheable (RFC 9110 §9.3)";
        return misfit(format!("{at}.cached_methods"), problem);
    }
    policies(at, given)?;
    let groups = given.trusted_key_groups.len();
    count(&format!("{at}.trusted_key_groups"), groups, TRUSTED_GROUPS_MAX)?;
    let Some(fixed) = &given.fixed_response else { return Ok(()) };
    let key = format!("{at}.fixed_response");
    within(&format!("{key}.response_code"), fixed.response_code.into(), 200, 599)?;
    let (bytes, max) = (fixed.body.len(), FIXED_BODY_BYTES_MAX);
    match bytes <= max {
        true => Ok(()),
        false => misfit(format!("{key}.body"), format!("{bytes} bytes, expected at most {max}")),
    }
}

pub(crate) fn policies(at: &str, given: &CacheBehavior) -> Result<(), Misfit> {
    cache_policy(&format!("{at}.cache_policy"), &given.cache_policy)?;
    let request = &given.origin_request_policy;
    let key = format!("{at}.origin_request_policy");
    if let Some(listed) = request.query_strings.listed() {
        list(&format!("{key}.query_strings"), listed)?;
    }
    names(&format!("{key}.cookies"), &request.cookies)?;
    fields(&format!("{key}.headers"), request.headers.listed())?;
    match &request.headers {
        ForwardedHeaders::Whitelist(listed) | ForwardedHeaders::AllViewerAndDerived(listed) => {
            derived_are_known(&format!("{key}.headers"), listed)?;
        }
        ForwardedHeaders::Safe
        | ForwardedHeaders::None
        | ForwardedHeaders::AllViewer
        | ForwardedHeaders::AllExcept(_) => {}
    }
    if request.body_bytes_max > REQUEST_BODY_BYTES_MAX {
        let problem =
            format!("{} given, expected at most {REQUEST_BODY_BYTES_MAX}", request.body_bytes_max);
        return misfit(format!("{key}.body_bytes_max"), problem);
    }
    response_headers(&format!("{at}.response_headers_policy"), &given.response_headers_policy)
}

fn cache_policy(at: &str, policy: &CachePolicy) -> Result<(), Misfit> {
    if policy.min_ttl_seconds > policy.max_ttl_seconds {
        let (low, high) = (policy.min_ttl_seconds, policy.max_ttl_seconds);
        let problem = format!("{low} is more than max_ttl_seconds, {high}");
        return misfit(format!("{at}.min_ttl_seconds"), problem);
    }
    fields(&format!("{at}.cache_control_targets"), &policy.cache_control_targets)?;
    names(&format!("{at}.query_strings"), &policy.query_strings)?;
    names(&format!("{at}.cookies"), &policy.cookies)?;
    let KeyHeaders::Whitelist(listed) = &policy.headers else { return Ok(()) };
    let key = format!("{at}.headers");
    fields(&key, listed)?;
    derived_are_known(&key, listed)?;
    let refused = |name: &&FieldName| {
        let is_normalised =
            name.as_str() == "accept-encoding" && policy.normalises_accept_encoding();
        is_normalised || NOT_IN_A_KEY.contains(&name.as_str())
    };
    match listed.iter().find(refused) {
        Some(name) => {
            misfit(key, format!("\"{name}\" cannot be in the list: see docs/guides/caching.md"))
        }
        None => Ok(()),
    }
}

fn response_headers(at: &str, policy: &ResponseHeadersPolicy) -> Result<(), Misfit> {
    let set = policy.custom_headers.iter().map(|custom| &custom.header);
    let key = format!("{at}.custom_headers");
    count(&key, policy.custom_headers.len(), POLICY_NAMES_MAX)?;
    if let Some(name) = set.clone().find(|name| OURS.contains(&name.as_str())) {
        return misfit(key, format!("\"{name}\" is set by the cache itself"));
    }
    let key = format!("{at}.remove_headers");
    fields(&key, &policy.remove_headers)?;
    if let Some(name) = policy.remove_headers.iter().find(|name| OURS.contains(&name.as_str())) {
        return misfit(key, format!("\"{name}\" cannot be removed"));
    }
    if let Some(xss) = &policy.security_headers.xss_protection
        && xss.mode_block
        && xss.report_uri.is_some()
    {
        let key = format!("{at}.security_headers.xss_protection.report_uri");
        return misfit(key, "expected none beside mode_block");
    }
    let Some(cors) = &policy.cors else { return Ok(()) };
    let lists = [
        ("allow_origins", &cors.allow_origins),
        ("allow_methods", &cors.allow_methods),
        ("allow_headers", &cors.allow_headers),
        ("expose_headers", &cors.expose_headers),
    ];
    for (name, list) in lists {
        count(&format!("{at}.cors.{name}"), list.len(), POLICY_NAMES_MAX)?;
    }
    if cors.allow_origins.is_empty() {
        return misfit(format!("{at}.cors.allow_origins"), "none given, expected \"*\" or some");
    }
    let is_any = |list: &[crate::FieldValue]| list.iter().any(|value| value.as_str() == "*");
    for (name, list) in lists {
        if cors.allow_credentials && is_any(list) && name != "allow_methods" {
            let problem = "expected no \"*\" beside allow_credentials: browsers refuse that";
            return misfit(format!("{at}.cors.{name}"), problem);
        }
    }
    Ok(())
}

fn error_response(
    at: &str,
    given: &CustomErrorResponse,
    earlier: &[CustomErrorResponse],
) -> Result<(), Misfit> {
    let code = given.error_code;
    if !ERROR_CODES.contains(&code) {
        let known = ERROR_CODES.map(|code| code.to_string()).join(", ");
        return misfit(format!("{at}.error_code"), format!("{code}, expected one of: {known}"));
    }
    if earlier.iter().any(|known| known.error_code == code) {
        return misfit(format!("{at}.error_code"), format!("{code} is used twice"));
    }
    match (&given.response_page_path, given.response_code) {
        (Some(_), Some(status)) => {
            within(&format!("{at}.response_code"), u32::from(status), 200, 599)
        }
        (None, None) => Ok(()),
        (Some(_), None) => misfit(format!("{at}.response_code"), "missing beside the page"),
        (None, Some(_)) => misfit(format!("{at}.response_page_path"), "missing beside the code"),
    }
}

fn pages(pages: &[StoredPage]) -> Result<(), Misfit> {
    count("pages", pages.len(), STORED_PAGES_MAX)?;
    let bytes: usize = pages.iter().map(|page| page.html.len()).sum();
    if bytes > STORED_PAGES_BYTES_MAX {
        return misfit("pages", format!("{bytes} bytes together, expected at most 128 KiB"));
    }
    for (at, StoredPage { path, html }) in pages.iter().enumerate() {
        if pages[..at].iter().any(|earlier| earlier.path == *path) {
            return misfit(format!("pages[{at}].path"), format!("{path} is used twice"));
        } else if html.trim().is_empty() {
            return misfit(format!("pages[{at}]"), "the page is empty");
        }
    }
    Ok(())
}

fn names(key: &str, names: &Names) -> Result<(), Misfit> {
    match names {
        Names::None | Names::All => Ok(()),
        Names::Whitelist(listed) | Names::AllExcept(listed) => list(key, listed),
    }
}

fn list(key: &str, listed: &[String]) -> Result<(), Misfit> {
    if listed.is_empty() {
        return misfit(key, "an empty list, expected \"none\" or \"all\" instead");
    }
    count(key, listed.len(), POLICY_NAMES_MAX)?;
    bytes(key, listed.iter().map(String::len).sum())
}

fn fields(key: &str, listed: &[FieldName]) -> Result<(), Misfit> {
    count(key, listed.len(), POLICY_NAMES_MAX)?;
    bytes(key, listed.iter().map(|name| name.as_str().len()).sum())
}

fn derived_are_known(key: &str, listed: &[FieldName]) -> Result<(), Misfit> {
    let is_ours = |name: &&FieldName| name.as_str().starts_with("cloudfront-");
    let mut ours = listed.iter().filter(is_ours);
    match ours.find(|name| !DERIVED_HEADERS.contains(&name.as_str())) {
        Some(name) => {
            let known = DERIVED_HEADERS.join(", ");
            misfit(key, format!("\"{name}\" is not derived here, expected one of: {known}"))
        }
        None => Ok(()),
    }
}

fn count(key: &str, given: usize, max: usize) -> Result<(), Misfit> {
    match given <= max {
        true => Ok(()),
        false => misfit(key, format!("{given} given, expected at most {max}")),
    }
}

fn bytes(key: &str, given: usize) -> Result<(), Misfit> {
    match given <= POLICY_NAMES_BYTES_MAX {
        true => Ok(()),
        false => {
            let max = POLICY_NAMES_BYTES_MAX;
            misfit(key, format!("names of {given} bytes, expected at most {max} together"))
        }
    }
}

fn within(key: &str, value: u32, low: u32, high: u32) -> Result<(), Misfit> {
    match (low..=high).contains(&value) {
        true => Ok(()),
        false => misfit(key, format!("{value} given, expected {low} to {high}")),
    }
}

#[cfg(test)]
mod tests;

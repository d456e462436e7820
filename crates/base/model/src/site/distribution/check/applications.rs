//! Checks of the keys that adapt the cache to an application: purge senders, tag headers, bypass
//! lists and rules for the origin's responses.

use super::{OURS, count, misfit, within};
use crate::distribution::Distribution;
use crate::limits::POLICY_NAMES_MAX;
use crate::misfit::Misfit;
use crate::origin_response::OriginResponseRule;
use crate::purging::Purging;

pub(super) fn all(given: &Distribution) -> Result<(), Misfit> {
    purging(&given.purging)?;
    count("origin_responses", given.origin_responses.len(), POLICY_NAMES_MAX)?;
    for (at, one) in given.origin_responses.iter().enumerate() {
        rule(&format!("origin_responses[{at}]"), one)?;
    }
    for (at, behavior) in given.behaviors() {
        let bypass = &behavior.bypass;
        for (key, length) in [
            ("bypass.paths", bypass.paths.len()),
            ("bypass.cookies", bypass.cookies.len()),
            ("bypass.headers", bypass.headers.len()),
            ("bypass.query_strings", bypass.query_strings.len()),
            ("esi_content_types", behavior.esi_content_types.len()),
        ] {
            count(&format!("{at}.{key}"), length, POLICY_NAMES_MAX)?;
        }
    }
    Ok(())
}

fn purging(given: &Purging) -> Result<(), Misfit> {
    count("purging.allow_from", given.allow_from.len(), POLICY_NAMES_MAX)?;
    count("purging.tag_headers", given.tag_headers.len(), POLICY_NAMES_MAX)?;
    for (at, header) in given.tag_headers.iter().enumerate() {
        let key = format!("purging.tag_headers[{at}]");
        if OURS.contains(&header.name.as_str()) {
            return misfit(format!("{key}.name"), format!("\"{}\" has no tags", header.name));
        }
        let is_separator = |byte: u8| byte.is_ascii_punctuation() || b" \t".contains(&byte);
        if header.separators.len() > 8 || !header.separators.bytes().all(is_separator) {
            let problem = "expected up to 8 punctuation characters, such as \",\" or \"|\"";
            return misfit(format!("{key}.separators"), problem);
        }
    }
    match given.get_prefix.as_ref().map(|prefix| prefix.as_str()) {
        Some(prefix) if prefix.ends_with('/') || prefix.contains(['?', '*']) => {
            misfit("purging.get_prefix", "expected a path such as /purge, without a final slash")
        }
        Some(_) | None => Ok(()),
    }
}

fn rule(at: &str, given: &OriginResponseRule) -> Result<(), Misfit> {
    for (key, length) in [
        ("status_codes", given.status_codes.len()),
        ("content_types", given.content_types.len()),
        ("set_headers", given.set_headers.len()),
        ("remove_headers", given.remove_headers.len()),
        ("tags", given.tags.len()),
    ] {
        count(&format!("{at}.{key}"), length, POLICY_NAMES_MAX)?;
    }
    let key = format!("{at}.status_codes");
    for status in &given.status_codes {
        within(&key, (*status).into(), 200, 599)?;
        if matches!(status, 206 | 304) {
            return misfit(key, format!("{status} is about the response with 200: write that"));
        }
    }
    if let Some(name) = given.changed_headers().find(|name| OURS.contains(&name.as_str())) {
        return misfit(at, format!("\"{name}\" cannot be set or removed"));
    }
    if given.content_encoding.is_some()
        && given.path_pattern.is_none()
        && given.content_types.is_empty()
    {
        let problem = "would be claimed for every page: add path_pattern or content_types";
        return misfit(format!("{at}.content_encoding"), problem);
    }
    if given.heuristic_max_ttl_seconds.is_some()
        && given.default_ttl_seconds.is_none_or(|it| Some(it) >= given.heuristic_max_ttl_seconds)
    {
        let problem = "has no effect without a lower default_ttl_seconds in this rule";
        return misfit(format!("{at}.heuristic_max_ttl_seconds"), problem);
    }
    let ttls = [given.default_ttl_seconds, given.max_ttl_seconds, given.browser_ttl_seconds];
    let has_ttl = ttls.iter().any(Option::is_some);
    if has_ttl && given.sets_cookie.is_some() {
        let problem =
            "cannot select a TTL, since copies have no cookies: set Cache-Control instead";
        return misfit(format!("{at}.sets_cookie"), problem);
    }
    let changes_headers =
        given.changed_headers().next().is_some() || given.content_encoding.is_some();
    if !has_ttl && given.tags.is_empty() && !changes_headers {
        let problem = "does nothing: expected set_headers, remove_headers, max_ttl_seconds or \
            browser_ttl_seconds";
        return misfit(at, problem);
    }
    Ok(())
}

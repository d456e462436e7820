//! The protocols of this release and of the last one, and what only this one knows.

use crate::resource::Document;
use crate::{CacheBehavior, Distribution, OriginResponseRule};

/// The newest protocol of the last release, and so the oldest that this one speaks.
pub const OLDEST: u16 = 7;
/// The protocol of this release.
pub const NEWEST: u16 = 8;

/// Whether a node whose newest protocol is `newest` has what came with `N`. Every gate goes through
/// this, and so stops compiling once all supported nodes pass it.
pub const fn has<const N: u16>(newest: u16) -> bool {
    const { assert!(N > OLDEST, "all nodes speak this protocol: delete the gate") };
    newest >= N
}

/// The release whose newest protocol is `protocol`.
pub fn release_of(protocol: u16) -> String {
    format!("0.{}", protocol.saturating_sub(1))
}

/// A key in `document` that the last release does not know. This list is emptied after each release.
pub fn new_key(document: &Document) -> Option<&'static str> {
    const _: bool = has::<8>(NEWEST);
    let site = document.as_distribution();
    let in_behavior = |is_set: fn(&CacheBehavior) -> bool| {
        site.is_some_and(|site| site.behaviors().any(|(_, it)| is_set(it)))
    };
    let in_response_rule = |is_set: fn(&OriginResponseRule) -> bool| {
        site.is_some_and(|site| site.origin_responses.iter().any(is_set))
    };
    let shares = in_behavior(|it| it.cache_policy.share_if_public)
        || matches!(document, Document::CachePolicy(named) if named.policy().share_if_public);
    let keys = [
        (shares, "share_if_public"),
        (matches!(document, Document::Countries(_)), "countries"),
        (site.is_some_and(|it| it.accesses().any(|it| it.key.is_some())), "access.key"),
        (document.as_dns_provider().is_some_and(|it| it.delegate.is_some()), "delegate"),
        (site.is_some_and(|it| !it.dns_regions.is_empty()), "dns_regions"),
        (site.is_some_and(|it| it.signature_in_path), "signature_in_path"),
        (in_response_rule(|it| it.redirect_target), "redirect_target"),
        (in_behavior(|it| it.serve_stale_on_error), "serve_stale_on_error"),
        (in_behavior(|it| it.serve_stale_after_seconds.is_some()), "serve_stale_after_seconds"),
        (in_behavior(|it| it.ignore_origin_header), "ignore_origin_header"),
        (
            in_response_rule(|it| it.heuristic_max_ttl_seconds.is_some()),
            "heuristic_max_ttl_seconds",
        ),
    ];
    keys.into_iter().find_map(|(is_set, key)| is_set.then_some(key))
}

/// Removes those of the keys from `site` that defaults and presets set.
pub fn remove_new_defaults(site: &mut Distribution) {
    for behavior in site.cache_behaviors.iter_mut().chain([&mut site.default_cache_behavior]) {
        behavior.serve_stale_on_error = false;
        behavior.serve_stale_after_seconds = None;
        behavior.ignore_origin_header = false;
    }
    site.origin_responses.iter_mut().for_each(|rule| rule.heuristic_max_ttl_seconds = None);
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn only_keys_of_this_release_are_new() {
        let policy = json!({ "cache_policy": { "share_if_public": true } });
        for (key, value, expected) in [
            ("default_cache_behavior", policy, Some("share_if_public")),
            ("origin_responses", json!([{ "redirect_target": true }]), Some("redirect_target")),
            ("nextjs_images", json!(true), None),
        ] {
            let site = json!({ "name": "shop", "origin": "app", key: value });
            let site: crate::Distribution = serde_json::from_value(site).unwrap();
            assert_eq!(super::new_key(&site.into()), expected);
        }
    }
}

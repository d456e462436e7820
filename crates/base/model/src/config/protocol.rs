//! The protocols of this release and of the last one, and what only this one knows.

use crate::resource::Document;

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
    let shares = site.is_some_and(|it| it.behaviors().any(|it| it.1.cache_policy.share_if_public))
        || matches!(document, Document::CachePolicy(named) if named.policy().share_if_public);
    let has_target = site.is_some_and(|it| it.origin_responses.iter().any(|it| it.redirect_target));
    let serves_stale = site.is_some_and(|it| it.behaviors().any(|it| it.1.serve_stale_on_error));
    let keys = [
        (shares, "share_if_public"),
        (has_target, "redirect_target"),
        (serves_stale, "serve_stale_on_error"),
    ];
    keys.into_iter().find_map(|(is_set, key)| is_set.then_some(key))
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

//! What becomes of each key of a behavior when a rule rewrites the viewer's path.

use std::collections::BTreeSet;

use model::rule::{Mode, Target};
use model::{CacheBehavior, Distribution, ResponseHeadersPolicy, Rule};

use crate::{Warnings, pattern};

pub(crate) fn check(site: &Distribution, warnings: &mut Warnings) {
    let enforced = || site.rules.iter().enumerate().filter(|(_, it)| it.mode == Mode::Enforce);
    for (at, rule) in enforced() {
        let Some(target) = &rule.rewrite else { continue };
        let mut messages = BTreeSet::new();
        for matched in matched_paths(rule) {
            for (name, viewers) in site.behaviors().filter(|it| may_select(site, matched, it.1)) {
                let rewritten = rewritten_paths(matched, paths(viewers), target);
                let new = site.behaviors().filter(|it| may_select(site, &rewritten, it.1));
                let keys = new.flat_map(|(_, new)| affected_keys(viewers, new));
                let is_blocked = enforced().take_while(|it| it.0 < at).any(|(_, it)| it.block);
                messages.extend(keys.map(|(key, message)| {
                    (format!("{name}.{key} {message}"), key == "fixed_response" && !is_blocked)
                }));
            }
        }
        for (message, is_exposure) in messages {
            warnings.add_as(is_exposure, format!("rules[{at}].rewrite"), message);
        }
    }
}

/// The keys of the `viewers` behavior that do not hold in full under the `new` one, or that
/// restrict it unexpectedly. Every key of a behavior is in one of the three groups.
fn affected_keys(
    viewers: &CacheBehavior,
    new: &CacheBehavior,
) -> Vec<(&'static str, &'static str)> {
    let CacheBehavior {
        // These hold for both paths; of the policies, disabled caching and `body_bytes_max`.
        allowed_methods,
        viewer_protocol_policy: _,
        trusted_key_groups: _,
        bypass: _,
        cache_policy,
        origin_request_policy: _,
        field_level_encryption,
        functions: _,
        // These follow the new path, although they may protect the viewer's.
        fixed_response,
        response_headers_policy: headers,
        // These follow the new path.
        path_pattern,
        target_origin_id: _,
        cached_methods: _,
        compress: _,
        serve_stale_on_error: _,
        serve_stale_after_seconds: _,
        real_time_log_config: _,
        fallback_page: _,
        esi: _,
        esi_content_types: _,
        esi_continue_on_error: _,
        prefetch_segments: _,
        ignore_origin_header: _,
        salt: _,
    } = viewers;
    let lost = "does not apply after this rewrite: give the new path's behavior the same";
    let is_refusal = fixed_response.as_ref().is_some_and(|it| it.response_code >= 400);
    let has_headers = *headers != ResponseHeadersPolicy::default();
    let encryptions = field_level_encryption.as_ref().zip(new.field_level_encryption.as_ref());
    // The default behavior may not be meant for the rewritten paths at all.
    let is_default = path_pattern.is_none();
    let restricts = "also restricts the new path: if it should not, give the viewer's a behavior";
    let has_fewer_methods = allowed_methods.names().len() < new.allowed_methods.names().len();
    let disables_caching = cache_policy.is_disabled() && !new.cache_policy.is_disabled();
    let keys = [
        (is_default && has_fewer_methods, "allowed_methods", restricts),
        (is_default && disables_caching, "cache_policy", restricts),
        (
            viewers.request_function().is_some(),
            "functions.viewer_request",
            match viewers.request_function() == new.request_function() {
                true => "sees only the new path: if it guards the viewer's, use a rule for that",
                false => "still runs, but its changes of the URL and origin are dropped",
            },
        ),
        (
            viewers.response_function().is_some_and(|it| Some(it) != new.response_function()),
            "functions.viewer_response",
            lost,
        ),
        (
            encryptions.is_some_and(|(one, other)| one != other),
            "field_level_encryption",
            "applies before that of the new path, so a field in both is encrypted twice: use one",
        ),
        (
            is_refusal && !is_default && new.fixed_response.is_none(),
            "fixed_response",
            "does not apply after this rewrite: put a rule with block = true before it",
        ),
        (has_headers && *headers != new.response_headers_policy, "response_headers_policy", lost),
    ];
    keys.into_iter().filter(|it| it.0).map(|(_, key, message)| (key, message)).collect()
}

/// Patterns that cover the paths that `rule` matches. A regular expression may match any, and its
/// capture need not be the rest of the path.
fn matched_paths(rule: &Rule) -> Vec<&str> {
    match &rule.when.path[..] {
        [] => vec!["**"],
        paths => paths.iter().map(|it| it.canonical()).collect(),
    }
}

/// A pattern that covers what `target` makes of the paths in both `matched` and `viewers`.
fn rewritten_paths(matched: &str, viewers: &str, target: &Target) -> String {
    let mut captures = ["*"; 10];
    captures[0] = "/*";
    let prefix = matched.strip_suffix('*').filter(|it| !it.contains('*'));
    captures[1] = prefix.and_then(|it| viewers.strip_prefix(it)).unwrap_or("*");
    target.expand(&captures, None).split('?').next().unwrap_or_default().to_owned()
}

/// Whether one of the paths in `matched` may have this `behavior`.
fn may_select(site: &Distribution, matched: &str, behavior: &CacheBehavior) -> bool {
    let mut earlier = site.cache_behaviors.iter().take_while(|it| !std::ptr::eq(*it, behavior));
    pattern::overlap(paths(behavior), matched)
        && !earlier.any(|it| pattern::covers(paths(it), matched))
}

fn paths(behavior: &CacheBehavior) -> &str {
    behavior.path_pattern.as_ref().map_or("*", |it| it.as_str())
}

#[cfg(test)]
mod tests {
    #[test]
    fn protection_that_does_not_carry_over_is_named_with_its_rule() {
        let strip = "when.path = '/shop/*', rewrite = '/$1'";
        let gate = "functions.viewer_request = 'gate'";
        let rewrite = "rules[0].rewrite: cache_behaviors[0].";
        for (rule, key, expected) in [
            (strip, gate, format!("{rewrite}functions.viewer_request still runs")),
            (strip, "functions.viewer_response = 'f'", format!("{rewrite}functions.viewer_resp")),
            (strip, "fixed_response.response_code = 403", format!("{rewrite}fixed_response")),
            (strip, "viewer_protocol_policy = 'https-only'", String::new()),
            ("when.path = '/blog/*', rewrite = '/$1'", gate, String::new()),
            ("when.path = '/admin/*', block = true", gate, String::new()),
        ] {
            let text = format!(
                "name = 'a'\naliases = ['a.example']\norigin = 'a'\nrules = [{{ {rule} }}]\n\
                 cache_behaviors = [{{ path_pattern = '/shop/admin/*', {key} }}]"
            );
            let mut warnings = crate::Warnings::default();
            super::check(&toml::from_str(&text).unwrap(), &mut warnings);
            let said: String = warnings.0.iter().map(ToString::to_string).collect();
            assert!(
                said.starts_with(&expected) && said.is_empty() == expected.is_empty(),
                "{said}"
            );
        }
    }

    #[test]
    fn default_behavior_that_restricts_the_new_path_is_named() {
        let text = "name = 'a'\naliases = ['a.example']\norigin = 'a'\n\
                    default_cache_behavior.allowed_methods = ['GET', 'HEAD']\n\
                    rules = [{ when.path = '/shop/*', rewrite = '/$1' }]\n\
                    cache_behaviors = [{ path_pattern = '/api/*' }]";
        let mut warnings = crate::Warnings::default();
        super::check(&toml::from_str(text).unwrap(), &mut warnings);
        let said: String = warnings.0.iter().map(ToString::to_string).collect();
        assert!(said.contains("default_cache_behavior.allowed_methods also restricts"), "{said}");
    }
}

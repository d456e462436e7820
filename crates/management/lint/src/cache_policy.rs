//! Keys of a cache policy that its other keys override.

use model::CachePolicy;
use model::policy::{Names, QueryOrder};

use crate::Warnings;

pub(crate) fn check(behavior: &str, policy: &CachePolicy, warnings: &mut Warnings) {
    let at = format!("{behavior}.cache_policy");
    if policy.is_disabled() {
        return disabled(&at, policy, warnings);
    }
    lifetimes(&at, policy, warnings);
    if policy.query_strings == Names::None && policy.query_string_order != QueryOrder::Kept {
        let message = "has no effect on the cache key, since query_strings is \"none\": remove it";
        warnings.add(format!("{at}.query_string_order"), message);
    }
}

fn disabled(at: &str, policy: &CachePolicy, warnings: &mut Warnings) {
    let usual = CachePolicy::default();
    let keys = [
        ("default_ttl_seconds", policy.default_ttl_seconds > 0),
        ("heuristic_max_ttl_seconds", has_own_heuristic(policy)),
        ("stale_while_revalidate_seconds", policy.stale_while_revalidate_seconds > 0),
        ("stale_if_error_seconds", policy.stale_if_error_seconds > 0),
        ("dangerously_cache_private", policy.dangerously_cache_private),
        ("min_ttl_overrides_no_cache", policy.min_ttl_overrides_no_cache),
        ("cache_temporary_redirects", policy.cache_temporary_redirects),
        ("set_cookie", policy.set_cookie != usual.set_cookie),
        ("share_despite_cookie", policy.share_despite_cookie != usual.share_despite_cookie),
        ("share_if_public", policy.share_if_public),
        ("collapse_timeout_ms", policy.collapse_timeout_ms != usual.collapse_timeout_ms),
        ("viewer_cache_control", policy.viewer_cache_control != usual.viewer_cache_control),
    ];
    let message = "has no effect, since max_ttl_seconds = 0 turns caching off: raise that, or \
        remove this key";
    warnings.add_each(at, &keys, message);
}

fn lifetimes(at: &str, policy: &CachePolicy, warnings: &mut Warnings) {
    let (min, max) = (policy.min_ttl_seconds, policy.max_ttl_seconds);
    let (key, fallback) = match policy.default_ttl_seconds {
        0 if has_own_heuristic(policy) => {
            ("heuristic_max_ttl_seconds", policy.heuristic_max_ttl_seconds)
        }
        seconds => ("default_ttl_seconds", seconds),
    };
    if fallback > max {
        let message = format!(
            "{fallback} is cut to max_ttl_seconds, {max}: write at most that, or raise the maximum"
        );
        warnings.add(format!("{at}.{key}"), message);
    } else if (1..min).contains(&fallback) {
        let message = format!(
            "{fallback} is raised to min_ttl_seconds, {min}: write at least that, or lower the \
             minimum"
        );
        warnings.add(format!("{at}.{key}"), message);
    }
    if policy.default_ttl_seconds > 0 && has_own_heuristic(policy) {
        let message = "has no effect, since default_ttl_seconds replaces the estimate: remove one \
            of them";
        warnings.add(format!("{at}.heuristic_max_ttl_seconds"), message);
    }
    let keys = [("min_ttl_overrides_no_cache", policy.min_ttl_overrides_no_cache && min == 0)];
    warnings.add_each(at, &keys, "has no effect without min_ttl_seconds: set that, or remove it");
    if min == max {
        let keys = [
            ("stale_while_revalidate_seconds", policy.stale_while_revalidate_seconds > 0),
            ("stale_if_error_seconds", policy.stale_if_error_seconds > 0),
        ];
        let message = "has no effect, since nothing is served after max_ttl_seconds, which equals \
            min_ttl_seconds: raise max_ttl_seconds by this time";
        warnings.add_each(at, &keys, message);
    }
}

/// Zero turns the estimate off, which agrees with every other key.
fn has_own_heuristic(policy: &CachePolicy) -> bool {
    let usual = CachePolicy::default().heuristic_max_ttl_seconds;
    ![0, usual].contains(&policy.heuristic_max_ttl_seconds)
}

//! The effects of a change that a rehearsal cannot show, since it ends before the cache, asks no
//! origin, and sends no response.

use std::collections::BTreeSet;

use control::{Change, State};
use model::resource::{Key, Kind};
use model::{CacheBehavior, Distribution};

/// One sentence for each.
pub(super) fn of(before: &State, after: &State, changes: &[Change]) -> Vec<String> {
    let keys: BTreeSet<Key> = changes.iter().map(Change::key).collect();
    let has_functions = keys.iter().any(|key| key.kind() == Kind::Function);
    let names = after.users_of(&keys).filter_map(|site| Some(&site.as_distribution()?.name));
    let mut found = BTreeSet::new();
    for (old, new) in names.filter_map(|it| before.distribution(it).zip(after.distribution(it))) {
        found.extend(of_site(old, new, has_functions));
    }
    found.into_iter().map(str::to_owned).collect()
}

fn of_site(
    old: &Distribution,
    new: &Distribution,
    has_functions: bool,
) -> impl Iterator<Item = &'static str> {
    macro_rules! differs {
        ($($key:ident),+) => { $(old.$key != new.$key)||+ };
        (each $($key:ident),+) => { $(differ(old, new, |it| it.$key.clone()))||+ };
    }
    let response_function = |it: &CacheBehavior| it.functions.as_ref()?.viewer_response.clone();
    let has_response_function = new.behaviors().any(|(_, it)| response_function(it).is_some());
    let asks_server = new.rules.iter().any(|rule| {
        rule.forward_auth.is_some() || rule.jwt.as_ref().is_some_and(|it| it.jwks_url.is_some())
    });
    let has_new_limit =
        new.rules.iter().any(|rule| rule.rate_limit.is_some() && !old.rules.contains(rule));
    let spots = [
        (
            differs!(origins, origin_groups, origin_responses)
                || differs!(each origin_request_policy),
            "what origins answer under the new settings, and whether they answer at all",
        ),
        (
            differs!(custom_error_responses)
                || differs!(each response_headers_policy, compress, esi, fallback_page),
            "response headers, compression, ESI and error pages",
        ),
        (
            differ(old, new, response_function) || (has_functions && has_response_function),
            "viewer-response functions",
        ),
        (asks_server, "requests that need forward_auth or a jwks_url, beyond that rule"),
        (has_new_limit, "rate limits over several edges, or by status: each edge counts alone"),
        (
            differs!(viewer_certificate, http_version, price_class),
            "TLS, HTTP versions and the routing of viewers",
        ),
        (
            differs!(purging, cache_share, origin_budget, logging)
                || differs!(each field_level_encryption, real_time_log_config),
            "purging, cache shares, the origin's budget, logs and field-level encryption",
        ),
    ];
    spots.into_iter().filter_map(|(applies, what)| applies.then_some(what))
}

/// Whether a behavior has another value than that with its pattern had, or else the default one.
fn differ<T: PartialEq>(
    old: &Distribution,
    new: &Distribution,
    value: impl Fn(&CacheBehavior) -> T,
) -> bool {
    new.behaviors().any(|(_, behavior)| {
        let earlier =
            old.cache_behaviors.iter().find(|it| it.path_pattern == behavior.path_pattern);
        value(earlier.unwrap_or(&old.default_cache_behavior)) != value(behavior)
    })
}

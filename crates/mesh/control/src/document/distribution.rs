//! The steps between the versions of a distribution's document. Each writes the defaults that have
//! changed since into documents that lack the key, so that stored distributions keep their meaning.

use serde_json::{Value, json};

use super::Table;

/// In version 1, all cookies counted, and a lifetime estimated from `Last-Modified` could be a day.
pub(super) fn from_version_1(site: &mut Table) {
    site.entry("ignore_cookies").or_insert_with(|| json!([]));
    site.entry("default_cache_behavior").and_modify(estimate_up_to_a_day);
    let others = site.get_mut("cache_behaviors").and_then(Value::as_array_mut);
    others.into_iter().flatten().for_each(estimate_up_to_a_day);
}

fn estimate_up_to_a_day(behavior: &mut Value) {
    let Some(behavior) = behavior.as_object_mut() else { return };
    let policy = behavior.entry("cache_policy").or_insert_with(|| json!({}));
    let Some(policy) = policy.as_object_mut() else { return };
    policy.entry("heuristic_max_ttl_seconds").or_insert_with(|| json!(86_400));
}

//! How the document of a distribution with a signed origin says whether the site has listed all
//! methods itself.
//!
//! Stored documents have the default written out, and a new key would stop older nodes. They accept
//! the methods in any order, though. So the order in which the default was always written means
//! that the site lists none, and alphabetical order that it lists all. An older node that writes
//! the document anew loses the difference, which switches writes off and never on.

use model::behavior::Methods;
use serde_json::{Value, json};

use super::Table;

const KEY: &str = "allowed_methods";

/// Writes the default out, and sorts a list of all methods.
pub(super) fn store(site: &mut Table) {
    let mut sorted = Methods::All.names().to_vec();
    sorted.sort();
    for behavior in behaviors_if_signed(site) {
        let stored = match behavior.get(KEY) {
            None => default(),
            Some(listed) if *listed == default() => json!(sorted),
            Some(_) => continue,
        };
        behavior.insert(KEY.to_owned(), stored);
    }
}

/// Removes the default.
pub(super) fn load(site: &mut Table) {
    for behavior in behaviors_if_signed(site) {
        if behavior.get(KEY) == Some(&default()) {
            behavior.remove(KEY);
        }
    }
}

fn default() -> Value {
    json!(Methods::All.names())
}

fn behaviors_if_signed(site: &mut Table) -> impl Iterator<Item = &mut Table> {
    let mut origins = site.get("origins").and_then(Value::as_array).into_iter().flatten();
    let signs = origins.any(|origin| !origin["access"].is_null());
    let behaviors = site.iter_mut().flat_map(move |(key, value)| match (key.as_str(), value) {
        ("default_cache_behavior", one) if signs => std::slice::from_mut(one),
        ("cache_behaviors", Value::Array(list)) if signs => list.as_mut_slice(),
        _ => &mut [],
    });
    behaviors.filter_map(Value::as_object_mut)
}

#[cfg(test)]
mod tests {
    use model::Distribution;

    use super::*;
    use crate::document;

    fn bucket(behavior: Value) -> Distribution {
        let access = json!({ "kind": "s3", "region": "eu", "credentials": "env" });
        let origins = json!([{ "domain_name": "s3", "access": access }]);
        let mut below = behavior.clone();
        below["path_pattern"] = json!("/a/*");
        let site = json!({
            "name": "files",
            "origins": origins,
            "default_cache_behavior": behavior,
            "cache_behaviors": [below],
        });
        serde_json::from_value(site).unwrap()
    }

    #[test]
    fn only_methods_that_the_site_lists_allow_writes_to_a_signed_origin() {
        for (behavior, expect) in
            [(json!({}), Methods::Reading), (json!({ KEY: default() }), Methods::All)]
        {
            let site = bucket(behavior);
            let stored = document::serialize(&site, serde_json::value::Serializer).unwrap();
            let loaded: Distribution = document::deserialize(stored.clone()).unwrap();
            assert!(loaded.behaviors().all(|(_, one)| loaded.methods_of(one) == expect));
            // As `shoal get` shows it, and `shoal apply` reads it.
            let shown = serde_json::to_value(&loaded).unwrap();
            assert_eq!(serde_json::from_value::<Distribution>(shown).unwrap(), site);
            // As older nodes read it.
            let older: Distribution = serde_json::from_str(stored[1].as_str().unwrap()).unwrap();
            assert_eq!(older, site.with_methods_listed());
        }
    }
}

//! Named policies, and the distributions that get their values.

use model::resource::Kind;
use serde_json::json;

use super::batches::document;
use super::*;

fn pages(ttl: u32) -> Change {
    Change::put(document(Kind::CachePolicy, json!({ "name": "pages", "min_ttl_seconds": ttl })))
}

fn user(name: &str) -> Change {
    let site = json!({
        "name": name,
        "aliases": [format!("{name}.example")],
        "origin": "http://app",
        "default_cache_behavior": { "cache_policy": "pages" },
    });
    Change::put(document(Kind::Distribution, site))
}

fn ttls(log: &Log) -> Vec<u32> {
    let all = log.state.distributions();
    all.map(|one| one.default_cache_behavior.cache_policy.min_ttl_seconds).collect()
}

#[test]
fn all_users_get_the_values_and_keep_their_versions() {
    let mut log = Log::formed();
    log.apply(vec![user("blog"), pages(5)]).unwrap();
    log.apply(vec![user("shop")]).unwrap();
    assert_eq!(ttls(&log), [5, 5]);
    let written: Vec<_> = log.state.resources(Kind::Distribution).collect();
    log.apply(vec![pages(9)]).unwrap();
    assert_eq!(ttls(&log), [9, 9]);
    assert_eq!(log.state.resources(Kind::Distribution).collect::<Vec<_>>(), written);
}

#[test]
fn policy_must_be_valid_and_exist_while_it_is_named() {
    let mut log = Log::formed();
    let mut refusal =
        |changes| log.apply(changes).err().map(|it| it.to_string()).unwrap_or_default();
    assert!(refusal(vec![user("shop")]).ends_with("does not exist: add it as [[cache_policy]]"));
    assert!(refusal(vec![pages(u32::MAX)]).starts_with("min_ttl_seconds: 4294967295 is more"));
    assert_eq!(refusal(vec![user("shop"), pages(5)]), "");
    let used = "the site shop uses the cache policy pages: change that first";
    assert_eq!(refusal(vec![Change::delete(pages(5).key())]), used);
}

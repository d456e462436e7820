//! Distributions, their aliases, and what becomes of cached responses when they change.

use super::*;

#[test]
fn the_most_specific_alias_answers() {
    let mut log = Log::formed();
    for (name, alias) in
        [("exact", "a.b.example"), ("near", "*.b.example"), ("far", "*.example"), ("rest", "*")]
    {
        log.say(Command::put(distribution(name, &[alias]))).unwrap();
    }
    for (host, expect) in [
        ("a.b.example", "exact"),
        ("c.b.example", "near"),
        ("b.example", "far"),
        ("x.y.example", "far"),
        ("example", "rest"),
        ("127.0.0.1", "rest"),
    ] {
        let found = log.state.distribution_for(&Host::parse(host).unwrap());
        assert_eq!(found.unwrap().name.as_str(), expect, "{host}");
    }
}

#[test]
fn an_alias_belongs_to_one_distribution_and_is_freed_with_it() {
    let mut log = Log::formed();
    let put = |name, aliases: &[&str]| Command::put(distribution(name, aliases));
    log.say(put("one", &["x"])).unwrap();
    assert!(matches!(log.say(put("two", &["x"])), Err(Refusal::AliasTaken { .. })));
    log.say(put("one", &["y"])).unwrap();
    log.say(put("two", &["x"])).unwrap();
    log.say(Command::delete(&"two".parse::<model::DistributionName>().unwrap())).unwrap();
    log.say(put("one", &["x", "y"])).unwrap();
}

fn sites(named: &[(&str, &[&str])]) -> Vec<Distribution> {
    named.iter().map(|(name, aliases)| distribution(name, aliases)).collect()
}

#[test]
fn several_distributions_are_written_together_or_not_at_all() {
    let mut log = Log::formed();
    let first = sites(&[("one", &["x"]), ("two", &["y"])]);
    let put = |known: &[Distribution], next: &[(&str, &[&str])]| Command::PutDistributions {
        distributions: sites(next),
        known: known.to_vec(),
    };
    log.say(put(&[], &[("one", &["x"]), ("two", &["y"])])).unwrap();
    let before = log.state.clone();
    let taken = log.say(put(&first, &[("one", &["z"]), ("three", &["y"])]));
    assert!(matches!(taken, Err(Refusal::AliasTaken { .. })));
    let twice = log.say(put(&first, &[("one", &["z"]), ("one", &["x"])])).unwrap_err();
    assert_eq!(twice.to_string(), "distributions[1].name: \"one\" is used twice");
    let misfit = log.say(put(&first, &[("one", &["z"]), ("three", &[])])).unwrap_err();
    assert!(misfit.to_string().starts_with("distributions[1].aliases: "), "{misfit}");
    assert_eq!(log.state.distributions, before.distributions);
    log.say(put(&first, &[("one", &["y"]), ("two", &["x"])])).expect("aliases may be swapped");
}

#[test]
fn a_writer_who_did_not_see_the_last_change_is_refused() {
    let mut log = Log::formed();
    let version = |alias: &str| sites(&[("shop", &[alias])]);
    let replace = |known: Vec<Distribution>, distributions| Command::PutDistributions {
        known,
        distributions,
    };
    let late = || Err(Refusal::DistributionChanged("shop".parse().unwrap()));
    log.say(replace(Vec::new(), version("a"))).unwrap();
    assert_eq!(log.say(replace(Vec::new(), version("b"))), late(), "it exists by now");
    log.say(replace(version("a"), version("b"))).unwrap();
    assert_eq!(log.say(replace(version("a"), version("c"))), late());
    log.say(Command::delete(&"shop".parse::<model::DistributionName>().unwrap())).unwrap();
    assert_eq!(log.say(replace(version("b"), version("c"))), late(), "it is gone");
}

#[test]
fn a_distribution_that_is_created_again_never_serves_its_old_copies() {
    let mut log = Log::formed();
    let put = Command::put(distribution("shop", &["shop.example"]));
    log.say(put.clone()).unwrap();
    let fetched = log.state.applied();
    assert!(!log.is_old("/a", fetched));
    log.say(Command::delete(&"shop".parse::<model::DistributionName>().unwrap())).unwrap();
    log.say(put.clone()).unwrap();
    assert!(log.is_old("/a", fetched));
    let fetched = log.state.applied();
    log.say(put).unwrap();
    assert!(!log.is_old("/a", fetched), "replacing a site keeps its copies");
}

#[test]
fn minimum_shares_of_all_distributions_must_fit_together() {
    let mut log = Log::formed();
    let put = |name: &str, percent| {
        let mut site = distribution(name, &[name]);
        site.cache_share.memory_min_percent = percent;
        Command::put(site)
    };
    log.say(put("one", 50)).unwrap();
    log.say(put("one", 60)).unwrap();
    let Err(Refusal::Misfit { key, .. }) = log.say(put("two", 21)) else { panic!("accepted") };
    assert_eq!(key, "cache_share.memory_min_percent");
    log.say(put("two", 20)).unwrap();
    log.say(Command::delete(&"one".parse::<model::DistributionName>().unwrap())).unwrap();
    log.say(put("two", 80)).unwrap();
    log.say(put("two", 0)).unwrap();
    assert_eq!(log.state.cache_shares().iter().count(), 0);
}

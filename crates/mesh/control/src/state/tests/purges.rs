//! Purges of operators, and changes that viewers cause.

use super::*;

#[test]
fn a_purge_is_checked_before_it_counts() {
    let mut log = Log::formed();
    assert!(matches!(log.say(purge("/a")), Err(Refusal::NoSuchDistribution(_))));
    log.say(Command::put(distribution("shop", &["shop.example"]))).unwrap();
    let many = |count| {
        let scopes = vec![Scope::All; count];
        let distribution = "shop".parse().unwrap();
        Command::Invalidate(Invalidation { distribution, scopes, effect: Effect::Soft })
    };
    assert!(matches!(log.say(many(0)), Err(Refusal::Scopes { .. })));
    assert!(matches!(log.say(many(SCOPES_MAX + 1)), Err(Refusal::Scopes { .. })));
    assert_eq!(log.say(many(SCOPES_MAX)), Ok(()));
}

#[test]
fn listed_invalidations_are_bounded_and_newest_first() {
    let mut log = Log::formed();
    log.say(Command::put(distribution("shop", &["shop.example"]))).unwrap();
    for _ in 0..INVALIDATIONS_LISTED_MAX + 3 {
        log.say(purge("/a")).unwrap();
    }
    assert_eq!(log.state.invalidations().count(), INVALIDATIONS_LISTED_MAX);
    assert_eq!(log.state.invalidations().next().unwrap().position, log.state.applied());
}

#[test]
fn viewers_changes_do_not_displace_operators_purges() {
    let mut log = Log::formed();
    log.say(Command::put(distribution("shop", &["shop.example"]))).unwrap();
    log.say(purge("/a")).unwrap();
    let ours = log.state.invalidations().next().unwrap().id;
    let fetched = log.state.applied();
    for number in 0..OUTCOMES_MAX + 5 {
        let purge = Invalidation {
            distribution: "shop".parse().unwrap(),
            scopes: vec![Scope::parse(&format!("https://shop.example/{number}")).unwrap()],
            effect: Effect::Hard,
        };
        log.say(Command::Change(vec![Changed::of(&SECRET, &purge)])).unwrap();
    }
    assert!(log.is_old("/7", fetched) && !log.is_old("/b", fetched));
    assert_eq!(log.state.invalidations().count(), 1);
    assert!(log.state.outcome(&ours).is_some(), "the outcome of a purge is still known");
    assert_eq!(log.state.epochs_total(), OUTCOMES_MAX + 6);
    log.say(Command::delete(&"shop".parse::<model::DistributionName>().unwrap())).unwrap();
    assert_eq!(log.state.epochs_total(), 0);
}

#[test]
fn what_viewers_change_is_bounded_and_costs_no_other_distribution_a_copy() {
    let mut log = Log::formed();
    for name in ["shop", "blog"] {
        log.say(Command::put(distribution(name, &[name]))).unwrap();
    }
    let fetched = log.state.applied();
    let change = |distribution: &str, from: u64| {
        let distribution = distribution.parse().unwrap();
        let urls = (from..from + 100_000).map(|url| url.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        Changed { distribution, urls: urls.collect(), tags: Vec::new(), hosts: Vec::new() }
    };
    log.say(Command::Change(vec![change("blog", 0)])).unwrap();
    for batch in 0..15 {
        log.say(Command::Change(vec![change("shop", batch * 100_000)])).unwrap();
        assert!(log.state.epochs_total() <= CHANGES_TOTAL_MAX);
    }
    assert!(log.is_old("/never-changed", fetched), "it is older than the recorded changes");
    assert!(!log.is_old("/never-changed", at(log.next - 3)));
    let of_the_blog = Attributes { distribution: "blog".parse().unwrap(), ..attributes("/b") };
    let status = log.state.purge_status(&of_the_blog, &Tags::NONE, fetched);
    assert_eq!(status, PurgeStatus::None);
}

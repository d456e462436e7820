//! Which troubles are named, and which are not.

use model::traffic::RefusalCause;
use wire::site_errors::{Answered, AnsweredBy};

use super::*;

const MINUTES: u64 = 10;

/// Ten minutes with a hundred requests each, of which the last few are bad in some way.
fn periods(bad: u64, make: impl Fn(&mut Period)) -> Vec<Period> {
    let period = |minute| {
        let mut counts = Counts { requests: 100, hits: 90, ..Counts::default() };
        (0..100).for_each(|_| counts.times.add(Duration::from_millis(5)));
        (0..30).for_each(|_| counts.miss_times.add(Duration::from_millis(90)));
        let mut period = Period { began: minute * 60, counts, load: 40 };
        if minute >= MINUTES - bad {
            make(&mut period);
        }
        period
    };
    (0..MINUTES).map(period).collect()
}

fn slow(period: &mut Period) {
    (0..30).for_each(|_| period.counts.times.add(Duration::from_secs(2)));
}

/// What is wrong with three regions, of which one has these periods.
fn found(eu: &[Period], us: &[Period], outages: &[Outage]) -> Vec<String> {
    let good = periods(0, |_| ());
    let sites = [("shop".to_owned(), us.last().map(|it| it.counts).unwrap_or_default())];
    let regions = ["ap", "eu", "us"].map(|region| region.parse::<Region>().unwrap());
    let figures = |at: usize, node, periods, outages: &[Outage]| Figures {
        node,
        region: &regions[at],
        periods: Some(periods).filter(|periods: &&[Period]| !periods.is_empty()),
        sites: &sites,
        errors: &[],
        refusals: None,
        outages: outages.to_vec(),
        functions: &[],
    };
    let nodes = [
        figures(0, "edge-ap-1", &good[..], &[]),
        figures(1, "edge-eu-1", eu, outages),
        figures(1, "edge-eu-2", &good, outages),
        figures(2, "edge-us-1", us, &[]),
    ];
    let problems = diagnose(&nodes, &Setup::default(), MINUTES * 60).problems;
    problems.iter().map(|it| format!("{} since {}", it.what, it.since.unwrap_or(0) / 60)).collect()
}

#[test]
fn a_function_that_fails_is_named_once() {
    let region = "eu".parse::<Region>().unwrap();
    let good = periods(0, |_| ());
    let functions = [("rewrite".to_owned(), 120), ("rewrite".to_owned(), 60)];
    let nodes = functions.each_ref().map(|one| Figures {
        node: "edge",
        region: &region,
        periods: Some(&good),
        sites: &[],
        errors: &[],
        refusals: None,
        outages: Vec::new(),
        functions: std::slice::from_ref(one),
    });
    let expected = Trouble::Function { name: "rewrite".into(), since: 60 };
    assert_eq!(diagnose(&nodes, &Setup::default(), 0).problems, [expected.view()]);
    assert_eq!(
        (expected.to_string().as_str(), expected.since()),
        ("the function rewrite fails", Some(60))
    );
}

#[test]
fn each_fault_is_named_with_its_place_and_time_and_nothing_else() {
    let good = periods(0, |_| ());
    assert!(found(&good, &good, &[]).is_empty());
    assert_eq!(found(&good, &periods(3, slow), &[]), ["responses are slow in us since 7"]);
    let busy = periods(2, |period| {
        slow(period);
        period.load = 130;
        period.counts.errors = 50;
    });
    assert_eq!(found(&busy, &good, &[]), ["edge-eu-1 is overloaded since 8"]);
    let outage = Outage { distribution: "shop".into(), origin: "web".into(), since: 240 };
    let failing = periods(6, |period| {
        slow(period);
        period.counts.errors = 50;
    });
    let said = found(&failing, &failing, &[outage]);
    assert_eq!(said, ["the origin web of shop fails since 4"]);
}

#[test]
fn a_region_is_slow_that_takes_much_longer_than_it_did() {
    let good = periods(0, |_| ());
    let distant = periods(4, |period| {
        (0..30).for_each(|_| period.counts.miss_times.add(Duration::from_millis(400)));
    });
    assert_eq!(found(&good, &distant, &[]), ["responses are slow in us since 6"]);
    let a_little = periods(4, |period| {
        (0..30).for_each(|_| period.counts.miss_times.add(Duration::from_millis(150)));
    });
    assert!(found(&good, &a_little, &[]).is_empty());
}

#[test]
fn what_all_regions_have_in_common_is_said_once() {
    let slow = periods(4, slow);
    assert_eq!(found(&slow, &slow, &[]), ["responses are slow since 6"]);
}

#[test]
fn a_region_without_answers_is_named_instead_of_its_nodes() {
    let good = periods(0, |_| ());
    assert_eq!(
        found(&[], &[], &[]),
        ["edge-eu-1 does not answer since 0", "the region us does not answer since 0",]
    );
    assert_eq!(found(&good, &[], &[]), ["the region us does not answer since 0"]);
}

#[test]
fn a_minute_that_has_just_begun_says_nothing_yet() {
    let mut young = periods(3, slow);
    young.push(Period { began: MINUTES * 60, ..Period::default() });
    let good = periods(0, |_| ());
    assert_eq!(found(&good, &young, &[]).len(), 1);
    let mut over = young;
    over.push(Period { began: MINUTES * 60 + 60, ..Period::default() });
    assert!(found(&good, &over, &[]).is_empty());
}

/// What is wrong with a single node that has just started.
fn of_lone_node(refusals: &Refusals, outages: &[Outage], setup: &Setup) -> Vec<String> {
    let region = "eu".parse().unwrap();
    let node = Figures { refusals: Some(refusals), outages: outages.to_vec(), ..idle(&region) };
    diagnose(&[node], setup, 0).problems.into_iter().map(|it| it.what).collect()
}

fn idle(region: &Region) -> Figures<'_> {
    Figures {
        node: "n",
        region,
        periods: Some(&[]),
        sites: &[],
        errors: &[],
        refusals: None,
        outages: Vec::new(),
        functions: &[],
    }
}

/// So many of the `requests` for `shop` were refused, while others had a million.
fn refusals(status: u16, detail: &str, refused: u64, requests: u64) -> Refusals {
    let cause = RefusalCause { distribution: Some("shop".into()), status, detail: detail.into() };
    let distributions = vec![("shop".into(), requests)];
    Refusals { requests: 1_000_000, distributions, causes: vec![(cause, refused)] }
}

#[test]
fn a_node_without_figures_yet_is_not_silent() {
    assert!(of_lone_node(&Refusals::default(), &[], &Setup::default()).is_empty());
}

#[test]
fn refusals_are_named_if_they_are_many_for_their_site() {
    let said = |refused, requests| {
        of_lone_node(&refusals(431, "large-head", refused, requests), &[], &Setup::default())
    };
    assert!(said(19, 19).is_empty() && said(20, 400).is_empty());
    assert_eq!(
        said(20, 399),
        ["Shoal refused 20 of the last 399 requests for shop: 431 large-head"]
    );
}

#[test]
fn refusals_that_follow_from_another_trouble_are_not_named() {
    let outage = Outage { distribution: "shop".into(), origin: "web".into(), since: 0 };
    let said = of_lone_node(&refusals(503, "viewer-share", 99, 99), &[outage], &Setup::default());
    assert_eq!(said, ["the origin web of shop fails"]);
    let mut setup = Setup { edges_without_countries: vec!["n".into()], ..Setup::default() };
    assert!(of_lone_node(&Refusals::default(), &[], &setup).is_empty());
    setup.geo_restricted = vec!["shop".into()];
    assert_eq!(
        of_lone_node(&refusals(403, "ClientGeoBlocked", 99, 99), &[], &setup),
        ["viewers of shop have no country on n, so a geo restriction or a block of countries \
          refuses all of them: run `shoal import countries FILE`"]
    );
}

#[test]
fn no_problem_is_left_out_of_the_list() {
    let names = || (0..NAMED_MAX + 1).map(|at| format!("s{at}"));
    let error = |name| CertificateError { name, is_ordered: true, error: "no proof".into() };
    let setup = Setup {
        certificates: names().map(error).collect(),
        geo_restricted: names().collect(),
        edges_without_countries: vec!["n".into()],
        ..Setup::default()
    };
    let all = of_lone_node(&Refusals::default(), &[], &setup);
    assert!(all[0].contains("s4 and 1 more have"));
    assert_eq!(all[NAMED_MAX + 1..], ["the certificate order for s5 fails: no proof"]);
}

/// What is said at `now` of a shop with a request a second, which failed for its first 100 s.
fn of_shop(now: u64, failing_origins: &[&str], mut setup: Setup) -> Vec<String> {
    let mut errors = SiteErrors::default();
    for second in 0..now {
        let status = if second < 100 { 502 } else { 200 };
        errors.add(1_000 + second, Answered { status, path: "/cart", by: AnsweredBy::Origin });
    }
    let outage =
        |id: &&str| Outage { distribution: "shop".into(), origin: (*id).into(), since: 1_000 };
    let (region, errors) = ("eu".parse().unwrap(), [("shop".parse().unwrap(), errors)]);
    let outages = failing_origins.iter().map(outage).collect();
    let node = Figures { errors: &errors, outages, ..idle(&region) };
    setup.sites.entry("shop".into()).or_default();
    let problems = diagnose(&[node], &setup, 1_000 + now).problems.into_iter();
    problems.map(|it| format!("{}: {}", it.id, it.detail.unwrap_or_default())).collect()
}

#[test]
fn errors_are_a_problem_while_they_last() {
    let said = [5, 60, 110].map(|now| of_shop(now, &[], Setup::default()).concat());
    assert_eq!(
        said,
        ["", "errors/shop: 60 of 60 requests failed, most often with 502 at /cart", ""]
    );
}

#[test]
fn member_of_a_pool_explains_errors_only_if_all_fail() {
    let site = SiteSetup { groups: vec![vec!["a".into(), "b".into()]], ..SiteSetup::default() };
    let setup = Setup { sites: [("shop".into(), site)].into(), ..Setup::default() };
    assert!(of_shop(60, &["a"], setup.clone())[1].starts_with("errors/shop: 60 of 60"));
    let all = of_shop(60, &["a", "b"], setup);
    assert!(all.len() == 2 && all[0].starts_with("origin/shop/a: 60 of 60"), "{all:?}");
}

#[test]
fn rollback_stands_for_the_errors_of_its_candidate() {
    let id = model::rollout::RolloutId(3);
    let rollback = Rollback { id, site: "shop".into(), reason: "5xx".into(), at: 1_098 };
    let setup = Setup { rollbacks: vec![rollback], ..Setup::default() };
    assert_eq!(of_shop(101, &["web"], setup.clone()), ["rollback/shop/3: "]);
    assert!(of_shop(500, &[], setup).is_empty());
}

#[test]
fn outage_of_one_site_hides_no_slow_responses_of_another() {
    let slow = periods(3, slow);
    let sites = ["blog", "shop"].map(|name| (name.to_owned(), slow[9].counts));
    let region = "eu".parse().unwrap();
    let outages = vec![Outage { distribution: "shop".into(), origin: "web".into(), since: 0 }];
    let node = Figures { periods: Some(&slow), sites: &sites, outages, ..idle(&region) };
    let problems = diagnose(&[node], &Setup::default(), 600).problems;
    assert_eq!(problems[1].detail.as_deref(), Some("Most are of blog"));
}

#[test]
fn shared_function_explains_only_the_errors_that_it_has_caused() {
    let sites =
        [("acme", AnsweredBy::Origin), ("zoo", AnsweredBy::FailedFunction)].map(|(name, by)| {
            let mut errors = SiteErrors::default();
            (100..160).for_each(|now| errors.add(now, Answered { status: 503, path: "/", by }));
            (name.parse::<DistributionName>().unwrap(), errors)
        });
    let site = SiteSetup { functions: vec!["fn".into()], ..SiteSetup::default() };
    let setups = sites.iter().map(|(name, _)| (name.to_string(), site.clone()));
    let region = "eu".parse().unwrap();
    let node = Figures { errors: &sites, functions: &[("fn".into(), 100)], ..idle(&region) };
    let problems =
        diagnose(&[node], &Setup { sites: setups.collect(), ..Setup::default() }, 160).problems;
    let named = problems.iter().map(|it| (it.id.as_str(), it.distribution.as_deref().unwrap()));
    assert_eq!(Vec::from_iter(named), [("function/fn", "zoo"), ("errors/acme", "acme")]);
}

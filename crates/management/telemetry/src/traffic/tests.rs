//! How true the figures of the last hour are.

use http::{Method, StatusCode};
use model::behavior::PathPattern;
use model::{Host, Moment, Path, Tier, Viewer};
use ports::account::Fault;

use wire::traffic::{GetEnded, Wanted};

use super::*;

const NODES: usize = 9;

fn request(path: &str) -> Account {
    Account {
        viewer: Some(Viewer::at([198, 51, 100, 7].into())),
        host: Some(Host::parse("shop.example").unwrap()),
        path: Some(Path::parse(path).unwrap()),
        distribution: Some("shop".parse().unwrap()),
        ..Account::open(Moment::START, Tier::Edge, Method::GET)
    }
}

fn minutes(count: u64) -> Duration {
    Duration::from_secs(60 * count)
}

/// Random numbers that are the same in every run.
fn dice() -> impl FnMut() -> f64 {
    let mut state = 7_u64;
    move || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        (state >> 11) as f64 / (1_u64 << 53) as f64
    }
}

#[test]
fn nine_nodes_know_the_twenty_most_frequent_of_a_million_urls() {
    let (mut dice, mut truth) = (dice(), std::collections::HashMap::new());
    let nodes: Vec<Traffic> = (0..NODES).map(|_| Traffic::default()).collect();
    for at in 0..400_000_usize {
        // By Zipf's law: the second is asked for half as often as the first.
        let rank = 1_000_000_f64.powf(dice()) as u64;
        *truth.entry(rank).or_insert(0_u64) += 1;
        let request = request(&format!("/{rank}?{at}"));
        nodes[at % NODES].add(&Sums::of([(request, minutes(at as u64 / 50_000))]));
    }
    let mut sums = std::collections::HashMap::new();
    for node in &nodes {
        for (url, count) in node.figures(60, Rank::Requests).urls {
            *sums.entry(url).or_insert(0_u64) += count;
        }
    }
    let mut found: Vec<_> = sums.into_iter().collect();
    found.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let mut expect: Vec<_> = truth.into_iter().collect();
    expect.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let is_right = |(rank, count): &&(u64, u64)| {
        let url = format!("shop.example/{rank}");
        let said = found.iter().take(20).find(|(said, _)| *said == url).map(|(_, said)| *said);
        said.is_some_and(|said| said.abs_diff(*count) * 20 <= *count)
    };
    let right = expect[..20].iter().filter(is_right).count();
    assert!(right >= 19, "{right}: {:?}, not {:?}", &found[..20], &expect[..20]);
}

#[test]
fn an_hour_is_kept_and_its_last_minutes_one_by_one() {
    let traffic = Traffic::default();
    for minute in 0..200 {
        traffic.add(&Sums::of([(request("/"), minutes(minute))]));
    }
    let figures = traffic.figures(3, Rank::Requests);
    let periods: Vec<_> =
        figures.periods.iter().map(|one| (one.began / 60, one.counts.requests)).collect();
    assert_eq!(periods[0], (135, 5));
    let singles: Vec<_> = (190..200).map(|minute| (minute, 1)).collect();
    assert_eq!(periods[periods.len() - 10..], singles);
    let counts = figures.distributions[0].1;
    assert_eq!((figures.total.requests, counts.requests, figures.urls[0].1), (200, 3, 3));
}

fn watch(watch: u64, wanted: &Wanted, sites: &[&str]) -> GetEndedOfSites {
    GetEndedOfSites {
        query: GetEnded { watch, wanted: wanted.clone() },
        sites: sites.iter().map(|it| it.parse().unwrap()).collect(),
        is_scoped: !sites.is_empty(),
    }
}

#[test]
fn watches_of_one_site_leave_room_for_other_sites_and_the_operator() {
    let traffic = Traffic::default();
    let begins = |id, sites: &[&str]| {
        traffic.ended(watch(id, &Wanted::default(), sites), Duration::ZERO).is_some()
    };
    assert_eq!((0..99).filter(|id| begins(*id, &["blog"])).count(), watches::SITE_WATCHES_MAX);
    assert!(begins(100, &["shop"]));
    assert_eq!((200..299).filter(|id| begins(*id, &[])).count(), watches::WATCHES_MAX);
}

#[test]
fn only_failures_count_as_errors_of_a_site_and_without_their_query() {
    let traffic = Traffic::default();
    let request = |site: &str, verdict, fault| Account {
        viewer: Some(model::Viewer::at([192, 0, 2, 1].into())),
        distribution: site.parse().ok(),
        path: model::Path::parse("/cart?token=SECRET").ok(),
        status: http::StatusCode::SERVICE_UNAVAILABLE,
        verdict,
        fault,
        ..Account::open(model::Moment::START, model::Tier::Edge, http::Method::GET)
    };
    let accounts = [
        request("maintenance", ports::account::Verdict::None, None),
        request("blocked", ports::account::Verdict::None, Some(ports::account::Fault::Request)),
        request("shop", ports::account::Verdict::None, Some(ports::account::Fault::Ours)),
    ];
    traffic.add(&Sums::of(accounts.map(|it| (it, Duration::ZERO))));
    let mut failing = traffic.site_errors(&[]);
    failing.retain(|(_, it)| !it.paths.is_empty());
    let [(name, errors)] = &failing[..] else { panic!() };
    assert_eq!((name.as_str(), errors.paths[0].path.as_str()), ("shop", "/cart"));
}

#[test]
fn watchers_get_what_they_want_once_and_know_what_they_miss() {
    let traffic = Traffic::default();
    let path = Some(PathPattern::try_from("/img/*".to_owned()).unwrap());
    let wanted = Wanted { status: Some((500, 599)), path, ..Wanted::default() };
    let ask = |second| traffic.ended(watch(1, &wanted, &[]), Duration::from_secs(second)).unwrap();
    assert_eq!(ask(0), (Vec::new(), 0));
    let fails = |path| Account { status: StatusCode::BAD_GATEWAY, ..request(path) };
    for account in [fails("/img/a?b"), fails("/a"), request("/img/b")] {
        traffic.add(&Sums::of([(account, Duration::from_secs(1))]));
    }
    let (found, missed) = ask(1);
    assert_eq!((found.len(), found[0].url.as_str(), missed), (1, "://shop.example/img/a?b", 0));
    let many: Vec<_> = (0..600).map(|_| (fails("/img/a"), Duration::from_secs(2))).collect();
    traffic.add(&Sums::of(many));
    assert_eq!((ask(3).1, ask(3)), (100, (Vec::new(), 0)));
    traffic.load(Duration::from_secs(20), Duration::ZERO, Duration::ZERO);
    traffic.add(&Sums::of([(fails("/img/a"), Duration::from_secs(20))]));
    assert_eq!(ask(21), (Vec::new(), 0), "the watch had ended");
}

#[test]
fn a_watch_beyond_the_limit_is_refused() {
    let traffic = Traffic::default();
    let begins = |id| traffic.ended(watch(id, &Wanted::default(), &[]), Duration::ZERO).is_some();
    assert!((0..watches::WATCHES_MAX as u64).all(begins));
    assert!(!begins(99) && begins(0));
}

fn refused(site: &str, fault: Fault, detail: &'static str) -> Account {
    let (distribution, status) = (Some(site.parse().unwrap()), StatusCode::FORBIDDEN);
    Account { distribution, status, fault: Some(fault), detail: Some(detail), ..request("/") }
}

#[test]
fn refusals_of_two_minutes_are_counted_without_redirects_and_failures_of_origins() {
    let traffic = Traffic::default();
    traffic.add(&Sums::of([(refused("shop", Fault::Request, "method"), minutes(0))]));
    traffic.add(&Sums::of([(refused("shop", Fault::Ours, "fenced"), minutes(1))]));
    for (fault, detail) in [
        (Fault::Request, "https-only"),
        (Fault::Request, "to-https"),
        (Fault::Ours, "origin-unreachable"),
    ] {
        traffic.add(&Sums::of([(refused("shop", fault, detail), minutes(2))]));
    }
    let Refusals { requests, distributions, causes } = traffic.refusals();
    let details: Vec<_> = causes.iter().map(|(cause, _)| cause.detail.as_str()).collect();
    assert_eq!((requests, distributions[0].1, details), (4, 4, vec!["fenced", "https-only"]));
}

#[test]
fn distributions_beyond_the_limit_are_counted_together() {
    let traffic = Traffic::default();
    let add = |at| {
        traffic.add(&Sums::of([(refused(&format!("s{at}"), Fault::Request, "method"), minutes(0))]))
    };
    let last = || traffic.figures(5, Rank::Requests).distributions.pop().unwrap();
    (0..crate::sums::DISTRIBUTIONS_MAX).for_each(add);
    assert_eq!(last().0, "s999");
    (5_000..5_003).for_each(add);
    assert_eq!((last().0.as_str(), last().1.requests), ("(others)", 3));
    let (cause, count) = traffic.refusals().causes.remove(0);
    assert_eq!((cause.distribution, count), (None, 3));
}

#[test]
fn watchers_of_a_site_hear_of_the_requests_that_its_sample_has_dropped() {
    let traffic = Traffic::default();
    let ask = |site| traffic.ended(watch(1, &Wanted::default(), &[site]), Duration::ZERO).unwrap();
    assert_eq!((ask("shop").1, ask("blog").1), (0, 0));
    traffic.add(&Sums::of(vec![(request("/"), Duration::ZERO); 10_000]));
    let (found, missed) = ask("shop");
    assert_eq!((found.len() as u64 + missed, ask("blog").1), (10_000, 0));
}

//! What is remembered of a flood of requests.

use http::Method;
use model::{Host, Moment, Tier, Viewer};
use ports::account::Verdict;

use super::*;

fn site(ttl: u32) -> Arc<Distribution> {
    let mut site = Distribution::of_origin("shop".parse().unwrap(), "http://app").unwrap();
    site.default_cache_behavior.cache_policy.min_ttl_seconds = ttl;
    Arc::new(site)
}

/// A request of the second `second`.
fn request(site: &Arc<Distribution>, path: &str, second: u64, is_hit: bool) -> (Account, Duration) {
    let (host, path) = (Host::parse("shop.example").unwrap(), Path::parse(path).unwrap());
    let mut clue = Box::new(Clue::default());
    clue.stem = evidence::stem(&host, &path);
    let query = path.query().unwrap_or_default();
    clue.parts = vec![(KeyPart::named(KeyPart::Query, query.as_bytes()), 7)];
    let account = Account {
        viewer: Some(Viewer::at([198, 51, 100, 7].into())),
        verdict: if is_hit { Verdict::Hit } else { Verdict::None },
        target: Some(Target { distribution: site.clone(), place: None }),
        host: Some(host),
        path: Some(path),
        clue: Some(clue),
        ..Account::open(Moment::START, Tier::Edge, Method::GET)
    };
    (account, Duration::from_secs(second))
}

#[test]
fn repeated_hits_are_only_counted() {
    let (samples, site) = (Samples::default(), site(0));
    let asked = [("/a?x", 1, false), ("/a?x", 1, true), ("/a?x", 1, true), ("/a?y", 1, true)];
    for (path, second, is_hit) in asked.into_iter().chain([("/a?x", 2, true), ("/a?x", 2, false)]) {
        samples.add(&Sums::of([request(&site, path, second, is_hit)]));
    }
    let Evidence { samples, areas, parts, .. } = samples.evidence(None, 100, 100);
    assert_eq!(samples.iter().map(|one| one.repeated).collect::<Vec<_>>(), [2, 0, 0, 0]);
    assert_eq!(samples[3].before, Counts { hits: 4, others: 1 });
    assert_eq!((areas.len(), parts.len()), (1, 2));
}

#[test]
fn one_hit_may_stand_for_several() {
    let (samples, site) = (Samples::default(), site(0));
    let several = || {
        let mut hit = request(&site, "/popular", 1, true);
        hit.0.clue.as_mut().unwrap().others = 15;
        hit
    };
    samples.add(&Sums::of([several(), several()]));
    assert_eq!(samples.evidence(None, 9, 9).samples[0].repeated, 31);
}

#[test]
fn passed_request_that_stands_for_several_is_replayed_as_several() {
    let (samples, site) = (Samples::default(), site(0));
    let mut passed = request(&site, "/account", 1, false);
    let clue = passed.0.clue.as_mut().unwrap();
    clue.others = 2;
    clue.content = ports::account::clue::Content::Labelled(7);
    samples.add(&Sums::of([passed]));
    let kept = samples.evidence(None, 9, 9).samples;
    let kept: Vec<_> = kept.iter().map(|one| (one.outcome, one.repeated, one.content)).collect();
    let unread = (Outcome::Miss, 0, None);
    assert_eq!(kept, [unread, unread, (Outcome::Miss, 0, Some(7))]);
}

#[test]
fn a_flood_leaves_a_part_of_all_urls_and_the_popular_ones() {
    let (samples, site) = (Samples::default(), site(0));
    for at in 0..400_000_u64 {
        let second = 1_000 + at / 10_000;
        let popular = request(&site, "/popular", second, true);
        let other = request(&site, &format!("/{}/{at}?{at}", at % 3_000), second, at % 2 == 0);
        samples.add(&Sums::of([if at % 20 == 0 { popular } else { other }]));
    }
    let host = Host::parse("shop.example").unwrap();
    let stem = |path: &str| evidence::stem(&host, &Path::parse(path).unwrap());
    assert!(samples.want(stem("/popular")));
    let wanted = (0..10_000).filter(|at| samples.want(stem(&format!("/x{at}")))).count();
    assert!((20..5_000).contains(&wanted), "{wanted}");
    let all = samples.evidence(None, usize::MAX, usize::MAX);
    assert!((1_000..=SAMPLES_MAX).contains(&all.samples.len()), "{}", all.samples.len());
    assert!(all.areas.len() <= NAMES_MAX && all.parts.len() <= NAMES_MAX);
    // Whoever asks in parts, or for fewer URLs, gets as much as was asked for.
    let (mut after, mut parts) = (None, 0);
    while let Some(last) = samples.evidence(after, 1_000, usize::MAX).samples.last() {
        (after, parts) = (Some(last.number), parts + 1);
    }
    assert_eq!(parts, all.samples.len().div_ceil(1_000));
    assert!(samples.evidence(None, usize::MAX, 500).samples.len() <= 500);
}

#[test]
fn what_was_answered_under_other_settings_is_forgotten() {
    let samples = Samples::default();
    samples.add(&Sums::of([request(&site(0), "/a", 1, false), request(&site(0), "/b", 1, false)]));
    assert_eq!(samples.evidence(None, 9, 9).samples.len(), 2);
    samples.add(&Sums::of([request(&site(60), "/a", 2, false)]));
    assert_eq!(samples.evidence(None, 9, 9).samples.len(), 1);
}

//! Sites with known flaws, whose caches are simulated apart from [`crate::replay`]: what is
//! foretold must come true once the advice is followed.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use model::evidence::{self, Evidence, KeyPart, Obstacle, Outcome, Room, Sample, ShelfLife};

use crate::{Advice, Gain, advise};

mod mesh;

use mesh::Mesh;

/// Requests that nodes remember in these tests.
const SAMPLES: usize = 32_768;

/// A site with five directories, each of which can have its own flaw.
#[derive(Clone, Copy)]
struct Site {
    /// Links to `/shop/` have a campaign in the URL.
    campaigns: bool,
    /// The cookies of images are in the key, although only those of pages matter.
    cookies: bool,
    /// Answers of `/api/` are fresh for a second, but change every 40 s.
    fleeting: bool,
    /// Pages in `/news/` are private, although they are the same for all.
    private: bool,
    /// Objects that fit into the cache of a node.
    room: u64,
    /// How many URLs there are.
    urls: usize,
    /// How popular the most popular URLs are: the exponent of Zipf's law.
    skew: f64,
    /// Whether somebody reads all URLs of the site again and again.
    scans: bool,
}

const GOOD: Site = Site {
    campaigns: false,
    cookies: false,
    fleeting: false,
    private: false,
    room: 200_000,
    urls: 2_000,
    skew: 0.9,
    scans: false,
};
const NODES: usize = 3;
const REQUESTS: usize = 120_000;
const MS_BETWEEN: u64 = 4;
const BYTES: u32 = 10_000;
const DIRECTORIES: [&str; 5] = ["/img/", "/shop/", "/api/", "/news/", "/page/"];

fn hash(of: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    of.hash(&mut hasher);
    hasher.finish()
}

/// One request of a viewer.
struct Wish {
    url: usize,
    campaign: u64,
    session: u64,
}

impl Site {
    fn wishes(self) -> impl Iterator<Item = Wish> {
        let mut sums: Vec<f64> =
            (1..=self.urls).map(|rank| (rank as f64).powf(-self.skew)).collect();
        (1..self.urls).for_each(|at| sums[at] += sums[at - 1]);
        (0..REQUESTS).map(move |at| {
            let dice = |what: &str| hash((at, what));
            let share = dice("url") as f64 / u64::MAX as f64 * sums[self.urls - 1];
            let popular = sums.partition_point(|sum| *sum < share);
            let url = if self.scans && at % 4 == 0 { at / 4 % self.urls } else { popular };
            Wish { url, campaign: dice("campaign") % 40, session: dice("session") % 500 }
        })
    }

    /// What the cache key has besides the URL.
    fn parts(self, wish: &Wish) -> Vec<(KeyPart, u64)> {
        let mut parts = Vec::new();
        let directory = DIRECTORIES[wish.url % 5];
        if self.campaigns && directory == "/shop/" {
            parts.push((KeyPart::Query("utm_source".into()), wish.campaign));
        }
        if self.cookies && matches!(directory, "/img/" | "/page/") {
            parts.push((KeyPart::Cookie("session".into()), wish.session));
        }
        parts
    }

    fn content(self, wish: &Wish, now: u64) -> u64 {
        match DIRECTORIES[wish.url % 5] {
            "/api/" => hash((wish.url, (now + wish.url as u64 * 977) / 40_000)),
            "/page/" if self.cookies => hash((wish.url, wish.session)),
            _ => hash(wish.url),
        }
    }

    fn shelf_life(self, wish: &Wish) -> ShelfLife {
        let is_private = self.private && DIRECTORIES[wish.url % 5] == "/news/";
        let fresh_ms = match DIRECTORIES[wish.url % 5] {
            "/api/" if self.fleeting => 1_000,
            "/api/" => 5_000,
            _ => 3_600_000,
        };
        let obstacle = is_private.then_some(Obstacle::Private);
        ShelfLife { fresh_ms, stale_ms: 0, is_stated: true, obstacle }
    }
}

/// Lets the nodes answer all requests, with the advice followed. Returns what they remember, and
/// the hit ratio.
fn run(site: Site, followed: &[Advice]) -> (Vec<Evidence>, f64) {
    let mut mesh = Mesh::new(site, followed.iter().map(|advice| advice.change.clone()).collect());
    for (at, wish) in site.wishes().enumerate() {
        mesh.answer(at, &wish);
    }
    let room = mesh.room();
    for node in &mut mesh.nodes {
        node.room = Room { memory_bytes: room, disk_bytes: 0 };
        count_repeated_hits(&mut node.samples);
        node.popular = popular(&node.samples);
        let is_kept = |one: &Sample, halvings| {
            evidence::is_sampled(one.stem, halvings) || node.popular.contains(&one.stem)
        };
        let count = |halvings| node.samples.iter().filter(|one| is_kept(one, halvings)).count();
        let halvings = (0..8).find(|halvings| count(*halvings) <= SAMPLES / NODES).unwrap_or(8);
        let kept = node.samples.iter().filter(|one| is_kept(one, halvings)).cloned().collect();
        (node.samples, node.halvings) = (kept, halvings);
    }
    let hits: u32 = mesh.counts.as_flattened().iter().map(|counts| counts.hits).sum();
    (mesh.nodes, 100.0 * f64::from(hits) / REQUESTS as f64)
}

/// Leaves out hits that came in the same second as another request with their key.
fn count_repeated_hits(samples: &mut Vec<Sample>) {
    let (mut latest, mut kept) = (BTreeMap::<_, usize>::new(), Vec::<Sample>::new());
    for sample in samples.drain(..) {
        let key = (sample.at_ms / 1_000, sample.stem, sample.values.clone());
        match latest.get(&key) {
            Some(at) if sample.outcome == Outcome::Hit => kept[*at].repeated += 1,
            Some(_) | None => {
                latest.insert(key, kept.len());
                kept.push(sample);
            }
        }
    }
    *samples = kept;
}

/// The URLs that get one hit in a hundred.
fn popular(samples: &[Sample]) -> Vec<u64> {
    let (mut counts, mut all) = (BTreeMap::<u64, u32>::new(), 0);
    for sample in samples {
        let hits = sample.repeated + u32::from(sample.outcome == Outcome::Hit);
        *counts.entry(sample.stem).or_default() += hits;
        all += hits;
    }
    counts.retain(|_, hits| *hits * 100 >= all);
    counts.into_keys().take(16).collect()
}

/// What is advised for `site`, after following it brought what was foretold.
#[track_caller]
fn check(site: Site, expect: &[&str]) {
    let (nodes, before) = run(site, &[]);
    let report = advise(nodes);
    let words = |one: &Advice| {
        let scope = one.change.scope().map(|scope| format!("{scope} ")).unwrap_or_default();
        format!("{scope}{}", one.change)
    };
    let said: Vec<String> = report.advice.iter().map(words).collect();
    let (_, after) = run(site, &report.advice);
    let gains = report.advice.iter().map(|advice| match advice.gain {
        Gain::Hits(points) => points,
        Gain::Errors(..) | Gain::Requests(..) => 0.0,
    });
    let foretold = before + gains.sum::<f64>();
    let is_named = |one: &str| said.iter().any(|said| said.contains(one));
    assert!(expect.iter().all(|one| is_named(one)), "{said:?}, expected {expect:?}");
    assert_eq!(said.len(), expect.len(), "{said:?}, expected {expect:?}");
    assert!((foretold - after).abs() <= 3.0, "{said:?}: {foretold:.1} %, not {after:.1} %");
    assert!((report.hit_ratio - before).abs() < 0.5, "{} {before}", report.hit_ratio);
}

#[test]
fn a_good_site_gets_no_advice() {
    for skew in [0.8, 0.9, 1.0] {
        check(Site { skew, ..GOOD }, &[]);
        check(Site { skew, scans: true, ..GOOD }, &[]);
    }
}

#[test]
fn each_flaw_is_named_and_its_gain_comes_true() {
    for (skew, scans) in [(0.8, false), (1.0, true)] {
        let good = Site { skew, scans, ..GOOD };
        check(Site { campaigns: true, ..good }, &["leave utm_source out of the key"]);
        check(Site { cookies: true, ..good }, &["/img/* leave all cookies out of the key"]);
        check(Site { fleeting: true, urls: 200, ..good }, &["min_ttl_seconds = "]);
        check(Site { private: true, ..good }, &["keep what the origin calls private"]);
        check(Site { room: 300, ..good }, &["the memory"]);
    }
}

#[test]
fn all_flaws_together_are_named() {
    let all =
        Site { campaigns: true, cookies: true, fleeting: true, private: true, room: 1_000, ..GOOD };
    let expect =
        ["utm_source", "/img/* leave all cookies", "min_ttl_seconds", "private", "the memory"];
    check(all, &expect);
}

#[test]
fn advice_copies_only_the_named_policy_that_it_changes() {
    let mut site = model::Distribution::of_origin("shop".parse().unwrap(), "http://app").unwrap();
    let behavior = &mut site.default_cache_behavior;
    behavior.cache_policy.name = Some("pages".parse().unwrap());
    behavior.cache_policy.default_ttl_seconds = 7;
    behavior.origin_request_policy.name = Some("sessions".parse().unwrap());
    let scope = crate::Scope { distribution: site.name.clone(), pattern: None, directory: None };
    let change = crate::Change::StaleIfError { scope, time: std::time::Duration::from_secs(9) };
    let behavior = change.apply(&site).unwrap().default_cache_behavior;
    let policy = &behavior.cache_policy;
    assert_eq!((policy.default_ttl_seconds, policy.stale_if_error_seconds), (7, 9));
    let named: Vec<_> = behavior.named_policies().map(|(_, name)| name.as_str()).collect();
    assert_eq!(named, ["sessions"]);
}

//! Sites of very different sizes through a day and a night, from their requests to the messages.

use std::ops::Range;

use flow::health::{Health, Tally};
use model::{Moment, Region};
use wire::incidents::Phase;
use wire::site_errors::{Answered, AnsweredBy, SiteErrors};

use super::*;
use crate::diagnosis::{Figures, Outage, Setup, SiteSetup, diagnose};

const HOUR: u64 = 3_600;
const SECONDS: u64 = 12 * HOUR;
/// The hours of the night, in which a site has a twentieth of its requests.
const NIGHT: Range<u64> = 4..8;
/// Requests in a minute of the day.
const SIZES: [f64; 5] = [2.0, 12.0, 60.0, 300.0, 1_800.0];
const NODES: [&str; 2] = ["a", "b"];

struct Rng(u64);

impl Rng {
    /// From 0 to 1.
    fn next(&mut self) -> f64 {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 11) as f64 / (1_u64 << 53) as f64
    }

    fn within(&mut self, range: Range<u64>) -> u64 {
        range.start + (self.next() * (range.end - range.start) as f64) as u64
    }
}

struct Site {
    name: DistributionName,
    per_minute: f64,
    /// Each with the share of requests that fail.
    outages: [(Range<u64>, f64); 2],
    maintenance: Range<u64>,
    counted: [SiteErrors; NODES.len()],
    origin: Health,
}

impl Site {
    fn new(number: usize, rng: &mut Rng) -> Site {
        let per_minute = SIZES[number];
        // Long enough to fail some dozen requests. The first may last through the night.
        let mut outage = |began: Range<u64>| {
            let share = if per_minute < 60.0 || rng.next() < 0.5 { 1.0 } else { 1.0 / 6.0 };
            let began = rng.within(began);
            (began..began + rng.within(900..HOUR), share)
        };
        let mut outages =
            [outage(3 * HOUR..3 * HOUR + 1_800), outage(10 * HOUR..10 * HOUR + 1_800)];
        if outages[0].1 == 1.0 && rng.next() < 0.5 {
            outages[0].0.end = NIGHT.end * HOUR + 600;
        }
        let maintenance = rng.within(600..HOUR);
        Site {
            name: format!("site-{number}").parse().unwrap(),
            per_minute,
            outages,
            maintenance: maintenance..maintenance + HOUR,
            counted: Default::default(),
            origin: Health::default(),
        }
    }

    fn pass_second(&mut self, now: u64, rng: &mut Rng) {
        let rate = self.per_minute / if NIGHT.contains(&(now / HOUR)) { 1_200.0 } else { 60.0 };
        let outage = self.outages.iter().find(|(time, _)| time.contains(&now));
        let is_deliberate = self.maintenance.contains(&now);
        let by = if is_deliberate { AnsweredBy::Settings } else { AnsweredBy::Origin };
        let mut tally = Tally::default();
        // A bot is blocked all day and night.
        self.counted[0].add(now, Answered { status: 403, path: "/", by: AnsweredBy::Settings });
        for _ in 0..(rate + rng.next()) as u64 {
            // Single requests fail at any time.
            let fails = rng.next() < outage.map_or(0.005, |(_, share)| *share);
            let (status, path) = match (is_deliberate, fails) {
                (true, _) => (503, "/"),
                (false, true) => (502, "/cart"),
                (false, false) => (200, "/"),
            };
            self.counted[rng.within(0..2) as usize].add(now, Answered { status, path, by });
            if !is_deliberate {
                tally = Tally {
                    requests: tally.requests + 1,
                    failed: tally.failed + u64::from(fails),
                    ends_well: !fails,
                    is_avoided: false,
                };
            }
        }
        self.origin.review(moment(now), tally);
    }
}

fn moment(seconds: u64) -> Moment {
    Moment::at(Duration::from_secs(seconds))
}

fn judge(sites: &[Site], now: u64) -> Diagnosis {
    let region: Region = "eu".parse().unwrap();
    let errors = [0, 1].map(|node| {
        Vec::from_iter(sites.iter().map(|it| (it.name.clone(), it.counted[node].clone())))
    });
    let outages = Vec::from_iter(sites.iter().filter_map(|it| {
        let since = it.origin.failing_since(moment(now))?.since_start().as_secs();
        Some(Outage { distribution: it.name.to_string(), origin: "web".into(), since })
    }));
    let nodes = [0, 1].map(|at| Figures {
        node: NODES[at],
        region: &region,
        periods: Some(&[]),
        sites: &[],
        errors: &errors[at],
        refusals: None,
        outages: outages.clone(),
        functions: &[],
    });
    let setup = SiteSetup { last_change: Some((0, "version 4".into())), ..SiteSetup::default() };
    let setups = sites.iter().map(|it| (it.name.to_string(), setup.clone()));
    diagnose(&nodes, &Setup { sites: setups.collect(), ..Setup::default() }, now)
}

#[test]
fn each_outage_gives_one_message_and_one_recovery_and_nothing_else_gives_any() {
    for seed in 0..6 {
        let mut rng = Rng(seed);
        let mut sites = Vec::from_iter((0..SIZES.len()).map(|number| Site::new(number, &mut rng)));
        let mut tracker = Tracker::default();
        let mut sent = Vec::new();
        for now in 0..SECONDS {
            sites.iter_mut().for_each(|site| site.pass_second(now, &mut rng));
            if !now.is_multiple_of(ROUND.as_secs()) {
                continue;
            }
            let diagnosis = judge(&sites, now);
            let is_visible = |id: &str, first| would_show(id, first, &diagnosis, || false);
            tracker.observe(&diagnosis, is_visible, &["ops"], now);
            if let Some(message @ Message::Incidents(phase, all)) =
                &tracker.incidents.next_message("ops")
            {
                sent.extend(all.iter().map(|it| (now, *phase, it.what.clone())));
                tracker.incidents.note_delivered("ops", message);
            }
        }
        assert_eq!(sent.len(), 4 * sites.len(), "seed {seed}: {sent:#?}");
        for site in &sites {
            let own =
                Vec::from_iter(sent.iter().filter(|(.., what)| what.contains(site.name.as_str())));
            for ((time, _), pair) in site.outages.iter().zip(own.chunks(2)) {
                let [(began, Phase::Began, what), (ended, Phase::Ended, _)] = pair else {
                    panic!("seed {seed}: {own:#?}")
                };
                // The smallest site needs the morning to tell.
                let is_at_night = NIGHT.contains(&((time.end + 600) / HOUR));
                let next_day = if is_at_night { NIGHT.end * HOUR } else { time.end };
                let is_in_time = (time.start..time.start + 600).contains(began)
                    && (time.end..next_day + 900).contains(ended);
                assert!(is_in_time, "seed {seed}, {time:?}: {pair:?}");
                assert!(what.contains("502 at /cart") && what.contains("version 4"), "{what}");
            }
        }
    }
}

#[test]
fn only_a_good_response_after_an_outage_has_begun_ends_it() {
    let mut sites = [Site::new(0, &mut Rng(0))];
    let mut is_visible_after = |now, status| {
        sites[0].counted[0].add(now, Answered { status, path: "/", by: AnsweredBy::Origin });
        would_show("origin/site-0/web", 20, &judge(&sites, now + 30), || false)
    };
    let visible =
        [(10, 200), (30, 404), (40, 200)].map(|(at, status)| is_visible_after(at, status));
    assert_eq!(visible, [false, false, true]);
}

#[test]
fn site_is_down_as_soon_as_only_errors_follow_its_last_response() {
    let mut sites = [Site::new(0, &mut Rng(0))];
    let mut is_down_after = |seconds: Range<u64>, works: fn(u64) -> bool| {
        for now in seconds.clone() {
            let status = if works(now) { 200 } else { 502 };
            sites[0].counted[0].add(now, Answered { status, path: "/", by: AnsweredBy::Origin });
        }
        !judge(&sites, seconds.end).down.is_empty()
    };
    assert!(!is_down_after(0..100, |now| now % 6 > 0));
    assert!(is_down_after(100..110, |_| false));
}

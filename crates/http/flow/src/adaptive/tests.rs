//! Nodes with a limit each, before a model of an origin, in steps of 5 ms.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use super::*;

const STEP: f64 = 0.005;
const QUEUE_TIMEOUT: f64 = 4.0;
const UNLIMITED: usize = 10_000;
/// The traffic is light until then, and ends a minute later.
const ONSET: f64 = 10.0;
const END: f64 = 70.0;

/// The seconds of work for a request, by the time since the onset and a number from 0 to 1.
/// Negative ones need no worker. From 20 on, they are long polls.
type Work = fn(f64, f64) -> f64;

#[derive(Debug, Default)]
struct Outcome {
    refused: usize,
    /// The longest wait for a worker, and the same from 20 s after the onset.
    peak: f64,
    settled: f64,
    /// The share of the time in which a worker was free.
    idle: f64,
}

/// Whether the nodes report their load, each once in 100 ms.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Reports {
    Arrive,
    /// Each report and each response takes up to 250 ms, as among busy nodes.
    Late,
    Lost,
}

#[derive(Clone)]
enum Message {
    Report(Load),
    Response(Option<Share>),
}

fn run(
    seed: u64,
    (nodes, reports): (usize, Reports),
    workers: usize,
    rate: f64,
    work: Work,
) -> Outcome {
    let mut state = seed;
    let mut random = || {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 11) as f64 / (1_u64 << 53) as f64
    };
    let mut limits = Vec::from_iter((0..nodes).map(|_| AdaptiveLimit::default()));
    let mut queues = vec![VecDeque::new(); nodes];
    let mut free = BinaryHeap::from(vec![Reverse(0_u64); workers]);
    let mut responses = BTreeMap::<u64, Vec<(usize, Request, f64)>>::new();
    let mut outcome = Outcome::default();
    let mut mesh = MeshLimit::default();
    // By node: the message that is on its way, and the step at which it arrives.
    let mut sent: Vec<Option<(u64, Message)>> = vec![None; nodes];
    for step in 0..(END / STEP) as u64 {
        let time = step as f64 * STEP;
        let now = Moment::at(Duration::from_secs_f64(time));
        for (node, request, seconds) in responses.remove(&step).unwrap_or_default() {
            match seconds < 20.0 {
                true => limits[node].answered(now, request),
                false => limits[node].forget(now, request),
            }
        }
        if random() < rate * STEP * if time < ONSET { 0.05 * (seed % 2) as f64 } else { 1.0 } {
            queues[(random() * nodes as f64) as usize].push_back(time);
        }
        for (node, queue) in queues.iter_mut().enumerate() {
            let mut arrival =
                || step + if reports == Reports::Late { (random() * 50.0) as u64 } else { 0 };
            if reports != Reports::Lost
                && sent[node].is_none()
                && (step + 3 * node as u64).is_multiple_of(20)
                && let Some(load) = limits[node].take_load(now, queue.len() as u32)
            {
                sent[node] = Some((arrival(), Message::Report(load)));
            }
            while let Some((_, message)) = sent[node].take_if(|(at, _)| *at <= step) {
                match message {
                    Message::Report(load) => {
                        let share = mesh.report(now, &format!("n{node}").parse().unwrap(), &load);
                        sent[node] = Some((arrival(), Message::Response(share)));
                    }
                    Message::Response(share) => limits[node].set_share(now, share),
                }
            }
            while let Some(waited) = queue.front().map(|since| time - since) {
                if waited > QUEUE_TIMEOUT {
                    outcome.refused += 1;
                } else {
                    let Some(request) = limits[node].admit(now) else { break };
                    let seconds = work(time - ONSET, random());
                    let mut end = step + 1 + (seconds.abs() / STEP) as u64;
                    if seconds > 0.0 {
                        end += free.pop().unwrap().0.saturating_sub(step);
                        free.push(Reverse(end));
                    }
                    responses.entry(end).or_default().push((node, request, seconds.abs()));
                }
                queue.pop_front();
            }
        }
        let wait = free.peek().unwrap().0 as f64 * STEP - time;
        outcome.peak = outcome.peak.max(wait);
        outcome.settled = if time < ONSET + 20.0 { 0.0 } else { outcome.settled.max(wait) };
        outcome.idle += if time > ONSET && wait < 0.0 { STEP / (END - ONSET) } else { 0.0 };
    }
    outcome
}

const OVERLOADED: [(&str, usize, f64, Work); 8] = [
    ("equal pages", 8, 200.0, |_, _| 0.2),
    ("various pages", 8, 200.0, |_, it| -0.2 * it.ln()),
    ("fast before", 8, 200.0, |time, _| if time < 0.0 { 0.001 } else { 0.2 }),
    ("barely too many", 8, 50.0, |_, it| 0.1 + 0.2 * it),
    ("some from its own cache", 8, 200.0, |_, it| if it < 0.15 { -0.005 } else { 0.2 }),
    ("some long polls", 8, 200.0, |_, it| if it < 0.05 { -30.0 } else { 0.2 }),
    ("one worker", 1, 60.0, |_, _| 0.05),
    ("slow pages", 32, 100.0, |_, it| 0.5 + 0.6 * it),
];

const SLOW: [(&str, Work); 10] = [
    ("always", |_, _| 2.0),
    ("very", |_, it| 8.0 + it),
    ("suddenly", |time, _| if time < 10.0 { 0.05 } else { 2.0 }),
    ("suddenly, and variously", |time, it| if time < 10.0 { 0.05 } else { 1.0 + 4.0 * it }),
    ("with the traffic", |time, _| if time < 0.0 { 0.05 } else { 3.0 }),
    ("gradually", |time, _| 0.05 + time.max(0.0) / 15.0),
    ("variously", |_, it| -2.0 * it.ln()),
    ("a few pages", |_, it| if it < 0.1 { 100.0 * it } else { 0.1 }),
    ("half of the pages", |_, it| if it < 0.5 { 3.0 } else { 0.05 }),
    ("long polls", |_, it| if it < 0.3 { 30.0 } else { it * it }),
];

/// Without a limit, most of these waits would grow to minutes.
#[test]
fn overloaded_origin_stays_busy_with_a_short_queue() {
    for (name, workers, rate, work) in OVERLOADED {
        for (nodes, peak, settled) in [
            ((1, Reports::Lost), 7.0, 2.0),
            ((3, Reports::Lost), 9.0, 6.0),
            ((8, Reports::Lost), 22.0, 16.0),
            ((3, Reports::Arrive), 7.0, 2.5),
            ((8, Reports::Arrive), 7.0, 2.5),
            ((6, Reports::Late), 14.0, 2.5),
        ] {
            for seed in 0..6 {
                let outcome = run(seed, nodes, workers, rate, work);
                assert!(
                    outcome.peak < peak && outcome.settled < settled && outcome.idle < 0.05,
                    "{name}, {nodes:?}, seed {seed}: {outcome:?}"
                );
            }
        }
    }
}

#[test]
fn origin_that_is_only_slow_loses_no_request() {
    for (name, work) in SLOW {
        for (nodes, rate) in [
            ((1, Reports::Lost), 200.0),
            ((3, Reports::Lost), 200.0),
            ((1, Reports::Lost), 20.0),
            ((1, Reports::Lost), 4.0),
            ((8, Reports::Arrive), 200.0),
            ((3, Reports::Arrive), 20.0),
        ] {
            for seed in 0..6 {
                let refused = run(seed, nodes, UNLIMITED, rate, work).refused;
                assert_eq!(refused, 0, "{name}, {nodes:?}, {rate} a second, seed {seed}");
            }
        }
    }
}

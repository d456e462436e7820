//! One limit for all nodes that fetch from an origin, divided by their demand.
//!
//! Each response is judged among the requests of all nodes, as if one had sent them. So it waits
//! until the others have reported on the same time.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use model::{Moment, NodeName};

use super::{Ended, Estimator, LIFETIME, PROMPT, REPORTED_MAX, SILENCE, Sample};

/// How often a node reports while its load changes.
pub const REPORT_INTERVAL: Duration = Duration::from_millis(100);
/// How long a response waits for the reports of other nodes, and a new limit takes to reach them.
const REPORT_DELAY: Duration = Duration::from_millis(120);
/// How long it waits for a node whose reports are late.
const REPORT_DELAY_MAX: Duration = Duration::from_millis(500);
/// The ended requests that are kept. No higher concurrency can be counted.
const EARLIER_MAX: usize = 4_096;

/// What one node reports. Times are ages in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// The time by its own clock.
    pub clock_ms: u64,
    /// Its requests that await their response.
    pub pending: u32,
    /// Those that wait for their turn.
    pub waiting: u32,
    /// When the oldest pending ones were sent.
    pub oldest_ms: Vec<u32>,
    /// The slow requests that have ended since its last report: when they were sent and ended, and
    /// whether their latency says anything about the load.
    pub ended_ms: Vec<([u32; 2], bool)>,
}

/// What a node may send while others fetch from the origin too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Share {
    /// The origin is not overloaded.
    NoLimit,
    /// So many requests at once.
    Of(u32),
}

/// What the node that gets the reports knows.
#[derive(Debug, Default)]
pub struct MeshLimit {
    nodes: BTreeMap<NodeName, Demand>,
    /// The ended requests that are not judged yet, in the order of their ends.
    recent: VecDeque<Ended>,
    /// Those that are, the last one first.
    earlier: VecDeque<Ended>,
    estimator: Estimator,
}

#[derive(Debug)]
struct Demand {
    /// Its requests that are pending or waiting.
    requests: f64,
    /// When the oldest pending ones were sent.
    oldest: Vec<Moment>,
    /// When it made its last report, by the clock of this node and by its own.
    reported_at: Moment,
    clock_ms: u64,
}

impl Demand {
    /// When the node made the report that arrives `now`, leaving out what it took longer than
    /// earlier ones. Otherwise its requests would seem to be out of order.
    fn next_reported_at(&self, now: Moment, load: &Load) -> Moment {
        let elapsed_ms = load.clock_ms.checked_sub(self.clock_ms);
        // One percent more allows for a slow clock, and for a path that has become longer.
        let elapsed = elapsed_ms.map(|it| Duration::from_millis(it).mul_f64(1.01));
        let elapsed = elapsed.filter(|it| *it < now.since(self.reported_at));
        elapsed.map_or(now, |it| self.reported_at.plus(it))
    }
}

impl MeshLimit {
    /// Takes the `load` of `node`. Returns its share, unless no other node has reported.
    pub fn report(&mut self, now: Moment, node: &NodeName, load: &Load) -> Option<Share> {
        self.note_load(now, node, load);
        self.estimator.overload.take_if(|it| !it.lasts(now));
        let reported_until = self.reported_until(now);
        while let Some(ended) = self.recent.pop_front_if(|it| it.ended_at <= reported_until) {
            if ended.is_sample {
                self.judge(now, ended);
            }
            self.earlier.truncate(EARLIER_MAX - 1);
            self.earlier.push_front(ended);
        }
        let share = self.estimator.limit(now).map(|limit| self.share_of(now, node, limit));
        (self.nodes.len() > 1).then_some(share.map_or(Share::NoLimit, Share::Of))
    }

    fn share_of(&mut self, now: Moment, node: &NodeName, limit: f64) -> u32 {
        let requests: f64 = self.heard(now).map(|it| it.requests).sum();
        if requests > limit {
            self.estimator.note_reached(now);
        }
        // Each node counts as one request more, so that an idle one gets a share too.
        let weights = requests + self.heard(now).count() as f64;
        let by_demand = limit * (self.nodes[node].requests + 1.0) / weights;
        // While much of the limit is unused, a burst need not wait for the next report.
        (by_demand.max((limit - weights) / 2.0).round() as u32).max(1)
    }

    fn note_load(&mut self, now: Moment, node: &NodeName, load: &Load) {
        let reported_at = self.nodes.get(node).map_or(now, |it| it.next_reported_at(now, load));
        let moment = |age_ms: u32| {
            reported_at.before(Duration::from_millis(age_ms.into())).unwrap_or_default()
        };
        let demand = Demand {
            requests: f64::from(load.pending) + f64::from(load.waiting),
            oldest: load.oldest_ms.iter().take(REPORTED_MAX).copied().map(moment).collect(),
            reported_at,
            clock_ms: load.clock_ms,
        };
        self.nodes.retain(|_, it| now.since(it.reported_at) < LIFETIME);
        self.nodes.insert(node.clone(), demand);
        for &(ages_ms, is_sample) in load.ended_ms.iter().take(REPORTED_MAX) {
            let [sent_at, ended_at] = ages_ms.map(moment);
            let at = self.recent.partition_point(|it| it.ended_at <= ended_at);
            self.recent.insert(at, Ended { sent_at, ended_at, is_sample });
        }
    }

    /// The time until which the ends of all requests are known, or no longer awaited.
    fn reported_until(&self, now: Moment) -> Moment {
        let awaited = self.heard(now).filter(|it| !it.oldest.is_empty());
        let lag = awaited.map(|it| now.since(it.reported_at)).max().unwrap_or_default();
        now.before(lag.clamp(REPORT_DELAY, REPORT_DELAY_MAX)).unwrap_or_default()
    }

    fn heard(&self, now: Moment) -> impl Iterator<Item = &Demand> {
        self.nodes.values().filter(move |it| now.since(it.reported_at) < SILENCE)
    }

    fn judge(&mut self, now: Moment, Ended { sent_at, ended_at, .. }: Ended) {
        let pending = self.heard(now).flat_map(|it| it.oldest.iter().copied());
        let later = pending.chain(self.recent.iter().map(|it| it.sent_at));
        let overtaken = later.filter(|it| *it < sent_at).count();
        let meanwhile = self.earlier.iter().take_while(|it| it.ended_at > sent_at);
        let ahead = meanwhile.filter(|it| it.sent_at <= sent_at).count();
        // Requests are numbered by the millisecond in which they were sent.
        let id = |moment: Moment| moment.since_start().as_millis() as u64;
        let sample = Sample {
            id: id(sent_at),
            latency: ended_at.since(sent_at).max(PROMPT).as_secs_f64(),
            concurrency: (overtaken + ahead + 1) as f64,
            overtaken: overtaken as f64,
            nodes: self.heard(now).count() as f64,
        };
        self.estimator.note(now, sample, id(now.plus(REPORT_DELAY)));
    }
}

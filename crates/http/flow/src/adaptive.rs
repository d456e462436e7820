//! Adaptive concurrency: how many fills an origin gets at once, by the latency of its responses.
//!
//! A saturated origin queues requests: it answers them in their order, and its latency keeps rising
//! with their number. Only then is there a limit. It keeps the latency just below a *ceiling*,
//! by Little's law. If fewer requests take just as long, the origin is merely slow, and the ceiling
//! is doubled.
//!
//! Nodes report their load to one of them, which finds a [`MeshLimit`] by the same rules and divides
//! it. Without a share of that, a node has a limit of its own. Ceilings are powers of two, so that
//! such nodes arrive at the same one.

mod mesh;

use std::collections::VecDeque;
use std::time::Duration;

use model::Moment;

pub use mesh::{Load, MeshLimit, REPORT_INTERVAL, Share};

/// A response that begins sooner has not been in any queue that matters.
pub const PROMPT: Duration = Duration::from_millis(100);
/// The latest of the other responses, which are judged together.
const WINDOW: usize = 5;
/// So that a wrong guess does not stop a small site.
const LIMIT_MIN: f64 = 8.0;
/// Below it, the order of responses is mostly chance.
const CONCURRENCY_MIN: f64 = 10.0;
/// The lowest ceiling in seconds, and as a multiple of the latency before the overload.
const CEILING_MIN: f64 = 1.0;
const CEILING_FACTOR: f64 = 2.0;
/// The share of the ceiling that a new limit aims at.
const TARGET: f64 = 0.65;
/// The factor by which a latency rises in one step, and the steps that show an overload. An origin
/// that becomes slow by itself takes only one.
const RISE: f64 = 1.4;
const RISES_MIN: u32 = 2;
/// The factor within which a latency or a concurrency counts as the same.
const SAME: f64 = 1.2;
/// The share of earlier requests that responses from a queue overtake at most.
const OVERTAKEN_MAX: f64 = 0.15;
/// The cuts that may fail after others have worked. One fails if other nodes send more meanwhile.
const CONFIDENCE_MAX: u32 = 6;
/// A limit ends after this time in which it was not reached, or nothing was answered.
const LIFETIME: Duration = Duration::from_secs(30);
/// A node that has not reported for so long has no requests, or is not heard.
const SILENCE: Duration = Duration::from_secs(2);
/// The ended requests, and the pending ones, that a report lists.
const REPORTED_MAX: usize = 128;

/// The limit of one node at one origin.
#[derive(Debug, Default)]
pub struct AdaptiveLimit {
    /// The requests that await their response, oldest first, without long polls.
    pending: VecDeque<Request>,
    next_id: u64,
    estimator: Estimator,
    /// The last answer to a report, and its time.
    share: Option<(Share, Moment)>,
    /// The slow requests that have ended since the last report.
    unreported: VecDeque<Ended>,
}

/// A request that is no longer pending.
#[derive(Clone, Copy, Debug)]
struct Ended {
    sent_at: Moment,
    ended_at: Moment,
    /// Whether its latency says anything about the load.
    is_sample: bool,
}

/// Finds a limit from the responses of an origin.
#[derive(Debug, Default)]
struct Estimator {
    window: VecDeque<Sample>,
    /// The lowest latency lately, and its time.
    lowest: Option<(f64, Moment)>,
    trend: Option<Trend>,
    overload: Option<Overload>,
}

/// A request that the limit has admitted.
#[derive(Clone, Copy, Debug)]
pub struct Request {
    id: u64,
    sent_at: Moment,
    concurrency: usize,
}

#[derive(Clone, Copy, Debug)]
struct Sample {
    id: u64,
    /// In seconds.
    latency: f64,
    /// The requests that were pending when this one was sent, with itself.
    concurrency: f64,
    /// Those of them that it has overtaken.
    overtaken: f64,
    /// The nodes that share the limit. Each may exceed it by one request, since shares are rounded.
    nodes: f64,
}

/// A latency that has risen with the concurrency.
#[derive(Debug)]
struct Trend {
    rises: u32,
    last_step: Sample,
}

#[derive(Debug)]
struct Overload {
    limit: f64,
    ceiling: f64,
    /// The lowest latency, which the ceiling stays well above.
    baseline: f64,
    /// The sample for which the limit was just lowered, and the first request after that.
    cut: Option<(Sample, u64)>,
    /// How many more cuts may fail before the ceiling is doubled.
    confidence: u32,
    reached_at: Moment,
    answered_at: Moment,
}

impl AdaptiveLimit {
    /// The limit, while there is one.
    pub fn limit(&self, now: Moment) -> Option<usize> {
        match self.share {
            Some((Share::Of(share), at)) if now.since(at) < LIFETIME => Some(share as usize),
            Some((Share::NoLimit, at)) if now.since(at) < SILENCE => None,
            Some(_) | None => Some(self.estimator.limit(now)?.ceil() as usize),
        }
    }

    /// Admits a request, unless the limit is reached.
    pub fn admit(&mut self, now: Moment) -> Option<Request> {
        self.estimator.overload.take_if(|it| !it.lasts(now));
        if let Some(ceiling) = self.estimator.overload.as_ref().map(|it| it.ceiling) {
            self.forget_long_polls(now, ceiling.max(self.estimator.median().latency));
        }
        if self.limit(now).is_some_and(|limit| self.pending.len() >= limit) {
            self.estimator.note_reached(now);
            return None;
        }
        let request =
            Request { id: self.next_id, sent_at: now, concurrency: self.pending.len() + 1 };
        self.next_id += 1;
        self.pending.push_back(request);
        Some(request)
    }

    /// Ends a request whose latency says nothing about the load.
    pub fn forget(&mut self, now: Moment, request: Request) {
        self.remove(now, request, false);
    }

    /// Ends a request whose response has begun.
    pub fn answered(&mut self, now: Moment, request: Request) {
        let Some(overtaken) = self.remove(now, request, true) else { return };
        let latency = now.since(request.sent_at);
        if latency < PROMPT {
            return;
        }
        let sample = Sample {
            id: request.id,
            latency: latency.as_secs_f64(),
            concurrency: request.concurrency as f64,
            overtaken: overtaken as f64,
            nodes: 1.0,
        };
        self.estimator.note(now, sample, self.next_id);
        self.forget_long_polls(now, self.estimator.median().latency);
    }

    /// What to report, with so many requests `waiting`; `None` while all responses are prompt.
    pub fn take_load(&mut self, now: Moment, waiting: u32) -> Option<Load> {
        let has_late = self.pending.front().is_some_and(|it| now.since(it.sent_at) >= PROMPT);
        let age_ms = |moment: Moment| now.since(moment).as_millis() as u32;
        (has_late || waiting > 0 || !self.unreported.is_empty()).then(|| Load {
            clock_ms: now.since_start().as_millis() as u64,
            pending: self.pending.len() as u32,
            waiting,
            oldest_ms: self
                .pending
                .iter()
                .take(REPORTED_MAX)
                .map(|it| age_ms(it.sent_at))
                .collect(),
            ended_ms: Vec::from_iter(
                self.unreported
                    .drain(..)
                    .map(|it| ([it.sent_at, it.ended_at].map(age_ms), it.is_sample)),
            ),
        })
    }

    /// Takes the answer to a report; `None` if this node is to go by its own limit.
    pub fn set_share(&mut self, now: Moment, share: Option<Share>) {
        self.share = share.map(|share| (share, now));
    }

    /// Returns the number of older requests.
    fn remove(&mut self, now: Moment, request: Request, is_sample: bool) -> Option<usize> {
        let at = self.pending.binary_search_by_key(&request.id, |it| it.id).ok()?;
        if now.since(request.sent_at) >= PROMPT {
            self.unreported.drain(..self.unreported.len().saturating_sub(REPORTED_MAX - 1));
            self.unreported.push_back(Ended { sent_at: request.sent_at, ended_at: now, is_sample });
        }
        self.pending.remove(at).map(|_| at)
    }

    /// Requests that are much older than those being answered wait for something else.
    fn forget_long_polls(&mut self, now: Moment, latency: f64) {
        let age_max = Duration::from_secs_f64(4.0 * latency.max(CEILING_MIN));
        while self.pending.front().is_some_and(|it| now.since(it.sent_at) > age_max) {
            self.pending.pop_front();
        }
    }
}

impl Estimator {
    fn limit(&self, now: Moment) -> Option<f64> {
        self.overload.as_ref().filter(|it| it.lasts(now)).map(|it| it.limit)
    }

    fn note_reached(&mut self, now: Moment) {
        if let Some(overload) = &mut self.overload {
            overload.reached_at = now;
        }
    }

    /// Learns from `sample`. Requests from `next_id` on are sent under the limit that results.
    fn note(&mut self, now: Moment, sample: Sample, next_id: u64) {
        self.window.truncate(WINDOW - 1);
        self.window.push_front(sample);
        let median = self.median();
        self.lowest.take_if(|(it, at)| median.latency <= *it || now.since(*at) > LIFETIME);
        let (lowest, _) = *self.lowest.get_or_insert((median.latency, now));
        let is_rising = self.trend.get_or_insert(Trend::new(median)).note(median);
        if self.overload.is_none() && is_rising && self.is_from_queue(median) {
            self.overload = Some(Overload::new(now, lowest));
        }
        if let Some(overload) = &mut self.overload {
            overload.answered_at = now;
            overload.adapt(median, next_id);
        }
    }

    fn median(&self) -> Sample {
        let mut samples = Vec::from_iter(&self.window);
        samples.sort_by(|one, other| one.latency.total_cmp(&other.latency));
        *samples[(samples.len() - 1) / 2]
    }

    fn is_from_queue(&self, median: Sample) -> bool {
        median.concurrency >= CONCURRENCY_MIN
            && self.window.len() == WINDOW
            && self.window.iter().map(|it| it.overtaken / it.concurrency).sum::<f64>()
                <= OVERTAKEN_MAX * WINDOW as f64
    }
}

impl Trend {
    fn new(sample: Sample) -> Trend {
        Trend { rises: 0, last_step: sample }
    }

    /// Returns whether `sample` is a further rise, and there have been enough.
    fn note(&mut self, sample: Sample) -> bool {
        let latency = sample.latency / self.last_step.latency;
        let concurrency = sample.concurrency / self.last_step.concurrency;
        if latency >= RISE && concurrency >= SAME {
            self.rises += 1;
            self.last_step = sample;
            return self.rises >= RISES_MIN;
        }
        // The latency has fallen, has jumped by itself, or has not followed the concurrency.
        if !(1.0 / SAME..RISE * RISE).contains(&latency) || concurrency > latency * 2.0 {
            *self = Trend::new(sample);
        }
        false
    }
}

impl Overload {
    fn new(now: Moment, baseline: f64) -> Overload {
        let ceiling = ceiling_for(baseline);
        Overload {
            limit: LIMIT_MIN,
            ceiling,
            baseline,
            cut: None,
            confidence: 0,
            reached_at: now,
            answered_at: now,
        }
    }

    fn lasts(&self, now: Moment) -> bool {
        now.since(self.reached_at.min(self.answered_at)) < LIFETIME
    }

    fn adapt(&mut self, sample: Sample, next_id: u64) {
        let factor = self.ceiling * TARGET / sample.latency;
        self.baseline = self.baseline.min(sample.latency);
        match self.cut {
            // It was sent under the earlier limit.
            Some((_, first_id)) if sample.id < first_id => {}
            _ if sample.latency <= self.ceiling => {
                // The latency has followed the limit, and may follow it further.
                if self.cut.take().is_some() {
                    self.confidence = CONFIDENCE_MAX.min(self.confidence + 2);
                    self.ceiling = ceiling_for(self.baseline).max(self.ceiling / 2.0);
                }
                self.limit = self.limit.max(sample.concurrency * factor.clamp(SAME, 2.0));
            }
            // The lower limit has not taken effect at all nodes yet.
            Some(_) if sample.concurrency > self.limit * SAME + sample.nodes => {}
            // Fewer requests have taken just as long.
            Some((before, _))
                if self.confidence == 0
                    && (1.0 / SAME..SAME).contains(&(sample.latency / before.latency)) =>
            {
                self.cut = None;
                self.ceiling *= 2.0;
                self.limit = before.concurrency * 2.0;
            }
            _ => {
                self.confidence = self.confidence.saturating_sub(self.cut.is_some().into());
                self.cut = Some((sample, next_id));
                self.limit = LIMIT_MIN.max(sample.concurrency * factor);
            }
        }
    }
}

fn ceiling_for(baseline: f64) -> f64 {
    let multiple = (baseline * CEILING_FACTOR / CEILING_MIN) as u32 + 1;
    CEILING_MIN * f64::from(multiple.next_power_of_two())
}

#[cfg(test)]
mod tests;

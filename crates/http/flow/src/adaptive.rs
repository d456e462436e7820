//! Adaptive concurrency: how many fills an origin gets at once, by the latency of its responses.
//!
//! A saturated origin queues requests: it answers them in their order, and its latency keeps rising
//! with their number. Only then is there a limit. It keeps the latency just below a *ceiling*,
//! by Little's law. If fewer requests take just as long, the origin is merely slow, and the ceiling
//! is doubled.
//!
//! Nodes do not coordinate. Their ceilings are powers of two, so that they arrive at the same one.

use std::collections::VecDeque;
use std::time::Duration;

use model::Moment;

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

/// The limit of one node at one origin.
#[derive(Debug, Default)]
pub struct AdaptiveLimit {
    /// The requests that await their response, oldest first, without long polls.
    pending: VecDeque<Request>,
    next_id: u64,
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
        self.overload.as_ref().filter(|it| it.lasts(now)).map(|it| it.limit.ceil() as usize)
    }

    /// Admits a request, unless the limit is reached.
    pub fn admit(&mut self, now: Moment) -> Option<Request> {
        self.overload.take_if(|it| !it.lasts(now));
        if let Some(ceiling) = self.overload.as_ref().map(|it| it.ceiling) {
            self.forget_long_polls(now, ceiling.max(self.median().latency));
        }
        if let Some(overload) = &mut self.overload
            && self.pending.len() as f64 >= overload.limit
        {
            overload.reached_at = now;
            return None;
        }
        let request =
            Request { id: self.next_id, sent_at: now, concurrency: self.pending.len() + 1 };
        self.next_id += 1;
        self.pending.push_back(request);
        Some(request)
    }

    /// Ends a request whose latency says nothing about the load.
    pub fn forget(&mut self, request: Request) {
        self.remove(request);
    }

    /// Ends a request whose response has begun.
    pub fn answered(&mut self, now: Moment, request: Request) {
        let Some(overtaken) = self.remove(request) else { return };
        let latency = now.since(request.sent_at);
        if latency < PROMPT {
            return;
        }
        self.window.truncate(WINDOW - 1);
        self.window.push_front(Sample {
            id: request.id,
            latency: latency.as_secs_f64(),
            concurrency: request.concurrency as f64,
            overtaken: overtaken as f64,
        });
        let median = self.median();
        self.forget_long_polls(now, median.latency);
        self.lowest.take_if(|(it, at)| median.latency <= *it || now.since(*at) > LIFETIME);
        let (lowest, _) = *self.lowest.get_or_insert((median.latency, now));
        let is_rising = self.trend.get_or_insert(Trend::new(median)).note(median);
        if self.overload.is_none() && is_rising && self.is_from_queue(median) {
            self.overload = Some(Overload::new(now, lowest));
        }
        if let Some(overload) = &mut self.overload {
            overload.answered_at = now;
            overload.adapt(median, self.next_id);
        }
    }

    /// Returns the number of older requests.
    fn remove(&mut self, request: Request) -> Option<usize> {
        let at = self.pending.binary_search_by_key(&request.id, |it| it.id).ok()?;
        self.pending.remove(at).map(|_| at)
    }

    fn median(&self) -> Sample {
        let mut samples = Vec::from_iter(&self.window);
        samples.sort_by(|one, other| one.latency.total_cmp(&other.latency));
        *samples[(samples.len() - 1) / 2]
    }

    /// Requests that are much older than those being answered wait for something else.
    fn forget_long_polls(&mut self, now: Moment, latency: f64) {
        let age_max = Duration::from_secs_f64(4.0 * latency.max(CEILING_MIN));
        while self.pending.front().is_some_and(|it| now.since(it.sent_at) > age_max) {
            self.pending.pop_front();
        }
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

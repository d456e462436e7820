//! The breaker of one origin: closed while it works, open while it does not, and half-open while a
//! few requests find out.
//!
//! It opens after a few failures in a row; when half of many recent requests failed; and as soon as
//! a connection has failed that was tried for a second, if nothing else has worked since. So the
//! requests that wait for an unreachable origin are those that were sent in the first second. A
//! response that takes much longer than usual counts as a failure here, though viewers get it.
//!
//! It stays open for a second at first, twice as long each time that the origin still fails, and at
//! most ten seconds. If no request comes for ten seconds more, the origin may long have recovered.
//! Then no request is refused until the next probe has failed, as if one had worked already.

use std::time::Duration;

use model::Moment;

use crate::backoff::scaled;
use crate::fault::Fault;

/// Failures in a row that open it.
const IN_A_ROW: u32 = 5;
/// How long nothing may have worked until one failed connection opens it.
const SILENCE: Duration = Duration::from_secs(1);
/// How many recent requests it takes to judge by their share.
const RECENT_MIN: f64 = 10.0;
/// The weight of the recent requests after each further one.
const FADING: f64 = 0.95;
/// How long it is open the first time.
const OPEN_FIRST: Duration = Duration::from_secs(1);
/// The longest time that it is open.
const OPEN_MAX: Duration = Duration::from_secs(10);
/// How long after a probe was due the failures are too old to refuse a request for them.
const OUTDATED: Duration = Duration::from_secs(10);
/// Requests that must work before it closes. Twice as many may be tried each time.
const GOOD_MIN: u32 = 4;
/// How often a response must take as long as usual before it counts as slow.
const SLOW_TIMES: u32 = 8;
/// No response is slow that took less.
const SLOW_MIN: Duration = Duration::from_secs(1);
/// One in how many parts of what is usual each response decides. Slow ones decide less, so that it
/// takes an hour or so until an origin that became slow counts as well.
const LEARNS: u32 = 16;
const LEARNS_SLOW: u32 = 256;
/// Responses after which it is known what is usual.
const USUAL_AFTER: u32 = 20;

/// The breaker of one origin.
#[derive(Clone, Debug, Default)]
pub struct Breaker {
    state: State,
    /// How often in a row it has opened.
    strikes: u32,
    last_good: Option<Moment>,
    /// When the first of the latest failures in a row ended, and their number.
    failing: Option<(Moment, u32)>,
    /// The recent requests and failures, of which older ones count less.
    recent: (f64, f64),
    usual: Duration,
    measured: u32,
}

#[derive(Clone, Copy, Debug, Default)]
enum State {
    #[default]
    Closed,
    /// Another node says that the origin fails.
    Warned(Fault),
    Open {
        until: Moment,
        trip: Fault,
    },
    HalfOpen {
        trip: Fault,
        under_way: u32,
        good: u32,
    },
}

/// Whether the origin may get a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// It may.
    Go,
    /// It may, to find out whether it works again: somebody else should be asked soon, too.
    Probe,
    /// It works again, but gets as many requests as it should for the moment.
    Spare,
    /// It should not: it fails, for this reason.
    Avoid(Fault),
}

/// A request that was sent: handed back with its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pass {
    /// When it was sent.
    pub began: Moment,
    /// Whether it was sent to find out whether the origin works again.
    pub is_probe: bool,
}

/// A change that operators want to know about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// It has opened for this reason, or stays open for a new one.
    Opened(Fault),
    /// It has closed: the origin works again.
    Closed,
}

/// What the breaker shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Light {
    /// The origin works.
    #[default]
    Closed,
    /// It fails, for this reason, and gets no requests for a while.
    Open(Fault),
    /// It has failed, for this reason, and gets a few requests.
    HalfOpen(Fault),
}

impl Breaker {
    /// What it shows.
    pub fn light(&self) -> Light {
        match self.state {
            State::Closed => Light::Closed,
            State::Open { trip, .. } => Light::Open(trip),
            State::Warned(trip) | State::HalfOpen { trip, .. } => Light::HalfOpen(trip),
        }
    }

    /// Why it has opened, if it has not closed since. The word of another node is not enough.
    pub fn trip(&self) -> Option<Fault> {
        match self.state {
            State::Open { trip, .. } | State::HalfOpen { trip, .. } => Some(trip),
            State::Closed | State::Warned(_) => None,
        }
    }

    /// Whether the origin may get another request now. This alone changes nothing.
    pub fn admission(&self, now: Moment) -> Admission {
        match self.state {
            State::Closed => Admission::Go,
            State::Warned(_) => Admission::Probe,
            State::Open { until, .. } if now >= until => Admission::Probe,
            State::HalfOpen { under_way, good, .. } if under_way < allowed(good) => {
                Admission::Probe
            }
            State::HalfOpen { good: 1.., .. } => Admission::Spare,
            State::Open { trip, .. } | State::HalfOpen { trip, .. } => Admission::Avoid(trip),
        }
    }

    /// Notes that a request is sent, whether or not that was advised.
    pub fn send(&mut self, now: Moment) -> Pass {
        if let State::Open { until, trip } = self.state
            && now >= until
        {
            let good = u32::from(now.since(until) >= OUTDATED);
            self.state = State::HalfOpen { trip, under_way: 0, good };
        }
        let is_probe = match &mut self.state {
            State::HalfOpen { under_way, .. } => {
                *under_way += 1;
                true
            }
            State::Closed | State::Warned(_) | State::Open { .. } => false,
        };
        Pass { began: now, is_probe }
    }

    /// Notes that nobody waits for the result any more.
    pub fn forget(&mut self, pass: Pass) {
        if let State::HalfOpen { under_way, .. } = &mut self.state
            && pass.is_probe
        {
            *under_way = under_way.saturating_sub(1);
        }
    }

    /// Notes that a request has worked, and how long the response took.
    pub fn succeeded(&mut self, now: Moment, pass: Pass, dice: u64) -> Option<Change> {
        let latency = now.since(pass.began);
        if self.is_slow(latency) {
            self.learn(latency, LEARNS_SLOW);
            return self.failed(now, pass, Fault::Slow, dice);
        }
        self.measured = self.measured.saturating_add(1);
        self.learn(latency, LEARNS);
        self.last_good = Some(now);
        self.failing = None;
        self.recent = (self.recent.0 * FADING + 1.0, self.recent.1 * FADING);
        self.forget(pass);
        match &mut self.state {
            State::Closed => None,
            State::Warned(_) => {
                self.state = State::Closed;
                None
            }
            // It was sent before the breaker opened, or against its advice.
            State::Open { until, .. } => {
                *until = now;
                None
            }
            State::HalfOpen { good, .. } => {
                *good += 1;
                let is_well = *good >= GOOD_MIN;
                is_well.then(|| self.close())
            }
        }
    }

    /// Notes that a request has failed.
    pub fn failed(&mut self, now: Moment, pass: Pass, fault: Fault, dice: u64) -> Option<Change> {
        self.recent = (self.recent.0 * FADING + 1.0, self.recent.1 * FADING + 1.0);
        let (since, count) = self.failing.unwrap_or((now, 0));
        self.failing = Some((since, count + 1));
        self.forget(pass);
        match self.state {
            State::Closed if self.is_enough(now, pass, fault) => {
                self.open(now, fault, dice);
                Some(Change::Opened(fault))
            }
            State::Warned(_) if fault.is_about_connections() => {
                self.open(now, fault, dice);
                Some(Change::Opened(fault))
            }
            // The head of its response has counted as a success.
            State::HalfOpen { trip, .. } if pass.is_probe || fault == Fault::Broken => {
                self.open(now, fault, dice);
                (fault != trip).then_some(Change::Opened(fault))
            }
            State::Closed | State::Warned(_) => None,
            State::Open { .. } | State::HalfOpen { .. } => None,
        }
    }

    /// Notes that another origin answered first although it was asked later: this one is slow. If
    /// the request was a probe, it has failed.
    pub fn outrun(&mut self, now: Moment, pass: Pass, dice: u64) -> Option<Change> {
        match self.state {
            State::Warned(trip) | State::HalfOpen { trip, .. } => {
                self.open(now, trip, dice);
                None
            }
            State::Closed => self.failed(now, pass, Fault::Slow, dice),
            State::Open { .. } => None,
        }
    }

    /// Takes the word of another node that the origin fails. That keeps no request from the origin,
    /// but the next failure opens the breaker.
    pub fn warn(&mut self, now: Moment, trip: Fault) {
        let works = self.last_good.is_some_and(|good| now.since(good) < SILENCE);
        if matches!(self.state, State::Closed) && !works {
            self.state = State::Warned(trip);
        }
    }

    /// Notes that no other node says any more that the origin fails.
    pub fn reassure(&mut self) {
        if matches!(self.state, State::Warned(_)) {
            self.state = State::Closed;
        }
    }

    fn learn(&mut self, latency: Duration, weight: u32) {
        self.usual = (self.usual * (weight - 1) + latency) / weight;
    }

    fn is_slow(&self, latency: Duration) -> bool {
        self.measured >= USUAL_AFTER && latency > SLOW_MIN.max(self.usual * SLOW_TIMES)
    }

    fn is_enough(&self, now: Moment, pass: Pass, fault: Fault) -> bool {
        let (since, in_a_row) = self.failing.unwrap_or((now, 0));
        let silent = now.since(since.min(pass.began)) >= SILENCE
            && self.last_good.is_none_or(|good| good <= pass.began);
        let (requests, failures) = self.recent;
        in_a_row >= IN_A_ROW
            || (fault.is_about_connections() && silent)
            || (requests >= RECENT_MIN && failures * 2.0 >= requests)
    }

    fn open(&mut self, now: Moment, trip: Fault, dice: u64) {
        let longest = model::duration::back_off(OPEN_FIRST, self.strikes, OPEN_MAX);
        // Nodes that saw the same failure must not all try again at once.
        let until = now.plus(longest * 3 / 4 + scaled(longest / 4, dice));
        self.strikes = self.strikes.saturating_add(1);
        self.state = State::Open { until, trip };
    }

    fn close(&mut self) -> Change {
        let Breaker { last_good, usual, measured, .. } = *self;
        *self = Breaker { last_good, usual, measured, ..Breaker::default() };
        Change::Closed
    }
}

/// The number of requests that may be under way to an origin of which `good` have worked.
fn allowed(good: u32) -> u32 {
    1 << good.min(GOOD_MIN)
}

#[cfg(test)]
mod tests;

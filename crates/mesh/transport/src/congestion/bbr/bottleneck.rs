//! For tests: flows through one drop-tail bottleneck, packet by packet in virtual time.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::Bbr;

const PACKET: u64 = 1_400;
const TICK: Duration = Duration::from_micros(500);

/// A link, and what happens to it.
#[derive(Clone, Copy)]
pub(super) struct Link {
    pub(super) mbit: f64,
    pub(super) rtt_ms: u64,
    pub(super) buffer_ms: u64,
    pub(super) jitter_ms: u64,
    pub(super) loss: f64,
}

enum Sender {
    Bbr(Box<Bbr>),
    /// RFC 9438, in packets: the window, the window before the last loss, and the time of that.
    Cubic(f64, Option<(f64, Instant)>),
}

struct Flow {
    sender: Sender,
    /// When each packet left, when its fate is known, and whether it was lost.
    in_flight: VecDeque<(Instant, Instant, bool)>,
    rtt: Duration,
    tokens: f64,
}

/// What one flow got in a period.
#[derive(Clone, Debug, Default)]
pub(super) struct Outcome {
    pub(super) mbit: f64,
    pub(super) loss: f64,
    pub(super) median_rtt_ms: u128,
}

pub(super) struct Bottleneck {
    pub(super) link: Link,
    /// The packets that flow control lets a flow have in flight.
    pub(super) flow_window: usize,
    pub(super) now: Instant,
    /// When the queue is empty.
    free: Instant,
    flows: Vec<Flow>,
    rng: u64,
}

impl Bottleneck {
    #[expect(clippy::disallowed_methods, reason = "any instant can begin virtual time")]
    pub(super) fn new(link: Link) -> Bottleneck {
        let now = Instant::now();
        Bottleneck { link, flow_window: usize::MAX, now, free: now, flows: Vec::new(), rng: 7 }
    }

    pub(super) fn add_bbr(&mut self) {
        self.add(Sender::Bbr(Box::new(Bbr::new(self.now, PACKET as u16))));
    }

    pub(super) fn add_cubic(&mut self) {
        self.add(Sender::Cubic(10.0, None));
    }

    fn add(&mut self, sender: Sender) {
        let rtt = Duration::from_millis(self.link.rtt_ms);
        self.flows.push(Flow { sender, in_flight: VecDeque::new(), rtt, tokens: 0.0 });
    }

    pub(super) fn remove_last(&mut self) {
        self.flows.pop();
    }

    pub(super) fn run(&mut self, seconds: u64) -> Vec<Outcome> {
        let end = self.now + Duration::from_secs(seconds);
        let mut seen = vec![(Vec::new(), 0); self.flows.len()];
        while self.now < end {
            self.now += TICK;
            let first = (self.random() * self.flows.len() as f64) as usize;
            for index in (0..self.flows.len()).cycle().skip(first).take(self.flows.len()) {
                let (rtts, lost) = &mut seen[index];
                *lost += self.flows[index].receive(self.now, rtts);
                self.send(index);
            }
        }
        let outcome = |(mut rtts, lost): (Vec<Duration>, usize)| {
            rtts.sort();
            Outcome {
                mbit: (rtts.len() as u64 * PACKET * 8) as f64 / 1e6 / seconds as f64,
                loss: lost as f64 / (lost + rtts.len()) as f64,
                median_rtt_ms: rtts.get(rtts.len() / 2).map_or(0, Duration::as_millis),
            }
        };
        seen.into_iter().map(outcome).collect()
    }

    /// Paces as quinn does: a quarter faster than one window per RTT.
    fn send(&mut self, index: usize) {
        let flow = &mut self.flows[index];
        let window = match &flow.sender {
            Sender::Bbr(bbr) => (bbr.window() / PACKET) as f64,
            Sender::Cubic(window, _) => *window,
        };
        let refill = 1.25 * window * TICK.div_duration_f64(flow.rtt);
        flow.tokens = (flow.tokens + refill).min(refill.max(10.0));
        let room = (window as usize).min(self.flow_window).saturating_sub(flow.in_flight.len());
        for _ in 0..room.min(flow.tokens as usize) {
            let (known, is_lost) = self.transmit();
            let flow = &mut self.flows[index];
            flow.tokens -= 1.0;
            flow.in_flight.push_back((self.now, known, is_lost));
        }
    }

    fn transmit(&mut self) -> (Instant, bool) {
        let Link { mbit, rtt_ms, buffer_ms, jitter_ms, loss } = self.link;
        self.free = self.free.max(self.now);
        let is_lost =
            self.free - self.now > Duration::from_millis(buffer_ms) || self.random() < loss;
        if !is_lost {
            self.free += Duration::from_secs_f64(PACKET as f64 * 8.0 / mbit / 1e6);
        }
        let jitter = Duration::from_millis(jitter_ms).mul_f64(self.random());
        (self.free + Duration::from_millis(rtt_ms) + jitter, is_lost)
    }

    fn random(&mut self) -> f64 {
        self.rng = self.rng.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.rng >> 11) as f64 / (1_u64 << 53) as f64
    }
}

impl Flow {
    /// Adds the RTTs of acknowledged packets to `rtts`, and returns the number of lost ones.
    fn receive(&mut self, now: Instant, rtts: &mut Vec<Duration>) -> usize {
        let mut lost = 0;
        while let Some((sent, _, is_lost)) = self.in_flight.pop_front_if(|packet| packet.1 <= now) {
            if is_lost {
                lost += 1;
            } else {
                rtts.push(now - sent);
                self.rtt = (self.rtt * 7 + (now - sent)) / 8;
            }
            let in_flight = self.in_flight.len() as u64 * PACKET;
            match (&mut self.sender, is_lost) {
                (Sender::Bbr(bbr), false) => bbr.on_ack(now, sent, PACKET, in_flight),
                (Sender::Bbr(bbr), true) => bbr.on_loss(now, sent, PACKET),
                (Sender::Cubic(window, None), false) => *window += 1.0,
                (Sender::Cubic(window, Some((before, at))), false) => {
                    let time = (now - *at).as_secs_f64() - (*before * 0.3 / 0.4).cbrt();
                    let target = (0.4 * time.powi(3) + *before).min(*window * 1.5);
                    *window += (target - *window).max(0.53) / *window;
                }
                (Sender::Cubic(window, last), true) => {
                    if last.is_none_or(|(_, at)| sent > at) {
                        *last = Some((*window, now));
                        *window = (*window * 0.7).max(2.0);
                    }
                }
            }
        }
        lost
    }
}

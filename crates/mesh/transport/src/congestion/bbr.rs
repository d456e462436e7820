//! BBR for a sender that can only set its window. No I/O and no clock: time is an argument.
//!
//! BBR (draft-ietf-ccwg-bbr) sends at the measured bandwidth, and probes for more now and then.
//! quinn paces by window and RTT, so a rate is set here as a window of rate × current RTT. The
//! window never exceeds two bandwidth-delay products (BDP), which bounds the queue in a deep
//! buffer. Random loss is ignored. Loss beyond it lowers the bandwidth and delays the next probe,
//! which leaves room for Cubic in a shallow buffer.

use std::time::{Duration, Instant};

use super::path::Path;
use super::round::{Round, Sample};

/// The first window, as Chrome and large CDNs use it.
const INITIAL_PACKETS: u64 = 32;
/// Packets in addition to the BDP. Being the same for all flows, they even out their shares.
const EXTRA_PACKETS: u64 = 4;
/// Enough for a peer that acknowledges every tenth packet.
const MIN_PACKETS: u64 = 12;
/// Doubling the rate overruns a buffer by far more than this share.
const STARTUP_LOSS: f64 = 0.08;
/// What remains of the delivery rate after congestion.
const BETA: f64 = 0.85;
/// Delayed acknowledgements add so much to an RTT.
const ACK_DELAY: Duration = Duration::from_millis(5);
/// On short paths, so much RTT is the scheduling of busy hosts, and no queue.
const SCHEDULING_DELAY: Duration = Duration::from_millis(30);
/// Rounds between probes for bandwidth, and after one that caused loss.
const CRUISE_ROUNDS: u32 = 6;
const CRUISE_ROUNDS_AFTER_LOSS: u32 = 20;
/// Behind a long queue, rounds take long, and other flows grow meanwhile.
const CRUISE_MAX: Duration = Duration::from_secs(3);
/// Rounds of a probe without loss after which the ceiling is gone, unless it limits the window.
const CEILING_ROUNDS: u32 = 5;
/// A probe that has found more bandwidth and no queue for so many rounds goes on as a startup.
const PROBE_ROUNDS_MAX: u32 = 6;
/// The bytes of a burst: a large page.
const BURST_BYTES: u64 = 256 * 1024;
/// Its bytes per second, to which quinn adds a quarter: 100 Mbit/s.
const BURST_RATE: f64 = 10e6;

/// The congestion state of one connection.
#[derive(Clone, Debug)]
pub(super) struct Bbr {
    path: Path,
    round: Round,
    phase: Phase,
    /// Rounds since the phase began.
    rounds: u32,
    /// Rounds of cruising until the next probe for bandwidth.
    probe_in: u32,
    window: u64,
    packet_bytes: u64,
    /// The RTT by which a rate becomes a window.
    rtt: Duration,
    /// The bandwidth when it last grew in this phase, and the rounds since.
    plateau: (f64, u32),
    /// When the window was last cut. The loss of packets that left earlier is already answered.
    reduced_at: Option<Instant>,
    /// The window that is safe, if the last probe ended in loss.
    ceiling: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Doubles the window in each round.
    Startup,
    /// Empties the queue that a startup or a probe has built.
    Drain,
    /// Sends just below the bandwidth.
    Cruise,
    /// Sends above the bandwidth, to find out whether there is more.
    ProbeBandwidth,
    /// Sends little, to measure the RTT without a queue of its own.
    ProbeRtt,
}

impl Bbr {
    pub(super) fn new(now: Instant, packet_bytes: u16) -> Bbr {
        let packet_bytes = u64::from(packet_bytes);
        let window = INITIAL_PACKETS * packet_bytes;
        Bbr {
            path: Path::new(now),
            round: Round::new(now, window),
            phase: Phase::Startup,
            rounds: 0,
            probe_in: 0,
            window,
            packet_bytes,
            rtt: Duration::ZERO,
            plateau: (0.0, 0),
            reduced_at: None,
            ceiling: None,
        }
    }

    /// The bytes that may be in flight.
    pub(super) fn window(&self) -> u64 {
        self.window.max(MIN_PACKETS * self.packet_bytes)
    }

    /// The window with bursts. quinn spreads a window over an RTT, and pages alone never make it
    /// much larger than a page, so each would take half an RTT longer. Until a limit of the path is
    /// found, the first bytes in flight leave at a fixed rate instead.
    pub(super) fn burst_window(&self, in_flight: u64) -> u64 {
        let is_open = self.phase == Phase::Startup && self.path.min_rtt != Duration::MAX;
        match is_open && in_flight < BURST_BYTES {
            true => self.window().max((BURST_RATE * self.path.min_rtt.as_secs_f64()) as u64),
            false => self.window(),
        }
    }

    pub(super) fn initial_window(&self) -> u64 {
        INITIAL_PACKETS * self.packet_bytes
    }

    pub(super) fn set_packet_bytes(&mut self, bytes: u16) {
        self.packet_bytes = bytes.into();
    }

    /// One acknowledgement covered `bytes`, the last of which left at `sent`. `in_flight` remain.
    pub(super) fn on_ack(&mut self, now: Instant, sent: Instant, bytes: u64, in_flight: u64) {
        self.round.acked_bytes += bytes;
        self.path.add_rtt(now, now.saturating_duration_since(sent), self.ceiling.is_some());
        if self.phase == Phase::Startup {
            // Only a window that is used grows (RFC 9002 §7.8).
            let used = self.round.acked_bytes + in_flight;
            self.window = (self.window + bytes).min(used * 2).max(self.window);
        }
        if let Some(sample) = self.round.sample(now, sent, self.queue_rtt()) {
            self.end_round(now, &sample);
        }
    }

    /// `bytes` were lost, the last of which left at `sent`. Zero bytes mean an ECN mark.
    pub(super) fn on_loss(&mut self, now: Instant, sent: Instant, bytes: u64) {
        if self.phase == Phase::ProbeRtt || self.reduced_at.is_some_and(|at| sent <= at) {
            self.round.answered_bytes += bytes;
            return;
        }
        self.round.lost_bytes += bytes;
        // A burst is larger than its window, and so is its random loss.
        let burst = match self.phase {
            Phase::Startup => (self.round.acked_bytes + self.round.lost_bytes).min(BURST_BYTES),
            _ => 0,
        };
        let [sent, lost] = [self.round.sent_window.max(burst), self.round.lost_bytes]
            .map(|bytes| bytes as f64 / self.packet_bytes as f64);
        let overrun = if self.phase == Phase::Startup { sent * STARTUP_LOSS } else { 0.0 };
        self.round.is_lossy = lost > self.path.tolerated_loss(sent) + overrun;
        // While cruising, one round of loss is most likely the probe of another flow.
        let is_ours = self.phase != Phase::Cruise || self.round.follows_loss;
        if bytes == 0 || (self.round.is_lossy && is_ours) {
            self.reduce(now);
        }
    }

    /// Nothing got through for several RTTs, so the path may be another one (RFC 9002 §7.6).
    pub(super) fn on_outage(&mut self, now: Instant) {
        *self = Bbr { reduced_at: Some(now), ..Bbr::new(now, self.packet_bytes as u16) };
    }

    fn reduce(&mut self, now: Instant) {
        if self.path.min_rtt == Duration::MAX {
            return;
        }
        // A startup has sent up to twice of what the last round measured.
        let sent_rate = self.round.sent_window as f64 / self.rtt.max(ACK_DELAY).as_secs_f64();
        let rate = match self.phase {
            Phase::Startup => self.path.bandwidth().max(sent_rate / 2.0),
            _ => self.path.bandwidth(),
        };
        self.path.set_bandwidth(rate * BETA);
        let ceiling = self.window.min(self.round.sent_window).max(self.window / 2) as f64 * BETA;
        (self.reduced_at, self.ceiling) = (Some(now), Some(ceiling as u64));
        self.probe_in = self.rounds_until_probe(CRUISE_ROUNDS_AFTER_LOSS);
        self.enter(Phase::Cruise);
        self.window = self.window.min(self.target_window());
    }

    /// A short outage looks the same, so one round lowers the bandwidth to a quarter at most.
    fn stop_flooding(&mut self, rate: f64) {
        self.path.set_bandwidth(rate.max(self.path.bandwidth() / 4.0));
        let bdp = self.path.bandwidth() * self.path.min_rtt.as_secs_f64();
        // A short path holds next to nothing without its buffer.
        self.ceiling = Some((bdp as u64).max(self.round.acked_bytes / 2));
        self.probe_in = self.rounds_until_probe(CRUISE_ROUNDS);
        self.enter(Phase::Cruise);
    }

    fn end_round(&mut self, now: Instant, sample: &Sample) {
        // What left before a reduction says nothing about the path since.
        let is_current = self.reduced_at.is_none_or(|at| self.round.began > at + sample.rtt / 2);
        // The flood is over if the window is already far smaller than the one that caused it.
        if sample.is_flooded && self.round.sent_window < self.window() * 3 / 2 {
            self.stop_flooding(sample.rate);
        } else if is_current && !sample.is_flooded {
            if self.phase != Phase::ProbeBandwidth && sample.is_limited {
                self.path.add_loss(sample, self.phase == Phase::Startup || self.ceiling.is_some());
            }
            self.path.add_rate(sample);
        }
        self.rounds = self.rounds.saturating_add(1);
        if self.phase == Phase::ProbeRtt {
            self.path.set_min_rtt(now, sample.rtt);
        }
        if let Some(next) = self.next_phase(now, sample) {
            // Neither the rate nor the loss of so small a window says anything about the path.
            if [self.phase, next].contains(&Phase::ProbeRtt) {
                self.reduced_at = Some(now);
            }
            self.enter(next);
        }
        // A probe would grow by its own queue.
        if self.phase != Phase::ProbeBandwidth || self.rounds == 0 {
            self.rtt = sample.rtt;
        }
        if self.phase == Phase::ProbeBandwidth {
            self.raise_ceiling();
        }
        self.window = self.target_window();
        self.round.restart(now, self.window());
    }

    fn next_phase(&mut self, now: Instant, sample: &Sample) -> Option<Phase> {
        if self.path.is_min_rtt_expired(now) {
            if sample.is_limited {
                return Some(Phase::ProbeRtt);
            } else if self.round.acked_bytes < self.window / 4 {
                self.path.set_min_rtt(now, sample.rtt);
            }
        }
        let has_queue = sample.rtt > self.queue_rtt();
        match self.phase {
            Phase::Startup if sample.is_limited => {
                let rounds = if has_queue { 1 } else { 3 };
                (self.rounds_without_growth(1.25) >= rounds || sample.rtt > self.rtt_max() * 3 / 2)
                    .then_some(Phase::Drain)
            }
            Phase::Startup => None,
            Phase::Drain => {
                self.probe_in = self.rounds_until_probe(CRUISE_ROUNDS);
                Some(Phase::Cruise)
            }
            Phase::ProbeRtt => Some(Phase::Cruise),
            Phase::Cruise => {
                self.probe_in = self.probe_in.saturating_sub(1);
                (self.probe_in == 0 && sample.is_limited).then_some(Phase::ProbeBandwidth)
            }
            Phase::ProbeBandwidth => {
                // The second round is the first to measure what the probe has sent.
                if self.rounds_without_growth(1.09) >= 2 && self.ceiling.is_none() {
                    return Some(Phase::Drain);
                }
                (self.rounds >= PROBE_ROUNDS_MAX && !has_queue && self.ceiling.is_none())
                    .then_some(Phase::Startup)
            }
        }
    }

    /// Counts this round: for how many the bandwidth has not grown by `factor`.
    fn rounds_without_growth(&mut self, factor: f64) -> u32 {
        let (bandwidth, (before, rounds)) = (self.path.bandwidth(), self.plateau);
        self.plateau =
            if bandwidth >= before * factor { (bandwidth, 0) } else { (before, rounds + 1) };
        self.plateau.1
    }

    /// By a step that doubles in each round, so that a full buffer is found with little loss.
    fn raise_ceiling(&mut self) {
        let Some(ceiling) = self.ceiling.take() else { return };
        let step = (ceiling / 32).max(self.packet_bytes) << self.rounds.min(CEILING_ROUNDS);
        // On a short path, the window without it can be several times what the buffer holds.
        if self.rounds < CEILING_ROUNDS || ceiling + step < self.target_window() {
            self.ceiling = Some(ceiling + step);
        } else {
            // Growth up to here was a recovery, and is no reason for a startup.
            self.rounds = 1;
        }
    }

    /// After loss, very short rounds count less, or a full buffer would be probed all the time.
    fn rounds_until_probe(&self, rounds: u32) -> u32 {
        let rtt = self.rtt.max(ACK_DELAY / 10);
        let round = if self.ceiling.is_some() { rtt.max(ACK_DELAY) } else { rtt };
        ((round * rounds).min(CRUISE_MAX).as_nanos() / rtt.as_nanos()) as u32
    }

    fn enter(&mut self, phase: Phase) {
        (self.phase, self.rounds, self.plateau) = (phase, 0, (self.path.bandwidth(), 0));
    }

    /// Above this RTT, there is a queue.
    fn queue_rtt(&self) -> Duration {
        self.path.min_rtt * 5 / 4 + SCHEDULING_DELAY
    }

    /// The longest RTT that the window may fill.
    fn rtt_max(&self) -> Duration {
        (self.path.min_rtt * 2).max(SCHEDULING_DELAY) + ACK_DELAY
    }

    fn target_window(&self) -> u64 {
        let (min, max) = (self.path.min_rtt + ACK_DELAY, self.rtt_max());
        let rtt = self.rtt.clamp(min, max);
        let time = match self.phase {
            Phase::Startup => return self.window,
            Phase::Drain => rtt.mul_f64(0.75).min(min.mul_f64(1.25)),
            Phase::Cruise => rtt.mul_f64(0.97).max(min),
            Phase::ProbeBandwidth => rtt.mul_f64(1.25).min(max),
            Phase::ProbeRtt => min / 4,
        };
        let bytes = (self.path.bandwidth() * time.as_secs_f64()) as u64;
        (bytes + EXTRA_PACKETS * self.packet_bytes).min(self.ceiling.unwrap_or(u64::MAX))
    }
}

#[cfg(test)]
mod bottleneck;
#[cfg(test)]
mod tests;

//! Outlier detection: the peers that are much slower than the others of their region.
//!
//! An outlier gets no requests of this node. After a back-off it is probed, so that no viewer has
//! to find out whether it has recovered, and then gets its keys back gradually. Each node decides
//! for itself, so one with a bad link ejects nobody for the others. Nothing here reads a clock.
//!
//! A shield that its region cannot spare is only avoided for origins that have a standby region.

mod meter;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use model::test_switches::scaled;
use model::{CacheKey, Member, Moment, NodeName, Tier};
use parking_lot::{Mutex, MutexGuard};
use ports::Mesh;
use wire::gossip::Slowness;

pub use meter::PeerMeter;
use meter::{Interval, Signal};

/// A peer is judged by so many intervals with traffic, of at most this age.
const INTERVALS: usize = 10;
const INTERVAL_AGE_MAX: Duration = Duration::from_secs(30);
/// It must be slow in so many of them. One pause, or its death, shows in fewer.
const SLOW_INTERVALS_MIN: usize = 3;
/// How many times the delay of its neighbours makes an interval slow.
const FACTOR: u32 = 4;
/// The first back-off. It doubles with each failed probe, and each further ejection.
const BACK_OFF: Duration = Duration::from_secs(5);
const BACK_OFF_MAX: Duration = Duration::from_secs(120);
/// The time in which a peer gets all its keys back.
const RAMP: Duration = Duration::from_secs(20);

/// What this node has measured of its peers, and which of them it avoids.
#[derive(Default)]
pub struct Outliers {
    peers: Mutex<Peers>,
    /// Whether any is avoided. Otherwise routes take no lock.
    has_any: AtomicBool,
}

type Peers = BTreeMap<NodeName, Peer>;

#[derive(Default)]
struct Peer {
    meter: Arc<PeerMeter>,
    intervals: VecDeque<(Moment, Interval)>,
    /// The last one, until the peer has been healthy for a while.
    ejection: Option<Ejection>,
}

#[derive(Clone, Copy)]
struct Ejection {
    reason: Slowness,
    back_off: Duration,
    phase: Phase,
    /// Whether its region cannot spare it, so that only another region can take its keys.
    needs_standby: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    WaitsUntil(Moment),
    Probed,
    BackSince(Moment),
}

impl Outliers {
    /// Where the exchanges with `peer` are measured.
    pub fn meter(&self, peer: &NodeName) -> Arc<PeerMeter> {
        self.lock().entry(peer.clone()).or_default().meter.clone()
    }

    /// The peers that get no requests, with the reasons.
    pub fn ejected(&self) -> Vec<(NodeName, Slowness)> {
        self.lock().iter().filter_map(|(name, it)| Some((name.clone(), it.reason()?))).collect()
    }

    /// Whether `peer` gets no requests, for any origin.
    pub(crate) fn is_ejected(&self, peer: &NodeName) -> bool {
        self.holds(peer, |it| it.reason().is_some() && !it.needs_standby())
    }

    /// Whether `peer` gets no requests that another node can take.
    pub(crate) fn is_slow(&self, peer: &NodeName) -> bool {
        self.holds(peer, |it| it.reason().is_some())
    }

    /// Whether `peer` is not asked for `key`. All nodes give the keys back in the same order.
    pub(crate) fn avoids(&self, peer: &NodeName, key: &CacheKey, now: impl Fn() -> Moment) -> bool {
        self.holds(peer, |it| it.is_avoided(now(), turn_of(key)) && !it.needs_standby())
    }

    /// The same if a standby region can take `key`.
    pub(crate) fn avoids_with_standby(
        &self,
        peer: &NodeName,
        key: &CacheKey,
        now: impl Fn() -> Moment,
    ) -> bool {
        self.holds(peer, |it| it.is_avoided(now(), turn_of(key)))
    }

    /// Drops what was measured while this node itself did not run.
    pub(crate) fn discard_interval(&self) {
        for peer in self.lock().values() {
            peer.meter.take();
        }
    }

    /// Ends an interval. Returns the peers to probe, each with the time that a probe may take.
    /// `has_standby` says whether a shield's region and another one can replace each other.
    pub(crate) fn review(
        &self,
        mesh: &Mesh,
        now: Moment,
        rtt: impl Fn(&NodeName) -> Option<Duration>,
        has_standby: impl Fn(&NodeName) -> bool,
    ) -> Vec<(NodeName, Duration)> {
        let mut peers = self.lock();
        peers.retain(|name, _| mesh.view.seat_of(name).is_some());
        for (name, peer) in peers.iter_mut() {
            peer.end_interval(now);
            rtt(name).into_iter().for_each(|rtt| peer.meter.set_rtt(rtt));
        }
        let suspects = peers.iter().filter(|(name, it)| it.is_suspect() && mesh.lives(name));
        let mut probes = Vec::new();
        for name in Vec::from_iter(suspects.map(|(name, _)| name.clone())) {
            let limits = Signal::ALL.map(|signal| limit(&peers, mesh, &name, signal));
            let can_be_spared = can_be_spared(&peers, mesh, &name, now);
            let Some(peer) = peers.get_mut(&name) else { continue };
            if !can_be_spared && !has_standby(&name) {
                peer.ejection = None;
            } else if peer.begin_probes(now) {
                probes.push((name, peer.meter.probe_timeout(limits[Signal::Throughput as usize])));
            } else if let Some(reason) = peer.slowness(limits) {
                peer.eject(reason, now);
            }
            peer.ejection.iter_mut().for_each(|it| it.needs_standby = !can_be_spared);
        }
        self.has_any.store(peers.values().any(|it| it.is_avoided(now, u8::MAX)), Ordering::Relaxed);
        probes
    }

    pub(crate) fn note_probes(&self, peer: &NodeName, has_passed: bool, now: Moment) {
        if let Some(peer) = self.lock().get_mut(peer)
            && let Some(ejection @ Ejection { phase: Phase::Probed, .. }) = peer.ejection
        {
            match has_passed {
                true => peer.ejection = Some(Ejection { phase: Phase::BackSince(now), ..ejection }),
                false => peer.eject(ejection.reason, now),
            }
        }
    }

    fn holds(&self, peer: &NodeName, fact: impl Fn(&Peer) -> bool) -> bool {
        self.has_any.load(Ordering::Relaxed) && self.lock().get(peer).is_some_and(fact)
    }

    fn lock(&self) -> MutexGuard<'_, Peers> {
        self.peers.lock()
    }
}

fn turn_of(key: &CacheKey) -> u8 {
    let [.., turn, _] = *key.as_bytes();
    turn
}

/// The delay above which `name` is slow. Without neighbours, they count as barely good enough.
fn limit(peers: &Peers, mesh: &Mesh, name: &NodeName, signal: Signal) -> Duration {
    let region = mesh.view.region_of(name);
    let others = peers.iter().filter(|(it, _)| *it != name && mesh.view.region_of(it) == region);
    let mut delays = Vec::from_iter(others.filter_map(|(_, it)| it.baseline(signal)));
    delays.sort();
    let floor = scaled(signal.floor());
    floor.max(*delays.get(delays.len().saturating_sub(1) / 2).unwrap_or(&floor) * FACTOR)
}

/// Whether half of the owners in each of its tiers remain in its region without `name`.
fn can_be_spared(peers: &Peers, mesh: &Mesh, name: &NodeName, now: Moment) -> bool {
    let Some(member) = mesh.view.seat_of(name).map(|it| mesh.view.member(it)) else { return false };
    let is_out = |it: &&Member| {
        let is_avoided = |it: &Peer| it.is_avoided(now, u8::MAX) && !it.needs_standby();
        it.name == *name || peers.get(&it.name).is_some_and(is_avoided)
    };
    let mut tiers =
        [Tier::Regional, Tier::Shield].into_iter().filter(|it| member.tiers.contains(*it));
    tiers.all(|tier| {
        let owners = mesh.view.members().iter().filter(|it| {
            let has_keys = it.name == *name || it.capacity > 0 && !mesh.view.is_drained(&it.name);
            it.region == member.region
                && it.tiers.contains(tier)
                && has_keys
                && mesh.lives(&it.name)
        });
        2 * owners.clone().filter(is_out).count() <= owners.count()
    })
}

impl Peer {
    /// Why it gets no requests at all.
    fn reason(&self) -> Option<Slowness> {
        self.ejection.filter(|it| !matches!(it.phase, Phase::BackSince(_))).map(|it| it.reason)
    }

    fn is_avoided(&self, now: Moment, turn: u8) -> bool {
        self.ejection.is_some_and(|it| match it.phase {
            Phase::WaitsUntil(_) | Phase::Probed => true,
            Phase::BackSince(since) => {
                now.since(since) < RAMP * u32::from(turn) / u32::from(u8::MAX)
            }
        })
    }

    fn needs_standby(&self) -> bool {
        self.ejection.is_some_and(|it| it.needs_standby)
    }

    fn is_suspect(&self) -> bool {
        self.ejection.is_some() || self.slowness(Signal::ALL.map(Signal::floor)).is_some()
    }

    fn end_interval(&mut self, now: Moment) {
        let interval = self.meter.take();
        if interval != Interval::default() && self.reason().is_none() {
            self.intervals.push_front((now, interval));
        }
        self.intervals.truncate(INTERVALS);
        self.intervals.retain(|(end, _)| now.since(*end) < INTERVAL_AGE_MAX);
        self.ejection
            .take_if(|it| matches!(it.phase, Phase::BackSince(at) if now.since(at) > BACK_OFF_MAX));
    }

    /// Its delay as a neighbour. That is taken from its slowest intervals too, so that a bad time
    /// of this node's own link counts against nobody.
    fn baseline(&self, signal: Signal) -> Option<Duration> {
        let slowest = self.slowest(signal, |_| true);
        slowest.get(slowest.len().saturating_sub(1) / 2).copied()
    }

    fn slowness(&self, limits: [Duration; 2]) -> Option<Slowness> {
        Signal::ALL.into_iter().find_map(|signal| {
            let slowest =
                self.slowest(signal, |it| !it.is_busy || matches!(signal, Signal::Latency));
            let delay = *slowest.get(SLOW_INTERVALS_MIN - 1)?;
            (delay > limits[signal as usize]).then(|| signal.slowness(delay))
        })
    }

    /// The longest delays in the intervals that `count`, the longest first.
    fn slowest(&self, signal: Signal, count: impl Fn(&Interval) -> bool) -> Vec<Duration> {
        let intervals = self.intervals.iter().filter(|(_, it)| count(it));
        let mut delays = Vec::from_iter(intervals.filter_map(|(_, it)| it.delays[signal as usize]));
        delays.sort_by(|one, other| other.cmp(one));
        delays.truncate(SLOW_INTERVALS_MIN);
        delays
    }

    fn eject(&mut self, reason: Slowness, now: Moment) {
        let back_off = self
            .ejection
            .map_or(BACK_OFF, |it| model::duration::back_off(it.back_off, 1, BACK_OFF_MAX));
        let phase = Phase::WaitsUntil(now.plus(back_off));
        self.ejection =
            Some(Ejection { reason, back_off, phase, needs_standby: self.needs_standby() });
        self.intervals.clear();
    }

    fn begin_probes(&mut self, now: Moment) -> bool {
        let Some(Ejection { phase, .. }) = &mut self.ejection else { return false };
        let is_due = matches!(*phase, Phase::WaitsUntil(until) if until <= now);
        if is_due {
            *phase = Phase::Probed;
        }
        is_due
    }
}

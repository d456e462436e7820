//! The health of each origin, as this node sees it: its breaker, its usual latencies, and the budget for
//! extra requests.
//!
//! Each distribution has its own, also for a server that others name too: its paths, headers and
//! timeouts decide what fails. The decisions are those of `flow`.
//! What other nodes say about an origin is a hint: it makes the breaker ready to open.

pub(crate) mod adaptive;
pub(crate) mod limit;
pub(crate) mod outages;
pub(crate) mod queue;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use flow::pool::{Delay, Member};
use flow::ways::Ways;
use flow::{Admission, Breaker, Budget, Change, Checks, Failures, Fault, Latencies, Light, Pass};
use model::limits::origins::{ORIGINS_FAILING_MAX, STANDINGS_MAX};
use model::{CacheKey, DistributionName, Moment, NodeName, Origin};
use parking_lot::Mutex;
use ports::CheckOutcome;

use crate::cache_request::Occasion;
use crate::world::health::adaptive::AdaptiveLimits;
use crate::world::health::limit::Limits;
use crate::world::health::outages::Outcomes;

/// A distribution, and the server that its request goes to: name, port, whether it uses TLS, and `via`.
type Address<'a> = (DistributionName, Cow<'a, str>, u16, bool, Cow<'a, [NodeName]>);

/// What this node has found out about origins, and how much it may ask of them.
#[derive(Default)]
pub struct HealthTable {
    /// Whether this node has lately joined a running mesh, and so may have replaced its shields.
    pub(crate) has_joined: bool,
    by_address: Mutex<BTreeMap<Address<'static>, Arc<OriginHealth>>>,
    /// The origins that fail at other nodes.
    hints: Mutex<BTreeMap<Mark, Fault>>,
    pub(crate) limits: Limits,
    /// That of the regional owners together, by which slow ones are recognised.
    pub(crate) regionals: Arc<OriginHealth>,
}

/// Stands for the address of an origin in gossip, where there is little room.
pub type Mark = u32;

/// The health of one origin.
#[derive(Default)]
pub(crate) struct OriginHealth {
    /// Its name and port.
    pub(crate) server: String,
    mark: Mark,
    pub(crate) adaptive: AdaptiveLimits,
    /// The ways of passes and writes to it.
    pub(crate) ways: Mutex<Ways>,
    /// Its distance and its load, as a member of a pool that prefers near ones.
    pub(crate) delay: Mutex<Delay>,
    /// Whether it has redirected a health check to HTTPS.
    pub(crate) needs_https: AtomicBool,
    record: Mutex<Record>,
}

#[derive(Default)]
struct Record {
    breaker: Breaker,
    latencies: Latencies,
    budget: Budget,
    under_way: u32,
    failures: Failures,
    checks: Checks,
    check_outcome: CheckOutcome,
    /// One for each origin of its site that names it.
    outcomes: Vec<Outcomes>,
}

/// What this node thinks of one origin.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sight {
    /// What its breaker shows.
    pub light: Light,
    /// The time within which half of its recent responses began, and nearly all of them.
    pub latency: Option<[Duration; 2]>,
    /// Requests in progress.
    pub under_way: u32,
    /// Requests that wait for their turn.
    pub waiting: u32,
    /// How many may be in progress on this node, if there is a limit.
    pub share: Option<u32>,
    /// The limit on its fills, while that makes any wait.
    pub adaptive_limit: Option<u32>,
    /// Requests that were refused since the limit was reached.
    pub refused: u64,
}

impl HealthTable {
    /// The table of a node that has just joined its mesh: its share of what origins take counts
    /// once all others have given up theirs.
    pub fn of_newcomer() -> HealthTable {
        HealthTable { limits: Limits::of_newcomer(), has_joined: true, ..HealthTable::default() }
    }

    /// Those of a member that has joined shortly before this process.
    pub fn of_recent_member() -> HealthTable {
        HealthTable { has_joined: true, ..HealthTable::default() }
    }

    /// The health of `origin` for the distribution `site`.
    pub(crate) fn of(
        &self,
        site: &DistributionName,
        origin: &Origin,
        tls: bool,
    ) -> Arc<OriginHealth> {
        let address = address_of(site, origin, tls);
        let mut all = self.by_address.lock();
        if let Some(known) = find(&all, &address) {
            return known;
        }
        if all.len() >= STANDINGS_MAX {
            make_room(&mut all);
        }
        let server = match origin.is_relayed() {
            true => origin.route(),
            false => format!("{}:{}", address.1, address.2),
        };
        let mut record = Record::default();
        let hint = |mark| self.hints.lock().get(&mark).copied();
        let mark = mark_of(&address, origin);
        if let Some(fault) = hint(mark) {
            record.breaker.warn(Moment::START, fault);
        }
        record.checks.hear(Moment::START, hint(!mark));
        let health = Arc::new(OriginHealth {
            server,
            mark,
            record: Mutex::new(record),
            ..OriginHealth::default()
        });
        let (site, name, port, tls, via) = address;
        let address = (site, name.into_owned().into(), port, tls, via.into_owned().into());
        all.insert(address, health.clone());
        health
    }

    /// What this node thinks of `origin`: the worse, if it is asked both with and without TLS.
    pub fn sight(&self, site: &DistributionName, origin: &Origin, now: Moment) -> Sight {
        let mut sight = Sight::default();
        for tls in BTreeSet::from([origin.uses_tls(false), origin.uses_tls(true)]) {
            let Some(health) = find(&self.by_address.lock(), &address_of(site, origin, tls)) else {
                continue;
            };
            health.adaptive.look(now, &mut sight);
            let record = &mut *health.record.lock();
            let half = record.latencies.within(now, 0.5);
            let latency = half.zip(record.latencies.within(now, 0.95)).map(<[Duration; 2]>::from);
            sight.latency = sight.latency.max(latency);
            sight.under_way = sight.under_way.max(record.under_way);
            // The word of another node is a hint for this one, and no news for operators.
            if sight.light == Light::Closed && record.breaker.trip().is_some() {
                sight.light = record.breaker.light();
            }
            if let Some(fault) = record.checks.own_fault(now) {
                sight.light = Light::Open(fault);
            }
        }
        self.limits.look(origin, now, &mut sight);
        sight
    }

    /// The origins that fail at this node, for others. Distributions take turns, so that one with
    /// many does not keep the others' from being told.
    /// One that fails its health checks is also named by the complement of its mark.
    pub fn failing(&self, now: Moment) -> Vec<(Mark, Fault)> {
        let mut turns = BTreeMap::<_, usize>::new();
        let mut failing = Vec::new();
        for (address, health) in &*self.by_address.lock() {
            let record = health.record.lock();
            let faults = [(record.checks.own_fault(now), Mark::MAX), (record.breaker.trip(), 0)];
            for (fault, flipped) in faults.into_iter().filter_map(|(it, bits)| Some((it?, bits))) {
                let turn = *turns.entry(address.0.clone()).and_modify(|it| *it += 1).or_default();
                failing.push((turn, health.mark ^ flipped, fault));
            }
        }
        failing.sort_by_key(|(turn, ..)| *turn);
        failing
            .into_iter()
            .take(ORIGINS_FAILING_MAX)
            .map(|(_, mark, fault)| (mark, fault))
            .collect()
    }

    /// Takes the word of other nodes about all origins that fail there.
    pub fn hear(&self, now: Moment, failing: BTreeMap<Mark, Fault>) {
        let before = std::mem::replace(&mut *self.hints.lock(), failing.clone());
        if failing.keys().eq(before.keys()) {
            return;
        }
        for health in self.by_address.lock().values() {
            let mark = health.mark;
            let Record { breaker, checks, .. } = &mut *health.record.lock();
            checks.hear(now, failing.get(&!mark).copied());
            match (before.contains_key(&mark), failing.get(&mark)) {
                (false, Some(fault)) => breaker.warn(now, *fault),
                (true, None) => breaker.reassure(),
                (true, Some(_)) | (false, None) => {}
            }
        }
    }
}

/// Forgets the origins of the distributions that have at least the average number: a function can
/// name any number of them. Those that a request uses stay, and are few.
fn make_room(all: &mut BTreeMap<Address<'static>, Arc<OriginHealth>>) {
    let mut counts = BTreeMap::<_, usize>::new();
    all.keys().for_each(|(site, ..)| *counts.entry(site.clone()).or_default() += 1);
    let average = all.len().div_ceil(counts.len().max(1));
    all.retain(|(site, ..), health| counts[site] < average || Arc::strong_count(health) > 1);
}

fn find<'a>(
    all: &BTreeMap<Address<'a>, Arc<OriginHealth>>,
    at: &Address<'a>,
) -> Option<Arc<OriginHealth>> {
    all.get(at).cloned()
}

fn address_of<'a>(site: &DistributionName, origin: &'a Origin, tls: bool) -> Address<'a> {
    let port = if tls { origin.https_port } else { origin.http_port };
    (site.clone(), Cow::from(&origin.domain_name), port, tls, Cow::from(&origin.via))
}

fn mark_of((site, name, port, tls, via): &Address<'_>, origin: &Origin) -> Mark {
    let name = if via.is_empty() { name.to_string() } else { origin.route() };
    let site = site.as_str().as_bytes();
    let key = CacheKey::of(&[site, name.as_bytes(), &port.to_le_bytes(), &[u8::from(*tls)]]);
    (key.ring_point() >> 32) as Mark
}

impl OriginHealth {
    /// Whether the origin may get another request.
    pub(crate) fn admission(&self, now: Moment) -> Admission {
        self.record.lock().breaker.admission(now)
    }

    /// Its `origin` as the member of a pool with this `mark`.
    pub(crate) fn as_member(&self, origin: &Origin, mark: u64, now: Moment) -> Member {
        let waiting = self.adaptive.waiting();
        let Record { breaker, checks, failures, under_way, .. } = &*self.record.lock();
        let admission = checks.fault(now).map_or_else(|| breaker.admission(now), Admission::Avoid);
        Member {
            mark,
            weight: origin.weight.unwrap_or(1),
            is_backup: origin.backup,
            is_drained: origin.drain,
            admission,
            is_down: checks.fault(now).is_some()
                || admission != Admission::Go && failures.are_general(),
            under_way: under_way + waiting,
            recovered: checks.recovered(now),
            delay: Duration::ZERO,
        }
    }

    /// The requests of this node that are in progress.
    pub(crate) fn under_way(&self) -> u32 {
        self.record.lock().under_way
    }

    /// What its distance and its load would add to a further request.
    pub(crate) fn member_delay(&self) -> Duration {
        let under_way = self.under_way();
        let waiting = self.adaptive.waiting();
        self.delay.lock().estimate(under_way, waiting)
    }

    /// Notes the `latency` of a response, for [`OriginHealth::member_delay`].
    pub(crate) fn note_member_latency(&self, latency: Duration) {
        let under_way = self.under_way();
        self.delay.lock().note_latency(under_way, latency);
    }

    /// Whether its health checks time out.
    pub(crate) fn ignores_checks(&self, now: Moment) -> bool {
        matches!(self.record.lock().checks.fault(now), Some(Fault::Silent | Fault::Unconnected))
    }

    /// Notes whom a failure concerns.
    pub(crate) fn note_failure(&self, note: impl FnOnce(&mut Failures)) {
        note(&mut self.record.lock().failures);
    }

    /// Notes the result of a health check that is sent once in each `interval`. Returns its outcome
    /// if that is new.
    pub(crate) fn note_check(
        &self,
        now: Moment,
        result: Result<CheckOutcome, (Fault, String)>,
        interval: Duration,
    ) -> Option<CheckOutcome> {
        let Record { checks, check_outcome, .. } = &mut *self.record.lock();
        checks.note(now, result.as_ref().err().map(|(fault, _)| *fault), interval);
        let outcome = result.unwrap_or_else(|(_, cause)| match checks.own_fault(now) {
            Some(_) => CheckOutcome::Down(cause),
            None => CheckOutcome::Failed(cause),
        });
        (std::mem::replace(check_outcome, outcome.clone()) != outcome).then_some(outcome)
    }

    /// How long to wait for a response before the request is sent a second time.
    pub(crate) fn hedge_after(&self, now: Moment) -> Option<Duration> {
        flow::hedge_after(&mut self.record.lock().latencies, now)
    }

    /// Whether there may be an extra request now; it is then paid for.
    pub(crate) fn allows_extra(&self) -> bool {
        self.record.lock().budget.spend()
    }

    /// Notes that a request is sent; `None` if there were too many for this reason.
    pub(crate) fn send(self: &Arc<Self>, now: Moment, occasion: Occasion) -> Option<Sent> {
        let mut record = self.record.lock();
        match occasion {
            Occasion::Wish => record.budget.earn(),
            // Paid for by `allows_extra`.
            Occasion::Repetition => {}
            Occasion::Completion if record.budget.borrow() => {}
            Occasion::Completion => return None,
        }
        Some(Sent { pass: record.breaker.send(now), health: Some(self.clone()) })
    }

    /// Counts a request as in progress until the result is dropped.
    pub(crate) fn begin(self: &Arc<Self>) -> UnderWay {
        self.record.lock().under_way += 1;
        UnderWay(self.clone())
    }

    /// How long to wait for a response before the substitute is asked, too.
    pub(crate) fn substitute_after(&self, now: Moment) -> Duration {
        flow::substitute_after(&mut self.record.lock().latencies, now)
    }

    /// Notes that a substitute answered first although it was asked later than this origin, which
    /// was asked at `began`.
    pub(crate) fn outrun(&self, now: Moment, began: Moment, dice: u64) -> Option<Change> {
        self.record.lock().breaker.outrun(now, Pass { began, is_probe: false }, dice)
    }

    /// Notes that the body of a response broke off.
    pub(crate) fn broke_off(&self, now: Moment, dice: u64) -> Option<Change> {
        let pass = Pass { began: now, is_probe: false };
        self.record.lock().breaker.failed(now, pass, Fault::Broken, dice)
    }
}

/// A request that waits for the head of its response. If it is dropped, it does not count.
pub(crate) struct Sent {
    pass: Pass,
    health: Option<Arc<OriginHealth>>,
}

impl Sent {
    pub(crate) fn began(&self) -> Moment {
        self.pass.began
    }

    /// Notes the result: the error, if there is one, or whether the status is one of failure.
    pub(crate) fn ended(
        mut self,
        now: Moment,
        result: Result<(), Fault>,
        dice: u64,
    ) -> Option<Change> {
        let health = self.health.take()?;
        let Record { breaker, latencies, failures, .. } = &mut *health.record.lock();
        match result {
            Ok(()) => {
                *failures = Failures::default();
                latencies.note(now, now.since(self.pass.began));
                breaker.succeeded(now, self.pass, dice)
            }
            Err(fault) => breaker.failed(now, self.pass, fault, dice),
        }
    }
}

impl Drop for Sent {
    fn drop(&mut self) {
        let Some(health) = self.health.take() else { return };
        health.record.lock().breaker.forget(self.pass);
    }
}

/// A request in progress.
pub(crate) struct UnderWay(Arc<OriginHealth>);

impl UnderWay {
    /// The health of its origin.
    pub(crate) fn health(&self) -> &OriginHealth {
        &self.0
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        self.0.record.lock().under_way -= 1;
    }
}

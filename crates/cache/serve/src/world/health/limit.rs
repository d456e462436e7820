//! The limit on requests that are in progress at an origin (`requests_max`), as far as this node
//! has a share of it.
//!
//! `flow::share` divides the limit among the nodes, and `flow::Queue` decides who is next. A
//! request waits here before it is sent, and keeps its place until the last byte of its response.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use control::State;
use flow::share::{self, Allotment, Claim, Needs};
use model::limits::origins::{ORIGIN_QUEUE, STANDINGS_MAX};
use model::origin::ShieldChoice;
use model::{DistributionName, LogPosition, Member, Moment, NodeName, Origin, Party, Tier};
use parking_lot::Mutex;
use placement::{Seat, View};
use ports::{Host, Mesh, OriginError};

use crate::shields::Chosen;
use crate::world::health::Sight;
use crate::world::permit::OriginPermit;

use super::queue::{Capacity, FillDemand, OriginQueue, Permit};

/// Limits of one server, beyond which those without a request are forgotten.
const SETTINGS_MAX: usize = 64;

/// The limits of all origins that have one, by server.
#[derive(Default)]
pub(crate) struct Limits {
    known: Mutex<BTreeMap<String, Vec<SharedLimit>>>,
    /// Whether this node has only just entered the roster, or not yet: others may still use its
    /// share. Limits that are set later are divided anew, with nothing to wait for.
    pub(crate) is_newcomer: AtomicBool,
}

/// Sites share a limit only if their settings are equal, so none can change that of another.
#[derive(Default)]
struct SharedLimit {
    requests_max: Option<u32>,
    shield: Option<ShieldChoice>,
    sites: BTreeSet<DistributionName>,
    limit: Arc<Limit>,
}

impl SharedLimit {
    /// The limit for `permit` among `all` of its server. A site that is alone keeps its limit when
    /// the settings change, so that the requests in progress still count.
    fn join(all: &mut Vec<SharedLimit>, permit: OriginPermit<'_>) -> Arc<Limit> {
        let origin = permit.origin();
        let own = || all.iter().position(|it| it.sites.iter().eq([permit.site()]));
        let found = all.iter().position(|it| it.is_for(origin)).or_else(own);
        let at = found.unwrap_or_else(|| {
            if all.len() >= SETTINGS_MAX {
                all.retain(SharedLimit::is_in_use);
            }
            all.push(SharedLimit::default());
            all.len() - 1
        });
        let shared = &mut all[at];
        shared.requests_max = origin.requests_max;
        shared.shield.clone_from(&origin.shield);
        shared.sites.insert(permit.site().clone());
        shared.limit.clone()
    }

    fn is_for(&self, origin: &Origin) -> bool {
        self.requests_max == origin.requests_max && self.shield == origin.shield
    }

    fn is_in_use(&self) -> bool {
        Arc::strong_count(&self.limit) > 1
    }
}

/// The limit of one origin.
pub(crate) type Limit = OriginQueue<FixedLimit>;

#[derive(Default)]
pub(crate) struct FixedLimit {
    /// What the shares were computed from.
    basis: Option<Basis>,
    shares: Shares,
    allotment: Allotment,
    in_progress: u32,
}

/// What decides about shares: the roster, the limit, and the shields before the origin.
#[derive(Clone, PartialEq, Eq)]
struct Basis {
    roster: LogPosition,
    requests_max: u32,
    shields: Chosen,
}

/// The shares of all nodes, by seat.
#[derive(Clone, Default)]
pub(crate) struct Shares(Arc<[u32]>);

impl Shares {
    /// Whether the node in `seat` may ask the origin at all.
    pub(crate) fn entitle(&self, seat: Seat) -> bool {
        self.0.get(seat.index()).is_none_or(|share| *share > 0)
    }
}

impl Limits {
    /// The limits at a node that has just joined.
    pub(super) fn of_newcomer() -> Limits {
        Limits { is_newcomer: AtomicBool::new(true), ..Limits::default() }
    }

    /// The limit of an origin, by the present roster.
    pub(crate) fn of(
        &self,
        permit: OriginPermit<'_>,
        shields: Chosen,
        node: &NodeName,
        mesh: &Mesh,
        state: &State,
        now: Moment,
    ) -> Option<Arc<Limit>> {
        let requests_max = permit.origin().requests_max?;
        let mut known = self.known.lock();
        if known.len() >= STANDINGS_MAX {
            known.retain(|_, all| all.iter().any(SharedLimit::is_in_use));
        }
        let limit = SharedLimit::join(known.entry(permit.origin().server()).or_default(), permit);
        drop(known);
        let basis = Basis { roster: mesh.view.version(), requests_max, shields };
        let mut locked = limit.lock();
        let record = &mut locked.capacity;
        let seat = mesh.view.seat_of(node);
        // A node that has not read the roster yet cannot tell that it has no share.
        let is_known = seat.is_some() || record.basis.is_some();
        if is_known && record.basis.as_ref() != Some(&basis) {
            let shares = basis.divide(&mesh.view);
            let own = seat.map_or(0, |seat| shares[seat.index()]);
            let handover = share::handover(state.lease());
            let is_newcomer = self.is_newcomer.load(Ordering::Relaxed);
            if record.basis.is_none() && !is_newcomer {
                record.allotment = Allotment::of(own);
            } else {
                record.allotment.change(now, own, handover);
            }
            record.shares = Shares(shares.into());
            record.basis = Some(basis);
        }
        drop(locked);
        Some(limit)
    }

    /// Whether requests to `origin` wait for their turn.
    pub(crate) fn is_reached(&self, origin: &Origin) -> bool {
        self.find(origin).is_some_and(|limit| limit.lock().waiting() > 0)
    }

    /// Adds what is known here to `sight`.
    pub(super) fn look(&self, origin: &Origin, now: Moment, sight: &mut Sight) {
        let Some(limit) = self.find(origin) else { return };
        let mut record = limit.lock();
        sight.share = Some(record.capacity.allotment.usable(now));
        sight.waiting += record.waiting();
        sight.refused += record.refused;
    }

    fn find(&self, origin: &Origin) -> Option<Arc<Limit>> {
        origin.requests_max?;
        let known = self.known.lock();
        known.get(&origin.server())?.iter().find(|it| it.is_for(origin)).map(|it| it.limit.clone())
    }
}

impl Basis {
    fn divide(&self, view: &View) -> Vec<u32> {
        let region = match &self.shields {
            Chosen::Of(region) => view.shields_near(region),
            Chosen::All | Chosen::Nobody => None,
        };
        let claim = |member: &Member| {
            let stands_before_it = match &self.shields {
                Chosen::Nobody => member.tiers.contains(Tier::Regional),
                Chosen::All | Chosen::Of(_) => {
                    let is_there = region.is_none_or(|region| member.region == *region);
                    member.tiers.contains(Tier::Shield) && is_there
                }
            };
            let needs = if stands_before_it { Needs::Shields } else { Needs::Passes };
            Claim { capacity: member.capacity, needs }
        };
        let claims: Vec<Claim> = view.members().iter().map(claim).collect();
        share::divide(self.requests_max, &claims)
    }
}

impl Capacity for FixedLimit {
    type Token = ();

    fn take(&mut self, now: Moment) -> Option<()> {
        (self.in_progress < self.allotment.usable(now)).then(|| self.in_progress += 1)
    }

    fn release(&mut self, _: Moment, (): ()) {
        self.in_progress -= 1;
    }
}

impl Limit {
    /// Waits for the turn of a request of `party`.
    pub(crate) async fn take(
        self: Arc<Self>,
        host: &Arc<dyn Host>,
        party: Party,
        demand: Option<FillDemand>,
    ) -> Result<Permit<FixedLimit>, OriginError> {
        if let Some(permit) = self.try_take(host) {
            return Ok(permit);
        }
        if !self.has_share(host.now()) {
            self.lock().refused += u64::from(party != Party::NOBODY);
            return Err(OriginError::NotEntitled);
        }
        self.wait(host, party, demand, host.sleep(ORIGIN_QUEUE)).await
    }

    /// Whether this node may ask the origin at all.
    pub(crate) fn has_share(&self, now: Moment) -> bool {
        self.lock().capacity.allotment.usable(now) > 0
    }

    /// The shares of all nodes in it.
    pub(crate) fn shares(&self) -> Shares {
        self.lock().capacity.shares.clone()
    }
}

//! The pool of connections to origins: it limits their number, and keeps idle ones for later
//! requests.
//!
//! Each origin has a lane, with a semaphore of slots and a stack of idle connections. A fetch takes
//! a slot before it takes or opens a connection, and an idle connection is returned before its
//! slot, so idle and busy connections together never exceed the limit. With HTTP/2, a slot is one
//! request on a shared connection. The viewers of one address get at most half of the slots, so
//! that nobody can occupy an origin alone. Event streams move to slots of their own.
//!
//! Origins that differ in name, port, limit or protocol have separate lanes, and so have
//! WebSockets. A connection with TLS is only used for the `Host` that it was opened for. An unused
//! lane without idle connections is removed. A connection is closed when its holder drops it.

pub(crate) mod shared;
pub(crate) mod dial;
pub(crate) mod fallback;
mod slots;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::{Host, Origin};
use parking_lot::Mutex;
use ports::OriginError;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{self, Instant};
use wire::origins::Fallback;

use crate::affinity::{Affinity, Owner};
use crate::connection::Connection;
use crate::destination::{Destination, Purpose};
use crate::names::Name;
use crate::pool::fallback::History;
use crate::pool::shared::SharedLinks;
pub(crate) use crate::pool::slots::User;
use crate::pool::slots::{Permit, Slots};
use crate::wait::Deadline;
use crate::ways::Ways;

/// How often idle connections are closed that have expired, or that the origin has closed.
const SWEEP: Duration = Duration::from_secs(1);

/// Each site has the default number of slots divided by this for itself.
const RESERVED_SHARE: usize = 8;

/// All lanes.
pub(crate) struct Pool {
    /// By the names of the origins; most have one or two lanes.
    lanes: Mutex<BTreeMap<String, Vec<Arc<Lane>>>>,
    pub(crate) ways: Arc<Ways>,
    by_viewer_max: usize,
}

impl Pool {
    /// An empty pool, in which the viewers of one address have at most `by_viewer_max` slots of a
    /// lane beside those for long polls.
    pub(crate) fn new(ways: Ways, by_viewer_max: usize) -> Pool {
        Pool { lanes: Mutex::default(), ways: Arc::new(ways), by_viewer_max }
    }

    /// The lane to `origin`, with or without TLS, for this purpose.
    pub(crate) fn lane(&self, origin: &Origin, tls: bool, purpose: Purpose) -> Arc<Lane> {
        let mut lanes = self.lanes.lock();
        let known = lanes.get(&origin.domain_name);
        let known = known.and_then(|lanes| lanes.iter().find(|lane| lane.is(origin, tls, purpose)));
        if let Some(lane) = known {
            return Arc::clone(lane);
        }
        let lane = Arc::new(self.lane_to(origin, tls, purpose));
        lanes.entry(origin.domain_name.clone()).or_default().push(Arc::clone(&lane));
        lane
    }

    fn lane_to(&self, origin: &Origin, tls: bool, purpose: Purpose) -> Lane {
        let by_viewer_max = match purpose {
            Purpose::Fetches | Purpose::Redirects => self.by_viewer_max,
            // `serve` has already counted those of each viewer.
            Purpose::WebSockets => usize::MAX,
        };
        let slots = slots(origin, purpose);
        // Only the operator can make sites share another limit than the default.
        let reserved = if origin.websockets_max().is_none() { slots / RESERVED_SHARE } else { 0 };
        let to = Destination::of(origin, tls, purpose);
        Lane {
            address: match to.has_address() {
                false => to.name.clone(),
                true => format!("{}:{}", to.name, to.port),
            },
            name: self.ways.names.of(&to.name),
            ways: Arc::clone(&self.ways),
            to,
            purpose,
            connections_max: slots,
            slots: Slots::new(slots, reserved, by_viewer_max),
            streams: Slots::new(slots, reserved, usize::MAX),
            history: Arc::new(History::new()),
            idle: Mutex::default(),
            shared: SharedLinks::default(),
        }
    }

    pub(crate) fn retire_connections(&self, domain_name: &str) {
        let lanes = self.lanes.lock();
        lanes.get(domain_name).into_iter().flatten().for_each(|it| it.name.retire_connections());
    }

    pub(crate) fn close_retired(&self, domain_name: &str) {
        for lane in self.lanes.lock().get(domain_name).into_iter().flatten() {
            lane.close_idle(Instant::now());
        }
    }

    pub(crate) fn fallbacks(&self) -> Vec<Fallback> {
        let of = |lane: &Arc<Lane>| {
            let through = lane.history.known().fallback()?.clone();
            Some(Fallback { endpoint: lane.to.endpoint(), through })
        };
        self.lanes.lock().values().flatten().filter_map(of).collect()
    }

    /// Regularly closes connections that were idle for too long, renews names, and rechecks lanes
    /// that have a fallback. Never returns.
    pub(crate) async fn sweep(self: Arc<Self>) {
        let mut ticks = time::interval(SWEEP);
        let mut rechecks = JoinSet::new();
        loop {
            let now = ticks.tick().await;
            while rechecks.try_join_next().is_some() {}
            self.lanes.lock().retain(|_, lanes| {
                lanes.retain(|lane| lane.is_needed_at(now));
                for lane in
                    lanes.iter().filter(|it| it.history.known().take_recheck(it.history.now()))
                {
                    rechecks.spawn(fallback::recheck(lane.clone()));
                }
                if let Some(lookup) = lanes.first().and_then(|lane| lane.name.renewal()) {
                    rechecks.spawn(lookup);
                }
                !lanes.is_empty()
            });
        }
    }
}

fn slots(origin: &Origin, purpose: Purpose) -> usize {
    let max = match purpose {
        Purpose::Fetches | Purpose::Redirects => origin.connections_max,
        Purpose::WebSockets => origin.websockets_max().unwrap_or(u32::MAX),
    };
    let slots = usize::try_from(max).unwrap_or(Semaphore::MAX_PERMITS);
    slots.min(Semaphore::MAX_PERMITS)
}

/// The connections to one origin.
pub(crate) struct Lane {
    /// Name and port, for messages.
    pub(crate) address: String,
    pub(crate) to: Destination,
    pub(crate) name: Arc<Name>,
    pub(crate) ways: Arc<Ways>,
    /// Those with HTTP/2.
    pub(crate) shared: SharedLinks,
    history: Arc<History>,
    purpose: Purpose,
    pub(crate) connections_max: usize,
    slots: Slots,
    /// Those of open event streams, which must not keep fetches waiting.
    streams: Slots,
    idle: Mutex<Vec<Idle>>,
}

impl Lane {
    /// Whether this is the lane to `origin`. Compares without allocating, as every fetch asks.
    fn is(&self, origin: &Origin, tls: bool, purpose: Purpose) -> bool {
        self.purpose == purpose
            && self.to.tls == tls
            && self.to.port == Destination::port(origin, tls)
            && self.to.via == origin.via
            && self.to.version == Destination::version(origin, purpose)
            && self.connections_max == slots(origin, purpose)
            && (!tls || self.to.roots == origin.roots)
    }

    fn is_needed_at(self: &Arc<Self>, now: Instant) -> bool {
        // First, since a request returns its connection before it drops the lane.
        let is_in_use = Arc::strong_count(self) > 1;
        self.slots.sweep();
        self.streams.sweep();
        let has_connections = self.close_idle(now);
        let has_history = self.history.known().is_needed(self.history.now());
        // This cannot race: lanes are only handed out under the lock that the caller holds.
        is_in_use || has_connections || has_history
    }

    /// Closes the idle connections that get no more requests, and returns whether there are others.
    fn close_idle(&self, now: Instant) -> bool {
        let mut idle = self.idle.lock();
        idle.retain(|kept| kept.is_usable_at(self, now));
        self.shared.close_idle(self, now) || !idle.is_empty()
    }

    /// Waits for the right to hold a connection.
    pub(crate) async fn slot(
        self: &Arc<Self>,
        user: User,
        wait: Duration,
    ) -> Result<Slot, OriginError> {
        let permit = match self.slots.try_take(&user) {
            Some(permit) => permit,
            // Boxed, so that its timers do not enlarge the future of every request.
            None => Box::pin(self.slots.take(&user, wait)).await?,
        };
        Ok(Slot { lane: Arc::clone(self), user, is_stream: false, permit })
    }

    /// An idle connection for requests to `host` that seems to be alive.
    pub(crate) fn reuse(&self, host: &Host, affinity: Affinity) -> Option<Box<Link>> {
        loop {
            let kept = self.take_idle(host, affinity)?;
            if kept.is_usable_at(self, Instant::now()) {
                return Some(kept.link);
            }
        }
    }

    fn take_idle(&self, host: &Host, affinity: Affinity) -> Option<Idle> {
        let mut idle = self.idle.lock();
        let of = |owner| idle.iter().rposition(|kept| kept.link.is_for(host, owner));
        let at = affinity.pinned().and_then(of).or_else(|| of(Owner::Shared));
        if at.is_none() && idle.len() > self.slots.free() {
            // The new connection takes the place of one for another host or viewer.
            idle.remove(0);
        }
        at.map(|at| idle.remove(at))
    }
}

/// The right to hold one connection.
pub(crate) struct Slot {
    lane: Arc<Lane>,
    user: User,
    is_stream: bool,
    permit: Permit,
}

impl Slot {
    /// The slot for the body of a response: one for event streams if it is one. If those are taken,
    /// it may keep this one while more than half of its kind are free for pages.
    pub(crate) fn for_body(mut self, is_stream: bool) -> Result<Slot, OriginError> {
        if !is_stream {
            return Ok(self);
        }
        match self.lane.streams.try_take(&self.user) {
            Some(permit) => (self.permit, self.is_stream) = (permit, true),
            None if self.lane.slots.free() > self.lane.connections_max / 2 => {}
            None => return Err(OriginError::Overloaded),
        }
        Ok(self)
    }

    /// Uses `link` with this right, and keeps it afterwards for as long as `keep`.
    pub(crate) fn lease(self, link: Box<Link>, keep: Duration) -> Lease {
        Lease { link, keep, slot: self }
    }
}

/// An open connection with HTTP/1.1. Dropping it closes the connection.
pub(crate) struct Link {
    /// The host whose requests it is for; with TLS, other hosts may need another certificate.
    pub(crate) host: Option<Host>,
    pub(crate) owner: Owner,
    pub(crate) validity: dial::Validity,
    pub(crate) connection: Connection,
    pub(crate) deadline: Deadline,
}

impl Link {
    fn is_for(&self, host: &Host, owner: Owner) -> bool {
        self.owner == owner && self.host.as_ref().is_none_or(|own| own == host)
    }
}

/// A connection in use. If it is dropped before its response was read completely, it is closed.
pub(crate) struct Lease {
    pub(crate) link: Box<Link>,
    keep: Duration,
    slot: Slot,
}

impl Lease {
    /// The origin's name and port.
    pub(crate) fn address(&self) -> &str {
        &self.slot.lane.address
    }

    /// Returns the connection to the pool after its response was read completely, unless the origin
    /// answered before it had received the whole request, or sent more than the response.
    pub(crate) fn give_back(self) {
        let Lease { link, keep, slot } = self;
        // A stream's connection may be one more than the lane keeps.
        let has_room = !slot.is_stream || slot.lane.idle.lock().len() < slot.lane.slots.free();
        let is_wanted = !keep.is_zero() && link.owner != Owner::Nobody && has_room;
        if is_wanted && link.connection.is_between_messages() {
            let kept = Idle { link, until: Instant::now() + keep };
            slot.lane.idle.lock().push(kept);
        }
    }
}

struct Idle {
    link: Box<Link>,
    until: Instant,
}

impl Idle {
    fn is_usable_at(&self, lane: &Lane, now: Instant) -> bool {
        now < self.until
            && self.link.validity.holds(lane, self.link.owner)
            && self.link.connection.is_quiet()
    }
}

//! Registers a response while it is sent, and tells when a purge or an expired proof stops it.

use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use futures_util::task::AtomicWaker;
use model::position::Watermark;
use model::{Attributes, Moment, Tags};
use parking_lot::{Mutex, MutexGuard};
use ports::entry::proof::Proof;

use crate::cache::gate::ServePermit;
use crate::world::World;
use crate::world::flights::{Flight, stops};

/// Tells the sender to stop a response.
#[derive(Default)]
pub(crate) struct Recall(pub(crate) Watched);

#[derive(Default)]
pub(crate) enum Watched {
    /// There is nothing that a purge could stop.
    #[default]
    Nothing,
    /// It is small, and only registered when it has to wait.
    Later(Box<Departure>),
    /// It is registered.
    Now(Watch),
    /// It is assembled from others.
    Parts(Parts),
}

/// The recalls of a page's template and fragments. Each of them stops the whole page.
#[derive(Clone, Default)]
pub struct Parts(Arc<Mutex<Vec<Recall>>>);

impl Parts {
    pub(crate) fn add(&self, recall: Recall) {
        self.lock().push(recall);
    }

    /// Ready once one of them is.
    pub fn poll(&self, context: &mut Context<'_>) -> Poll<()> {
        let is_stopped = self.lock().iter_mut().any(|part| part.poll(context).is_ready());
        if is_stopped { Poll::Ready(()) } else { Poll::Pending }
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Recall>> {
        self.0.lock()
    }
}

impl Recall {
    /// Whether the response was stopped by a purge.
    pub(super) fn is_cut(&self) -> bool {
        match &self.0 {
            Watched::Nothing | Watched::Later(_) => false,
            Watched::Now(watch) => watch.is_cut(),
            Watched::Parts(parts) => parts.lock().iter().any(Recall::is_cut),
        }
    }

    /// Ready once no more of the response may be sent; a purge wakes `context`.
    pub(super) fn poll(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.0 = match mem::take(&mut self.0) {
            Watched::Later(departure) => Watched::Now(departure.board()),
            watched @ (Watched::Nothing | Watched::Now(_) | Watched::Parts(_)) => watched,
        };
        if let Watched::Parts(parts) = &self.0 {
            return parts.poll(context);
        }
        let Watched::Now(watch) = &mut self.0 else { return Poll::Pending };
        watch.boarded.flight.waker.register(context.waker());
        watch.objection().map_or(Poll::Pending, |_| Poll::Ready(()))
    }
}

/// A response that is about to be sent.
pub(crate) struct Departure {
    pub(crate) world: Arc<World>,
    pub(crate) attributes: Arc<Attributes>,
    pub(crate) others: Box<[Arc<Attributes>]>,
    pub(crate) tags: Tags,
    pub(crate) permit: ServePermit,
}

impl Departure {
    /// Registers the response.
    pub(crate) fn board(self) -> Watch {
        let Departure { world, attributes, others, tags, permit } = self;
        let flight = Arc::new(Flight {
            attributes,
            others,
            tags,
            checked: Watermark::at(permit.judged_at()),
            is_cut: AtomicBool::new(false),
            waker: AtomicWaker::new(),
        });
        let id = world.flights.board(&flight);
        // A purge may have been applied after the gate's check, but before this flight was
        // registered.
        flight.cut_if_old(&world.ledger.state());
        let time = Mutex::new((permit.runs_from(), permit.vouched_until()));
        Watch { boarded: Arc::new(Boarded { world, id, flight, time }) }
    }
}

/// The registration of a response, for as long as it is sent.
pub(crate) struct Boarded {
    pub(crate) world: Arc<World>,
    id: u64,
    pub(crate) flight: Arc<Flight>,
    /// The time from which a node without a lease counts, and the end of the lease.
    time: Mutex<(Proof, Moment)>,
}

impl Drop for Boarded {
    fn drop(&mut self) {
        self.world.flights.leave(self.id);
    }
}

/// Checks whether a response may continue.
#[derive(Clone)]
pub(crate) struct Watch {
    pub(crate) boarded: Arc<Boarded>,
}

/// Whether the rest of a response is still proven.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Time {
    /// It is.
    Enough,
    /// Not for much longer.
    Short,
    /// It is not any more.
    Over,
}

/// Why a response is broken off if it is no longer proven.
pub(crate) const UNHEARD: &str = "purges may cover it that this node has not heard of";

impl Watch {
    pub(crate) fn objection(&mut self) -> Option<&'static str> {
        if self.is_cut() {
            return Some("a purge covers it");
        }
        (self.time() == Time::Over).then_some(UNHEARD)
    }

    pub(crate) fn is_cut(&self) -> bool {
        self.boarded.flight.is_cut.load(Ordering::Acquire)
    }

    pub(crate) fn time(&self) -> Time {
        let Boarded { world, flight, time, .. } = &*self.boarded;
        let mut time = time.lock();
        let (runs_from, vouched_until) = &mut *time;
        if world.host.now() <= *vouched_until {
            return Time::Enough;
        }
        let known = world.ledger.knowledge();
        let now = world.host.now();
        if let Some(until) = known.valid_until.filter(|until| now <= *until) {
            *vouched_until = until;
            return Time::Enough;
        }
        let purging = stops(&known.state, &flight.attributes);
        let is_strict = purging.is_some_and(|purging| !purging.when_fenced.serves_unproven());
        let (age, longest) = (runs_from.age_at(now), known.state.times().recheck());
        match is_strict {
            true if age > longest => Time::Over,
            true if age > longest / 2 => Time::Short,
            true | false => Time::Enough,
        }
    }

    pub(crate) fn revalidate(&self, time: (Proof, Moment)) {
        *self.boarded.time.lock() = time;
    }
}

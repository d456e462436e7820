//! Flights: the responses that one node is sending, so that purges can stop them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use control::{PurgeStatus, State};
use futures_util::task::AtomicWaker;
use model::position::Watermark;
use model::{Attributes, Purging, Tags};
use parking_lot::{Mutex, MutexGuard};

const SHARDS: usize = 16;

/// The responses being sent by one node; as many as its viewers have connections and streams.
#[derive(Default)]
pub struct Flights {
    shards: [Mutex<BTreeMap<u64, Arc<Flight>>>; SHARDS],
    next: AtomicU64,
}

/// A response that is being sent.
pub(crate) struct Flight {
    /// The URL under which it is stored.
    pub(crate) attributes: Arc<Attributes>,
    /// The other URLs that its request has had.
    pub(crate) others: Box<[Arc<Attributes>]>,
    /// The tags that the origin gave it.
    pub(crate) tags: Tags,
    /// The log position up to which purges have been checked for it.
    pub(crate) checked: Watermark,
    /// Whether no more of it may be sent.
    pub(crate) is_cut: AtomicBool,
    /// Wakes the task that sends it.
    pub(crate) waker: AtomicWaker,
}

impl Flights {
    fn shard(&self, id: u64) -> MutexGuard<'_, BTreeMap<u64, Arc<Flight>>> {
        let shard = &self.shards[id as usize % SHARDS];
        shard.lock()
    }

    /// Registers a response, and returns its number.
    pub(crate) fn board(&self, flight: &Arc<Flight>) -> u64 {
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        self.shard(id).insert(id, flight.clone());
        id
    }

    /// Removes a response.
    pub(crate) fn leave(&self, id: u64) {
        self.shard(id).remove(&id);
    }

    /// Stops the responses that a purge in `state` covers, and returns their number.
    pub(crate) fn cut_old(&self, state: &State) -> u64 {
        let cut = |flights: &BTreeMap<u64, Arc<Flight>>| {
            flights.values().filter(|flight| flight.cut_if_old(state)).count() as u64
        };
        (0..SHARDS as u64).map(|shard| cut(&self.shard(shard))).sum()
    }

    /// The number of responses being sent.
    pub fn running(&self) -> usize {
        (0..SHARDS as u64).map(|id| self.shard(id).len()).sum()
    }
}

impl Flight {
    /// Stops the response if a purge in `state` covers it. Returns whether this call stopped it.
    pub(crate) fn cut_if_old(&self, state: &State) -> bool {
        let (applied, reached) = (state.applied(), self.checked.reached());
        if reached >= applied || self.is_cut.load(Ordering::Acquire) {
            return false;
        }
        let status = state.purge_status(&self.attributes, &self.tags, reached);
        let of = |url: &Arc<Attributes>| state.purge_status(url, &Tags::NONE, reached);
        let status = self.others.iter().map(of).fold(status, PurgeStatus::max);
        let is_old = status == PurgeStatus::Hard && stops(state, &self.attributes).is_some();
        match status {
            PurgeStatus::None => self.checked.raise(applied),
            PurgeStatus::Soft | PurgeStatus::Hard => {}
        }
        if is_old {
            self.is_cut.store(true, Ordering::Release);
            self.waker.wake();
        }
        is_old
    }
}

/// The purge settings of the distribution, if they stop responses that are being sent.
pub(crate) fn stops(state: &State, attributes: &Attributes) -> Option<Purging> {
    let distribution = state.distribution(&attributes.distribution);
    let purging = distribution.map_or_else(Purging::default, |known| known.purging.clone());
    purging.stop_in_flight.then_some(purging)
}

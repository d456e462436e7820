//! Counts the requests in progress at an origin, in all and for each viewer address.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use model::Party;
use model::limits::VIEWER_TURN;
use ports::OriginError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time;

use super::lock;

/// A limited number of slots, of which one address gets at most half.
pub(super) struct Slots {
    all: Arc<Semaphore>,
    /// The number of slots that each party may use.
    share: usize,
    parties: Mutex<BTreeMap<Party, Arc<Semaphore>>>,
}

/// One of them, until this is dropped.
pub(super) struct Permit {
    _slot: OwnedSemaphorePermit,
    _share: Option<OwnedSemaphorePermit>,
}

impl Slots {
    /// `max` slots, and at most `by_viewer_max` for each address.
    pub(super) fn new(max: usize, by_viewer_max: usize) -> Slots {
        let share = by_viewer_max.min(max / 2).max(1);
        Slots { all: Arc::new(Semaphore::new(max)), share, parties: Mutex::default() }
    }

    /// Waits for a slot: first behind other requests of the same address, then behind all others.
    pub(super) async fn take(&self, party: Party, wait: Duration) -> Result<Permit, OriginError> {
        let share = match self.share_of(party) {
            None => None,
            Some(share) => {
                let turn = time::timeout(wait.min(VIEWER_TURN), share.acquire_owned()).await;
                let turn = turn.map_err(|_| OriginError::Crowded)?;
                Some(turn.expect("the semaphore is never closed"))
            }
        };
        let slot = time::timeout(wait, Arc::clone(&self.all).acquire_owned())
            .await
            .map_err(|_| OriginError::Overloaded)?
            .expect("the semaphore is never closed");
        Ok(Permit { _slot: slot, _share: share })
    }

    /// A slot, if one is free for `party` now.
    pub(super) fn try_take(&self, party: Party) -> Option<Permit> {
        let share = self.share_of(party).map(Semaphore::try_acquire_owned).transpose().ok()?;
        Some(Permit { _slot: Arc::clone(&self.all).try_acquire_owned().ok()?, _share: share })
    }

    /// The number of free slots.
    pub(super) fn free(&self) -> usize {
        self.all.available_permits()
    }

    /// Forgets the addresses that have no slot and wait for none.
    pub(super) fn sweep(&self) {
        lock(&self.parties).retain(|_, share| Arc::strong_count(share) > 1);
    }

    fn share_of(&self, party: Party) -> Option<Arc<Semaphore>> {
        (party != Party::NOBODY).then(|| {
            let mut parties = lock(&self.parties);
            let share = parties.entry(party).or_insert_with(|| Semaphore::new(self.share).into());
            Arc::clone(share)
        })
    }
}

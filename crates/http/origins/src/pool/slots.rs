//! Counts the requests in progress at an origin, in all and for each viewer address.
//!
//! Sites that name one server share its slots. When those are taken, each site has a reserve that
//! no other can use up.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::limits::VIEWER_TURN;
use model::{DistributionName, Party};
use parking_lot::Mutex;
use ports::OriginError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time;

/// For whom a slot is taken.
pub(crate) struct User {
    pub(crate) party: Party,
    pub(crate) site: Option<DistributionName>,
}

/// A limited number of slots, of which one address gets at most half.
pub(super) struct Slots {
    all: Arc<Semaphore>,
    /// The number of further slots of each site.
    reserved: usize,
    reserves: Mutex<BTreeMap<Option<DistributionName>, Arc<Semaphore>>>,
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
    /// `max` slots, of which each site has `reserved` for itself, and at most `by_viewer_max` for
    /// each address.
    pub(super) fn new(max: usize, reserved: usize, by_viewer_max: usize) -> Slots {
        let share = by_viewer_max.min(max / 2).max(1);
        Slots {
            all: Arc::new(Semaphore::new(max - reserved)),
            reserved,
            reserves: Mutex::default(),
            share,
            parties: Mutex::default(),
        }
    }

    /// Waits for a slot: first behind other requests of the same address, then behind all others.
    pub(super) async fn take(&self, user: &User, wait: Duration) -> Result<Permit, OriginError> {
        let share = match self.share_of(user.party) {
            None => None,
            Some(share) => {
                let turn = time::timeout(wait.min(VIEWER_TURN), share.acquire_owned()).await;
                let turn = turn.map_err(|_| OriginError::Crowded)?;
                Some(turn.expect("the semaphore is never closed"))
            }
        };
        let either = async {
            tokio::select! {
                slot = Arc::clone(&self.all).acquire_owned() => slot,
                slot = self.reserve_of(user).acquire_owned() => slot,
            }
        };
        let slot = time::timeout(wait, either)
            .await
            .map_err(|_| OriginError::Overloaded)?
            .expect("the semaphore is never closed");
        Ok(Permit { _slot: slot, _share: share })
    }

    /// A slot, if one is free for `user` now.
    pub(super) fn try_take(&self, user: &User) -> Option<Permit> {
        let share = self.share_of(user.party).map(Semaphore::try_acquire_owned).transpose().ok()?;
        let slot = Arc::clone(&self.all).try_acquire_owned();
        let slot = slot.or_else(|_| self.reserve_of(user).try_acquire_owned()).ok()?;
        Some(Permit { _slot: slot, _share: share })
    }

    /// The number of free slots, for a site that has none.
    pub(super) fn free(&self) -> usize {
        self.all.available_permits() + self.reserved
    }

    /// Forgets the addresses and sites that have no slot and wait for none.
    pub(super) fn sweep(&self) {
        self.parties.lock().retain(|_, share| Arc::strong_count(share) > 1);
        self.reserves.lock().retain(|_, reserve| Arc::strong_count(reserve) > 1);
    }

    fn reserve_of(&self, user: &User) -> Arc<Semaphore> {
        let mut reserves = self.reserves.lock();
        let reserve = reserves.entry(user.site.clone());
        Arc::clone(reserve.or_insert_with(|| Semaphore::new(self.reserved).into()))
    }

    fn share_of(&self, party: Party) -> Option<Arc<Semaphore>> {
        (party != Party::NOBODY).then(|| {
            let mut parties = self.parties.lock();
            let share = parties.entry(party).or_insert_with(|| Semaphore::new(self.share).into());
            Arc::clone(share)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn site_at_the_limit_leaves_others_their_reserve() {
        let slots = Slots::new(16, 2, usize::MAX);
        let user = |site: &str| User { party: Party::NOBODY, site: site.parse().ok() };
        let take_all = |site| Vec::from_iter(std::iter::from_fn(|| slots.try_take(&user(site))));
        let busy = take_all("busy");
        let mut quiet = take_all("quiet");
        assert_eq!((busy.len(), quiet.len()), (16, 2));
        quiet.pop();
        slots.sweep();
        assert!(take_all("busy").is_empty());
        assert!(slots.take(&user("quiet"), Duration::from_secs(60)).await.is_ok());
    }
}

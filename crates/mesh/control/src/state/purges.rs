//! Invalidations in the replicated state: operators' purges, viewers' changes, and how both affect
//! a copy. The limits of all distributions together are a last resort: the leader keeps purges
//! below theirs (`admission`).

use std::cmp::Reverse;
use std::collections::BTreeMap;

use model::limits::{CHANGES_TOTAL_MAX, EPOCHS_TOTAL_MAX, INVALIDATIONS_LISTED_MAX, SCOPES_MAX};
use model::{Attributes, DistributionName, Invalidation, LogPosition, Scope, Tags};

use crate::changes::{Changed, Changes, Room};
use crate::command::{CommandId, Record, Refusal};
use crate::epochs::{Epochs, Names, PurgeStatus};
use crate::quota::{Flush, FlushReason};
use crate::state::State;

impl State {
    /// How the known invalidations affect a copy fetched as of the position `as_of`. A copy of an
    /// earlier mesh epoch always counts as purged, since purges of that epoch may be lost (R17).
    pub fn purge_status(
        &self,
        attributes: &Attributes,
        tags: &Tags,
        as_of: LogPosition,
    ) -> PurgeStatus {
        if as_of.epoch() < self.applied.epoch() {
            return PurgeStatus::Hard;
        }
        let distribution = &attributes.distribution;
        let epochs = self.epochs.get(distribution).filter(|epochs| as_of < epochs.newest());
        let changes = self.changes.get(distribution).filter(|changes| as_of < changes.newest());
        if epochs.is_none() && changes.is_none() {
            return PurgeStatus::None;
        }
        let names = Names::of(&self.secret, attributes, tags);
        if changes.is_some_and(|changes| as_of < changes.last_change_of(&names)) {
            return PurgeStatus::Hard;
        }
        epochs.map_or(PurgeStatus::None, |epochs| epochs.purge_status(&names, as_of))
    }

    /// The last known position at which something that covers a copy was removed by a hard purge or
    /// a viewer's change.
    pub fn last_hard_purge(&self, attributes: &Attributes, tags: &Tags) -> LogPosition {
        let everything = LogPosition::new(self.applied.epoch(), 0);
        let names = Names::of(&self.secret, attributes, tags);
        let epochs = self.epochs.get(&attributes.distribution);
        let purged = epochs.map(|epochs| epochs.last_hard_purge(&names));
        let changes = self.changes.get(&attributes.distribution);
        let changed = changes.map(|changes| changes.last_change_of(&names));
        everything.max(purged.unwrap_or_default()).max(changed.unwrap_or_default())
    }

    /// The memory for viewers' changes in a distribution, which so many `edges` share.
    pub fn room_for_changes(&self, distribution: &DistributionName, edges: usize) -> Room {
        match self.changes.get(distribution) {
            Some(changes) => changes.room(self.generation_max(), edges),
            None => Changes::default().room(self.generation_max(), edges),
        }
    }

    /// Whether a change of the URL with this mark needs no new record.
    pub fn holds_change(&self, distribution: &DistributionName, url: u64) -> bool {
        self.changes.get(distribution).is_some_and(|changes| changes.holds(url))
    }

    /// Whether the viewers' change at `position` is the last invalidation of the distribution, and
    /// the only one at that position.
    pub fn is_only_change(&self, distribution: &DistributionName, position: LogPosition) -> bool {
        let purged = self.epochs.get(distribution).map(Epochs::newest);
        purged.unwrap_or_default() < position
            && self.changes.get(distribution).is_some_and(|changes| changes.is_only(position))
    }

    /// The last invalidations, newest first.
    pub fn invalidations(&self) -> impl Iterator<Item = &Record> {
        self.invalidations.iter().rev()
    }

    /// Entries of all invalidation maps together.
    pub fn epochs_total(&self) -> usize {
        self.epochs_total + self.changes_total
    }

    /// Takes the flushes that the last entry caused.
    pub fn take_flushes(&mut self) -> Vec<Flush> {
        std::mem::take(&mut self.flushes)
    }

    fn note_flush(&mut self, position: LogPosition, name: &DistributionName, reason: FlushReason) {
        self.flushes.push(Flush { distribution: name.clone(), position, reason });
    }

    /// Records what viewers changed, unless the distribution was deleted meanwhile.
    pub(super) fn note_change(&mut self, at: LogPosition, changed: &Changed) {
        if self.distributions.get(&changed.distribution).is_none() {
            return;
        }
        let max = self.generation_max();
        self.change_changes(&changed.distribution, |changes| changes.note(changed, at, max));
        while self.changes_total > CHANGES_TOTAL_MAX {
            let largest = self.changes.iter().max_by_key(|(_, changes)| changes.len());
            let Some(name) = largest.map(|(name, _)| name.clone()) else { return };
            self.change_changes(&name, |changes| changes.turn(at));
            self.note_flush(at, &name, FlushReason::MeshLimit);
        }
    }

    /// Marks in one generation of a distribution's changes: the total limit holds two generations
    /// of each distribution, and of one more.
    fn generation_max(&self) -> usize {
        CHANGES_TOTAL_MAX / 2 / (1 + self.changes.len())
    }

    fn change_changes(&mut self, name: &DistributionName, change: impl FnOnce(&mut Changes)) {
        let changes = self.changes.entry(name.clone()).or_default();
        let before = changes.len();
        change(changes);
        self.changes_total = self.changes_total - before + changes.len();
    }

    pub(super) fn invalidate(
        &mut self,
        at: LogPosition,
        id: CommandId,
        purge: &Invalidation,
    ) -> Result<(), Refusal> {
        let Invalidation { distribution, scopes, effect } = purge;
        let Some(known) = self.distributions.get(distribution).cloned() else {
            return Err(Refusal::NoSuchDistribution(distribution.clone()));
        };
        let first = scopes.first().filter(|_| scopes.len() <= SCOPES_MAX);
        let Some(first) = first.cloned() else {
            return Err(Refusal::Scopes { given: scopes.len() as u64, max: SCOPES_MAX as u64 });
        };
        self.modes.has_path_purges |=
            scopes.iter().any(|scope| matches!(scope, Scope::Path { .. }));
        let (secret, mut is_flushed) = (self.secret, false);
        self.change_epochs(distribution, |epochs| {
            let floor = epochs.floor(*effect);
            for scope in scopes {
                let widened = known.aliases_share_cache.then(|| scope.on_all_hosts());
                let scope = widened.as_ref().unwrap_or(scope);
                match known.merge_slashes {
                    true => epochs.purge(&secret, &scope.with_slashes_merged(), *effect, at),
                    false => epochs.purge(&secret, scope, *effect, at),
                }
            }
            is_flushed = epochs.floor(*effect) != floor;
        });
        match (scopes.contains(&Scope::All), id.is_of_change()) {
            // No change by a viewer is logged like this: only the leader's flush.
            (true, true) => self.note_flush(at, distribution, FlushReason::Quota),
            (false, _) if is_flushed => {
                self.note_flush(at, distribution, FlushReason::DistributionLimit);
            }
            (_, _) => {}
        }
        self.bound_epochs(at);
        self.stale_if_error.purge(at, distribution);
        if id.is_of_change() {
            // The list is for operators' purges, and decides nothing.
            return Ok(());
        }
        let (distribution, effect) = (distribution.clone(), *effect);
        let scopes = scopes.len() as u32;
        self.invalidations.push_back(Record {
            id,
            position: at,
            distribution,
            effect,
            scopes,
            first,
        });
        if self.invalidations.len() > INVALIDATIONS_LISTED_MAX {
            self.invalidations.remove(self.oldest_to_unlist());
        }
        Ok(())
    }

    /// Once sites own resources, the distribution with the most listed purges loses its oldest.
    fn oldest_to_unlist(&self) -> usize {
        if !self.modes.has_owners {
            return 0;
        }
        let mut listed = BTreeMap::new();
        for (index, record) in self.invalidations.iter().enumerate() {
            listed.entry(&record.distribution).or_insert((0_usize, Reverse(index))).0 += 1;
        }
        listed.into_values().max().map_or(0, |(_, Reverse(oldest))| oldest)
    }

    /// The invalidation map outlives the distribution: one that is created later under the same
    /// name must not serve its copies.
    pub(super) fn purge_deleted(&mut self, at: LogPosition, name: &DistributionName) {
        self.change_epochs(name, |epochs| epochs.raise_floor(at));
        self.invalidation_batches.remove(name);
        let forgotten = self.changes.remove(name);
        self.changes_total -= forgotten.map_or(0, |changes| changes.len());
    }

    pub(super) fn change_epochs(
        &mut self,
        name: &DistributionName,
        change: impl FnOnce(&mut Epochs),
    ) {
        let epochs = self.epochs.entry(name.clone()).or_default();
        let before = epochs.len();
        change(epochs);
        self.epochs_total = self.epochs_total - before + epochs.len();
    }

    /// Raises the floor of the distribution with the most entries until the total is within its
    /// limit.
    fn bound_epochs(&mut self, at: LogPosition) {
        while self.epochs_total > EPOCHS_TOTAL_MAX {
            let largest = self.epochs.iter().max_by_key(|(_, epochs)| epochs.len());
            let Some(name) = largest.map(|(name, _)| name.clone()) else { return };
            self.change_epochs(&name, |epochs| epochs.raise_floor(at));
            self.note_flush(at, &name, FlushReason::MeshLimit);
        }
    }
}

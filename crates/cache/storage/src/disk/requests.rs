//! What a disk hears of requests, and whether it takes their entries.

use model::CacheKey;
use ports::{Demand, Entry};

use super::format::print;
use super::{Disk, Occasion};
use crate::Weigh;

impl Disk {
    /// Notes the requests for `entry`, and returns whether it is worth writing.
    pub(crate) fn admits(
        &self,
        key: &CacheKey,
        entry: &Entry,
        demand: Demand,
        occasion: Occasion,
    ) -> bool {
        let volume = self.shared.volume.load();
        let Some(volume) = volume.as_ref().filter(|it| it.accepts(demand.ownership)) else {
            return false;
        };
        let is_needed = match entry {
            Entry::Derived(derived) => return derived.is_persistent,
            // They are tiny, and others are found only through them.
            Entry::Varies(_) | Entry::Manifest(_) => true,
            Entry::Object(_) | Entry::Slice(_) => entry.is_versioned() || self.has(key),
        };
        if is_needed {
            return true;
        }
        let is_popular = demand.requests > 0 && {
            let mut admission = self.shared.admission.lock();
            admission.age(self.bytes(), || volume.places.len());
            if matches!(occasion, Occasion::Hit) {
                admission.note_memory_hit(print(key));
            }
            admission.admits(print(key), entry.weight(), demand.requests)
        };
        is_popular
            || match entry.distribution().and_then(|name| volume.sites.load().get(name).cloned()) {
                Some(site) if site.is_below_minimum() => true,
                Some(site) if site.is_at_maximum() => false,
                Some(_) | None => volume.has_room(demand.ownership),
            }
    }

    /// Notes a request for an entry that it has. If it `was_read` for that, the use is counted.
    pub(crate) fn note_hit(&self, key: &CacheKey, was_read: bool) {
        let Some(volume) = &*self.shared.volume.load() else { return };
        let Some(place) = volume.places.get(print(key)) else { return };
        if !was_read {
            volume.places.note_use(print(key), place);
        }
        // Later uses need no lock: only a first return counts.
        if place.uses() <= 1 {
            let mut admission = self.shared.admission.lock();
            match was_read {
                true => admission.note_return(print(key)),
                false => admission.note_memory_hit(print(key)),
            }
        }
    }
}

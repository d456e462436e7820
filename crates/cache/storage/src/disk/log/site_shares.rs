//! Eviction on a disk where sites have a minimum or a maximum share.
//!
//! Records that a minimum covers are copied before their segment is overwritten. A segment that has
//! little else is skipped instead. A site at its maximum forgets its own oldest records, and what
//! it writes overwrites no records of others while there is room for them.
//!
//! Rows do not name a site, so the start of each record is read once to find out whose it is.

use std::collections::HashMap;
use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use model::DistributionName;

use crate::disk::Records;
use crate::disk::device::Device;
use crate::disk::format::print;
use crate::disk::log::Log;
use crate::disk::places::Place;
use crate::disk::record::Record;
use crate::disk::shares::{self, Shares, Site};
use crate::disk::volume::Segment;

/// Percent of a disk up to which others lose nothing to a site at its maximum. It is less than
/// what may be copied of a segment, so there is a segment that need not be skipped.
const SPARED_PERCENT_MAX: u64 = 70;

/// Finds the distribution of a record without its body.
pub(crate) type SiteOf = Box<dyn Fn(&Record) -> Option<DistributionName> + Send>;

impl<D: Device> Log<D> {
    /// Gives these sites their shares, and all others none.
    pub(crate) fn set_shares(&mut self, shares: &Shares, site_of: SiteOf) -> io::Result<()> {
        self.flush()?;
        let before = self.volume.sites.load_full();
        if shares.keys().any(|name| !before.contains_key(name)) {
            self.unassigned = self.complete.values().copied().chain([self.segment.place]).collect();
        }
        let sites = Arc::new(shares::sites(shares, self.volume.layout.capacity(), &before));
        self.volume.sites.store(sites.clone());
        self.site_of = site_of;
        sites.values().try_for_each(|site| self.make_room_for(site, 0))
    }

    /// The site of this name, if it has a share.
    pub(crate) fn site(&self, name: &DistributionName) -> Option<Arc<Site>> {
        self.volume.sites.load().get(name).cloned()
    }

    /// Counts the records of one more segment towards their sites. Returns whether there was one.
    pub(crate) fn assign_next(&mut self) -> io::Result<bool> {
        let Some(place) = self.unassigned.first().copied() else { return Ok(false) };
        self.assign(place)?;
        if self.unassigned.is_empty() {
            let sites = self.volume.sites.load_full();
            sites.values().try_for_each(|site| self.make_room_for(site, 0))?;
        }
        Ok(true)
    }

    /// Forgets the oldest records of `site`, if `bytes` more would exceed its maximum. Those that
    /// were read lately get one more round.
    pub(super) fn make_room_for(&mut self, site: &Arc<Site>, bytes: u64) -> io::Result<()> {
        // What waits in the buffer is not counted yet, and may all be its own.
        if site.bytes() + bytes + self.buffered_bytes as u64 <= site.max() {
            return Ok(());
        }
        self.flush()?;
        if site.bytes() + bytes <= site.max() {
            return Ok(());
        }
        let (wanted, hand) = (site.trimmed().saturating_sub(bytes), site.hand.load(Relaxed));
        let all = self.complete.iter().map(|(&number, &place)| Segment { number, place });
        let all: Vec<Segment> = all.chain([self.segment]).collect();
        let (behind, ahead) = all.split_at(all.partition_point(|segment| segment.number < hand));
        let laps = [true, false]
            .into_iter()
            .flat_map(|spares| ahead.iter().chain(behind).map(move |segment| (*segment, spares)));
        for (segment, spares) in laps {
            site.hand.store(segment.number, Relaxed);
            if self.forget_of(site, segment, wanted, spares)?.is_break() {
                break;
            }
        }
        Ok(())
    }

    /// Whether `site` is at its maximum, and may only overwrite its own records.
    pub(super) fn must_pay(&self, site: &Site) -> bool {
        let spared_max = self.volume.layout.capacity() / 100 * SPARED_PERCENT_MAX;
        site.is_at_maximum()
            && self.volume.places.bytes().saturating_sub(site.bytes()) <= spared_max
    }

    /// Says for the records of a segment, in their order, whether they must stay: those that a
    /// minimum covers, and all that are not of the `paying` site.
    pub(super) fn protection(&self, paying: Option<&Arc<Site>>) -> impl FnMut(u64, Place) -> bool {
        let mut surplus = HashMap::new();
        move |print, place| {
            let site = self.volume.places.site(print);
            let is_covered = site.as_ref().is_some_and(|site| {
                let left = surplus.entry(Arc::as_ptr(site)).or_insert_with(|| site.surplus());
                let is_covered = *left == 0;
                *left = left.saturating_sub(place.bytes());
                is_covered
            });
            is_covered || paying.is_some_and(|paying| !is_of(site.as_ref(), paying))
        }
    }

    /// Forgets records of `site` in one segment, and breaks once it has at most `wanted` bytes.
    fn forget_of(
        &self,
        site: &Arc<Site>,
        segment: Segment,
        wanted: u64,
        spares_popular: bool,
    ) -> io::Result<ControlFlow<()>> {
        let (volume, places) = (&self.volume, &self.volume.places);
        let rows = match segment == self.segment {
            true => self.rows.clone(),
            false => volume.rows_at(segment.place)?,
        };
        for row in rows.iter().filter(|row| is_of(places.site(row.print).as_ref(), site)) {
            let Some(place) = volume.live_place(segment.place, row) else { continue };
            if spares_popular && place.uses() > 0 {
                places.forget_uses(row.print, place.uses());
                continue;
            }
            places.remove_at(row.print, place.at());
            if site.bytes() <= wanted {
                return Ok(ControlFlow::Break(()));
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Counts the records of the segment at `place` towards their sites, unless they are already.
    pub(super) fn assign(&mut self, place: u64) -> io::Result<()> {
        if !self.unassigned.remove(&place) {
            return Ok(());
        }
        let assigned = self.volume.visit_starts(place, Records::Live, |record| {
            if let Some(site) = (self.site_of)(&record).and_then(|name| self.site(&name)) {
                self.volume.places.assign(print(&record.key), &site);
            }
            ControlFlow::Continue(())
        });
        assigned.map(drop)
    }
}

fn is_of(found: Option<&Arc<Site>>, site: &Arc<Site>) -> bool {
    found.is_some_and(|found| Arc::ptr_eq(found, site))
}

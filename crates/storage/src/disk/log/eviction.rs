//! Eviction on a disk where sites have a minimum or a maximum share.
//!
//! Records that a minimum covers are copied before their segment is overwritten. A segment that has
//! little else is skipped instead. A site at its maximum forgets its own oldest records, and what
//! it writes overwrites no records of others while there is room for them.
//!
//! Rows do not name a site, so the start of each record is read once to find out whose it is.

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use model::DistributionName;

use crate::disk::device::Device;
use crate::disk::format::{Row, print};
use crate::disk::log::Log;
use crate::disk::record::Record;
use crate::disk::shares::{self, Shares, Site};
use crate::disk::volume::Segment;

/// Percent of a segment that may be copied for shares. With more, it is skipped.
const COPIED_PERCENT_MAX: u64 = 75;
/// Percent of a disk up to which others lose nothing to a site at its maximum. It is less than
/// [`COPIED_PERCENT_MAX`], so there is a segment that need not be skipped.
const SPARED_PERCENT_MAX: u64 = 70;

/// Finds the distribution of a record without its body.
pub(crate) type SiteOf = Box<dyn Fn(&Record) -> Option<DistributionName> + Send>;

/// Which segment is emptied next, and what must be kept of it.
#[derive(Default)]
pub(super) struct Plan {
    /// How many segments before it are left as they are.
    pub(super) skipped: u64,
    /// The first blocks of the records that are copied in any case.
    pub(super) protected: BTreeSet<u32>,
    /// Bytes that they take with their rows.
    pub(super) bytes: u64,
}

impl<D: Device> Log<D> {
    /// Gives these sites their shares, and all others none.
    pub(crate) fn set_shares(&mut self, shares: &Shares, site_of: SiteOf) -> io::Result<()> {
        self.flush()?;
        let before = self.volume.sites.load_full();
        if shares.keys().any(|name| !before.contains_key(name)) {
            self.unassigned = self.complete.values().copied().chain([self.segment.place]).collect();
        }
        let sites = Arc::new(shares::sites(shares, self.capacity(), &before));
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
        if site.bytes() + bytes + self.buffer.len() as u64 <= site.max() {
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

    /// Chooses the segment to empty while `next` is written, which begins with `bytes` of `writer`.
    pub(super) fn plan_after(
        &mut self,
        next: Segment,
        bytes: u64,
        writer: Option<&Arc<Site>>,
    ) -> io::Result<Plan> {
        if self.volume.sites.load().is_empty() {
            return Ok(Plan::default());
        }
        let layout = self.volume.layout;
        let copied_max = layout.segment_bytes * COPIED_PERCENT_MAX / 100;
        let room = (layout.record_bytes_max() - bytes).min(copied_max);
        let spared_max = self.capacity() / 100 * SPARED_PERCENT_MAX;
        let paying = writer.filter(|site| {
            site.is_at_maximum()
                && self.volume.places.bytes().saturating_sub(site.bytes()) <= spared_max
        });
        for paying in paying.map(Some).into_iter().chain([None]) {
            for skipped in 0..layout.segments - 1 {
                let place = (next.place + 1 + skipped) % layout.segments;
                let (protected, bytes) = self.protected_in(place, paying)?;
                if bytes <= room {
                    return Ok(Plan { skipped, protected, bytes });
                }
            }
        }
        // The new record leaves no room for the protected ones of any segment. Some are lost.
        let (protected, bytes) = self.protected_in((next.place + 1) % layout.segments, None)?;
        Ok(Plan { skipped: 0, protected, bytes })
    }

    /// The records of the segment at `place` that must stay, and the bytes that they take with
    /// their rows: those that a minimum covers, and all that are not of the `paying` site.
    fn protected_in(
        &mut self,
        place: u64,
        paying: Option<&Arc<Site>>,
    ) -> io::Result<(BTreeSet<u32>, u64)> {
        self.assign(place)?;
        let (mut protected, mut bytes, mut surplus) = (BTreeSet::new(), 0, HashMap::new());
        for row in self.volume.rows_at(place)? {
            let Some(there) = self.volume.live_place(place, &row) else { continue };
            let site = self.volume.places.site(row.print);
            let is_covered = site.as_ref().is_some_and(|site| {
                let left = surplus.entry(Arc::as_ptr(site)).or_insert_with(|| site.surplus());
                let is_covered = *left == 0;
                *left = left.saturating_sub(there.bytes());
                is_covered
            });
            if is_covered || paying.is_some_and(|paying| !is_of(site.as_ref(), paying)) {
                protected.insert(row.at);
                bytes += there.bytes() + Row::BYTES;
            }
        }
        Ok((protected, bytes))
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
                places.clear_uses(row.print);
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
    fn assign(&mut self, place: u64) -> io::Result<()> {
        if !self.unassigned.remove(&place) {
            return Ok(());
        }
        let assigned = self.volume.visit_starts(place, |record| {
            if let Some(site) = (self.site_of)(&record).and_then(|name| self.site(&name)) {
                self.volume.places.assign(print(&record.key), &site);
            }
            ControlFlow::Continue(())
        });
        assigned.map(drop)
    }

    fn capacity(&self) -> u64 {
        self.volume.layout.segment_bytes * self.volume.layout.segments
    }
}

fn is_of(found: Option<&Arc<Site>>, site: &Arc<Site>) -> bool {
    found.is_some_and(|found| Arc::ptr_eq(found, site))
}

//! Memory budget: how much of the node's memory for arriving bodies one fetch has reserved.
//!
//! A body that may be stored is collected while it arrives. If there is not enough memory, it is
//! only streamed. For a body of known length, all memory is reserved at the start, so that
//! collecting it does not fail half-way. The memory is released when the fetch ends, and not
//! before, since slow readers may still hold the bytes.

use std::sync::Arc;

use model::DistributionName;
use model::limits::OBJECT_BYTES_MAX;

use crate::fill::writer::Writer;
use crate::world::World;
use crate::world::fills::Fills;

/// The memory that one fetch has reserved.
pub(crate) struct MemoryBudget<'a> {
    fills: &'a Fills,
    site: &'a DistributionName,
    bytes: u64,
    /// The part of it that is reserved for bytes that have not arrived yet.
    ahead: u64,
    is_wanted: bool,
}

impl<'a> MemoryBudget<'a> {
    pub(crate) fn new(fills: &'a Fills, site: &'a DistributionName) -> MemoryBudget<'a> {
        MemoryBudget { fills, site, bytes: 0, ahead: 0, is_wanted: false }
    }

    /// Reserves the `expected` bytes of a body that `is_wanted` for the store, and returns whether
    /// `writer` collects it.
    pub(crate) fn begin(
        &mut self,
        writer: &Writer,
        is_wanted: bool,
        expected: Option<u64>,
    ) -> bool {
        self.is_wanted = is_wanted;
        match is_wanted {
            true => self.take(writer, expected.unwrap_or_default()),
            false => writer.stop_retaining(),
        }
        self.ahead = self.bytes;
        self.is_wanted
    }

    /// Reserves memory for `bytes` more. If there is not enough, `writer` only streams the body
    /// from then on.
    pub(crate) fn take(&mut self, writer: &Writer, bytes: u64) {
        if !self.is_wanted || bytes <= self.ahead {
            self.ahead = self.ahead.saturating_sub(bytes);
            return;
        }
        let more = bytes - self.ahead;
        self.ahead = 0;
        if self.bytes + more <= OBJECT_BYTES_MAX && self.fills.reserve(self.site, more) {
            self.bytes += more;
        } else {
            self.is_wanted = false;
            writer.stop_retaining();
        }
    }
}

impl Drop for MemoryBudget<'_> {
    fn drop(&mut self) {
        if self.bytes > 0 {
            self.fills.release(self.site, self.bytes);
        }
    }
}

/// Memory for a slice that is fetched ahead and has not begun to arrive, until this is dropped.
pub(crate) struct Reservation {
    world: Arc<World>,
    site: DistributionName,
    bytes: u64,
}

impl Reservation {
    /// Reserves `bytes` for `site`, if there is enough.
    pub(crate) fn take(world: &Arc<World>, site: &DistributionName, bytes: u64) -> Option<Self> {
        let is_reserved = world.fills.reserve_ahead(site, bytes);
        is_reserved.then(|| Reservation { world: world.clone(), site: site.clone(), bytes })
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.world.fills.release(&self.site, self.bytes);
    }
}

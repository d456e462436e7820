//! Which edge each network was told last, so that answers change only for a reason.
//!
//! Its size is fixed: a network may take the place of another, which then counts as new.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use model::{Network, PriceClass};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::routing::edge::EdgeId;

/// Half a MiB.
const PLACES: usize = 1 << 16;
/// After so many minutes, the best edge is told even if it is only a little better.
const MINUTES: u16 = 10;

/// What networks were told.
pub struct Last(Box<[AtomicU64]>);

impl Default for Last {
    fn default() -> Last {
        Last((0..PLACES).map(|_| AtomicU64::new(0)).collect())
    }
}

impl Last {
    /// What viewers of `network` were told in the last minutes for sites of this class.
    pub fn told(&self, network: Network, class: PriceClass, minute: u64) -> Option<EdgeId> {
        let (place, mark) = self.place(network, class);
        let [upper, lower, since, edge] = parts(place.load(Relaxed));
        let age = (minute as u16).wrapping_sub(since);
        ([upper, lower] == mark && age < MINUTES).then_some(EdgeId(edge))
    }

    /// Notes what they are told now. Repeating it does not make it newer.
    pub fn tell(&self, network: Network, class: PriceClass, minute: u64, edge: EdgeId) {
        if self.told(network, class, minute) != Some(edge) {
            let (place, [upper, lower]) = self.place(network, class);
            let parts = [upper, lower, minute as u16, edge.0];
            place
                .store(parts.into_iter().fold(0, |all, part| all << 16 | u64::from(part)), Relaxed);
        }
    }

    /// The place of a network, and the mark by which it is recognised there: never 0.
    fn place(&self, network: Network, class: PriceClass) -> (&AtomicU64, [u16; 2]) {
        let hash = xxh3_64_with_seed(class.as_str().as_bytes(), network.number());
        let [upper, lower, ..] = parts(hash);
        (&self.0[hash as usize % PLACES], [upper | 1, lower])
    }
}

fn parts(number: u64) -> [u16; 4] {
    [48, 32, 16, 0].map(|shift| (number >> shift) as u16)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_network_is_remembered_for_ten_minutes() {
        let (last, network) = (Last::default(), Network::of([10, 0, 0, 1].into()));
        let class = PriceClass::All;
        assert_eq!(last.told(network, class, 0), None);
        last.tell(network, class, 65_530, EdgeId(7));
        last.tell(network, class, 65_535, EdgeId(7));
        for (minute, expect) in [(65_530, Some(7)), (65_539, Some(7)), (65_540, None)] {
            assert_eq!(last.told(network, class, minute), expect.map(EdgeId), "{minute}");
        }
        assert_eq!(last.told(network, PriceClass::Class100, 65_530), None);
        assert_eq!(last.told(Network::of([10, 0, 1, 1].into()), class, 65_530), None);
    }
}

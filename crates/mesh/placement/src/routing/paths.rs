//! How many autonomous systems lie between an edge and networks of viewers: of its own, and of
//! those that other edges have measured, since paths are only compared if all edges know theirs.

use std::collections::BTreeMap;

use model::Network;
use model::limits::routing::NETWORKS_MAX;

/// After so many rounds, a way is looked up again.
const AGAIN: u32 = 60;

/// The ways that are wanted, as far as they are known.
#[derive(Debug, Default)]
pub struct Paths(BTreeMap<Network, Way>);

#[derive(Debug, Default)]
struct Way {
    hops: u8,
    looked_up: Option<u32>,
    changed: u32,
}

impl Paths {
    /// Wants the ways to these networks, as far as there is room.
    pub fn want(&mut self, networks: impl IntoIterator<Item = Network>) {
        for network in networks {
            if self.0.len() < NETWORKS_MAX || self.0.contains_key(&network) {
                self.0.entry(network).or_default();
            }
        }
    }

    /// The networks to look up in this round.
    pub fn due(&self, round: u32, most: usize) -> Vec<Network> {
        let is_due = |way: &Way| way.looked_up.is_none_or(|last| round >= last + AGAIN);
        let due = self.0.iter().filter(|(_, way)| is_due(way));
        due.map(|(network, _)| *network).take(most).collect()
    }

    /// Notes the length of a way, 0 if there is none.
    pub fn note(&mut self, network: Network, hops: u8, round: u32) {
        let Some(way) = self.0.get_mut(&network) else { return };
        way.looked_up = Some(round);
        if way.hops != hops {
            (way.hops, way.changed) = (hops, round);
        }
    }

    /// The networks whose way has changed since `round`.
    pub fn since(&self, round: u32) -> impl Iterator<Item = Network> {
        self.0.iter().filter(move |(_, way)| way.changed > round).map(|(network, _)| *network)
    }

    /// The length of a way, 0 if it is not known.
    pub fn hops_to(&self, network: Network) -> u8 {
        self.0.get(&network).map_or(0, |way| way.hops)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ways_are_looked_up_now_and_then_and_told_when_they_change() {
        let [one, other] = [1, 2].map(|last| Network::of([10, 0, last, 0].into()));
        let mut paths = Paths::default();
        paths.want([one, other, one]);
        assert_eq!(paths.due(100, 1), [one]);
        paths.note(one, 3, 100);
        assert_eq!((paths.due(101, 9), paths.hops_to(one)), (vec![other], 3));
        paths.note(other, 0, 101);
        assert_eq!(paths.since(99).collect::<Vec<_>>(), [one]);
        assert_eq!(paths.since(100).count(), 0);
        assert_eq!(paths.due(160, 9), [one]);
        paths.note(one, 3, 160);
        assert_eq!(paths.since(100).count(), 0, "no news");
    }
}

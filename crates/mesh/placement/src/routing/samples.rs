//! What an edge measures: how far the networks of its viewers are.
//!
//! A network counts once some connections have come from it. No address is kept, only the network
//! and a few numbers of connections until there are enough.

use std::collections::BTreeMap;
use std::net::IpAddr;

use model::limits::routing::{CONNECTIONS_MIN, NETWORKS_MAX};
use model::{Distance, Network};

/// How much one measurement counts, against those before it.
const WEIGHT: f32 = 0.125;
/// A distance is news if it differs by this share of it, and by more than a millisecond.
const NEWS: f32 = 0.1;
/// The share of networks that are forgotten when there are too many.
const FORGOTTEN: usize = 8;

/// The distances of viewers' networks.
#[derive(Debug, Default)]
pub struct Samples {
    networks: BTreeMap<Network, Sample>,
    round: u32,
}

#[derive(Debug)]
struct Sample {
    rtt_ms: f32,
    connections: Vec<u64>,
    /// What others were told, and since which round.
    told: Option<(Distance, u32)>,
    seen: u32,
}

impl Samples {
    /// None yet. Rounds are counted from `round` on, which must be later than all rounds of earlier
    /// processes.
    pub fn since_round(round: u32) -> Samples {
        Samples { round, ..Samples::default() }
    }

    /// Notes the shortest round trip time of a connection, which may have been noted before.
    pub fn note(&mut self, connection: u64, viewer: IpAddr, rtt_ms: f32) {
        let network = Network::of(viewer);
        let has_room = self.networks.len() < NETWORKS_MAX;
        let round = self.round;
        let sample = match self.networks.get_mut(&network) {
            Some(sample) => sample,
            None if has_room => self.networks.entry(network).or_insert(Sample {
                rtt_ms,
                connections: Vec::new(),
                told: None,
                seen: round,
            }),
            None => return,
        };
        sample.seen = round;
        sample.rtt_ms += (rtt_ms - sample.rtt_ms) * WEIGHT;
        if sample.told.is_none() && !sample.connections.contains(&connection) {
            sample.connections.push(connection);
        }
    }

    /// Ends a round of measurements: decides what is news, and forgets networks without viewers if
    /// there are too many.
    pub fn end_round(&mut self) {
        self.round += 1;
        for sample in self.networks.values_mut() {
            sample.tell(self.round);
        }
        if self.networks.len() >= NETWORKS_MAX {
            let mut seen: Vec<u32> = self.networks.values().map(|sample| sample.seen).collect();
            let (_, limit, _) = seen.select_nth_unstable(NETWORKS_MAX / FORGOTTEN);
            // Those of the last round stay in any case.
            let limit = (*limit + 1).min(self.round - 1);
            self.networks.retain(|_, sample| sample.seen >= limit);
        }
    }

    /// The present round.
    pub fn round(&self) -> u32 {
        self.round
    }

    /// The networks that others were told.
    pub fn networks(&self) -> impl Iterator<Item = Network> {
        self.networks.iter().filter(|(_, sample)| sample.told.is_some()).map(|(at, _)| *at)
    }

    /// The distance that others were told of a network.
    pub fn told(&self, network: Network) -> Option<Distance> {
        Some(self.networks.get(&network)?.told?.0)
    }

    /// The distances that are news since `round`, and the present round. 0 is before all.
    pub fn since(&self, round: u32) -> (u32, Vec<(Network, Distance)>) {
        let news = self.networks.iter().filter_map(|(network, sample)| {
            let (told, since) = sample.told?;
            (since > round).then_some((*network, told))
        });
        (self.round, news.collect())
    }
}

impl Sample {
    fn tell(&mut self, round: u32) {
        let is_news = match self.told.and_then(|(told, _)| told.rtt_ms()) {
            Some(told) => (self.rtt_ms - told).abs() > (told * NEWS).max(1.0),
            None => self.connections.len() >= CONNECTIONS_MIN,
        };
        if is_news {
            self.told = Some((Distance::of_ms(self.rtt_ms), round));
            self.connections = Vec::new();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn viewer(number: u32) -> IpAddr {
        std::net::Ipv4Addr::from_bits(number << 8).into()
    }

    #[test]
    fn a_network_counts_from_the_fifth_connection_on() {
        let mut samples = Samples::default();
        let told = |samples: &mut Samples, since| {
            samples.end_round();
            samples.since(since).1.iter().map(|(_, one)| one.rtt_ms().unwrap()).collect::<Vec<_>>()
        };
        for connection in [1, 2, 3, 4, 4, 4] {
            samples.note(connection, viewer(7), 20.0);
        }
        assert!(told(&mut samples, 0).is_empty());
        samples.note(5, viewer(7), 20.0);
        assert_eq!(told(&mut samples, 0), [20.0]);
        assert!(told(&mut samples, 2).is_empty(), "no news");
        (0..40).for_each(|_| samples.note(5, viewer(7), 60.0));
        assert!(told(&mut samples, 2)[0] > 55.0);
    }

    #[test]
    fn the_networks_that_were_not_seen_for_longest_are_forgotten() {
        let mut samples = Samples::default();
        let count = NETWORKS_MAX as u32;
        (0..count / 2).for_each(|number| samples.note(1, viewer(number), 20.0));
        samples.end_round();
        (count / 2..count + 9).for_each(|number| samples.note(1, viewer(number), 20.0));
        assert_eq!(samples.networks.len(), NETWORKS_MAX);
        samples.end_round();
        assert!(samples.networks.len() <= NETWORKS_MAX / 2);
        assert!(samples.networks.contains_key(&Network::of(viewer(count - 1))));
    }
}

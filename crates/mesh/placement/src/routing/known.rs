//! What all edges have measured: for each network, how far it is from some of them.
//!
//! A hundred edges can know 1.6 million distances. So they lie in one list, without gaps, which is
//! replaced when there is news.

use std::iter::Peekable;

use model::{Distance, Network};

use crate::routing::edge::EdgeId;

/// The distances of all known networks.
#[derive(Clone, Debug, Default)]
pub struct Known {
    networks: Vec<Network>,
    /// Where the rows of each network end; the next one's begin there.
    ends: Vec<u32>,
    rows: Vec<Row>,
}

/// How far a network is from one edge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    /// The edge.
    pub edge: EdgeId,
    /// The distance.
    pub distance: Distance,
}

impl Known {
    /// What is known of `network`.
    pub fn of(&self, network: Network) -> &[Row] {
        self.networks.binary_search(&network).map_or(&[], |at| self.rows_at(at))
    }

    /// The number of known distances.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// The memory that it takes.
    pub fn bytes(&self) -> usize {
        self.networks.capacity() * size_of::<Network>()
            + self.ends.capacity() * size_of::<u32>()
            + self.rows.capacity() * size_of::<Row>()
    }

    /// Whether nothing is known.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// The number of leading bits of `network` that no other known network has: what holds for it
    /// holds for all addresses that begin with them.
    pub fn scope(&self, network: Network) -> u8 {
        let after = match self.networks.binary_search(&network) {
            Ok(_) => return network.length(),
            Err(after) => after,
        };
        let neighbours = [after.checked_sub(1), Some(after)].into_iter().flatten();
        let known = neighbours.filter_map(|at| self.networks.get(at));
        known.filter_map(|other| network.shared(*other)).map(|shared| shared + 1).max().unwrap_or(0)
    }

    /// The same with `news`, and without the edges that are not to be `kept`. News of a known
    /// distance replace it.
    pub fn with(&self, mut news: Vec<(Network, Row)>, kept: impl Fn(EdgeId) -> bool) -> Known {
        news.sort_by_key(|(network, row)| (*network, row.edge));
        let mut next = Known {
            networks: Vec::with_capacity(self.networks.len()),
            ends: Vec::with_capacity(self.ends.len()),
            rows: Vec::with_capacity(self.rows.len() + news.len()),
        };
        let (mut at, mut news) = (0, news.into_iter().peekable());
        loop {
            let old = self.networks.get(at).copied();
            let new = news.peek().map(|(network, _)| *network);
            let Some(network) = old.into_iter().chain(new).min() else { break };
            let mut old_rows: &[Row] = &[];
            if old == Some(network) {
                old_rows = self.rows_at(at);
                at += 1;
            }
            next.add(network, old_rows.iter().filter(|row| kept(row.edge)), &mut news);
        }
        next
    }

    /// Networks to which no way from `edge` is known.
    pub fn without_path(&self, edge: EdgeId) -> impl Iterator<Item = Network> {
        let has_path = move |row: &Row| row.edge == edge && row.distance.hops > 0;
        let lacking =
            (0..self.networks.len()).filter(move |at| !self.rows_at(*at).iter().any(has_path));
        lacking.map(|at| self.networks[at])
    }

    fn rows_at(&self, at: usize) -> &[Row] {
        let begin = at.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.rows[begin as usize..self.ends[at] as usize]
    }

    fn add<'a>(
        &mut self,
        network: Network,
        old: impl Iterator<Item = &'a Row>,
        news: &mut Peekable<impl Iterator<Item = (Network, Row)>>,
    ) {
        let begin = self.rows.len();
        self.rows.extend(old);
        while let Some((_, row)) = news.next_if(|(other, _)| *other == network) {
            match self.rows[begin..].iter_mut().find(|known| known.edge == row.edge) {
                Some(known) => *known = row,
                None => self.rows.push(row),
            }
        }
        if self.rows.len() > begin {
            self.networks.push(network);
            self.ends.push(u32::try_from(self.rows.len()).expect("edges times networks are fewer"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A hundred edges have measured as much as they can, and most networks from three of them.
    #[test]
    fn what_a_hundred_edges_know_fits_into_32_mib() {
        let mut known = Known::default();
        for edge in 0..100_u32 {
            let news = (0..16_384).map(|at| {
                let network = (edge / 3 * 16_384 + at) << 8;
                let network = Network::of(std::net::Ipv4Addr::from(network).into());
                (network, row(edge.try_into().unwrap(), 5.0))
            });
            known = known.with(news.collect(), |_| true);
        }
        assert_eq!(known.len(), 1_638_400);
        assert!(known.bytes() < 32 << 20, "{} bytes", known.bytes());
    }

    fn network(address: &str) -> Network {
        Network::of(address.parse().unwrap())
    }

    fn row(edge: u16, rtt_ms: f32) -> Row {
        Row { edge: EdgeId(edge), distance: Distance::of_ms(rtt_ms) }
    }

    fn said(known: &Known, address: &str) -> Vec<(u16, f32)> {
        let rows = known.of(network(address)).iter();
        rows.map(|row| (row.edge.0, row.distance.rtt_ms().unwrap())).collect()
    }

    #[test]
    fn news_replace_what_was_known_and_lost_edges_are_forgotten() {
        let news = ["10.0.1.0", "10.0.0.0", "2001:db8::"].map(|at| (network(at), row(1, 5.0)));
        let first = Known::default().with(news.to_vec(), |_| true);
        assert_eq!((first.len(), first.is_empty()), (3, false));
        let news = [("10.0.0.0", row(1, 7.0)), ("10.0.0.0", row(0, 9.0)), ("9.0.0.0", row(2, 1.0))];
        let news = news.map(|(at, row)| (network(at), row));
        let second = first.with(news.to_vec(), |_| true);
        assert_eq!(said(&second, "10.0.0.9"), [(1, 7.0), (0, 9.0)]);
        assert_eq!(said(&second, "10.0.1.9"), [(1, 5.0)]);
        assert_eq!(said(&second, "9.0.0.9"), [(2, 1.0)]);
        assert_eq!(said(&second, "2001:db8::9"), [(1, 5.0)]);
        let third = second.with(Vec::new(), |edge| edge != EdgeId(1));
        assert_eq!(third.len(), 2);
        assert_eq!(said(&third, "10.0.1.9"), []);
    }

    #[test]
    fn an_answer_holds_as_far_as_no_other_network_is_known() {
        let networks = ["10.0.0.0", "10.1.0.0", "2001:db8::"];
        let known = networks.map(|at| (network(at), row(1, 5.0))).to_vec();
        let known = Known::default().with(known, |_| true);
        for (address, expect) in [
            ("10.0.0.1", 24),
            ("10.0.1.1", 24),
            ("10.0.128.1", 17),
            ("10.2.0.1", 15),
            ("11.0.0.1", 8),
            ("192.0.2.1", 1),
            ("2001:db8:8000::", 33),
            ("ff00::", 1),
        ] {
            assert_eq!(known.scope(network(address)), expect, "{address}");
        }
        assert_eq!(Known::default().scope(network("10.0.0.1")), 0);
    }
}

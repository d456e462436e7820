//! Beginnings: limits how many gossip exchanges chitchat begins.
//!
//! An exchange informs both sides, but in a small mesh each node would begin one with every peer in
//! every round. So two nodes pause between their exchanges, whichever began the last one.
//!
//! Every exchange begins with a digest of all nodes and is answered by another, so the traffic of a
//! round grows with the mesh. Above about eighty nodes, digests have a budget, and most exchanges
//! are skipped: of a certain number in a row, a randomly chosen one takes place. So the pauses are
//! even, and no peer is always skipped. News then takes longer to reach all nodes.

use std::collections::BTreeMap;
use std::collections::hash_map::RandomState;
use std::hash::BuildHasher;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::time::Instant;

/// Bytes of digests that one node may send per round to begin exchanges.
const ROUND_BYTES: usize = 13 * 1024;
/// Exchanges that chitchat would begin in a round.
const ROUND: usize = 3;
/// The number of nodes whose digests just fit into the budget.
const CROWD: usize = 80;

/// How long the last heartbeat of a dead node may still reach other nodes, in a mesh of this size:
/// five rounds, multiplied by how many exchanges are skipped for each one that takes place.
pub(crate) fn echo(nodes: usize, round: Duration) -> Duration {
    let times = nodes.div_ceil(CROWD).max(1);
    round * 5 * u32::try_from(times).unwrap_or(u32::MAX)
}

/// Rounds after its start in which a node does not pause, so that the others soon count it as alive.
const EAGER_ROUNDS: u32 = 25;

/// The peers with which an exchange has just begun.
#[derive(Clone, Debug)]
pub(crate) struct Recent {
    pause: Duration,
    pauses_from: Instant,
    peers: BTreeMap<SocketAddr, Instant>,
}

impl Recent {
    /// For rounds of this length.
    pub(crate) fn new(round: Duration) -> Recent {
        let pauses_from = Instant::now() + round * EAGER_ROUNDS;
        Recent { pause: round * 5 / 4, pauses_from, peers: BTreeMap::new() }
    }

    /// Whether the pause with `peer` is over at `now`.
    pub(crate) fn allows(&self, peer: SocketAddr, now: Instant) -> bool {
        now < self.pauses_from
            || self.peers.get(&peer).is_none_or(|began| now - *began >= self.pause)
    }

    /// Notes that an exchange with `peer` begins at `now`.
    pub(crate) fn note(&mut self, peer: SocketAddr, now: Instant) {
        self.peers.retain(|_, began| now - *began < self.pause);
        self.peers.insert(peer, now);
    }
}

/// Counts the exchanges that one run of chitchat would begin.
#[derive(Clone, Debug, Default)]
pub(crate) struct Beginnings {
    lots: RandomState,
    drawn: u64,
    /// The sum of the shares of all exchanges so far.
    shares: f64,
    /// The next exchange takes place when the sum exceeds this: a random point in each whole
    /// number.
    mark: f64,
}

impl Beginnings {
    /// Whether an exchange with a digest of `bytes` takes place.
    pub(crate) fn begin(&mut self, bytes: usize) -> bool {
        let share = ROUND_BYTES as f64 / (ROUND * bytes.max(1)) as f64;
        self.shares += share.min(1.0);
        let begins = self.shares > self.mark;
        if begins {
            self.mark = self.mark.floor() + 1.0 + self.draw();
        }
        begins
    }

    /// A random number from 0 to 1.
    fn draw(&mut self) -> f64 {
        self.drawn += 1;
        (self.lots.hash_one(self.drawn) >> 12) as f64 / (1_u64 << 52) as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Which of `count` exchanges in a row take place.
    fn begun(bytes: usize, count: usize) -> Vec<usize> {
        let mut beginnings = Beginnings::default();
        (0..count).filter(|_| beginnings.begin(bytes)).collect()
    }

    #[test]
    fn small_meshes_begin_every_exchange() {
        for bytes in [0, 100, ROUND_BYTES / ROUND] {
            assert_eq!(begun(bytes, 100).len(), 100, "{bytes}");
        }
    }

    #[test]
    fn large_meshes_keep_the_budget_with_even_pauses_and_skip_no_peer_for_ever() {
        // One in four takes place, and a round has four: without randomness, it would always be the
        // same one.
        let begun = begun(ROUND_BYTES * 4 / ROUND, 4_000);
        assert!(begun.len().abs_diff(1_000) <= 1, "{}", begun.len());
        assert!(begun.windows(2).all(|pair| pair[1] - pair[0] <= 8));
        for place in 0..4 {
            let times = begun.iter().filter(|number| *number % 4 == place).count();
            assert!(times > 150, "{place}: {times}");
        }
    }

    #[test]
    fn an_echo_lasts_longer_where_fewer_exchanges_are_begun() {
        let round = Duration::from_millis(200);
        let seconds = |nodes| echo(nodes, round).as_secs();
        assert_eq!([0, 1, 80, 81, 160, 450].map(seconds), [1, 1, 1, 2, 2, 6]);
    }
}

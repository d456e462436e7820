//! The values with the most requests, by lossy counting (Manku and Motwani, 2002).
//!
//! A value that enters is assumed to have had as many requests as the best one that was dropped.
//! That only decides who stays: counts have what was seen since the entry.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Stored as JSON: the rank of the best dropped value, and the requests, bytes and assumed
/// requests of each value.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Ranking(u64, BTreeMap<String, [u64; 3]>);

impl Ranking {
    pub(super) fn decode(stored: &[u8]) -> Ranking {
        serde_json::from_slice(stored).unwrap_or_default()
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("its keys are strings")
    }

    /// Keeps at least `kept` values, and at most twice as many.
    pub(super) fn add(&mut self, value: String, [requests, bytes]: [u64; 2], kept: usize) {
        let counts = self.1.entry(value).or_insert([0, 0, self.0]);
        counts[0] = counts[0].saturating_add(requests);
        counts[1] = counts[1].saturating_add(bytes);
        if self.1.len() / 2 > kept {
            self.truncate(kept);
        }
    }

    pub(super) fn merge(&mut self, more: Ranking) {
        more.into_counts().for_each(|(value, counts)| self.add(value, counts, usize::MAX));
    }

    pub(super) fn truncate(&mut self, kept: usize) {
        let rank = |[requests, _, assumed]: &[u64; 3]| requests.saturating_add(*assumed);
        let mut all = Vec::from_iter(std::mem::take(&mut self.1));
        all.sort_by_key(|(_, counts)| Reverse((rank(counts), counts[0])));
        self.0 = all.get(kept).map_or(self.0, |(_, counts)| rank(counts));
        self.1 = all.into_iter().take(kept).collect();
    }

    /// The `kept` values with the most counted requests, once no more are added.
    pub(super) fn finish(mut self, kept: usize) -> Ranking {
        self.1.values_mut().for_each(|counts| counts[2] = 0);
        self.truncate(kept);
        self
    }

    pub(super) fn into_counts(self) -> impl Iterator<Item = (String, [u64; 2])> {
        self.1.into_iter().map(|(value, [requests, bytes, _])| (value, [requests, bytes]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_that_becomes_popular_late_is_found_among_unique_ones() {
        let mut ranking = Ranking::default();
        (0..10).for_each(|at| ranking.add(format!("early {at}"), [100, 0], 10));
        for at in 0..20_000 {
            ranking.add(if at % 5 == 0 { "late".into() } else { at.to_string() }, [1, 0], 10);
        }
        let (value, [requests, _]) = ranking.finish(1).into_counts().next().unwrap();
        assert!(value == "late" && (3_500..=4_000).contains(&requests), "{value} {requests}");
    }
}

//! Adds up the rankings of all nodes' histories.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use wire::history::{DAY, Dimension, GetRanking};

use super::timeline::each_once;
use crate::error::Error;
use crate::session::Session;
use crate::view::{Ranked, Ranking, RankingQuery, silent};

const VALUES_MAX: usize = 100;

impl Session {
    /// The values with the most requests.
    pub async fn ranking(&self, query: RankingQuery) -> Result<Ranking, Error> {
        let by = query.by.unwrap_or(Dimension::Url);
        let estimated = by != Dimension::Site;
        let (mut selection, _) = self
            .narrowed(query.distribution.as_ref())?
            .range(query.minutes.unwrap_or(1_440), None)?;
        selection.since -= selection.since % u64::from(if estimated { DAY } else { 60 });
        let since = selection.since;
        let responses = self.nodes.ask_all(&GetRanking(selection, by)).await;
        let mut sums = BTreeMap::new();
        for (name, [requests, bytes]) in each_once(responses.values().flatten(), |counts| counts[0])
        {
            let sum = sums.entry(name).or_insert_with(|| Ranked {
                name: name.clone(),
                requests: 0,
                bytes: 0,
            });
            sum.requests = sum.requests.saturating_add(*requests);
            sum.bytes = sum.bytes.saturating_add(*bytes);
        }
        let mut values = Vec::from_iter(sums.into_values());
        values.sort_by_key(|value| Reverse(value.requests));
        values.truncate(if estimated { VALUES_MAX } else { usize::MAX });
        Ok(Ranking { since, estimated, values, silent: silent(&responses) })
    }
}

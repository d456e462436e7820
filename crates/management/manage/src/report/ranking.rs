//! Adds up the rankings of all nodes' histories.

use std::cmp::{Reverse, max_by_key};
use std::collections::BTreeMap;

use wire::history::{DAY, Dimension, GetRanking, GetTotals, Selection};

use super::timeline::each_once;
use crate::error::Error;
use crate::session::Session;
use crate::view::{Ranked, Ranking, RankingQuery, silent};

const VALUES_MAX: usize = 100;

impl Session {
    /// The values with the most requests.
    pub async fn ranking(&self, query: RankingQuery) -> Result<Ranking, Error> {
        let by = query.by.unwrap_or(Dimension::Url);
        let estimated = !matches!(by, Dimension::Site | Dimension::Node);
        let (mut selection, _) = self
            .narrowed(query.distribution.as_ref())?
            .range(query.minutes.unwrap_or(1_440), None)?;
        selection.since -= selection.since % u64::from(if estimated { DAY } else { 60 });
        let since = selection.since;
        if by == Dimension::Node {
            return Ok(self.by_node(selection).await);
        }
        let responses = self.nodes.ask_all(&GetRanking(selection, by)).await;
        let mut sums = BTreeMap::new();
        for (name, [requests, bytes]) in each_once(responses.values().flatten(), |counts| counts[0])
        {
            let sum = sums.entry(name).or_insert_with(|| Ranked {
                name: name.clone(),
                requests: 0,
                bytes: 0,
                peer_bytes: None,
            });
            sum.requests = sum.requests.saturating_add(*requests);
            sum.bytes = sum.bytes.saturating_add(*bytes);
        }
        let mut values = Vec::from_iter(sums.into_values());
        values.sort_by_key(|value| Reverse(value.requests));
        values.truncate(if estimated { VALUES_MAX } else { usize::MAX });
        Ok(Ranking { since, estimated, values, silent: silent(&responses) })
    }

    /// What each machine has sent, most first. A node also has the history of retired ones.
    async fn by_node(&self, selection: Selection) -> Ranking {
        let (since, is_whole) = (selection.since, selection.sites.is_none());
        let responses = self.nodes.ask_all(&GetTotals(selection)).await;
        let mut names = BTreeMap::new();
        let mut sums = BTreeMap::new();
        for (node, (sources, own)) in
            responses.iter().filter_map(|(k, it)| Some((k, it.as_ref().ok()?)))
        {
            names.insert(own, node.to_string());
            for (source, totals) in sources {
                let known = sums.entry(source).or_insert(totals);
                *known = max_by_key(totals, *known, |it| (it.requests(), it.peer_bytes));
            }
        }
        let mut values = Vec::from_iter(sums.into_iter().map(|(source, totals)| Ranked {
            name: names.remove(source).unwrap_or_else(|| "(retired)".to_owned()),
            requests: totals.requests(),
            bytes: totals.bytes,
            peer_bytes: is_whole.then_some(totals.peer_bytes),
        }));
        values.sort_by_key(|it| Reverse(it.bytes.saturating_add(it.peer_bytes.unwrap_or(0))));
        Ranking { since, estimated: false, values, silent: silent(&responses) }
    }
}

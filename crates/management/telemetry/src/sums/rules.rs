//! Counts the matches of rules.

use std::collections::BTreeMap;

use model::DistributionName;
use model::traffic::RuleCounts;
use ports::Account;

/// Rules that are counted at a time, in one span or since the node was started.
const RULES_MAX: usize = 5_000;

/// Matches and refusals, by distribution and rule.
#[derive(Default)]
pub(crate) struct Rules(BTreeMap<(DistributionName, String), [u64; 2]>);

impl Rules {
    pub(crate) fn add(&mut self, account: &Account) {
        let Some((site, rules)) = account.distribution.as_ref().zip(account.rules.as_ref()) else {
            return;
        };
        for (rule, has_refused) in rules.iter() {
            self.add_to((site.clone(), rule.into_owned()), [1, has_refused.into()]);
        }
    }

    pub(crate) fn join(&mut self, more: &Rules) {
        more.0.iter().for_each(|(rule, counts)| self.add_to(rule.clone(), *counts));
    }

    pub(crate) fn counts(&self) -> Vec<RuleCounts> {
        let all = self.0.iter().map(|((site, rule), [matches, refusals])| RuleCounts {
            distribution: site.to_string(),
            rule: rule.clone(),
            matches: *matches,
            refusals: *refusals,
        });
        all.collect()
    }

    fn add_to(&mut self, rule: (DistributionName, String), [matches, refusals]: [u64; 2]) {
        if self.0.len() < RULES_MAX || self.0.contains_key(&rule) {
            let sums = self.0.entry(rule).or_default();
            *sums = [sums[0] + matches, sums[1] + refusals];
        }
    }
}

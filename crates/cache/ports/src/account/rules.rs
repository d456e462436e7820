//! The rules that a request has met.

use std::borrow::Cow;
use std::sync::Arc;

use model::limits::rules::RULES_MAX;
use model::{Distribution, Rule};

const _: () = assert!(RULES_MAX <= u128::BITS as usize);

/// The rules that a request has met, as bits by their indexes.
#[derive(Clone, Debug)]
pub struct RuleMatches {
    distribution: Arc<Distribution>,
    matched: u128,
    refused: u128,
}

impl RuleMatches {
    /// None of the rules of `distribution`.
    pub fn none_of(distribution: Arc<Distribution>) -> RuleMatches {
        RuleMatches { distribution, matched: 0, refused: 0 }
    }

    /// The name of each rule, and whether it has refused the request, or would have.
    pub fn iter(&self) -> impl Iterator<Item = (Cow<'_, str>, bool)> {
        let rules = self.distribution.rules.iter().enumerate();
        let matched = rules.filter(|(index, _)| self.matched >> index & 1 == 1);
        matched.map(|(index, rule)| (rule.label(index), self.refused >> index & 1 == 1))
    }

    /// Names that stay right when rules are inserted.
    pub fn stable_labels(&self) -> impl Iterator<Item = String> {
        let rules = self.distribution.rules.iter().enumerate();
        rules
            .filter(|(index, _)| self.matched >> index & 1 == 1)
            .map(|(_, rule)| rule.stable_label())
    }

    /// The names, with commas between them.
    pub fn names(&self) -> String {
        self.iter().map(|(name, _)| name).collect::<Vec<_>>().join(",")
    }

    /// The last rule that has refused the request, with its name.
    pub fn refusing(&self) -> Option<(Cow<'_, str>, &Rule)> {
        let index = self.refused.checked_ilog2()? as usize;
        self.distribution.rules.get(index).map(|rule| (rule.label(index), rule))
    }

    /// Whether the request has met the rule at `index`.
    pub fn has(&self, index: usize) -> bool {
        self.matched >> index & 1 == 1
    }

    /// Notes a match of the rule at `index`.
    pub fn add(&mut self, index: usize) {
        self.matched |= 1 << index;
    }

    pub(crate) fn add_refusal(&mut self, index: usize) {
        self.refused |= 1 << index;
    }
}

//! Metrics about the rules of sites.

use std::sync::atomic::Ordering;

use model::traffic::RuleCounts;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RuleLabels {
    distribution: String,
    rule: String,
}

#[derive(Debug, Default)]
pub(super) struct Rules {
    matches: Family<RuleLabels, Counter>,
    refusals: Family<RuleLabels, Counter>,
}

impl Rules {
    pub(super) fn register(registry: &mut Registry) -> Rules {
        let rules = Rules::default();
        let help = "Requests that met the conditions of a rule";
        registry.register("rule_matches", help, rules.matches.clone());
        let help = "Requests that a rule refused or challenged; in the mode count, would have";
        registry.register("rule_refusals", help, rules.refusals.clone());
        rules
    }

    pub(super) fn set(&self, RuleCounts { distribution, rule, matches, refusals }: RuleCounts) {
        let labels = RuleLabels { distribution, rule };
        for (family, reached) in [(&self.matches, matches), (&self.refusals, refusals)] {
            family.get_or_create_owned(&labels).inner().fetch_max(reached, Ordering::Relaxed);
        }
    }
}

//! Metrics about the functions of sites.

use std::sync::atomic::Ordering;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct FunctionLabels {
    function: String,
    outcome: &'static str,
}

#[derive(Debug)]
pub(super) struct Functions(Family<FunctionLabels, Counter>);

impl Functions {
    pub(super) fn register(registry: &mut Registry) -> Functions {
        let calls = Family::default();
        let help = "Function calls, by function and outcome";
        registry.register("function_calls", help, calls.clone());
        Functions(calls)
    }

    /// Sets the numbers of all calls of `function`, and of those that failed.
    pub(super) fn set(&self, function: &str, calls: u64, failures: u64) {
        for (outcome, reached) in [("ok", calls.saturating_sub(failures)), ("failed", failures)] {
            let labels = FunctionLabels { function: function.to_owned(), outcome };
            let counter = self.0.get_or_create_owned(&labels);
            counter.inner().fetch_max(reached, Ordering::Relaxed);
        }
    }
}

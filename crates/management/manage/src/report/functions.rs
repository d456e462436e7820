//! What became of the calls of functions on all nodes.

use std::collections::BTreeMap;

use control::State;
use control::functions::Stages;
use model::limits::functions::TIME_ALLOWANCE;
use wire::report::Section;
use wire::traffic::Calls;

use crate::session::Session;
use crate::view::{FunctionStatus, Functions, silent};

impl Session {
    /// All functions, with their calls.
    pub async fn functions(&self) -> Functions {
        let state = self.state();
        let responses = self.section(Section::Functions, |it| it.functions).await;
        let mut sums = BTreeMap::<&str, Calls>::new();
        for (name, Calls { calls, failures, micros }) in responses.values().flatten().flatten() {
            let sum = sums.entry(name).or_default();
            sum.calls += calls;
            sum.failures += failures;
            sum.micros += micros;
        }
        let status = |stages: &Stages| {
            let calls = sums.get(stages.development.name.as_str()).copied().unwrap_or_default();
            status(&state, stages, calls)
        };
        Functions { functions: state.functions().map(status).collect(), silent: silent(&responses) }
    }
}

fn status(state: &State, Stages { development, live }: &Stages, calls: Calls) -> FunctionStatus {
    let used_by = state.distributions().filter(|distribution| {
        let mut functions = distribution.behaviors().filter_map(|(_, one)| one.functions.as_ref());
        functions.any(|functions| functions.names().any(|name| *name == development.name))
    });
    let mean = calls.micros as f64 / calls.calls.max(1) as f64;
    FunctionStatus {
        name: development.name.to_string(),
        code: development.code.clone(),
        store: development.store.as_ref().map(ToString::to_string),
        is_published: live.is_some(),
        is_up_to_date: live.as_ref().is_some_and(|live| live == development),
        used_by: used_by.map(|distribution| distribution.name.to_string()).collect(),
        calls: calls.calls,
        failures: calls.failures,
        compute_utilization: (mean / TIME_ALLOWANCE.as_micros() as f64 * 1_000.0).round() / 10.0,
    }
}

//! What became of the calls of functions on all nodes.

use std::collections::BTreeMap;

use control::State;
use control::functions::Stages;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use manage::view::{FunctionStatus, Functions};
use model::limits::functions::TIME_ALLOWANCE;
use wire::traffic::{Ask, Calls, Told};

use crate::admin_backend::{AdminBackend, traffic};

pub(super) fn all(backend: &AdminBackend) -> BoxFuture<'static, Functions> {
    let state = backend.follow.replica.state().clone();
    let told = traffic::ask(backend, Ask::Functions);
    async move {
        let mut sums = BTreeMap::<String, Calls>::new();
        let mut silent = Vec::new();
        for (node, _, told) in told.await {
            let Some(Told::Functions(functions)) = told else {
                silent.push(node.to_string());
                continue;
            };
            for (name, Calls { calls, failures, micros }) in functions {
                let sum = sums.entry(name).or_default();
                sum.calls += calls;
                sum.failures += failures;
                sum.micros += micros;
            }
        }
        let status = |stages: &Stages| {
            let calls = sums.get(stages.development.name.as_str()).copied().unwrap_or_default();
            status(&state, stages, calls)
        };
        Functions { functions: state.functions().map(status).collect(), silent }
    }
    .boxed()
}

pub(super) fn error(code: String, has_store: bool) -> BoxFuture<'static, Option<String>> {
    let validated = tokio::task::spawn_blocking(move || crate::trial::validate(&code, has_store));
    validated.map(|done| Some(done.expect("it does not panic").err()?.to_string())).boxed()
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
        is_up_to_date: live.as_ref().is_some_and(|live| live.version == development.version),
        used_by: used_by.map(|distribution| distribution.name.to_string()).collect(),
        calls: calls.calls,
        failures: calls.failures,
        compute_utilization: (mean / TIME_ALLOWANCE.as_micros() as f64 * 1_000.0).round() / 10.0,
    }
}

//! Trials of functions, on a developer's machine or on a node.

use std::sync::Arc;

use admin::view::{FunctionTrial, FunctionTried};
use control::functions::{Function, Values};
use model::LogPosition;
use model::limits::functions::TIME_ALLOWANCE;
use serve::FunctionCall;

use crate::host::{Machine, microseconds};

/// Calls the function of `trial` once, in a runtime of its own.
pub(crate) fn run(trial: FunctionTrial, values: Option<Arc<Values>>) -> FunctionTried {
    let FunctionTrial { code, store, event } = trial;
    let name = "trial".parse().expect("it is a name");
    let function = Arc::new(Function { name, code, store, version: LogPosition::ZERO });
    let event = event.to_string();
    let [request, response, query] = <[String; 3]>::default();
    let date = Machine.since_1970();
    let call = FunctionCall { function, values, event, request, response, query, date };
    let (done, memory_bytes) = functions::run_once(&call);
    let (output, error) = match done.result {
        Err(failure) => (None, Some(failure.to_string())),
        Ok(result) => {
            let flaw = policy::function::verify(&call.event, &result).err();
            let result: serde_json::Value = serde_json::from_str(&result).unwrap_or_default();
            (Some(result), flaw.map(|flaw| flaw.to_string()))
        }
    };
    let share = done.time.as_secs_f64() / TIME_ALLOWANCE.as_secs_f64();
    FunctionTried {
        output,
        error,
        lines: done.lines,
        microseconds: microseconds(done.time),
        compute_utilization: (share * 100.0).round() as u64,
        memory_bytes,
    }
}

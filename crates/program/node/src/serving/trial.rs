//! Trials of functions, on a developer's machine or on a node.

use std::sync::Arc;

use control::functions::{Function, Values};
use machine::{Machine, microseconds};
use manage::view::{FunctionTrial, FunctionTried};
use model::LogPosition;
use model::limits::functions::TIME_ALLOWANCE;
use policy::function::RequestFields;
use ports::FunctionCall;
use serde_json::Value;

/// Checks that `code` compiles and has a handler.
pub fn validate(code: &str, has_store: bool) -> Result<(), functions::Failure> {
    functions::validate(code, has_store, Machine.since_1970())
}

/// Calls the function of `trial` once, in a runtime of its own.
pub fn run(trial: FunctionTrial, values: Option<Arc<Values>>) -> FunctionTried {
    let FunctionTrial { code, store, event } = trial;
    let name = "trial".parse().expect("it is a name");
    let function = Arc::new(Function { name, code, store, version: LogPosition::ZERO });
    let (query, event) = (raw_query(&event), event.to_string());
    let [request, response] = <[String; 2]>::default();
    let date = Machine.since_1970();
    let fields = RequestFields::default();
    let call = FunctionCall { function, values, event, request, fields, response, query, date };
    let (done, memory_bytes) = functions::run_once(&call);
    let (output, error) = match done.result {
        Err(failure) => (None, Some(failure.to_string())),
        Ok(result) => {
            let flaw = policy::function::verify(&call.event, &result).err();
            let result: Value = serde_json::from_str(&result).unwrap_or_default();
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

/// The query string of a request from which `event` could have come.
fn raw_query(event: &Value) -> Option<String> {
    let mut pairs = Vec::new();
    for (name, entry) in event["request"]["querystring"].as_object()? {
        let values = entry["multiValue"].as_array().map_or(std::slice::from_ref(entry), |all| all);
        let values = values.iter().filter_map(|one| one["value"].as_str());
        pairs.extend(values.map(|value| format!("{name}={value}")));
    }
    (!pairs.is_empty()).then(|| pairs.join("&"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_test_event_has_a_raw_query() {
        let raw = |query| raw_query(&json!({ "request": { "querystring": query } }));
        let several = json!({ "value": "1", "multiValue": [{ "value": "1" }, { "value": "2" }] });
        assert_eq!(raw(json!({ "a": several, "b": { "value": "3" } })).unwrap(), "a=1&a=2&b=3");
        assert_eq!(raw(json!({})), None);
    }
}

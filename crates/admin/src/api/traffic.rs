//! `/v1/traffic` and `/v1/requests`: what viewers ask for, on all nodes.

use std::time::Duration;

use axum::Json;
use axum::extract::State;
use model::behavior::PathPattern;
use model::{Invalid, Url};
use serde::Deserialize;
use utoipa::IntoParams;
use wire::traffic;

use crate::api::Shared;
use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Given};
use crate::problem::{Fault, Problem};
use manage::view::{Requests, TraceRequest, Traced, Traffic, TrafficQuery};

/// What viewers ask for, and what is wrong
///
/// All nodes are asked, and have a second to answer. URLs that are requested rarely are missing.
#[utoipa::path(
    get,
    path = "/v1/traffic",
    operation_id = "read_traffic",
    tag = "traffic",
    params(TrafficQuery),
    responses((status = 200, description = "The last minutes", body = Traffic), ReadProblems)
)]
pub(crate) async fn read(
    State(backend): State<Shared>,
    Asked(query): Asked<TrafficQuery>,
) -> Result<Json<Traffic>, Problem> {
    if !(1..=60).contains(&query.minutes) {
        let detail = format!("minutes: {} given, expected 1 to 60", query.minutes);
        return Err(Problem::new(Fault::Malformed, detail));
    }
    Ok(Json(backend.traffic(query).await))
}

/// Which requests are wanted.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct Wanted {
    /// Any number: nodes remember by it what they have told already.
    watch: u64,
    /// A status, or a class of them.
    #[param(example = "5xx")]
    status: Option<String>,
    /// Only those that took at least this long.
    #[serde(default)]
    slower_ms: u64,
    /// A pattern for their path.
    #[param(value_type = Option<String>, example = "/img/*")]
    path: Option<PathPattern>,
}

/// Requests of viewers, as they end
///
/// The first question begins a watch. Each further one with the same number returns the requests
/// that have ended since. Ask twice a second: after ten seconds without a question, a watch ends.
#[utoipa::path(
    get,
    path = "/v1/requests",
    operation_id = "watch_requests",
    tag = "traffic",
    params(Wanted),
    responses((status = 200, description = "Since the last time", body = Requests), ReadProblems)
)]
pub(crate) async fn ended(
    State(backend): State<Shared>,
    Asked(wanted): Asked<Wanted>,
) -> Result<Json<Requests>, Problem> {
    let Wanted { watch, status, slower_ms, path } = wanted;
    let status = status.map(|given| {
        range(&given).ok_or_else(|| {
            let detail = format!("status: {given:?} given, expected one such as 404 or 5xx");
            Problem::new(Fault::Malformed, detail)
        })
    });
    let (status, slower) = (status.transpose()?, Duration::from_millis(slower_ms));
    let path = path.map(path_pattern).transpose()?;
    Ok(Json(backend.ended(watch, traffic::Wanted { status, slower, path }).await))
}

/// Request a URL, and follow the request
///
/// The node must be an edge. What it sends is an ordinary request, so the caches are filled.
#[utoipa::path(
    post,
    path = "/v1/trace",
    operation_id = "trace",
    tag = "traffic",
    request_body = TraceRequest,
    responses((status = 200, description = "The way of the request", body = Traced), WriteProblems)
)]
pub(crate) async fn trace(
    State(backend): State<Shared>,
    Given(request): Given<TraceRequest>,
) -> Result<Json<Traced>, Problem> {
    let traced = backend.trace(request.url).await;
    traced.map(Json).map_err(|reason| Problem::new(Fault::Malformed, reason))
}

/// The pattern for the path, if a whole URL was given.
fn path_pattern(given: PathPattern) -> Result<PathPattern, Invalid> {
    match given.as_str().contains("://") {
        true => PathPattern::parse(Url::parse(given.as_str())?.path.without_query()),
        false => Ok(given),
    }
}

/// The lowest and the highest status that `given` means.
fn range(given: &str) -> Option<(u16, u16)> {
    if let Some(class) = given.to_ascii_lowercase().strip_suffix("xx") {
        let class: u16 = class.parse().ok().filter(|class| (1..=5).contains(class))?;
        return Some((class * 100, class * 100 + 99));
    }
    let status = given.parse().ok().filter(|status| (100..=599).contains(status))?;
    Some((status, status))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_are_read_as_typed() {
        assert_eq!(range("5XX"), Some((500, 599)));
        for given in ["/img/*", "https://shop.example/img/*"] {
            let pattern = path_pattern(PathPattern::parse(given).unwrap()).unwrap();
            assert_eq!(pattern.as_str(), "/img/*");
        }
    }
}

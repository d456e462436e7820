//! What viewers ask for on all nodes, how it is handled, and what would let caches answer more.

use std::net::IpAddr;
use std::time::Duration;

use axum::Json;
use http::{HeaderMap, HeaderName, HeaderValue};
use manage::view::{
    AdviceQuery, AdviceReport, Handling, Requests, TraceRequest, Traced, Traffic, TrafficQuery,
    VersionedReport,
};
use model::behavior::PathPattern;
use model::{Invalid, Url};
use serde::Deserialize;
use utoipa::IntoParams;
use wire::traffic;

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Given, Reply};
use crate::problem::{Fault, Problem};
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(read_traffic, watch_requests, trace, read_advice, read_handling, read_versioned_files)
}

/// Old files served, and bytes saved by deltas
#[utoipa::path(
    get,
    path = "/v1/versioned-files",
    tag = "traffic",
    responses((status = 200, description = "By site", body = VersionedReport), ReadProblems)
)]
async fn read_versioned_files(session: Authorized) -> Json<VersionedReport> {
    Json(session.versioned_files().await)
}

/// Traffic, top URLs and problems
///
/// All nodes are asked, and have a second to answer. URLs that are requested rarely are missing.
#[utoipa::path(
    get,
    path = "/v1/traffic",
    tag = "traffic",
    params(TrafficQuery),
    responses((status = 200, description = "The last minutes", body = Traffic), ReadProblems)
)]
async fn read_traffic(session: Authorized, Asked(query): Asked<TrafficQuery>) -> Reply<Traffic> {
    Ok(Json(session.traffic(query).await?))
}

/// Which requests are wanted.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Wanted {
    /// Any number, which identifies the watch.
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
/// The first call starts a watch. Each later call with the same number returns the requests that
/// have ended since. Poll twice a second: a watch ends after ten seconds without a call.
#[utoipa::path(
    get,
    path = "/v1/requests",
    tag = "traffic",
    params(Wanted),
    responses((status = 200, description = "Since the last time", body = Requests), ReadProblems)
)]
async fn watch_requests(session: Authorized, Asked(wanted): Asked<Wanted>) -> Reply<Requests> {
    let Wanted { watch, status, slower_ms, path } = wanted;
    let status = status.map(|given| {
        range(&given).ok_or_else(|| {
            let detail = format!("status: {given:?} given, expected one such as 404 or 5xx");
            Problem::new(Fault::Malformed, detail)
        })
    });
    let (status, slower) = (status.transpose()?, Duration::from_millis(slower_ms));
    let path = path.map(path_pattern).transpose()?;
    Ok(Json(session.requests(watch, traffic::Wanted { status, slower, path }).await))
}

/// Request a URL, and follow the request
///
/// It begins at this node, or at an edge of its region if this node is no edge. It is an ordinary
/// request, so the caches are filled.
#[utoipa::path(
    post,
    path = "/v1/trace",
    tag = "traffic",
    request_body = TraceRequest,
    responses((status = 200, description = "The way of the request", body = Traced), WriteProblems)
)]
async fn trace(session: Authorized, Given(request): Given<TraceRequest>) -> Reply<Traced> {
    Ok(Json(session.trace(&request.url).await?))
}

/// Settings that would raise the hit ratio
///
/// Each node sends its sample of recent requests, which are replayed under other settings. That
/// takes about a second.
#[utoipa::path(
    get,
    path = "/v1/advice",
    tag = "traffic",
    params(AdviceQuery),
    responses((status = 200, description = "What to change", body = AdviceReport), ReadProblems)
)]
async fn read_advice(session: Authorized, Asked(query): Asked<AdviceQuery>) -> Reply<AdviceReport> {
    Ok(Json(session.advice(query).await?))
}

/// A request.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct RequestQuery {
    /// The URL.
    #[param(example = "https://shop.example/img/a.png?w=100")]
    url: String,
    /// Its request headers, one per line.
    #[serde(default)]
    #[param(example = "Cookie: session=1")]
    fields: String,
    /// Its method; by default `GET`.
    method: Option<String>,
    /// The viewer's address, for rules.
    #[param(value_type = Option<String>, example = "203.0.113.7")]
    address: Option<IpAddr>,
}

/// How requests for a URL are handled
///
/// The origin is not asked.
#[utoipa::path(
    get,
    path = "/v1/handling",
    tag = "traffic",
    params(RequestQuery),
    responses((status = 200, description = "Behavior and key", body = Handling), ReadProblems)
)]
async fn read_handling(
    session: Authorized,
    Asked(request): Asked<RequestQuery>,
) -> Reply<Handling> {
    let malformed = |reason: String| Problem::new(Fault::Malformed, reason);
    let mut fields = HeaderMap::new();
    for line in request.fields.lines() {
        let expected = || malformed(format!("fields: {line:?} given, expected `Name: value`"));
        let (name, value) = line.split_once(':').ok_or_else(expected)?;
        let name = HeaderName::try_from(name.trim()).map_err(|_| expected())?;
        fields.append(name, HeaderValue::try_from(value.trim()).map_err(|_| expected())?);
    }
    let method = request.method.as_deref().unwrap_or("GET").to_ascii_uppercase().parse();
    let method = method.map_err(|_| malformed("method: expected one such as POST".into()))?;
    Ok(Json(session.handling((&method, &request.url), &fields, request.address).await?))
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

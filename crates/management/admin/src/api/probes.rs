//! Routes for machines: probes, metrics, and the OpenAPI document.
//!
//! Probes are plain text and need no token. They only return one word, or what the node waits for
//! or lacks.

use std::collections::BTreeMap;

use axum::extract::State;
use axum::response::IntoResponse;
use http::header::{ACCEPT, CONTENT_TYPE};
use http::{HeaderMap, StatusCode};
use manage::{Manager, Readiness};

use crate::api::problems::ReadProblems;
use crate::extract::Authorized;
use crate::routes::{Routes, routes};

const OPENMETRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const PROMETHEUS: &str = "text/plain; version=0.0.4; charset=utf-8";

pub(super) fn routes() -> Routes {
    routes!(probe_health, probe_readiness, read_metrics, read_openapi)
}

/// Whether the process runs
///
/// Needs no token.
#[utoipa::path(
    get,
    path = "/healthz",
    tag = "probes",
    security(()),
    responses((status = 200, description = "Yes", body = str, content_type = "text/plain"))
)]
async fn probe_health() -> &'static str {
    "ok"
}

/// Whether viewers should be sent to this node
///
/// Needs no token.
#[utoipa::path(
    get,
    path = "/readyz",
    tag = "probes",
    security(()),
    responses(
        (status = 200, description = "Yes", body = str, content_type = "text/plain"),
        (status = 503, description = "No, and why", body = str, content_type = "text/plain")
    )
)]
async fn probe_readiness(State(manager): State<Manager>) -> (StatusCode, String) {
    match manager.readiness() {
        Readiness::Ready => (StatusCode::OK, "ready".to_owned()),
        Readiness::Impaired(reason) => (StatusCode::OK, format!("ready, but {reason}")),
        Readiness::Waiting(reason) => (StatusCode::SERVICE_UNAVAILABLE, reason),
    }
}

/// This node's metrics
///
/// In OpenMetrics, or in Prometheus's text format if `Accept` is given and does not name that.
#[utoipa::path(
    get,
    path = "/metrics",
    tag = "probes",
    responses(
        (
            status = 200,
            description = "Counters, gauges and histograms whose names begin with `shoal_`",
            body = str,
            content_type = "application/openmetrics-text; version=1.0.0; charset=utf-8"
        ),
        ReadProblems
    )
)]
async fn read_metrics(session: Authorized, headers: HeaderMap) -> impl IntoResponse {
    let accepted: Vec<_> =
        headers.get_all(ACCEPT).iter().filter_map(|it| it.to_str().ok()).collect();
    let is_openmetrics = |range: &str| {
        let mut parts = range.split(';').map(str::trim);
        let is_zero = |it: &str| it.strip_prefix("q=").is_some_and(|it| it.parse() == Ok(0.0));
        parts.next() == Some("application/openmetrics-text") && !parts.any(is_zero)
    };
    match accepted.is_empty() || accepted.iter().flat_map(|it| it.split(',')).any(is_openmetrics) {
        true => ([(CONTENT_TYPE, OPENMETRICS)], session.metrics()),
        false => ([(CONTENT_TYPE, PROMETHEUS)], as_prometheus(&session.metrics())),
    }
}

/// The older format names a counter with its `_total`, and has no units, no `info` and no end mark.
fn as_prometheus(page: &str) -> String {
    let types = page.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '));
    let types: BTreeMap<&str, &str> = types.collect();
    let line = |line: &str| {
        let Some(comment) = line.strip_prefix("# ") else { return Some(format!("{line}\n")) };
        let mut words = comment.splitn(3, ' ');
        let word = words.next().filter(|word| ["HELP", "TYPE"].contains(word))?;
        let name = words.next()?;
        let text = words.next()?;
        Some(match (types.get(name).copied(), word) {
            (Some("counter"), _) => format!("# {word} {name}_total {text}\n"),
            (Some("info"), "TYPE") => format!("# TYPE {name}_info gauge\n"),
            (Some("info"), _) => format!("# HELP {name}_info {text}\n"),
            _ => format!("{line}\n"),
        })
    };
    page.lines().filter_map(line).collect()
}

/// This document
#[utoipa::path(
    get,
    path = "/openapi.json",
    tag = "probes",
    responses(
        (
            status = 200,
            description = "The OpenAPI document of this API",
            body = Object,
            content_type = "application/json"
        ),
        ReadProblems
    )
)]
async fn read_openapi() -> impl IntoResponse {
    ([(CONTENT_TYPE, "application/json")], crate::api::openapi())
}

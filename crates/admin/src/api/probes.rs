//! Routes for machines: probes, metrics, and the OpenAPI document.
//!
//! Probes are plain text and need no token. They only return one word, or what the node waits for
//! or lacks.

use axum::extract::State;
use axum::response::IntoResponse;
use http::StatusCode;
use http::header::CONTENT_TYPE;

use crate::api::problems::ReadProblems;
use crate::api::{self, Shared};
use crate::backend::Readiness;

/// Whether the process runs
///
/// Needs no token.
#[utoipa::path(
    get,
    path = "/healthz",
    operation_id = "probe_health",
    tag = "probes",
    security(()),
    responses((status = 200, description = "Yes", body = str, content_type = "text/plain"))
)]
pub(crate) async fn health() -> &'static str {
    "ok"
}

/// Whether viewers should be sent to this node
///
/// Needs no token.
#[utoipa::path(
    get,
    path = "/readyz",
    operation_id = "probe_readiness",
    tag = "probes",
    security(()),
    responses(
        (status = 200, description = "Yes", body = str, content_type = "text/plain"),
        (status = 503, description = "No, and why", body = str, content_type = "text/plain")
    )
)]
pub(crate) async fn readiness(State(backend): State<Shared>) -> (StatusCode, String) {
    match backend.readiness() {
        Readiness::Ready => (StatusCode::OK, "ready".to_owned()),
        Readiness::Impaired(reason) => (StatusCode::OK, format!("ready, but {reason}")),
        Readiness::Waiting(reason) => (StatusCode::SERVICE_UNAVAILABLE, reason),
    }
}

/// This node's metrics in OpenMetrics text
#[utoipa::path(
    get,
    path = "/metrics",
    operation_id = "read_metrics",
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
pub(crate) async fn metrics(State(backend): State<Shared>) -> impl IntoResponse {
    (
        [(CONTENT_TYPE, "application/openmetrics-text; version=1.0.0; charset=utf-8")],
        backend.metrics(),
    )
}

/// This document
#[utoipa::path(
    get,
    path = "/openapi.json",
    operation_id = "read_openapi",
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
pub(crate) async fn openapi() -> impl IntoResponse {
    ([(CONTENT_TYPE, "application/json")], api::openapi())
}

//! Routes for machines: probes, metrics, and the OpenAPI document.
//!
//! Probes are plain text and need no token. They only return one word, or what the node waits for
//! or lacks.

use axum::extract::State;
use axum::response::IntoResponse;
use http::StatusCode;
use http::header::CONTENT_TYPE;
use manage::{Manager, Readiness};

use crate::api::problems::ReadProblems;
use crate::extract::Authorized;
use crate::routes::{Routes, routes};

const METRICS_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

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

/// This node's metrics in OpenMetrics text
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
async fn read_metrics(session: Authorized) -> impl IntoResponse {
    ([(CONTENT_TYPE, METRICS_TYPE)], session.metrics())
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

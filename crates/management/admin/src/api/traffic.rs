//! What viewers ask for on all nodes, how it is handled, and what would let caches answer more.

use std::net::IpAddr;

use axum::Json;
use manage::view::{
    AdviceQuery, AdviceReport, Handling, ImageReport, TraceRequest, Traced, Traffic, TrafficQuery,
    VersionedReport,
};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Given, Reply};
use crate::problem::{Fault, Problem};
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(read_traffic, trace, read_advice, read_handling, read_versioned_files, read_images)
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

/// Images resized or converted, and bytes saved
#[utoipa::path(
    get,
    path = "/v1/images",
    tag = "traffic",
    responses((status = 200, description = "By site", body = ImageReport), ReadProblems)
)]
async fn read_images(session: Authorized) -> Json<ImageReport> {
    Json(session.images().await)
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
    Ok(Json(session.trace(request).await?))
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
    let method = request.method.as_deref().unwrap_or("GET").to_ascii_uppercase().parse();
    let method = method.map_err(|_| malformed("method: expected one such as POST".into()))?;
    Ok(Json(session.handling((&method, &request.url), &request.fields, request.address).await?))
}

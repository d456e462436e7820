//! Traffic over time, and between nodes.

use axum::Json;
use manage::view::{Links, Timeline, TimelineQuery};

use crate::api::problems::ReadProblems;
use crate::extract::{Asked, Authorized, Reply};
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(read_timeline, read_links)
}

/// Traffic over time, with purges and changes
///
/// Each node keeps a day in memory. All nodes are asked, and have a second to answer.
#[utoipa::path(
    get,
    path = "/v1/timeline",
    tag = "traffic",
    params(TimelineQuery),
    responses((status = 200, description = "In steps", body = Timeline), ReadProblems)
)]
async fn read_timeline(session: Authorized, Asked(query): Asked<TimelineQuery>) -> Reply<Timeline> {
    Ok(Json(session.timeline(query).await?))
}

/// Traffic between viewers, nodes and origins
#[utoipa::path(
    get,
    path = "/v1/links",
    tag = "traffic",
    responses((status = 200, description = "Recent rates", body = Links), ReadProblems)
)]
async fn read_links(session: Authorized) -> Json<Links> {
    Json(session.links().await)
}

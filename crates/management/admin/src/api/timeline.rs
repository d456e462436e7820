//! Traffic over time, and between nodes.

use axum::Json;
use manage::view::{Links, Ranking, RankingQuery, Timeline, TimelineQuery};

use crate::api::problems::ReadProblems;
use crate::extract::{Asked, Authorized, Reply};
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(read_timeline, read_ranking, read_links)
}

/// Traffic over time, with purges and changes
///
/// Each node keeps 13 months on disk. All nodes are asked, and have five seconds to answer.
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

/// The top sites, URLs, countries, referrers, user agents or rules
#[utoipa::path(
    get, path = "/v1/ranking", tag = "traffic", params(RankingQuery),
    responses((status = 200, description = "By requests", body = Ranking), ReadProblems)
)]
async fn read_ranking(session: Authorized, Asked(query): Asked<RankingQuery>) -> Reply<Ranking> {
    Ok(Json(session.ranking(query).await?))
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

//! `/v1/origins`: what all nodes together have seen of origins; and `/v1/warm`, which fills caches
//! from them.

use axum::Json;
use axum::extract::State;

use crate::api::Shared;
use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::Given;
use crate::problem::{Fault, Problem};
use manage::view::{Origins, WarmRequest, Warmed};

/// The origins of all distributions, as all nodes together see them
///
/// Every node is asked, so the answer can take a few seconds if some of them do not respond.
#[utoipa::path(
    get,
    path = "/v1/origins",
    operation_id = "list_origins",
    tag = "origins",
    responses(
        (status = 200, description = "Sorted by distribution", body = Origins),
        ReadProblems
    )
)]
pub(crate) async fn list(State(backend): State<Shared>) -> Json<Origins> {
    Json(backend.origins().await)
}

/// Fill the caches of a region with the content of one URL
///
/// The answer is sent when the whole response has arrived there. Requests to the origin are limited
/// as those of viewers are.
#[utoipa::path(
    post,
    path = "/v1/warm",
    operation_id = "warm",
    tag = "origins",
    request_body = WarmRequest,
    responses((status = 200, description = "There was a response", body = Warmed), WriteProblems)
)]
pub(crate) async fn warm(
    State(backend): State<Shared>,
    Given(request): Given<WarmRequest>,
) -> Result<Json<Warmed>, Problem> {
    let warmed = backend.warm(request).await;
    warmed.map(Json).map_err(|reason| Problem::new(Fault::Malformed, reason))
}

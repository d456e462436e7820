//! `/v1/advice` and `/v1/handling`: what would let the caches answer more requests, and how they
//! handle those for one URL.

use axum::Json;
use axum::extract::State;
use http::{HeaderMap, HeaderName, HeaderValue};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::api::Shared;
use crate::api::problems::ReadProblems;
use crate::extract::Asked;
use crate::problem::{Fault, Problem};
use manage::view::{AdviceReport, Handling};

/// What would let the caches answer more
///
/// All nodes tell what they remember of the last requests, and these are replayed under other
/// settings. That takes about a second.
#[utoipa::path(
    get,
    path = "/v1/advice",
    operation_id = "read_advice",
    tag = "traffic",
    responses((status = 200, description = "What to change", body = AdviceReport), ReadProblems)
)]
pub(crate) async fn read(State(backend): State<Shared>) -> Json<AdviceReport> {
    Json(backend.advice().await)
}

/// A request.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct RequestQuery {
    /// The URL.
    #[param(example = "https://shop.example/img/a.png?w=100")]
    url: String,
    /// Its header fields, one in each line.
    #[serde(default)]
    #[param(example = "Cookie: session=1")]
    fields: String,
}

/// How requests for a URL are handled
///
/// The origin is not asked.
#[utoipa::path(
    get,
    path = "/v1/handling",
    operation_id = "read_handling",
    tag = "traffic",
    params(RequestQuery),
    responses((status = 200, description = "Behavior and key", body = Handling), ReadProblems)
)]
pub(crate) async fn handling(
    State(backend): State<Shared>,
    Asked(request): Asked<RequestQuery>,
) -> Result<Json<Handling>, Problem> {
    let malformed = |reason: String| Problem::new(Fault::Malformed, reason);
    let mut fields = HeaderMap::new();
    for line in request.fields.lines() {
        let expected = || malformed(format!("fields: {line:?} given, expected `Name: value`"));
        let (name, value) = line.split_once(':').ok_or_else(expected)?;
        let name = HeaderName::try_from(name.trim()).map_err(|_| expected())?;
        fields.append(name, HeaderValue::try_from(value.trim()).map_err(|_| expected())?);
    }
    backend.handling(request.url, fields).await.map(Json).map_err(malformed)
}

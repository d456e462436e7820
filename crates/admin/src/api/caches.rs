//! `/v1/caches`: how full the caches of all nodes are, what they have, and what they shall erase.

use axum::Json;
use axum::extract::State;
use serde::Deserialize;
use utoipa::IntoParams;

use crate::api::Shared;
use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::Asked;
use crate::problem::{Fault, Problem};
use manage::view::{CachedEntries, Caches, Erased, Verified};

/// The caches of all nodes
#[utoipa::path(
    get,
    path = "/v1/caches",
    operation_id = "list_caches",
    tag = "caches",
    responses((status = 200, description = "Sorted by node", body = Caches), ReadProblems)
)]
pub(crate) async fn list(State(backend): State<Shared>) -> Json<Caches> {
    Json(backend.caches().await)
}

/// Which URLs are meant.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct Wanted {
    /// The URL, or how the URLs begin.
    #[param(example = "https://shop.example/style.css")]
    url: String,
    /// Whether all URLs are meant that begin like this.
    #[serde(default)]
    prefix: bool,
}

/// What the caches of all nodes have of a URL
///
/// Everything that is cached under it: variants, parts of large objects, and copies that were
/// purged and will not be served again. With `prefix`, the disks are read to find it, which takes a
/// while.
#[utoipa::path(
    get,
    path = "/v1/caches/entries",
    operation_id = "list_cached_entries",
    tag = "caches",
    params(Wanted),
    responses((status = 200, description = "By node", body = CachedEntries), ReadProblems)
)]
pub(crate) async fn entries(
    State(backend): State<Shared>,
    Asked(wanted): Asked<Wanted>,
) -> Result<Json<CachedEntries>, Problem> {
    let Wanted { url, prefix } = wanted;
    let found = backend.cached(url, prefix).await;
    found.map(Json).map_err(|reason| Problem::new(Fault::Malformed, reason))
}

/// Overwrite what the disks of all nodes have of a URL
///
/// Purge the URL first: otherwise its content may be fetched again at once.
#[utoipa::path(
    delete,
    path = "/v1/caches/entries",
    operation_id = "erase_cached_entries",
    tag = "caches",
    params(Wanted),
    responses((status = 200, description = "By node", body = Erased), WriteProblems)
)]
pub(crate) async fn erase(
    State(backend): State<Shared>,
    Asked(wanted): Asked<Wanted>,
) -> Result<Json<Erased>, Problem> {
    let Wanted { url, prefix } = wanted;
    if prefix {
        return Err(Problem::new(Fault::Malformed, "only single URLs can be erased"));
    }
    let erased = backend.erase(url).await;
    erased.map(Json).map_err(|reason| Problem::new(Fault::Malformed, reason))
}

/// Which part of a disk is meant.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct Part {
    /// The number of the disk.
    #[serde(default)]
    disk: u64,
    /// The number of the part.
    #[serde(default)]
    part: u64,
}

/// Read one part of a disk of this node, and check it
///
/// The answer names the next part.
#[utoipa::path(
    post,
    path = "/v1/caches/verify",
    operation_id = "verify_cache",
    tag = "caches",
    params(Part),
    responses((status = 200, description = "What was found", body = Verified), WriteProblems)
)]
pub(crate) async fn verify(
    State(backend): State<Shared>,
    Asked(part): Asked<Part>,
) -> Result<Json<Verified>, Problem> {
    let Part { disk, part } = part;
    let verified = backend.verify(disk, part).await;
    verified.map(Json).map_err(|reason| Problem::new(Fault::Malformed, reason))
}

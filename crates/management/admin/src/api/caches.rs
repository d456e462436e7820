//! `/v1/caches`: what the caches of all nodes have; and the `/v1/origins` that fill them.

use axum::Json;
use manage::view::{CachedEntries, Caches, Erased, Origins, Verified, WarmRequest, Warmed};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Given, Reply};
use crate::problem::{Fault, Problem};
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(
        list_caches,
        list_cached_entries,
        erase_cached_entries,
        verify_cache,
        list_origins,
        warm
    )
}

/// The caches of all nodes
#[utoipa::path(
    get,
    path = "/v1/caches",
    tag = "caches",
    responses((status = 200, description = "Sorted by node", body = Caches), ReadProblems)
)]
async fn list_caches(session: Authorized) -> Json<Caches> {
    Json(session.caches().await)
}

/// Which URLs are meant.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Wanted {
    /// The URL, or a prefix.
    #[param(example = "https://shop.example/style.css")]
    url: String,
    /// Whether `url` is a prefix.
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
    tag = "caches",
    params(Wanted),
    responses((status = 200, description = "By node", body = CachedEntries), ReadProblems)
)]
async fn list_cached_entries(
    session: Authorized,
    Asked(query): Asked<Wanted>,
) -> Reply<CachedEntries> {
    Ok(Json(session.cached(&query.url, query.prefix).await?))
}

/// Overwrite what the disks of all nodes have of a URL
///
/// Purge the URL first: otherwise its content may be fetched again at once.
#[utoipa::path(
    delete,
    path = "/v1/caches/entries",
    tag = "caches",
    params(Wanted),
    responses((status = 200, description = "By node", body = Erased), WriteProblems)
)]
async fn erase_cached_entries(session: Authorized, Asked(query): Asked<Wanted>) -> Reply<Erased> {
    if query.prefix {
        return Err(Problem::new(Fault::Malformed, "only single URLs can be erased"));
    }
    Ok(Json(session.erase(&query.url).await?))
}

/// Which part of a disk is meant.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct Part {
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
    tag = "caches",
    params(Part),
    responses((status = 200, description = "What was found", body = Verified), WriteProblems)
)]
async fn verify_cache(session: Authorized, Asked(query): Asked<Part>) -> Reply<Verified> {
    Ok(Json(session.process.verify_disk(query.disk, query.part).await?))
}

/// The origins of all sites, as all nodes together see them
///
/// Every node is asked, so the answer can take a few seconds if some of them do not respond.
#[utoipa::path(
    get,
    path = "/v1/origins",
    tag = "origins",
    responses(
        (status = 200, description = "Sorted by site", body = Origins),
        ReadProblems
    )
)]
async fn list_origins(session: Authorized) -> Json<Origins> {
    Json(session.origins().await)
}

/// Fill the caches of a region with the content of one URL
///
/// The answer is sent when the whole response has arrived there. Requests to the origin are limited
/// as those of viewers are.
#[utoipa::path(
    post,
    path = "/v1/warm",
    tag = "origins",
    request_body = WarmRequest,
    responses((status = 200, description = "There was a response", body = Warmed), WriteProblems)
)]
async fn warm(session: Authorized, Given(request): Given<WarmRequest>) -> Reply<Warmed> {
    Ok(Json(session.warm(request).await?))
}

//! `/v1/resources`: every kind of resource through the same routes. A resource's version is its
//! entity tag (RFC 9110 §8.8.3).

use axum::Json;
use axum::response::IntoResponse;
use http::header::{ETAG, IF_MATCH, IF_NONE_MATCH};
use http::{HeaderMap, StatusCode};
use manage::view::{
    Change, ChangeQuery, Resource, ResourceChange, ResourceRequest, Resources, ResourcesReceipt,
    ResourcesRequest,
};
use model::resource::Kind;
use serde::Deserialize;
use utoipa::IntoParams;

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Keyed, Named, Reply};
use crate::problem::{Fault, Problem};
use crate::routes::{Routes, routes};
use crate::screened::Screened;

pub(super) fn routes() -> Routes {
    routes!(
        list_all_resources,
        change_resources,
        list_resources,
        read_resource,
        put_resource,
        delete_resource
    )
}

/// Which resources are listed.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct ListQuery {
    /// Only those of these names that exist, separated by commas.
    names: Option<String>,
}

/// All resources, without their documents
#[utoipa::path(
    get,
    path = "/v1/resources",
    tag = "resources",
    responses((status = 200, description = "By kind and name", body = Resources), ReadProblems)
)]
async fn list_all_resources(session: Authorized) -> Json<Resources> {
    Json(session.all_resources())
}

/// Change several resources at once
///
/// All changes are made, as one entry of the log, or none. If a condition fails, the status is 412.
#[utoipa::path(
    post,
    path = "/v1/resources",
    tag = "resources",
    params(ChangeQuery),
    request_body = ResourcesRequest,
    responses(
        (status = 200, description = "Changed, or only checked", body = ResourcesReceipt),
        WriteProblems
    )
)]
async fn change_resources(
    session: Authorized,
    Asked(query): Asked<ChangeQuery>,
    Screened(request): Screened<ResourcesRequest>,
) -> Reply<ResourcesReceipt> {
    let path = |at| format!("changes[{at}].");
    Ok(Json(session.change_resources(request, path, query).await.map_err(conditional)?))
}

/// The resources of one kind
#[utoipa::path(
    get,
    path = "/v1/resources/{kind}",
    tag = "resources",
    params(("kind" = Kind, Path, description = "The kind of resource"), ListQuery),
    responses((status = 200, description = "Sorted by name", body = Resources), ReadProblems)
)]
async fn list_resources(
    session: Authorized,
    Named(kind): Named<Kind>,
    Asked(query): Asked<ListQuery>,
) -> Reply<Resources> {
    Ok(Json(session.resources(kind, query.names.as_deref())?))
}

/// One resource
#[utoipa::path(
    get,
    path = "/v1/resources/{kind}/{name}",
    tag = "resources",
    params(
        ("kind" = Kind, Path, description = "The kind of resource"),
        ("name" = String, Path, description = "The resource's name")
    ),
    responses((status = 200, description = "With its ETag", body = Resource), ReadProblems)
)]
async fn read_resource(
    session: Authorized,
    Keyed(key): Keyed,
) -> Result<impl IntoResponse, Problem> {
    let resource = session.resource(key)?;
    Ok(([(ETAG, format!("\"{}\"", resource.version))], Json(resource)))
}

/// Create or replace a resource
///
/// Functions, stores, certificates and the ACME settings are written by their own routes.
#[utoipa::path(
    put,
    path = "/v1/resources/{kind}/{name}",
    tag = "resources",
    params(
        ("kind" = Kind, Path, description = "The kind of resource"),
        ("name" = String, Path, description = "The resource's name"),
        ("If-Match" = Option<String>, Header, description = "Only if it has this ETag, else 412"),
        ("If-None-Match" = Option<String>, Header, description = "`*`: only if it is new"),
        ChangeQuery
    ),
    request_body = ResourceRequest,
    responses(
        (status = 200, description = "Replaced, or only checked", body = ResourcesReceipt),
        (status = 201, description = "Created", body = ResourcesReceipt),
        WriteProblems
    )
)]
async fn put_resource(
    session: Authorized,
    Keyed(key): Keyed,
    Asked(query): Asked<ChangeQuery>,
    headers: HeaderMap,
    Screened(request): Screened<ResourceRequest>,
) -> Result<(StatusCode, Json<ResourcesReceipt>), Problem> {
    let change = ResourceChange::new(&key, Some(request));
    let result = change_one(&session, change, &headers, query).await?;
    let is_new = result.changes[0].change == Change::Created && result.receipt.is_some();
    Ok((if is_new { StatusCode::CREATED } else { StatusCode::OK }, result))
}

/// Delete a resource
///
/// It is refused while another one refers to it. A public key is removed from its groups instead,
/// and by default the answer waits until that is `fenced`.
#[utoipa::path(
    delete,
    path = "/v1/resources/{kind}/{name}",
    tag = "resources",
    params(
        ("kind" = Kind, Path, description = "The kind of resource"),
        ("name" = String, Path, description = "The resource's name"),
        ("If-Match" = Option<String>, Header, description = "Only if it has this ETag, else 412"),
        ChangeQuery
    ),
    responses(
        (status = 200, description = "Deleted, or only checked", body = ResourcesReceipt),
        WriteProblems
    )
)]
async fn delete_resource(
    session: Authorized,
    Keyed(key): Keyed,
    Asked(query): Asked<ChangeQuery>,
    headers: HeaderMap,
) -> Reply<ResourcesReceipt> {
    change_one(&session, ResourceChange::new(&key, None), &headers, query).await
}

async fn change_one(
    session: &Authorized,
    mut change: ResourceChange,
    headers: &HeaderMap,
    query: ChangeQuery,
) -> Reply<ResourcesReceipt> {
    let malformed = |detail| Problem::new(Fault::Malformed, detail);
    for value in headers.get_all(IF_MATCH) {
        let tag = value.to_str().ok().and_then(|tag| tag.strip_prefix('"')?.strip_suffix('"'));
        let version = tag.and_then(|tag| tag.parse().ok()).filter(|_| change.if_version.is_none());
        let expected = || malformed("If-Match: expected one ETag of this resource, in quotes");
        change.if_version = Some(version.ok_or_else(expected)?);
    }
    if headers.get_all(IF_NONE_MATCH).iter().any(|value| value != "*") {
        return Err(malformed("If-None-Match: expected *"));
    }
    change.if_absent = headers.contains_key(IF_NONE_MATCH);
    let result = session.change_resource(change, query).await;
    Ok(Json(result.map_err(conditional)?))
}

/// Here a failed condition is a 412 for every kind, while the routes of single kinds answer 409.
pub(super) fn conditional(error: manage::Error) -> Problem {
    let problem = Problem::from(error);
    match problem.code() {
        "distribution-changed" | "definition-changed" => {
            Problem::new(Fault::VersionChanged, problem.detail)
        }
        _ => problem,
    }
}

//! `/v1/address-sets`: the entries of address sets. Their definitions are resources.

use axum::Json;
use manage::view::{AddressSetContent, AddressSets, AddressesReceipt, AddressesRequest, WaitQuery};
use model::DefinitionName;

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Named, Reply};
use crate::routes::{Routes, routes};
use crate::screened::Screened;

pub(super) fn routes() -> Routes {
    routes!(list_address_sets, read_addresses, change_addresses)
}

/// All address sets
#[utoipa::path(
    get,
    path = "/v1/address-sets",
    tag = "addresses",
    responses((status = 200, description = "Sorted by name", body = AddressSets), ReadProblems)
)]
async fn list_address_sets(session: Authorized) -> Json<AddressSets> {
    Json(session.address_sets())
}

/// The content of an address set
#[utoipa::path(
    get,
    path = "/v1/address-sets/{name}",
    tag = "addresses",
    params(("name" = String, Path, description = "The set's name")),
    responses((status = 200, description = "All of it", body = AddressSetContent), ReadProblems)
)]
async fn read_addresses(
    session: Authorized,
    Named(name): Named<DefinitionName>,
) -> Reply<AddressSetContent> {
    Ok(Json(session.address_set(&name)?))
}

/// Add or remove entries of an address set
///
/// Adding creates the set if it does not exist. Every site refuses the set `blocked`.
#[utoipa::path(
    post,
    path = "/v1/address-sets/{name}",
    tag = "addresses",
    params(("name" = String, Path, description = "The set's name"), WaitQuery),
    request_body = AddressesRequest,
    responses((status = 200, description = "Changed", body = AddressesReceipt), WriteProblems)
)]
async fn change_addresses(
    session: Authorized,
    Named(name): Named<DefinitionName>,
    Asked(query): Asked<WaitQuery>,
    Screened(request): Screened<AddressesRequest>,
) -> Reply<AddressesReceipt> {
    Ok(Json(session.change_addresses(name, request, query).await?))
}

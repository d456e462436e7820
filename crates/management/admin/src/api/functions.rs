//! `/v1/functions` and `/v1/stores`: the site's own code at the edge, and what it reads.

use axum::Json;
use manage::view::{
    FunctionRequest, FunctionTrial, FunctionTried, Functions, Receipt, StoreContent, StoreRequest,
    Stores, WaitQuery,
};
use model::DefinitionName;

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Given, Named, Reply};
use crate::routes::{Routes, routes};
use crate::screened::Screened;

pub(super) fn routes() -> Routes {
    routes!(
        list_functions,
        put_function,
        publish_function,
        try_function,
        list_stores,
        read_store,
        change_store
    )
}

/// All functions, with their calls and failures
#[utoipa::path(
    get,
    path = "/v1/functions",
    tag = "functions",
    responses((status = 200, description = "Sorted by name", body = Functions), ReadProblems)
)]
async fn list_functions(session: Authorized) -> Json<Functions> {
    Json(session.functions().await)
}

/// Write the development stage of a function
///
/// Edges keep running the published version. Code that does not compile, or has no handler, is
/// refused.
#[utoipa::path(
    put,
    path = "/v1/functions/{name}",
    tag = "functions",
    params(("name" = String, Path, description = "The function's name"), WaitQuery),
    request_body = FunctionRequest,
    responses((status = 200, description = "Written", body = Receipt), WriteProblems)
)]
async fn put_function(
    session: Authorized,
    Named(name): Named<DefinitionName>,
    Asked(query): Asked<WaitQuery>,
    Given(request): Given<FunctionRequest>,
) -> Reply<Receipt> {
    Ok(Json(session.put_function(name, request, query).await?))
}

/// Have edges run the development stage of a function
#[utoipa::path(
    post,
    path = "/v1/functions/{name}/publication",
    tag = "functions",
    params(("name" = String, Path, description = "The function's name"), WaitQuery),
    responses((status = 200, description = "Published", body = Receipt), WriteProblems)
)]
async fn publish_function(
    session: Authorized,
    Named(name): Named<DefinitionName>,
    Asked(query): Asked<WaitQuery>,
) -> Reply<Receipt> {
    Ok(Json(session.publish_function(name, query).await?))
}

/// Try a function on this node, with the key-value stores of the mesh
#[utoipa::path(
    post,
    path = "/v1/functions/trial",
    tag = "functions",
    request_body = FunctionTrial,
    responses((status = 200, description = "It was called", body = FunctionTried), ReadProblems)
)]
async fn try_function(
    session: Authorized,
    Given(request): Given<FunctionTrial>,
) -> Reply<FunctionTried> {
    Ok(Json(session.try_function(request).await?))
}

/// All key-value stores
#[utoipa::path(
    get,
    path = "/v1/stores",
    tag = "functions",
    responses((status = 200, description = "Sorted by name", body = Stores), ReadProblems)
)]
async fn list_stores(session: Authorized) -> Json<Stores> {
    Json(session.stores())
}

/// The content of a key-value store
#[utoipa::path(
    get,
    path = "/v1/stores/{name}",
    tag = "functions",
    params(("name" = String, Path, description = "The store's name")),
    responses((status = 200, description = "All values", body = StoreContent), ReadProblems)
)]
async fn read_store(
    session: Authorized,
    Named(name): Named<DefinitionName>,
) -> Reply<StoreContent> {
    Ok(Json(session.store(name)?))
}

/// Set or remove values of a key-value store, which is created if it does not exist
#[utoipa::path(
    post,
    path = "/v1/stores/{name}",
    tag = "functions",
    params(("name" = String, Path, description = "The store's name"), WaitQuery),
    request_body = StoreRequest,
    responses((status = 200, description = "Changed", body = Receipt), WriteProblems)
)]
async fn change_store(
    session: Authorized,
    Named(name): Named<DefinitionName>,
    Asked(query): Asked<WaitQuery>,
    Screened(request): Screened<StoreRequest>,
) -> Reply<Receipt> {
    Ok(Json(session.change_store(name, request, query).await?))
}

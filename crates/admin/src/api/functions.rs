//! `/v1/functions` and `/v1/stores`: the site's own code at the edge, and what it reads.

use axum::Json;
use axum::extract::State;
use control::functions::Change;
use control::{Command, Refusal};
use follow::SubmitError;
use model::{Definition, DefinitionName};

use crate::api::certificates::WaitQuery;
use crate::api::problems::{ReadProblems, WriteProblems};
use crate::api::{self, Shared};
use crate::extract::{Asked, Given, Named};
use crate::problem::{Fault, Problem};
use manage::view::{
    FunctionRequest, FunctionTrial, FunctionTried, Functions, Receipt, StoreContent, StoreRequest,
    StoreStatus, Stores,
};

/// All functions, and what became of their calls
#[utoipa::path(
    get,
    path = "/v1/functions",
    operation_id = "list_functions",
    tag = "functions",
    responses((status = 200, description = "Sorted by name", body = Functions), ReadProblems)
)]
pub(crate) async fn list(State(backend): State<Shared>) -> Json<Functions> {
    Json(backend.functions().await)
}

/// Write the development stage of a function
///
/// Edges go on with what was published last. Code that does not compile, or has no handler, is
/// refused.
#[utoipa::path(
    put,
    path = "/v1/functions/{name}",
    operation_id = "put_function",
    tag = "functions",
    params(("name" = String, Path, description = "The function's name"), WaitQuery),
    request_body = FunctionRequest,
    responses((status = 200, description = "Written", body = Receipt), WriteProblems)
)]
pub(crate) async fn put(
    State(backend): State<Shared>,
    Named(name): Named<DefinitionName>,
    Asked(query): Asked<WaitQuery>,
    Given(FunctionRequest { code, store }): Given<FunctionRequest>,
) -> Result<Json<Receipt>, Problem> {
    validate(&backend, &name, &code, store.is_some()).await?;
    change(&backend, Change::Put { name, code, store }, query).await
}

/// Have edges run the development stage of a function
#[utoipa::path(
    post,
    path = "/v1/functions/{name}/publication",
    operation_id = "publish_function",
    tag = "functions",
    params(("name" = String, Path, description = "The function's name"), WaitQuery),
    responses((status = 200, description = "Published", body = Receipt), WriteProblems)
)]
pub(crate) async fn publish(
    State(backend): State<Shared>,
    Named(name): Named<DefinitionName>,
    Asked(query): Asked<WaitQuery>,
) -> Result<Json<Receipt>, Problem> {
    let function = backend.state().function(&name).map(|stages| stages.development.clone());
    let function = function.ok_or_else(|| missing(Definition::Function(name.clone())))?;
    // An earlier version may have stored it unchecked.
    validate(&backend, &name, &function.code, function.store.is_some()).await?;
    let version = function.version;
    change(&backend, Change::Publish { name, version }, query).await
}

/// Try a function on this node, with the key-value stores of the mesh
#[utoipa::path(
    post,
    path = "/v1/functions/trial",
    operation_id = "try_function",
    tag = "functions",
    request_body = FunctionTrial,
    responses((status = 200, description = "It was called", body = FunctionTried), ReadProblems)
)]
pub(crate) async fn attempt(
    State(backend): State<Shared>,
    Given(trial): Given<FunctionTrial>,
) -> Json<FunctionTried> {
    Json(backend.try_function(trial).await)
}

/// All key-value stores
#[utoipa::path(
    get,
    path = "/v1/stores",
    operation_id = "list_stores",
    tag = "functions",
    responses((status = 200, description = "Sorted by name", body = Stores), ReadProblems)
)]
pub(crate) async fn stores(State(backend): State<Shared>) -> Json<Stores> {
    let state = backend.state();
    let stores = state.stores().map(|(name, values)| StoreStatus {
        name: name.to_string(),
        keys: values.len(),
        bytes: values.bytes,
    });
    Json(Stores { stores: stores.collect() })
}

/// The content of a key-value store
#[utoipa::path(
    get,
    path = "/v1/stores/{name}",
    operation_id = "read_store",
    tag = "functions",
    params(("name" = String, Path, description = "The store's name")),
    responses((status = 200, description = "All values", body = StoreContent), ReadProblems)
)]
pub(crate) async fn store(
    State(backend): State<Shared>,
    Named(name): Named<DefinitionName>,
) -> Result<Json<StoreContent>, Problem> {
    let state = backend.state();
    let values = state.store(&name).ok_or_else(|| missing(Definition::Store(name)))?;
    let values = values.iter().map(|(key, value)| (key.to_owned(), value.to_owned()));
    Ok(Json(StoreContent { values: values.collect() }))
}

/// Set or remove values of a key-value store, which is created if it does not exist
#[utoipa::path(
    post,
    path = "/v1/stores/{name}",
    operation_id = "change_store",
    tag = "functions",
    params(("name" = String, Path, description = "The store's name"), WaitQuery),
    request_body = StoreRequest,
    responses((status = 200, description = "Changed", body = Receipt), WriteProblems)
)]
pub(crate) async fn change_store(
    State(backend): State<Shared>,
    Named(store): Named<DefinitionName>,
    Asked(query): Asked<WaitQuery>,
    Given(StoreRequest { values }): Given<StoreRequest>,
) -> Result<Json<Receipt>, Problem> {
    let (values, date) = (values.into_iter().collect(), backend.date().as_secs());
    change(&backend, Change::Store { store, values, date }, query).await
}

async fn validate(
    backend: &Shared,
    name: &DefinitionName,
    code: &str,
    has_store: bool,
) -> Result<(), Problem> {
    match backend.function_error(code.to_owned(), has_store).await {
        Some(error) => Err(Problem::new(Fault::Malformed, format!("function {name}: {error}"))),
        None => Ok(()),
    }
}

async fn change(
    backend: &Shared,
    change: Change,
    query: WaitQuery,
) -> Result<Json<Receipt>, Problem> {
    let demand = query.demand()?;
    Ok(Json(api::submit(backend.as_ref(), Command::Functions(change), demand).await?))
}

fn missing(definition: Definition) -> Problem {
    Problem::of(SubmitError::Refused(Refusal::NoSuchDefinition(definition)), None)
}

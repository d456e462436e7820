//! The routes of the API with their documentation, from which the OpenAPI document is generated.
//!
//! A handler parses the request, calls the management layer, and formats the answer. Every error
//! is a [`Problem`], including wrong paths and methods.

mod resources;
mod site_files;
mod history;
mod rollouts;
mod tokens;
mod backups;
mod distributions;
mod invalidations;
mod mesh;
mod certificates;
mod functions;
mod addresses;
mod caches;
mod traffic;
mod timeline;
mod probes;
mod problems;

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::extract::{DefaultBodyLimit, Request};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::Response;
use axum::routing::any;
use http::{Method, Uri};
use manage::Manager;
use model::limits::{ADMIN_ANSWERS_MAX, COMMAND_BYTES_MAX};
use model::{CachePolicy, OriginRequestPolicy, ResponseHeadersPolicy};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;
use utoipa::openapi::schema::{Schema, Type};
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityScheme};
use utoipa::openapi::{PathItem, RefOr};
use utoipa::{Modify, OpenApi};

use crate::auth::{self, Access};
use crate::aws;
use crate::console;
use crate::entrance;
use crate::extract::Routes;
use crate::problem::{Fault, Problem};
use crate::rules::Rule;

static DOCUMENT: LazyLock<String> = LazyLock::new(|| {
    let mut document = documented().into_openapi();
    if let Some(components) = &mut document.components {
        components.schemas.values_mut().for_each(say_what_flags_are);
    }
    document.paths.paths.iter_mut().for_each(|(path, item)| say_rights(path, item));
    document.to_pretty_json().expect("a document of plain maps and strings is JSON") + "\n"
});

/// The OpenAPI document, as `/openapi.json` serves it.
pub fn openapi() -> &'static str {
    &DOCUMENT
}

/// Documents that optional flags are false by default, unless their type says otherwise.
fn say_what_flags_are(schema: &mut RefOr<Schema>) {
    let RefOr::T(Schema::Object(object)) = schema else { return };
    for (name, property) in &mut object.properties {
        if let RefOr::T(Schema::Object(flag)) = property
            && flag.schema_type == Type::Boolean.into()
            && !object.required.contains(name)
        {
            flag.default.get_or_insert(false.into());
        }
    }
}

/// Documents the right that each operation needs, as `x-shoal-right`.
fn say_rights(path: &str, item: &mut PathItem) {
    let PathItem { get, put, post, delete, .. } = item;
    for (method, operation) in
        [(Method::GET, get), (Method::PUT, put), (Method::POST, post), (Method::DELETE, delete)]
    {
        if let (Some(operation), Some(rule)) = (operation, Rule::of(&method, path)) {
            let extensions = operation.extensions.get_or_insert_default();
            extensions.insert("x-shoal-right".to_owned(), rule.describe().into());
        }
    }
}

/// The router for all routes, with access control.
pub(crate) fn router(manager: Manager, access: watch::Receiver<Access>) -> Router {
    static ROUTES: LazyLock<Router<Manager>> = LazyLock::new(|| documented().into());
    let turns = Arc::new(Semaphore::new(ADMIN_ANSWERS_MAX));
    ROUTES
        .clone()
        .merge(console::routes(access.clone()))
        .route(aws::ROUTE, any(aws::answer))
        .fallback(nothing_here)
        .method_not_allowed_fallback(not_so)
        .with_state(manager.clone())
        .layer(DefaultBodyLimit::max(COMMAND_BYTES_MAX))
        .layer(from_fn_with_state((manager.clone(), access), auth::guard))
        .layer(from_fn_with_state(turns, entrance::attend))
        .layer(from_fn_with_state(manager, aws::as_xml))
        .layer(from_fn(log))
}

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Shoal",
        description = "Every node of the mesh offers this API and accepts every command. Commands \
            are written to the mesh's log, and take effect on all nodes. Errors are sent as \
            problem details (RFC 9457)."
    ),
    components(schemas(
        Problem, CachePolicy, OriginRequestPolicy, ResponseHeadersPolicy, model::AddressSet,
        model::RedirectList
    )),
    modifiers(&Bearer),
    security((), ("token" = []))
)]
struct Document;

struct Bearer;

impl Modify for Bearer {
    fn modify(&self, document: &mut utoipa::openapi::OpenApi) {
        let mut bearer = Http::new(HttpAuthScheme::Bearer);
        let described = "A token of the mesh, or the content of admin.token_file, if the node has \
            one. `x-shoal-right` of each operation names the right that a token of the mesh needs.";
        bearer.description = Some(described.into());
        let components = document.components.get_or_insert_default();
        components.add_security_scheme("token", SecurityScheme::Http(bearer));
    }
}

fn documented() -> Routes {
    Routes::with_openapi(Document::openapi())
        .merge(resources::routes())
        .merge(site_files::routes())
        .merge(history::routes())
        .merge(rollouts::routes())
        .merge(tokens::routes())
        .merge(backups::routes())
        .merge(distributions::routes())
        .merge(invalidations::routes())
        .merge(mesh::routes())
        .merge(certificates::routes())
        .merge(functions::routes())
        .merge(addresses::routes())
        .merge(caches::routes())
        .merge(traffic::routes())
        .merge(timeline::routes())
        .merge(probes::routes())
}

async fn nothing_here(uri: Uri) -> Problem {
    let detail = format!("{} does not exist: see /openapi.json", uri.path());
    Problem::new(Fault::NotFound, detail)
}

async fn not_so(method: Method, uri: Uri) -> Problem {
    let detail = format!("{method} is not allowed for {}: see the Allow header", uri.path());
    Problem::new(Fault::MethodNotAllowed, detail)
}

async fn log(request: Request, next: Next) -> Response {
    let began = Instant::now();
    let (method, path) = (request.method().clone(), request.uri().path().to_owned());
    let response = next.run(request).await;
    let (status, took) = (response.status().as_u16(), began.elapsed());
    tracing::debug!(%method, path, status, ?took, "admin request");
    response
}

#[cfg(test)]
mod tests;

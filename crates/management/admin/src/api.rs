//! The routes of the API with their documentation, from which the OpenAPI document is generated.
//!
//! A handler parses the request, calls the management layer, and formats the answer. Every error
//! is a [`Problem`], including wrong paths and methods.

mod resources;
mod site_files;
mod history;
mod rollouts;
mod tokens;
mod tunnels;
mod backups;
mod distributions;
mod invalidations;
mod mesh;
mod certificates;
mod countries;
mod functions;
mod addresses;
mod caches;
mod traffic;
mod timeline;
mod requests;
mod notifications;
mod dns;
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
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

use crate::access::Access;
use crate::problem::{Fault, Problem};
use crate::routes::Routes;
use crate::{admission, auth, aws, console};

/// The OpenAPI document, as `/openapi.json` serves it.
pub fn openapi() -> &'static str {
    include_str!("../openapi.json")
}

/// The router for all routes, with access control.
pub(crate) fn router(manager: Manager, access: watch::Receiver<Access>) -> Router {
    static ROUTES: LazyLock<Router<Manager>> = LazyLock::new(|| routes().router);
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
        .layer(from_fn_with_state(turns, admission::attend))
        .layer(from_fn_with_state(manager, aws::as_xml))
        .layer(from_fn(offload))
        .layer(from_fn(log))
}

fn routes() -> Routes {
    resources::routes()
        .merge(site_files::routes())
        .merge(history::routes())
        .merge(rollouts::routes())
        .merge(tokens::routes())
        .merge(tunnels::routes())
        .merge(backups::routes())
        .merge(distributions::routes())
        .merge(invalidations::routes())
        .merge(mesh::routes())
        .merge(certificates::routes())
        .merge(countries::routes())
        .merge(dns::routes())
        .merge(functions::routes())
        .merge(addresses::routes())
        .merge(caches::routes())
        .merge(traffic::routes())
        .merge(requests::routes())
        .merge(timeline::routes())
        .merge(notifications::routes())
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

/// Any call may read or write all resources, which must not hold up viewers. Probes are quick.
async fn offload(request: Request, next: Next) -> Response {
    match auth::is_open(request.uri().path()) {
        true => next.run(request).await,
        false => offload::run(Box::pin(next.run(request))).await,
    }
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

//! `/v1/countries`: the database that all edges look viewers up in.

use std::io;

use axum::Json;
use axum::extract::{ConnectInfo, Request};
use futures_util::{StreamExt, TryStreamExt};
use manage::view::{Receipt, WaitQuery};

use crate::api::problems::WriteProblems;
use crate::entrance::{Caller, Receiving};
use crate::extract::{Asked, Authorized, Reply};
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(import_countries)
}

/// Replace the database of countries
///
/// The body is a MaxMind database or a table of prefixes, of at most 512 MiB. A damaged one is
/// refused. Nodes fetch it from each other, and use the last one until they have it.
#[utoipa::path(
    put,
    path = "/v1/countries",
    tag = "mesh",
    params(WaitQuery),
    request_body(content = String, content_type = "application/octet-stream"),
    responses((status = 200, description = "The log has its digest", body = Receipt), WriteProblems)
)]
async fn import_countries(
    session: Authorized,
    Asked(query): Asked<WaitQuery>,
    request: Request,
) -> Reply<Receipt> {
    let caller = request.extensions().get::<ConnectInfo<Caller>>();
    let receiving = caller.map(|ConnectInfo(caller)| Receiving::on(caller));
    let body = request.into_body().into_data_stream().map_err(move |error| {
        let _until_the_body_is_dropped = &receiving;
        io::Error::other(error)
    });
    Ok(Json(session.import_countries(body.boxed(), query).await?))
}

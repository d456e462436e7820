//! `/v1/distributions`, and `/v1/definitions`, to which distributions refer by name.

use std::sync::Arc;

use axum::Json;
use axum::extract::Path;
use http::StatusCode;
use manage::view::{
    Change, ChangeQuery, DistributionNames, DistributionReceipt, Distributions,
    DistributionsReceipt, DistributionsRequest, Receipt, WaitQuery,
};
use model::{Definition, Definitions, Distribution, DistributionName};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Named, Reply};
use crate::problem::{Fault, Problem};
use crate::routes::{Routes, routes};
use crate::screened::Screened;

pub(super) fn routes() -> Routes {
    routes!(
        list_distributions,
        put_distributions,
        list_distribution_names,
        get_domain,
        read_distribution,
        put_distribution,
        delete_distribution,
        list_definitions,
        delete_definition
    )
}

/// How sites are shown.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct ReadQuery {
    /// Also show the values of `custom_headers` of origins. Without it, `(not shown: …)` stands for
    /// each; when a site is written, that means the present value.
    #[serde(default)]
    secrets: bool,
}

/// Which sites are shown, and how.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct ListQuery {
    /// Also show the values of `custom_headers` of origins. Without it, `(not shown: …)` stands for
    /// each; when a site is written, that means the present value.
    #[serde(default)]
    secrets: bool,
    /// Only those of these names that exist, separated by commas.
    names: Option<String>,
}

/// How many names are listed.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct NamesQuery {
    /// Only the first so many; by default all.
    limit: Option<usize>,
}

/// Every site
#[utoipa::path(
    get,
    path = "/v1/distributions",
    tag = "distributions",
    params(ListQuery),
    responses((status = 200, description = "Sorted by name", body = Distributions), ReadProblems)
)]
async fn list_distributions(
    session: Authorized,
    Asked(query): Asked<ListQuery>,
) -> Reply<Distributions> {
    Ok(Json(session.distributions(query.names.as_deref(), query.secrets)?))
}

/// The names of the sites
#[utoipa::path(
    get,
    path = "/v1/distribution-names",
    tag = "distributions",
    params(NamesQuery),
    responses((status = 200, description = "Sorted", body = DistributionNames), ReadProblems)
)]
async fn list_distribution_names(
    session: Authorized,
    Asked(query): Asked<NamesQuery>,
) -> Json<DistributionNames> {
    Json(session.distribution_names(query.limit))
}

struct Domain(model::Host);

impl std::str::FromStr for Domain {
    type Err = model::Invalid;

    fn from_str(given: &str) -> Result<Domain, model::Invalid> {
        model::Host::parse(given).map(Domain)
    }
}

/// The site that has a domain
#[utoipa::path(
    get,
    path = "/v1/domains/{name}",
    tag = "distributions",
    params(("name" = String, Path, description = "The domain")),
    responses((status = 200, description = "Its site, if any", body = manage::view::DomainSite), ReadProblems)
)]
async fn get_domain(
    session: Authorized,
    Named(Domain(domain)): Named<Domain>,
) -> Json<manage::view::DomainSite> {
    Json(session.site_of(&domain))
}

/// Create or replace several sites at once
///
/// Either all of them are written, as one entry of the log, or none. Sites that are not in
/// the request stay as they are.
#[utoipa::path(
    post,
    path = "/v1/distributions",
    tag = "distributions",
    params(ChangeQuery),
    request_body = DistributionsRequest,
    responses(
        (status = 200, description = "Written, or only checked", body = DistributionsReceipt),
        WriteProblems
    )
)]
async fn put_distributions(
    session: Authorized,
    Asked(query): Asked<ChangeQuery>,
    Screened(request): Screened<DistributionsRequest>,
) -> Reply<DistributionsReceipt> {
    Ok(Json(session.put_site(request, query).await?))
}

/// One site
#[utoipa::path(
    get,
    path = "/v1/distributions/{name}",
    tag = "distributions",
    params(("name" = String, Path, description = "The site's name"), ReadQuery),
    responses(
        (status = 200, description = "The site", body = Distribution),
        ReadProblems
    )
)]
async fn read_distribution(
    session: Authorized,
    Named(name): Named<DistributionName>,
    Asked(query): Asked<ReadQuery>,
) -> Reply<Arc<Distribution>> {
    Ok(Json(session.distribution(name, query.secrets)?))
}

/// Create or replace a site
///
/// Cached content stays. New lifetimes apply to responses that are fetched from then on.
#[utoipa::path(
    put,
    path = "/v1/distributions/{name}",
    tag = "distributions",
    params(("name" = String, Path, description = "The site's name"), ChangeQuery),
    request_body = Distribution,
    responses(
        (status = 200, description = "Replaced, or only checked", body = DistributionReceipt),
        (status = 201, description = "Created", body = DistributionReceipt),
        WriteProblems
    )
)]
async fn put_distribution(
    session: Authorized,
    Named(name): Named<DistributionName>,
    Asked(query): Asked<ChangeQuery>,
    Screened(distribution): Screened<Distribution>,
) -> Result<(StatusCode, Json<DistributionReceipt>), Problem> {
    if distribution.name != name {
        let given = &distribution.name;
        let detail = format!("body: name: \"{given}\" given, expected \"{name}\" as in the path");
        return Err(Problem::new(Fault::Malformed, detail));
    }
    let result = session.put_distribution(distribution, query).await?;
    let is_new = result.change == Change::Created && result.receipt.is_some();
    Ok((if is_new { StatusCode::CREATED } else { StatusCode::OK }, Json(result)))
}

/// Delete a site, and everything cached for it
#[utoipa::path(
    delete,
    path = "/v1/distributions/{name}",
    tag = "distributions",
    params(("name" = String, Path, description = "The site's name"), WaitQuery),
    responses((status = 200, description = "Deleted", body = DistributionReceipt), WriteProblems)
)]
async fn delete_distribution(
    session: Authorized,
    Named(name): Named<DistributionName>,
    Asked(query): Asked<WaitQuery>,
) -> Reply<DistributionReceipt> {
    Ok(Json(session.delete_distribution(name, query).await?))
}

/// Everything to which sites may refer by name
#[utoipa::path(
    get,
    path = "/v1/definitions",
    tag = "distributions",
    responses(
        (status = 200, description = "Each list sorted by name", body = Definitions),
        ReadProblems
    )
)]
async fn list_definitions(session: Authorized) -> Json<Definitions> {
    Json(session.state().definitions())
}

/// Delete a public key, a key group or a field-level encryption
///
/// A public key is also removed from its groups. By default, the answer comes when no node accepts
/// what its owner has signed, apart from nodes that have lost touch with the mesh, if their
/// sites allow that: then the level in the receipt is `applied`.
#[utoipa::path(
    delete,
    path = "/v1/definitions/{table}/{name}",
    tag = "distributions",
    params(
        ("table" = String, Path, description = "The table in a site's file, such as public_key"),
        ("name" = String, Path, description = "Its name"),
        WaitQuery
    ),
    responses((status = 200, description = "Deleted", body = Receipt), WriteProblems)
)]
async fn delete_definition(
    session: Authorized,
    Path((table, name)): Path<(String, String)>,
    Asked(query): Asked<WaitQuery>,
) -> Reply<Receipt> {
    Ok(Json(session.delete_definition(&Definition::in_table(&table, &name)?, query).await?))
}

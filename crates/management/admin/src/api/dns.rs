//! `/v1/dns`. Providers are written as resources.

use axum::Json;
use manage::view::{DnsRefresh, DnsRestore, DnsStatus, DomainRecords};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Given, Reply};
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(get_dns, refresh_dns, restore_dns)
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct DnsQuery {
    /// Whether one domain of each provider is read first, which shows if its credential works.
    #[serde(default)]
    check: bool,
}

/// The wanted DNS records of each domain, and those that its name servers give
#[utoipa::path(
    get, path = "/v1/dns", tag = "mesh", params(DnsQuery),
    responses((status = 200, description = "As the leader knows them", body = DnsStatus), ReadProblems)
)]
async fn get_dns(session: Authorized, Asked(query): Asked<DnsQuery>) -> Reply<DnsStatus> {
    Ok(Json(session.dns_status(query.check).await?))
}

/// Read domains at their DNS providers, and agree that records are replaced
///
/// An agreement holds only for exactly these records. The answer waits up to 10 s for providers.
#[utoipa::path(
    post, path = "/v1/dns", tag = "mesh", request_body = DnsRefresh,
    responses((status = 200, description = "After the reads", body = DnsStatus), WriteProblems)
)]
async fn refresh_dns(session: Authorized, Given(request): Given<DnsRefresh>) -> Reply<DnsStatus> {
    Ok(Json(session.refresh_dns(request).await?))
}

/// Put the DNS records back that the mesh has replaced
#[utoipa::path(
    post, path = "/v1/dns/restore", tag = "mesh", request_body = DnsRestore,
    responses((status = 200, description = "They are back", body = DomainRecords), WriteProblems)
)]
async fn restore_dns(
    session: Authorized,
    Given(request): Given<DnsRestore>,
) -> Reply<DomainRecords> {
    Ok(Json(session.restore_dns(request).await?))
}

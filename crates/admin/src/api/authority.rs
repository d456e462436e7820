//! `/v1/certificate-authority`: from whom the mesh orders certificates, and the command to order
//! one before its time.

use axum::Json;
use axum::extract::State;
use control::Command;
use control::acme::Change;
use model::distribution::Misfit;
use model::{CertificateName, Host};

use crate::api::certificates::WaitQuery;
use crate::api::problems::{ReadProblems, WriteProblems};
use crate::api::{self, Shared};
use crate::demand::Demand;
use crate::extract::{Asked, Given, Named};
use crate::problem::{Fault, Problem};
use manage::view::{Authority, AuthorityRequest, Receipt};

/// The certificate authority from which the mesh orders certificates
#[utoipa::path(
    get,
    path = "/v1/certificate-authority",
    operation_id = "read_certificate_authority",
    tag = "certificates",
    responses((status = 200, description = "The authority", body = Authority), ReadProblems)
)]
pub(crate) async fn read(State(backend): State<Shared>) -> Json<Authority> {
    Json(Authority { authority: backend.state().acme().authority().cloned() })
}

/// Order certificates from an authority (ACME)
///
/// You agree to its terms of service with this. The mesh registers an account there when it orders
/// the first certificate.
#[utoipa::path(
    put,
    path = "/v1/certificate-authority",
    operation_id = "put_certificate_authority",
    tag = "certificates",
    params(WaitQuery),
    request_body = AuthorityRequest,
    responses((status = 200, description = "Used from now on", body = Receipt), WriteProblems)
)]
pub(crate) async fn put(
    State(backend): State<Shared>,
    Asked(query): Asked<WaitQuery>,
    Given(request): Given<AuthorityRequest>,
) -> Result<Json<Receipt>, Problem> {
    let Demand { key, id, level, patience } = query.demand()?;
    let malformed = |misfit: Misfit| Problem::new(Fault::Malformed, misfit.to_string());
    request.authority.check().map_err(malformed)?;
    let receipt = backend.order_from(id, request, level, patience).await;
    let receipt = receipt.map_err(|error| Problem::of(error, key.as_deref()))?;
    Ok(Json(Receipt::of(receipt, key, level)))
}

/// Order no more certificates
///
/// Those that the mesh has are served until they expire.
#[utoipa::path(
    delete,
    path = "/v1/certificate-authority",
    operation_id = "delete_certificate_authority",
    tag = "certificates",
    params(WaitQuery),
    responses((status = 200, description = "No longer used", body = Receipt), WriteProblems)
)]
pub(crate) async fn delete(
    State(backend): State<Shared>,
    Asked(query): Asked<WaitQuery>,
) -> Result<Json<Receipt>, Problem> {
    let demand = query.demand()?;
    let command = Command::Acme(Change::Stop);
    Ok(Json(api::submit(backend.as_ref(), command, demand).await?))
}

/// Order a new certificate for a host now
///
/// The present one is served until the new one is there.
#[utoipa::path(
    post,
    path = "/v1/certificates/{name}/renewal",
    operation_id = "renew_certificate",
    tag = "certificates",
    params(("name" = String, Path, description = "The host"), WaitQuery),
    responses((status = 200, description = "An edge will order it", body = Receipt), WriteProblems)
)]
pub(crate) async fn renew(
    State(backend): State<Shared>,
    Named(name): Named<CertificateName>,
    Asked(query): Asked<WaitQuery>,
) -> Result<Json<Receipt>, Problem> {
    let demand = query.demand()?;
    let command = Command::Acme(Change::Renew { host: Host::parse(name.as_str())? });
    Ok(Json(api::submit(backend.as_ref(), command, demand).await?))
}

//! `/v1/certificates`: certificates for viewers that the mesh distributes to all edges.

use axum::Json;
use axum::extract::State;
use control::Command;
use model::{CertificateName, Level};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::api::{self, Shared};
use crate::demand::Demand;
use crate::extract::{Asked, Given, Named};
use crate::problem::Problem;
use manage::view::{CertificateReceipt, CertificateRequest, Certificates, Receipt};

/// How long to wait for a change.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct WaitQuery {
    /// The level that the command must reach before the answer: by default `applied`.
    #[param(default = "applied")]
    pub(crate) wait: Option<Level>,
    /// How long the answer may take, in milliseconds: 1 to 120000, by default 10000.
    #[param(minimum = 1, maximum = 120_000)]
    pub(crate) timeout_ms: Option<u64>,
    /// Makes it safe to repeat the request: 1 to 64 characters, another for each command. If the
    /// repeat is refused with `key-reused`, `GET /v1/invalidations/{key}` has the first outcome.
    pub(crate) idempotency_key: Option<String>,
}

impl WaitQuery {
    pub(crate) fn demand(self) -> Result<Demand, Problem> {
        Demand::read(self.idempotency_key, self.wait, self.timeout_ms)
    }
}

/// Every certificate that the mesh distributes
///
/// Those that nodes read from files of their own are not in the list.
#[utoipa::path(
    get,
    path = "/v1/certificates",
    operation_id = "list_certificates",
    tag = "certificates",
    responses((status = 200, description = "Sorted by name", body = Certificates), ReadProblems)
)]
pub(crate) async fn list(State(backend): State<Shared>) -> Json<Certificates> {
    Json(Certificates { certificates: backend.certificates() })
}

/// Import a certificate, or replace it
///
/// The private key is encrypted before it is stored, and only edges can read it. It travels to this
/// node as it is, so ask a node on the same machine.
#[utoipa::path(
    put,
    path = "/v1/certificates/{name}",
    operation_id = "import_certificate",
    tag = "certificates",
    params(("name" = String, Path, description = "The certificate's name"), WaitQuery),
    request_body = CertificateRequest,
    responses((status = 200, description = "Imported", body = CertificateReceipt), WriteProblems)
)]
pub(crate) async fn put(
    State(backend): State<Shared>,
    Named(name): Named<CertificateName>,
    Asked(query): Asked<WaitQuery>,
    Given(request): Given<CertificateRequest>,
) -> Result<Json<CertificateReceipt>, Problem> {
    let Demand { key, id, level, patience } = query.demand()?;
    let receipt = backend.import(id, name.clone(), request, level, patience).await;
    let receipt = receipt.map_err(|error| Problem::of(error, key.as_deref()))?;
    let certificate = backend.certificates().into_iter().find(|one| one.name == name.as_str());
    Ok(Json(CertificateReceipt { certificate, receipt: Receipt::of(receipt, key, level) }))
}

/// Delete a certificate, with its private key
///
/// It is refused while a distribution with `certificate = "imported"` needs it.
#[utoipa::path(
    delete,
    path = "/v1/certificates/{name}",
    operation_id = "delete_certificate",
    tag = "certificates",
    params(("name" = String, Path, description = "The certificate's name"), WaitQuery),
    responses((status = 200, description = "Deleted", body = CertificateReceipt), WriteProblems)
)]
pub(crate) async fn delete(
    State(backend): State<Shared>,
    Named(name): Named<CertificateName>,
    Asked(query): Asked<WaitQuery>,
) -> Result<Json<CertificateReceipt>, Problem> {
    let demand = query.demand()?;
    let receipt = api::submit(backend.as_ref(), Command::DeleteCertificate(name), demand).await?;
    Ok(Json(CertificateReceipt { certificate: None, receipt }))
}

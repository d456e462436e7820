//! `/v1/certificates` for viewers, and the `/v1/certificate-authority` from which the mesh orders.

use axum::Json;
use manage::view::{
    Authority, AuthorityRequest, CertificateReceipt, CertificateRequest, Certificates,
    HttpsDomains, Receipt, WaitQuery,
};
use model::{CertificateName, DistributionName, Host};

use crate::api::problems::{ReadProblems, WriteProblems};
use crate::extract::{Asked, Authorized, Given, Named, Reply};
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(
        list_certificates,
        list_https_domains,
        import_certificate,
        delete_certificate,
        renew_certificate,
        read_certificate_authority,
        put_certificate_authority,
        delete_certificate_authority
    )
}

/// Every certificate that the mesh distributes
///
/// Those that nodes read from files of their own are not in the list.
#[utoipa::path(
    get,
    path = "/v1/certificates",
    tag = "certificates",
    responses((status = 200, description = "Sorted by name", body = Certificates), ReadProblems)
)]
async fn list_certificates(session: Authorized) -> Json<Certificates> {
    Json(Certificates { certificates: session.certificates() })
}

/// The domains of a site for which an edge has a certificate
///
/// Certificates in the files of nodes count too, and so do those that the token cannot list.
#[utoipa::path(
    get,
    path = "/v1/distributions/{name}/https",
    tag = "certificates",
    params(("name" = String, Path, description = "The site")),
    responses((status = 200, description = "Its domains with HTTPS", body = HttpsDomains), ReadProblems)
)]
async fn list_https_domains(
    session: Authorized,
    Named(name): Named<DistributionName>,
) -> Reply<HttpsDomains> {
    Ok(Json(session.https_domains(name).await?))
}

/// Import a certificate, or replace it
///
/// The private key is encrypted before it is stored, and only edges can read it. It travels to this
/// node as it is, so ask a node on the same machine.
#[utoipa::path(
    put,
    path = "/v1/certificates/{name}",
    tag = "certificates",
    params(("name" = String, Path, description = "The certificate's name"), WaitQuery),
    request_body = CertificateRequest,
    responses((status = 200, description = "Imported", body = CertificateReceipt), WriteProblems)
)]
async fn import_certificate(
    session: Authorized,
    Named(name): Named<CertificateName>,
    Asked(query): Asked<WaitQuery>,
    Given(request): Given<CertificateRequest>,
) -> Reply<CertificateReceipt> {
    Ok(Json(session.import_certificate(name, request, query).await?))
}

/// Delete a certificate, with its private key
///
/// It is refused while a site with `certificate = "imported"` needs it.
#[utoipa::path(
    delete,
    path = "/v1/certificates/{name}",
    tag = "certificates",
    params(("name" = String, Path, description = "The certificate's name"), WaitQuery),
    responses((status = 200, description = "Deleted", body = CertificateReceipt), WriteProblems)
)]
async fn delete_certificate(
    session: Authorized,
    Named(name): Named<CertificateName>,
    Asked(query): Asked<WaitQuery>,
) -> Reply<CertificateReceipt> {
    Ok(Json(session.delete_certificate(name, query).await?))
}

/// Order a new certificate for a host now
///
/// The current one is served until the new one is issued.
#[utoipa::path(
    post,
    path = "/v1/certificates/{name}/renewal",
    tag = "certificates",
    params(("name" = String, Path, description = "The host"), WaitQuery),
    responses((status = 200, description = "An edge will order it", body = Receipt), WriteProblems)
)]
async fn renew_certificate(
    session: Authorized,
    Named(name): Named<CertificateName>,
    Asked(query): Asked<WaitQuery>,
) -> Reply<Receipt> {
    Ok(Json(session.renew_certificate(Host::parse(name.as_str())?, query).await?))
}

/// The ACME CA from which the mesh orders certificates
#[utoipa::path(
    get,
    path = "/v1/certificate-authority",
    tag = "certificates",
    responses((status = 200, description = "The authority", body = Authority), ReadProblems)
)]
async fn read_certificate_authority(session: Authorized) -> Json<Authority> {
    Json(Authority { authority: session.log.state().acme().authority().cloned() })
}

/// Set the ACME CA from which certificates are ordered
///
/// You agree to its terms of service with this. The mesh registers an account there when it orders
/// the first certificate.
#[utoipa::path(
    put,
    path = "/v1/certificate-authority",
    tag = "certificates",
    params(WaitQuery),
    request_body = AuthorityRequest,
    responses((status = 200, description = "Used from now on", body = Receipt), WriteProblems)
)]
async fn put_certificate_authority(
    session: Authorized,
    Asked(query): Asked<WaitQuery>,
    Given(request): Given<AuthorityRequest>,
) -> Reply<Receipt> {
    Ok(Json(session.put_authority(request, query).await?))
}

/// Order no more certificates
///
/// Those that the mesh has are served until they expire.
#[utoipa::path(
    delete,
    path = "/v1/certificate-authority",
    tag = "certificates",
    params(WaitQuery),
    responses((status = 200, description = "No longer used", body = Receipt), WriteProblems)
)]
async fn delete_certificate_authority(
    session: Authorized,
    Asked(query): Asked<WaitQuery>,
) -> Reply<Receipt> {
    Ok(Json(session.delete_authority(query).await?))
}

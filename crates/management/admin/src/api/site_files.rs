//! Resources as TOML, and checks of sites, for editors and forms such as the console's.

use axum::Json;
use manage::view::{
    Capabilities, Diagnostic, HashedPassword, PasswordRequest, ResourceToml, SiteCheck,
    SiteCheckRequest, SiteFile, SiteFileReport,
};
use manage::{Error, Session};
use model::distribution::Misfit;
use model::resource::{Document, Key, Kind};
use serde::Deserialize;
use sitefile::{Mesh, Mistake, Site, Spelling};
use tokio::task::spawn_blocking;
use utoipa::IntoParams;

use crate::api::problems::ReadProblems;
use crate::extract::{Asked, Authorized, Given, Keyed, Reply};
use crate::problem::Problem;
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(read_toml, check_site_file, read_capabilities, check_site, hash_password)
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct TomlQuery {
    /// Write `[[site]]` with `domains`, and not `[[distribution]]` with `aliases`.
    #[serde(default)]
    as_site: bool,
}

/// One resource, as `shoal get` prints it
#[utoipa::path(
    get,
    path = "/v1/resources/{kind}/{name}/toml",
    tag = "resources",
    params(
        ("kind" = Kind, Path, description = "The kind of resource"),
        ("name" = String, Path, description = "The resource's name"),
        TomlQuery
    ),
    responses((status = 200, description = "Without secrets", body = ResourceToml), ReadProblems)
)]
async fn read_toml(
    session: Authorized,
    Keyed(key): Keyed,
    Asked(query): Asked<TomlQuery>,
) -> Reply<ResourceToml> {
    let kind = key.kind();
    let (version, document) = session.document(key)?;
    if !kind.is_declarative() {
        return Err(Error::Invalid(format!("kind: {kind} cannot stand in a site's file")).into());
    }
    let spelling = if query.as_site { Spelling::Site } else { Spelling::Distribution };
    let mesh = mesh(&session);
    let toml = blocking(move || sitefile::print(&document, spelling, &mesh)).await;
    let toml = toml.map_err(|error| Error::Unacceptable(error.to_string()))?;
    Ok(Json(ResourceToml { version, toml }))
}

/// Check a site's file, and compare it with the mesh
///
/// Nothing is written. A mistake in the file is part of the answer, with its line.
#[utoipa::path(
    post,
    path = "/v1/site-file/check",
    tag = "resources",
    request_body = SiteFile,
    responses((status = 200, description = "Checked", body = SiteFileReport), ReadProblems)
)]
async fn check_site_file(
    session: Authorized,
    Given(file): Given<SiteFile>,
) -> Json<SiteFileReport> {
    let (own, text) = (session.clone(), file.toml.clone());
    let mut site = match blocking(move || parse(&own, &text)).await {
        Ok(site) => site,
        Err(error) => return Json(failed(error)),
    };
    let closed = match settle(&session, &mut site) {
        Ok(closed) => closed,
        Err(misfit) => return Json(failed(locate(&file.toml, misfit.to_string()))),
    };
    let sites: Vec<_> = site.distribution.into_iter().map(Document::from).collect();
    let of_mesh = session.mesh_warnings(&sites, &site.definitions).await;
    let changes = session.plan_changes([sites, site.definitions].concat());
    if let Err(refusal) = session.check_planned(&changes).await {
        return Json(failed(locate(&file.toml, Problem::from(refusal).detail)));
    }
    let of_mesh = closed.into_iter().chain(of_mesh).map(|message| locate(&file.toml, message));
    let warnings = site.warnings.iter().map(diagnostic).chain(of_mesh).collect();
    Json(SiteFileReport { error: None, warnings, changes })
}

/// What the mesh offers to sites
#[utoipa::path(
    get,
    path = "/v1/capabilities",
    tag = "resources",
    responses((status = 200, description = "As the live edges say", body = Capabilities), ReadProblems)
)]
async fn read_capabilities(session: Authorized) -> Json<Capabilities> {
    Json(session.capabilities().await)
}

/// Check the DNS and the origin of a site
///
/// This node looks up the domains, and requests `/` from the origin. Nothing is written.
#[utoipa::path(
    post,
    path = "/v1/site-check",
    tag = "resources",
    request_body = SiteCheckRequest,
    responses((status = 200, description = "Checked", body = SiteCheck), ReadProblems)
)]
async fn check_site(
    session: Authorized,
    Given(request): Given<SiteCheckRequest>,
) -> Reply<SiteCheck> {
    Ok(Json(session.check_site(request).await?))
}

/// Hash a password for `basic_auth`
///
/// Nothing is written.
#[utoipa::path(
    post,
    path = "/v1/password-hash",
    tag = "resources",
    request_body = PasswordRequest,
    responses((status = 200, description = "With a new salt", body = HashedPassword), ReadProblems)
)]
async fn hash_password(
    session: Authorized,
    Given(request): Given<PasswordRequest>,
) -> Reply<HashedPassword> {
    let session = session.clone();
    Ok(Json(blocking(move || session.hash_password(&request.password)).await?))
}

fn parse(session: &Session, text: &str) -> Result<Site, Diagnostic> {
    let authorize = |name: &str| session.require_distribution(name).map_err(|it| it.to_string());
    let site = Site::parse_for(text.trim_start_matches('\u{feff}'), &authorize);
    let site = site.map_err(|mistake| diagnostic(&mistake))?;
    if site.acme.is_some() {
        let line = text.lines().position(|line| line.contains("[acme]")).unwrap_or(0) + 1;
        let message = "acme: the editor does not write this table: remove it, and choose the CA in \
            the site's settings";
        return Err(Diagnostic { line, column: 1, message: message.to_owned() });
    }
    Ok(site)
}

/// The mesh for somebody who sits at this node.
fn mesh(session: &Session) -> Mesh {
    let status = session.status();
    Mesh::of(&status, &|node| node.name == status.node)
}

/// Completes the sites of `file` for the mesh. Returns the paths that inheritance would close.
fn settle(session: &Session, file: &mut Site) -> Result<Vec<String>, Misfit> {
    let mesh = mesh(session);
    let stored = |key: Key| session.document(key).ok().map(|(_, document)| document);
    let mut closed = Vec::new();
    for (site, expansion) in file.distribution.iter_mut().zip(&file.expansions) {
        let old = stored(Key::from(&site.name));
        let old = old.as_ref().and_then(Document::as_distribution).map(AsRef::as_ref);
        expansion.settle(site, old, &mesh)?;
        closed.extend(old.iter().flat_map(|old| expansion.closed_paths(site, old)));
        for (_, name) in expansion.inherited_policies(site) {
            let Ok(key) = Key::new(Kind::CachePolicy, name.as_str()) else { continue };
            let is_given = file.definitions.iter().any(|it| it.key() == key);
            let policy = stored(key).filter(|_| !is_given);
            if let Some(policy) = policy.as_ref().and_then(sitefile::cache_policy) {
                expansion.check_policy(site, policy)?;
            }
        }
    }
    Ok(closed)
}

fn failed(error: Diagnostic) -> SiteFileReport {
    SiteFileReport { error: Some(error), ..SiteFileReport::default() }
}

/// The mesh's refusals name a value, such as a host or a policy, and not its place. This finds the
/// first line that has one of their words in quotes, other than a resource's own name.
fn locate(text: &str, message: String) -> Diagnostic {
    let words: Vec<_> = message.split([' ', '"', ':', ',']).filter(|it| !it.is_empty()).collect();
    let has_one = |line: &str| {
        let mut values = line.split(['"', '\'']).skip(1).step_by(2);
        !line.trim_start().starts_with("name") && values.any(|value| words.contains(&value))
    };
    Diagnostic { line: text.lines().position(has_one).unwrap_or(0) + 1, column: 1, message }
}

fn diagnostic(mistake: &Mistake) -> Diagnostic {
    let (line, column) = mistake.position().unwrap_or((1, 1));
    Diagnostic { line, column, message: mistake.message() }
}

/// A large site takes long enough to delay the viewers of a thread.
async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) => std::panic::resume_unwind(error.into_panic()),
    }
}

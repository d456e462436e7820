//! Resources as TOML, for editors such as the console's.

use axum::Json;
use manage::view::{Diagnostic, ResourceToml, SiteFile, SiteFileReport};
use manage::{Error, Session};
use model::resource::{Document, Kind};
use sitefile::{Mistake, Site};
use tokio::task::spawn_blocking;

use crate::api::problems::ReadProblems;
use crate::extract::{Authorized, Given, Keyed, Reply};
use crate::problem::Problem;
use crate::routes::{Routes, routes};

pub(super) fn routes() -> Routes {
    routes!(read_toml, check_site_file)
}

/// One resource, as `shoal get` prints it
#[utoipa::path(
    get,
    path = "/v1/resources/{kind}/{name}/toml",
    tag = "resources",
    params(
        ("kind" = Kind, Path, description = "The kind of resource"),
        ("name" = String, Path, description = "The resource's name")
    ),
    responses((status = 200, description = "Without secrets", body = ResourceToml), ReadProblems)
)]
async fn read_toml(session: Authorized, Keyed(key): Keyed) -> Reply<ResourceToml> {
    let kind = key.kind();
    let (version, document) = session.document(key)?;
    if !kind.is_declarative() {
        return Err(Error::Invalid(format!("kind: {kind} cannot stand in a site's file")).into());
    }
    let toml = blocking(move || sitefile::file([(kind, sitefile::brief(&document)?)])).await;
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
    let report = blocking(move || check(&own, &text)).await;
    Json(match session.check_planned(&report.changes).await {
        Ok(()) => report,
        Err(refusal) => failed(locate(&file.toml, Problem::from(refusal).detail)),
    })
}

fn check(session: &Session, text: &str) -> SiteFileReport {
    let authorize = |name: &str| session.require_distribution(name).map_err(|it| it.to_string());
    let site = match Site::parse_for(text.trim_start_matches('\u{feff}'), &authorize) {
        Ok(site) => site,
        Err(mistake) => return failed(diagnostic(&mistake)),
    };
    if site.acme.is_some() {
        let line = text.lines().position(|line| line.contains("[acme]")).unwrap_or(0) + 1;
        let message = "acme: only `shoal apply` writes this table: remove it".to_owned();
        return failed(Diagnostic { line, column: 1, message });
    }
    let sites = site.distribution.into_iter().map(Document::from);
    SiteFileReport {
        error: None,
        warnings: site.warnings.iter().map(diagnostic).collect(),
        changes: session.plan_changes(sites.chain(site.definitions).collect()),
    }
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

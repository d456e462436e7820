//! The web console's files, and `/login`.
//!
//! The files have no secrets, so everybody gets them. The console calls the API with the operator's
//! token in `Authorization`, which no other site can make a browser send. The cookie of `/login`
//! is sent by the browser itself, and therefore only allows reading.

use axum::body::Bytes;
use axum::extract::ConnectInfo;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, COOKIE, SET_COOKIE,
    X_CONTENT_TYPE_OPTIONS,
};
use http::{HeaderMap, StatusCode};
use tokio::sync::watch;

use crate::access::Access;
use crate::entrance::Caller;
use crate::problem::{Fault, Problem};

/// Pairs of a path and the text of the file below `console/` with that name.
macro_rules! files {
    ($($path:literal,)*) => {
        [
            ("/", include_str!("console/index.html")),
            ("/site.schema.json", sitefile::SITE_SCHEMA),
            $(($path, include_str!(concat!("console", $path))),)*
        ]
    };
}

const FILES: &[(&str, &str)] = &files![
    "/charts.css",
    "/content.css",
    "/controls.css",
    "/logo.svg",
    "/page.css",
    "/page.js",
    "/lib/api.js",
    "/lib/chart.js",
    "/lib/csv.js",
    "/lib/dialog.js",
    "/lib/dom.js",
    "/lib/form-errors.js",
    "/lib/format.js",
    "/lib/page.js",
    "/lib/table.js",
    "/lib/toml.js",
    "/lib/widgets.js",
    "/parts/access.js",
    "/parts/advice.js",
    "/parts/change-text.js",
    "/parts/code-editor.js",
    "/parts/completion.js",
    "/parts/dns.js",
    "/parts/domains.js",
    "/parts/first-run.js",
    "/parts/https.js",
    "/parts/links.js",
    "/parts/receipt.js",
    "/parts/recent-urls.js",
    "/parts/regions.js",
    "/parts/passwords.js",
    "/parts/ranking.js",
    "/parts/rehearsal.js",
    "/parts/resource.js",
    "/parts/review.js",
    "/parts/rule-forms.js",
    "/parts/rule-text.js",
    "/parts/rules.js",
    "/parts/states.js",
    "/parts/switches.js",
    "/parts/topology.js",
    "/parts/traffic.js",
    "/parts/tunnels.js",
    "/parts/verdict.js",
    "/parts/savings.js",
    "/views/audit.js",
    "/views/edit.js",
    "/views/history.js",
    "/views/inspect.js",
    "/views/mesh.js",
    "/views/new-site.js",
    "/views/node.js",
    "/views/notifications.js",
    "/views/overview.js",
    "/views/purge.js",
    "/views/rollouts.js",
    "/views/settings.js",
    "/views/sign-in.js",
    "/views/site.js",
    "/views/site-cache.js",
    "/views/site-health.js",
    "/views/sites.js",
    "/views/tail.js",
    "/views/tokens.js",
];
const LOGIN: &str = "/login";
const COOKIE_NAME: &str = "shoal-session";
/// Only our own files run, and Trusted Types make the browser refuse to parse any string as HTML.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'";

/// Whether `path` belongs to the console, and so is open to everybody.
pub(crate) fn has(path: &str) -> bool {
    path == LOGIN || FILES.iter().any(|(own, _)| *own == path)
}

/// Its routes.
pub(crate) fn routes(access: watch::Receiver<Access>) -> Router<manage::Manager> {
    let login = Router::new().route(LOGIN, post(sign_in)).layer(Extension(access));
    let add =
        |router: Router<_>, &(path, text)| router.route(path, get(async move || file(path, text)));
    FILES.iter().fold(login, add)
}

/// The session that the browser shows.
pub(crate) fn session(headers: &HeaderMap) -> Option<&str> {
    let cookies = headers.get_all(COOKIE).iter().filter_map(|field| field.to_str().ok());
    let mut pairs = cookies.flat_map(|field| field.split(';')).map(str::trim);
    pairs.find_map(|pair| pair.strip_prefix(COOKIE_NAME)?.strip_prefix('='))
}

fn file(path: &str, text: &'static str) -> impl IntoResponse + use<> {
    let content_type = match path.rsplit_once('.') {
        Some((_, "js")) => "text/javascript; charset=utf-8",
        Some((_, "css")) => "text/css; charset=utf-8",
        Some((_, "json")) => "application/json",
        Some((_, "svg")) => "image/svg+xml",
        _ => "text/html; charset=utf-8",
    };
    let headers = [
        (CONTENT_TYPE, content_type),
        (CACHE_CONTROL, "no-cache"),
        (CONTENT_SECURITY_POLICY, POLICY),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ];
    (headers, text)
}

async fn sign_in(
    Extension(access): Extension<watch::Receiver<Access>>,
    caller: Option<Extension<ConnectInfo<Caller>>>,
    shown: Bytes,
) -> Response {
    let access = access.borrow().clone();
    let Access::Bearer(token) = access else { return StatusCode::NO_CONTENT.into_response() };
    if !token.is(shown.trim_ascii()) {
        return Problem::new(Fault::Unauthorized, "the token is wrong").into_response();
    }
    let is_encrypted = caller.is_some_and(|Extension(ConnectInfo(caller))| caller.is_encrypted());
    let only_with_tls = if is_encrypted { "; Secure" } else { "" };
    let session = token.session();
    let cookie =
        format!("{COOKIE_NAME}={session}; HttpOnly; SameSite=Strict; Path=/{only_with_tls}");
    (StatusCode::NO_CONTENT, [(SET_COOKIE, cookie)]).into_response()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn every_file_of_the_console_is_served() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/console");
        let mut open = vec![root.clone()];
        while let Some(path) = open.pop() {
            if let Ok(entries) = path.read_dir() {
                open.extend(entries.map(|entry| entry.unwrap().path()));
                continue;
            }
            let target = format!("/{}", path.strip_prefix(&root).unwrap().display());
            assert!(has(target.trim_end_matches("index.html")), "add {target} to FILES");
        }
    }
}

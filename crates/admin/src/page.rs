//! The page for operators, and how a browser signs in.
//!
//! The page itself has no secrets, so everybody gets it. What it shows comes from the API. If that
//! needs a token, the operator enters it once, and the browser gets a cookie that lets it read. It
//! cannot change anything, so no other page can make it do that.

use axum::body::Bytes;
use axum::extract::ConnectInfo;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, COOKIE, SET_COOKIE};
use http::{HeaderMap, StatusCode};
use tokio::sync::watch;

use crate::auth::Access;
use crate::entrance::Caller;
use crate::problem::{Fault, Problem};

/// Paths that are open to everybody.
const PATHS: [&str; 4] = ["/", "/page.css", "/page.js", "/login"];
const COOKIE_NAME: &str = "shoal-session";
const POLICY: &str = "default-src 'self'; img-src data:; frame-ancestors 'none'";

/// Whether `path` belongs to the page.
pub(crate) fn has(path: &str) -> bool {
    PATHS.contains(&path)
}

/// Its routes.
pub(crate) fn routes(access: watch::Receiver<Access>) -> Router<manage::Manager> {
    Router::new()
        .route("/", get(async || file("text/html", include_str!("page/index.html"))))
        .route("/page.css", get(async || file("text/css", include_str!("page/page.css"))))
        .route("/page.js", get(async || file("text/javascript", include_str!("page/page.js"))))
        .route("/login", post(sign_in))
        .layer(Extension(access))
}

/// The session that the browser shows.
pub(crate) fn session(headers: &HeaderMap) -> Option<&str> {
    let cookies = headers.get_all(COOKIE).iter().filter_map(|field| field.to_str().ok());
    let mut pairs = cookies.flat_map(|field| field.split(';')).map(str::trim);
    pairs.find_map(|pair| pair.strip_prefix(COOKIE_NAME)?.strip_prefix('='))
}

fn file(kind: &'static str, text: &'static str) -> impl IntoResponse {
    let kind = format!("{kind}; charset=utf-8");
    let policy = (CONTENT_SECURITY_POLICY, POLICY.to_owned());
    ([(CONTENT_TYPE, kind), (CACHE_CONTROL, "no-cache".to_owned()), policy], text)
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

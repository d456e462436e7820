//! Admits a request before it is authenticated: it must use TLS where that is required, and not too
//! many may be running. Probes are exempt from both.

use std::sync::Arc;

use axum::extract::connect_info::ConnectInfo;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use http::header::HOST;
use http::uri::Authority;
use tokio::sync::Semaphore;

use crate::entrance::{Answering, Caller};
use crate::problem::{Fault, Problem};
use crate::{auth, console};

/// Answers a request, if not too many are being answered. Probes are not limited.
pub(crate) async fn attend(
    State(turns): State<Arc<Semaphore>>,
    request: Request,
    next: Next,
) -> Response {
    let caller = request.extensions().get::<ConnectInfo<Caller>>();
    let _answering = caller.map(|ConnectInfo(caller)| Answering::on(caller));
    if caller.is_some_and(|ConnectInfo(caller)| caller.is_exposed())
        && !auth::is_open(request.uri().path())
    {
        return insist_on_tls(&request);
    }
    let turn = turns.try_acquire();
    if turn.is_err() && !auth::is_open(request.uri().path()) {
        let detail = "too many concurrent admin requests: try again";
        return Problem::new(Fault::Busy, detail).into_response();
    }
    next.run(request).await
}

/// Sends browsers to the same address with HTTPS, and tells programs to use it.
fn insist_on_tls(request: &Request) -> Response {
    let host = request.headers().get(HOST).and_then(|host| host.to_str().ok());
    let host = host.and_then(|host| host.parse::<Authority>().ok());
    match (host, request.uri().path()) {
        (Some(host), path) if request.method().is_safe() && console::has(path) => {
            Redirect::permanent(&format!("https://{host}{path}")).into_response()
        }
        _ => {
            let detail = "other machines must use https:// at this port, unless \
                admin.allow_http is set on this node";
            Problem::new(Fault::Exposed, detail).into_response()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_comes_without_tls_is_told_to_use_it() {
        let request = |method: &str, path: &str| {
            let request = Request::builder().method(method).uri(path).header(HOST, "n1:7480");
            insist_on_tls(&request.body(axum::body::Body::empty()).unwrap())
        };
        let page = request("GET", "/");
        assert_eq!(page.status(), 308);
        assert_eq!(page.headers()["location"], "https://n1:7480/");
        for (method, path) in [("POST", "/login"), ("GET", "/v1/status")] {
            assert_eq!(request(method, path).status(), 403, "{method} {path}");
        }
    }
}

//! The file server: tower-http's, with the headers that the caches in front of it need.

use std::io::{self, ErrorKind};

use http::header::{CACHE_CONTROL, CONTENT_TYPE, ETAG, IF_RANGE, LAST_MODIFIED, LOCATION, RANGE};
use http::{HeaderValue, Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{DuplexStream, duplex};
use tower_http::services::ServeDir;
use tower_http::services::fs::ServeFileSystemResponseBody as Body;

use crate::files::Files;

const BUFFER_BYTES: usize = 64 * 1024;
/// Short, so that a changed file needs no purge. A revalidation only opens the file.
const LIFETIME: HeaderValue = HeaderValue::from_static("public, max-age=2, stale-if-error=600");

/// The server's task ends when the connection is dropped.
pub(crate) fn start(files: Files) -> DuplexStream {
    let (client, server) = duplex(BUFFER_BYTES);
    let service =
        service_fn(move |request: Request<Incoming>| respond(files.clone(), request.map(drop)));
    tokio::spawn(
        http1::Builder::new().max_headers(256).serve_connection(TokioIo::new(server), service),
    );
    client
}

async fn respond(files: Files, mut request: Request<()>) -> io::Result<Response<Body>> {
    let mut folder =
        ServeDir::with_backend(files.root.clone(), files).ignore_multi_range_requests(true);
    let condition = request.headers_mut().remove(IF_RANGE);
    let mut response = folder.try_call(request.clone()).await.or_else(not_found)?;
    // RFC 9110 §13.1.5.
    let has_changed = condition.is_some_and(|it| {
        [ETAG, LAST_MODIFIED].iter().all(|name| response.headers().get(name) != Some(&it))
    });
    // tower-http also refuses other units, and a suffix that is longer than the file.
    let range = request.headers().get(RANGE).and_then(|it| it.as_bytes().strip_prefix(b"bytes="));
    let is_misread = response.status() == StatusCode::RANGE_NOT_SATISFIABLE
        && range.is_none_or(|it| it.starts_with(b"-"));
    if has_changed || is_misread {
        request.headers_mut().remove(RANGE);
        response = folder.try_call(request).await.or_else(not_found)?;
    }
    let headers = response.headers_mut();
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
    // A page may name another charset itself.
    let content_type = text(CONTENT_TYPE)
        .filter(|it| it.starts_with("text/") && *it != "text/html")
        .map(|it| format!("{it}; charset=utf-8"));
    // Relative, since viewers may know the directory under another prefix.
    let location = text(LOCATION).and_then(|url| {
        let path = url.split('?').next()?.strip_suffix('/')?;
        Some(format!(".{}", &url[path.rfind('/')?..]))
    });
    for (name, value) in [(CONTENT_TYPE, content_type), (LOCATION, location)] {
        if let Some(Ok(value)) = value.map(HeaderValue::try_from) {
            headers.insert(name, value);
        }
    }
    headers.insert(CACHE_CONTROL, LIFETIME);
    Ok(response)
}

/// Any other error closes the connection, so that caches serve what they have.
fn not_found(error: io::Error) -> io::Result<Response<Body>> {
    let mut response = Response::default();
    *response.status_mut() = match error.kind() {
        ErrorKind::NotFound => StatusCode::NOT_FOUND,
        ErrorKind::PermissionDenied => StatusCode::FORBIDDEN,
        _ => return Err(error),
    };
    Ok(response)
}

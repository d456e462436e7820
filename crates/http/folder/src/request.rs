//! What a folder needs to know of a request.

use http::header::HOST;
use http::request::Parts;
use http::{HeaderMap, Method};

/// A request to a folder, which has come by a connection or by a call.
#[derive(Clone, Copy)]
pub struct FileRequest<'a> {
    /// Its method.
    pub method: &'a Method,
    /// Its `Host`, which `headers` need not have.
    pub host: &'a str,
    /// Its path and query.
    pub target: &'a str,
    /// Its conditions and range, and what the edge says about the viewer.
    pub headers: &'a HeaderMap,
}

impl FileRequest<'_> {
    pub(crate) fn of(head: &Parts) -> FileRequest<'_> {
        FileRequest {
            method: &head.method,
            host: head.headers.get(HOST).and_then(|it| it.to_str().ok()).unwrap_or_default(),
            target: head.uri.path_and_query().map_or("/", |it| it.as_str()),
            headers: &head.headers,
        }
    }
}

//! A client for the router, which opens no socket.

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use http::header::{CONTENT_TYPE, HOST, HeaderName};
use http::{HeaderMap, Request, StatusCode};
use serde_json::Value;
use tower::ServiceExt;

use super::FakeBackend;
use crate::access::Access;
use crate::api::router;

/// A complete response.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) text: String,
}

impl Answer {
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.text).expect(&self.text)
    }

    pub(crate) fn field(&self, name: &str) -> String {
        let field = self.headers.get(name).map(|value| value.to_str().unwrap().to_owned());
        field.unwrap_or_default()
    }

    /// Asserts that this is the problem `code` with `status`, and `words` in its detail.
    #[track_caller]
    pub(crate) fn is_problem(&self, status: u16, code: &str, words: &str) {
        assert_eq!(self.status, status, "{}", self.text);
        assert_eq!(self.field("content-type"), "application/problem+json");
        let problem: crate::Problem = serde_json::from_str(&self.text).expect(&self.text);
        assert_eq!((problem.code(), problem.status), (code, status), "{problem:?}");
        assert!(problem.detail.contains(words), "{problem:?} does not say {words:?}");
    }
}

/// Sends requests without a token.
pub(crate) struct Caller(Router, Option<u32>);

impl Caller {
    pub(crate) fn of(backend: &Arc<FakeBackend>) -> Caller {
        Caller::under(backend, Access::Loopback)
    }

    pub(crate) fn under(backend: &Arc<FakeBackend>, access: Access) -> Caller {
        let (_, access) = tokio::sync::watch::channel(access);
        Caller(router(backend.manager(), access), Some(0))
    }

    /// The same from a socket with another `owner` than root.
    pub(crate) fn of_user(backend: &Arc<FakeBackend>, owner: Option<u32>) -> Caller {
        Caller(Caller::of(backend).0, owner)
    }

    pub(crate) async fn get(&self, uri: &str) -> Answer {
        self.ask("GET", uri, &[], String::new()).await
    }

    pub(crate) async fn delete(&self, uri: &str) -> Answer {
        self.ask("DELETE", uri, &[], String::new()).await
    }

    pub(crate) async fn send(&self, method: &str, uri: &str, body: Value) -> Answer {
        self.ask(method, uri, &[(CONTENT_TYPE, "application/json")], body.to_string()).await
    }

    pub(crate) async fn ask(
        &self,
        method: &str,
        uri: &str,
        fields: &[(HeaderName, &str)],
        body: String,
    ) -> Answer {
        let connection = axum::extract::ConnectInfo(crate::entrance::Caller::of_user(self.1));
        let mut request = Request::builder().method(method).uri(uri).extension(connection);
        if !fields.iter().any(|(name, _)| *name == HOST) {
            request = request.header(HOST, "localhost:9000");
        }
        for (name, value) in fields {
            request = request.header(name, *value);
        }
        let request = request.body(Body::from(body)).unwrap();
        let response = self.0.clone().oneshot(request).await.unwrap();
        let (head, body) = response.into_parts();
        let body = to_bytes(body, usize::MAX).await.unwrap();
        let text = String::from_utf8(body.to_vec()).unwrap();
        Answer { status: head.status, headers: head.headers, text }
    }
}

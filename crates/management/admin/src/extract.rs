//! Parses the body, the query and the name in the path for the handlers.
//!
//! Errors name the key and what was expected. Unknown keys are refused by the types themselves, and
//! nothing is guessed.

use std::error::Error;
use std::str::FromStr;

use axum::body::Bytes;
use axum::extract::connect_info::ConnectInfo;
use axum::extract::rejection::BytesRejection;
use axum::extract::{DefaultBodyLimit, FromRequest, FromRequestParts, Path, Query, Request};
use axum::{Extension, Json};
use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{HeaderMap, StatusCode};
use manage::Session;
use model::Invalid;
use model::limits::COMMAND_BYTES_MAX;
use model::redact;
use model::resource::Key;
use serde::de::DeserializeOwned;

use crate::entrance::{Caller, Receiving};
use crate::problem::{Fault, Problem};

pub(crate) type Reply<T> = Result<Json<T>, Problem>;

/// The caller's session, which `auth::guard` adds to every request that it admits.
pub(crate) type Authorized = Extension<Session>;

/// The JSON body.
pub(crate) struct Given<T>(pub(crate) T);

/// The query.
pub(crate) struct Asked<T>(pub(crate) T);

/// The name at the end of the path.
pub(crate) struct Named<T>(pub(crate) T);

/// The kind and the name at the end of the path.
pub(crate) struct Keyed(pub(crate) Key);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Given<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, state: &S) -> Result<Self, Problem> {
        parse_json(&read_body(request, state, COMMAND_BYTES_MAX).await?).map(Given)
    }
}

impl<T: DeserializeOwned, S: Send + Sync> FromRequestParts<S> for Asked<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        match Query::try_from_uri(&parts.uri) {
            Ok(Query(asked)) => Ok(Asked(asked)),
            Err(rejection) => Err(malformed("query", &rejection)),
        }
    }
}

impl<T: FromStr<Err = Invalid>, S: Send + Sync> FromRequestParts<S> for Named<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        match Path::<String>::from_request_parts(parts, state).await {
            Ok(Path(name)) => Ok(Named(name.parse()?)),
            Err(rejection) => Err(malformed("path", &rejection)),
        }
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Keyed {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        match Path::<(String, String)>::from_request_parts(parts, state).await {
            Ok(Path((kind, name))) => Ok(Keyed(Key::new(kind.parse()?, &name)?)),
            Err(rejection) => Err(malformed("path", &rejection)),
        }
    }
}

/// Reads a body that is meant to be a JSON object.
pub(crate) async fn read_body<S: Send + Sync>(
    mut request: Request,
    state: &S,
    bytes_max: usize,
) -> Result<Bytes, Problem> {
    if !is_json(request.headers()) {
        let detail = "expected a body with Content-Type: application/json";
        return Err(Problem::new(Fault::WrongContentType, detail));
    }
    DefaultBodyLimit::max(bytes_max).apply(&mut request);
    let caller = request.extensions().get::<ConnectInfo<Caller>>();
    let _receiving = caller.map(|ConnectInfo(caller)| Receiving::on(caller));
    let body = Bytes::from_request(request, state).await.map_err(|it| unread(it, bytes_max))?;
    // serde would accept an array as the fields of a struct in their order.
    if !body.trim_ascii_start().starts_with(b"{") {
        return Err(Problem::new(Fault::Malformed, "body: expected a JSON object"));
    }
    Ok(body)
}

pub(crate) fn parse_json<T: DeserializeOwned>(body: &[u8]) -> Result<T, Problem> {
    let parsed = Json::from_bytes(body);
    parsed.map(|Json(given)| given).map_err(|rejection| malformed("body", &rejection))
}

fn is_json(headers: &HeaderMap) -> bool {
    let given = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let essence = given.split(';').next().unwrap_or_default();
    essence.trim().eq_ignore_ascii_case("application/json")
}

fn unread(rejection: BytesRejection, bytes_max: usize) -> Problem {
    match rejection.status() {
        StatusCode::PAYLOAD_TOO_LARGE => {
            let detail = format!("the body may have {bytes_max} bytes");
            Problem::new(Fault::TooLarge, detail)
        }
        _ => malformed("body", &rejection),
    }
}

/// Only uses the parser's message, which names the key, without axum's additions.
pub(crate) fn malformed(part: &str, rejection: &dyn Error) -> Problem {
    let inner = rejection.source().map_or_else(|| rejection.to_string(), ToString::to_string);
    Problem::new(Fault::Malformed, format!("{part}: {}", redact::parse_error("", &inner)))
}

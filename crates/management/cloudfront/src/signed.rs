//! Requests with an AWS signature. A node that has the secret verifies and answers one; any other
//! passes it on whole, and so learns nothing with which it could sign another.

use std::net::IpAddr;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{HeaderMap, HeaderName, HeaderValue};
use manage::{Caller, Manager};
use model::token::SigningSecret;
use policy::sigv4::{self, AccessKey, VerifyError};
use wire::cloudfront::{SignedRequest, SignedResponse};

use crate::call::{Request, Response};
use crate::error::{Error, Result};
use crate::routes::{answer, error_response};

/// Answers a signed request from `address`, or has a voter do so.
pub fn answer_signed(
    manager: &Manager,
    request: Request,
    address: Option<IpAddr>,
) -> BoxFuture<'_, Response> {
    Box::pin(async move {
        let answered = match secret(manager, request.headers()) {
            Ok(Some(secret)) => return verified(manager, request, address, secret).await,
            Ok(None) => forward(manager, &request, address).await,
            Err(error) => Err(error),
        };
        answered.unwrap_or_else(|error| refuse(manager, (&request, address), None, &error))
    })
}

/// Answers what another node has passed on; `None` if that should ask another voter.
pub fn answer_forwarded(
    manager: &Manager,
    forwarded: SignedRequest,
) -> BoxFuture<'_, Option<SignedResponse>> {
    Box::pin(async move {
        let SignedRequest { method, target, headers, body, address } = forwarded;
        let mut request =
            http::Request::builder().method(method.as_str()).uri(target).body(body).ok()?;
        *request.headers_mut() = decode(headers);
        let secret = secret(manager, request.headers()).ok()??;
        let (head, body) = verified(manager, request, address, secret).await.into_parts();
        Some(SignedResponse { status: head.status.as_u16(), headers: encode(&head.headers), body })
    })
}

/// The secret of the access key that a request names; `None` if this node does not have it.
pub fn secret(manager: &Manager, headers: &HeaderMap) -> Result<Option<SigningSecret>> {
    let (id, _) = sigv4::credential(headers).map_err(mismatch)?;
    manager.access_secret(id).map_err(|error| match error {
        manage::Error::Token(_) => Error::new(
            "InvalidClientTokenId",
            "the access key is unknown or was revoked: create one with `shoal token create --aws`",
        ),
        other => other.into(),
    })
}

async fn forward(
    manager: &Manager,
    request: &Request,
    address: Option<IpAddr>,
) -> Result<Response> {
    let forwarded = SignedRequest {
        method: request.method().to_string(),
        target: request.uri().to_string(),
        headers: encode(request.headers()),
        body: request.body().clone(),
        address,
    };
    let SignedResponse { status, headers, body } = manager.forward(&forwarded).await?;
    let mut response = Response::new(body);
    *response.status_mut() = status.try_into().unwrap_or(http::StatusCode::BAD_GATEWAY);
    *response.headers_mut() = decode(headers);
    Ok(response)
}

async fn verified(
    manager: &Manager,
    request: Request,
    address: Option<IpAddr>,
    secret: SigningSecret,
) -> Response {
    let (head, body) = request.into_parts();
    // Clients sign for whatever region they are configured with.
    let verdict = sigv4::credential(&head.headers).and_then(|(id, region)| {
        let key = AccessKey { id: id.to_owned(), secret: secret.expose(), session_token: None };
        sigv4::verify(&head, &body, ("cloudfront", region), manager.now(), |_| Some(&key)).map(drop)
    });
    let verdict = verdict.map_err(mismatch);
    let request = Request::from_parts(head, body);
    match verdict.and_then(|()| Ok(manager.authorize(Caller::Token(secret.token), address)?)) {
        Ok(session) => answer(&session, &request).await.unwrap_or_else(|error| {
            refuse(manager, (&request, address), Some(session.name()), &error)
        }),
        Err(error) => refuse(manager, (&request, address), None, &error),
    }
}

/// The response for `error`, which is recorded if a key or a right is lacking.
pub fn refuse<B>(
    manager: &Manager,
    (request, address): (&http::Request<B>, Option<IpAddr>),
    actor: Option<&str>,
    error: &Error,
) -> Response {
    if error.status() == http::StatusCode::FORBIDDEN {
        let what = format!("{} {}", request.method(), request.uri().path());
        manager.record_denial(actor.map(str::to_owned), address, what, error.message.clone());
    }
    error_response(error, manager.random())
}

fn mismatch(error: VerifyError) -> Error {
    Error::new("SignatureDoesNotMatch", error)
}

fn encode(headers: &HeaderMap) -> Vec<(String, Bytes)> {
    let line = |(name, value): (&HeaderName, &HeaderValue)| {
        (name.to_string(), Bytes::copy_from_slice(value.as_bytes()))
    };
    headers.iter().map(line).collect()
}

fn decode(lines: Vec<(String, Bytes)>) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (name, value) in lines {
        if let (Ok(name), Ok(value)) =
            (HeaderName::try_from(name), HeaderValue::from_maybe_shared(value))
        {
            // A line that does not fit is missing for the signature.
            _ = headers.try_append(name, value);
        }
    }
    headers
}

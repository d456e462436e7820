//! The queries for requests with AWS signatures, whose secrets only voters have.

use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use model::TokenSecret;
use model::limits::FRAME_BYTES_MAX;
use model::limits::management::CLOUDFRONT_BODY_BYTES_MAX;
use model::token::SigningSecret;
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

/// Gives a voter secrets of tokens. It keeps those that belong to a token with an access key, and
/// says whether all did. No query hands them out again.
#[derive(Serialize, Deserialize)]
pub struct KeepSecrets(pub Vec<TokenSecret>);

query!("access-keys.keep", KeepSecrets => bool, Limits {
    request_bytes: 64 * 1024,
    response_bytes: 64,
    timeout: Duration::from_secs(5),
});

/// The same for tokens with an existing access key.
#[derive(Serialize, Deserialize)]
pub struct KeepRegisteredKeys(pub Vec<SigningSecret>);

query!("access-keys.keep-registered", KeepRegisteredKeys => bool, Limits {
    request_bytes: 512 * 1024,
    response_bytes: 64,
    timeout: Duration::from_secs(5),
});

/// A request to CloudFront's API, which a voter verifies and carries out. The response is `None` if
/// that node lacks the secret or a lease, and so has done nothing.
#[derive(Clone, Serialize, Deserialize)]
pub struct SignedRequest {
    /// The method.
    pub method: String,
    /// Path and query.
    pub target: String,
    /// The headers.
    pub headers: Vec<(String, Bytes)>,
    /// The body.
    pub body: Bytes,
    /// The client's address.
    pub address: Option<IpAddr>,
}

/// The answer to a [`SignedRequest`].
#[derive(Serialize, Deserialize)]
pub struct SignedResponse {
    /// The status.
    pub status: u16,
    /// The headers.
    pub headers: Vec<(String, Bytes)>,
    /// The body.
    pub body: Bytes,
}

query!("cloudfront.request", SignedRequest => Option<SignedResponse>, Limits {
    request_bytes: 2 * CLOUDFRONT_BODY_BYTES_MAX,
    response_bytes: FRAME_BYTES_MAX - 1024,
    timeout: Duration::from_secs(25),
});

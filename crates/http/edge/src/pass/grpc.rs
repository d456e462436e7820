//! Tells a gRPC client why an origin that is reached with HTTP/1.1 gives it no response. Only some
//! servers take gRPC in that way.

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderName};
use http::{HeaderValue, StatusCode};
use model::origin::OriginHttpVersion;
use ports::{OriginAnswer, OriginError};

use crate::refusal::{Refusal, RuleAnswer};
use crate::request::ViewerRequest;

const GRPC: &str = "application/grpc";
/// The status code `UNAVAILABLE`.
const UNAVAILABLE: &str = "14";
const MESSAGE: &str =
    "the origin gave no gRPC response over HTTP/1.1: set its http_version to http2";

/// Whether `request` is a gRPC call for an origin that gets HTTP/1.1.
pub(super) fn needs_http2(request: &ViewerRequest) -> bool {
    let origins = || request.site().origins_of(request.behavior());
    is_grpc(request.headers.get(CONTENT_TYPE))
        && origins().any(|origin| origin.http_version != OriginHttpVersion::Http2)
}

/// Refuses such a call unless the origin has `answered` in gRPC, or refused it for another reason.
pub(super) fn check(answered: Result<&OriginAnswer, &OriginError>) -> Result<(), Refusal> {
    let is_wrong_protocol = match answered {
        Ok(OriginAnswer { status, headers, .. }) => {
            !is_grpc(headers.get(CONTENT_TYPE)) && !matches!(status.as_u16(), 401 | 403 | 429 | 503)
        }
        Err(error) => matches!(error, OriginError::Unusable(_) | OriginError::Unreachable(_)),
    };
    if !is_wrong_protocol {
        return Ok(());
    }
    // Clients only read the status from the headers of a response without a body.
    let answer = RuleAnswer::new(StatusCode::BAD_GATEWAY, "grpc-needs-http2", MESSAGE)
        .with(CONTENT_TYPE, GRPC)
        .with(HeaderName::from_static("grpc-status"), UNAVAILABLE)
        .with(HeaderName::from_static("grpc-message"), MESSAGE);
    Err(RuleAnswer { body: Bytes::new(), ..answer }.into())
}

/// gRPC-Web has a type of its own, and works over HTTP/1.1.
fn is_grpc(content_type: Option<&HeaderValue>) -> bool {
    let rest = content_type.and_then(|value| value.as_bytes().strip_prefix(GRPC.as_bytes()));
    matches!(rest, Some([] | [b'+' | b';', ..]))
}

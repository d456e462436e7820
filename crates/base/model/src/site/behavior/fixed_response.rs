//! Responses that are written in the distribution itself: redirects, `robots.txt`, or the page that
//! viewers see while the origin is down.

use serde::{Deserialize, Serialize};

use crate::bounds;
use crate::field::FieldValue;

/// The response to every request that a behavior covers. No origin and no cache is asked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct FixedResponse {
    /// Its status.
    #[serde(default = "ok")]
    #[serde(deserialize_with = "bounds::Status::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::Status, default = ok))]
    pub response_code: u16,
    /// Its `Content-Type`.
    #[serde(default = "plain_text")]
    #[cfg_attr(feature = "schema", schema(default = plain_text))]
    pub content_type: FieldValue,
    /// Its body.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(max_length = 8_192))]
    pub body: String,
}

fn ok() -> u16 {
    200
}

fn plain_text() -> FieldValue {
    FieldValue::parse("text/plain; charset=utf-8").expect("it is printable")
}

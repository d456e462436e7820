//! Reads a native document as the nearest CloudFront configuration: one from a site file, or one
//! that was changed natively since its record was written.
//!
//! `earlier` is the configuration in that record. It supplies what documents do not have.

mod behavior;
mod distribution;
mod policies;
mod response_headers;

use serde::Serialize;

pub(crate) use distribution::distribution;
pub(crate) use policies::{cache_policy, origin_request_policy};
pub(crate) use response_headers::response_headers_policy;

/// The word that a site file, and so CloudFront, has for `value`.
fn word(value: &impl Serialize) -> String {
    serde_json::json!(value).as_str().unwrap_or_default().to_owned()
}

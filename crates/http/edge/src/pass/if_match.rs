//! Gives a write the origin's own tag in `If-Match`, where compression has made that weak.
//!
//! A weak tag never matches there (RFC 9110 §13.1.1). Yet origins of OData and FHIR issue weak tags
//! and expect them back, so only the origin can say whose `W/` it is.

use http::header::{ACCEPT_ENCODING, EXPECT, IF_MATCH, TRAILER};
use http::{HeaderName, HeaderValue, Method, StatusCode};
use ports::resolved::Resolved;
use serve::World;
use serve::origin::{self, Outgoing};

/// Reads the resource as the viewer, and puts `strong` into `write` if its own tag is strong. A `PUT`
/// whose URL may not be read is one to a presigned URL of a bucket, which has strong tags.
pub(super) async fn restore(
    world: &World,
    resolved: &Resolved,
    write: &mut Outgoing,
    strong: HeaderValue,
) {
    let mut read = Outgoing::new(Method::GET, write.headers.base().clone(), write.party);
    let is_about_write = |name: &&HeaderName| {
        name.as_str().starts_with("content-")
            || name.as_str().starts_with("if-")
            || [ACCEPT_ENCODING, EXPECT, TRAILER].contains(name)
    };
    let headers = read.headers.edit();
    for name in write.headers.base().keys().filter(is_about_write) {
        headers.remove(name);
    }
    let Ok(answer) = origin::send(world, resolved, &mut read).await else { return };
    let is_presigned = write.method == Method::PUT && answer.status == StatusCode::FORBIDDEN;
    if is_presigned || caching::Validators::strong(&answer.headers).etag.is_some() {
        write.headers.edit().insert(IF_MATCH, strong);
    }
}

//! Gives a write the origin's own tag in `If-Match`, where compression has made that weak.
//!
//! A weak tag never matches there (RFC 9110 §13.1.1). Yet origins of OData and FHIR issue weak tags
//! and expect them back, so only the origin can say whose `W/` it is.

use http::header::{ACCEPT_ENCODING, EXPECT, IF_MATCH, IF_NONE_MATCH, TRAILER};
use http::{HeaderName, HeaderValue, Method};
use ports::resolved::Resolved;
use serve::World;
use serve::origin::{self, Outgoing};

/// Reads the resource as the viewer, and puts `strong` into `write` if its tag is strong.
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
    headers.insert(IF_NONE_MATCH, strong.clone());
    let answer = origin::send(world, resolved, read).await;
    if answer.is_ok_and(|it| caching::Validators::strong(&it.headers).etag.is_some()) {
        write.headers.edit().insert(IF_MATCH, strong);
    }
}

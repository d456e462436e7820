//! The steps for distributions with `cloudfront_headers` or `cloudfront_statuses`.

use http::HeaderValue;
use http::header::RANGE;
use policy::cloudfront::{REQUEST_ID, mark_response, request_id};
use ports::Account;
use serve::{Response, World};

use crate::request::ViewerRequest;

/// Gives a request its id.
pub(crate) fn begin(world: &World, account: &mut Account) {
    account.request_id = Some(request_id(world.host.dice()).into());
}

/// Adds the id for the origin, and drops ranges that CloudFront would ignore.
pub(crate) fn rewrite(request: &mut ViewerRequest, account: &Account) {
    if let Some(id) = request_id_of(account) {
        request.headers.insert(REQUEST_ID, id.clone());
    }
    let is_strict = request.resolved.distribution.cloudfront_statuses;
    if is_strict && !caching::has_ordered_ranges(&request.headers) {
        request.headers.remove(RANGE);
    }
}

/// Names CloudFront in the response to a request that has an id.
pub(crate) fn finish(world: &World, response: &mut Response, account: &Account) {
    let Some(id) = request_id_of(account) else { return };
    let line = (account.protocol.unwrap_or_default(), response.status);
    mark_response((&world.name, id.clone()), line, response.headers.unpacked());
}

/// The requests of other distributions have an id without this header.
fn request_id_of(account: &Account) -> Option<&HeaderValue> {
    account
        .request_id
        .as_deref()
        .filter(|_| account.target.as_ref().is_some_and(|it| it.distribution.cloudfront_headers))
}

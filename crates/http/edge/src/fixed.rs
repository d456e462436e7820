//! Fixed responses, which a distribution has in place of an origin's.

use http::header::CONTENT_TYPE;
use http::{HeaderMap, Method, StatusCode};
use model::behavior::FixedResponse;
use ports::{Account, Body};
use serve::{Response, World, cache_status};

/// The response to a viewer.
pub(crate) fn answer(world: &World, fixed: &FixedResponse, account: &mut Account) -> Response {
    let status = StatusCode::from_u16(fixed.response_code).expect("sites are checked");
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, fixed.content_type.as_header().clone());
    account.detail = Some("fixed-response");
    cache_status::add(world, &mut headers, account, status);
    let body = match account.method {
        Method::HEAD => Body::Empty,
        _ => Body::from_bytes(fixed.body.clone().into()),
    };
    Response::new(status, headers, body)
}

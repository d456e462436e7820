//! The response to a node of the tier below.

use std::sync::Arc;

use http::header::{CONTENT_LENGTH, CONTENT_RANGE};
use http::{HeaderValue, StatusCode};
use model::fields::stored;
use ports::{Account, Body};
use wire::exchange::{Answer, AnswerHead, Failure};

use crate::cache_request::CacheRequest;
use crate::cache_status;
use crate::representation::{Form, Representation};
use crate::slice::{self, assemble};
use crate::world::World;

/// The response to a peer. If the peer's validators match, it gets a 304 without a body. Of a large
/// object, it gets a 206 with the header fields of the whole: one slice, or all that it wants if
/// they are arriving in one response.
pub(crate) fn to_peer(
    world: &Arc<World>,
    request: &CacheRequest,
    mut representation: Representation,
    account: &mut Account,
) -> (Answer, Body) {
    let mut said = head(world, request, &mut representation, account);
    if !representation.permit.is_private()
        && caching::confirms(&request.headers, said.status, &said.headers)
    {
        // The 304 has all fields, so that the peer updates its copy with what the origin has sent
        // since (RFC 9111 §3.2). Only the viewer's own edge omits fields that a 304 need not have.
        (said.status, said.body_bytes) = (StatusCode::NOT_MODIFIED, Some(0));
        account.status = said.status;
        return (Answer::Response(said), Body::Empty);
    }
    let Form::Sliced(sliced) = &representation.form else {
        account.status = said.status;
        return (Answer::Response(said), representation.into_body(world));
    };
    let streamed = slice::streamed_to_peer(request, sliced);
    let Some(range) = streamed.or(sliced.range_at_hand()) else {
        return (Answer::Failed(Failure::Unreachable), Body::Empty);
    };
    said.as_of = sliced.as_of(world, request);
    (said.status, said.body_bytes) = (StatusCode::PARTIAL_CONTENT, Some(range.bytes()));
    said.headers.insert(CONTENT_RANGE, caching::content_range(range, sliced.manifest.length()));
    said.headers.insert(CONTENT_LENGTH, HeaderValue::from(range.bytes()));
    account.status = said.status;
    let body = match (streamed, representation) {
        (Some(range), Representation { form: Form::Sliced(sliced), .. }) => {
            assemble::for_peer(world, request, sliced, range)
        }
        (_, representation) => representation.into_body(world),
    };
    (Answer::Response(said), body)
}

fn head(
    world: &World,
    request: &CacheRequest,
    representation: &mut Representation,
    account: &Account,
) -> AnswerHead {
    let now = world.host.now();
    let mut headers = representation.take_headers();
    stored::set_rewritten_from(&mut headers, &[]);
    let privacy = representation.privacy();
    let head = representation.head();
    AnswerHead {
        status: head.status,
        headers,
        as_of: head.as_of,
        age: head.age_at(now),
        proof_age: representation.permit.proof().age_at(now),
        body_bytes: representation.body_bytes(),
        trail: cache_status::trail(world, request, representation, account, now),
        privacy,
    }
}

//! Responses on the pass path: the origin's status, headers and body, compressed if the behavior
//! wants that.

use caching::{Encoding, Why};
use http::Method;
use ports::account::Verdict;
use ports::{Account, Body};
use wire::exchange::{Answer, AnswerHead, Privacy};

use crate::cache_request::CacheRequest;
use crate::cache_status;
use crate::message::Response;
use crate::respond::{self, encode};
use crate::upstream::UpstreamResponse;
use crate::world::World;

/// The response to a viewer.
pub fn to_viewer(
    world: &World,
    request: &CacheRequest,
    answer: UpstreamResponse,
    account: &mut Account,
) -> Response {
    let UpstreamResponse { mut head, body_bytes, trail, source, body, .. } = answer;
    account.source = source;
    let length = match request.method {
        Method::HEAD => caching::stated_length(&head.headers),
        _ => body_bytes,
    };
    let is_template = policy::esi::is_template(request.behavior(), &head.headers);
    let encoding: Option<Encoding> = (encode::is_enabled(world, request) && !is_template)
        .then(|| caching::encoding(&request.headers, request.coding_for(false), &head, length));
    let coding = respond::negotiated(encoding, &mut head.headers);
    respond::take_pool_member(&request.resolved.distribution, &mut head.headers, account);
    respond::hide_tags(&request.resolved.distribution, &mut head.headers);
    let trail = cache_status::after(world, &trail, account);
    cache_status::add_to(world, &mut head.headers, account, head.status, &trail);
    let body = match coding {
        _ if request.method == Method::HEAD => Body::Empty,
        Some(coding) => {
            Body::Stream { stream: encode::stream(world, body.into_stream(), coding), bytes: None }
        }
        None => body,
    };
    Response::new(head.status, head.headers, body)
}

/// The response to the edge that has asked this node to pass its viewer's request.
pub(crate) fn to_peer(
    world: &World,
    answer: UpstreamResponse,
    account: &mut Account,
) -> (Answer, Body) {
    let UpstreamResponse { head, body_bytes, source, body, .. } = answer;
    (account.verdict, account.source) = (Verdict::Forwarded(Why::Bypass), source);
    account.status = head.status;
    let now = world.host.now();
    let said = AnswerHead {
        status: head.status,
        as_of: head.as_of,
        age: head.age_at(now),
        proof_age: head.proof_age_at(now),
        body_bytes,
        trail: cache_status::after(world, "", account),
        privacy: Privacy::Private,
        headers: head.headers,
    };
    (Answer::Response(said), body)
}

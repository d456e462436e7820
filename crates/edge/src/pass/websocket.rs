//! WebSockets (RFC 6455): the viewer's edge asks the origin for one, and passes on what both send,
//! without reading it.
//!
//! The origin decides. If it answers with anything but 101, the viewer gets that answer. Nothing is
//! looked up, stored or shared. WebSockets live long, so they are not counted as fetches but for
//! themselves: pages load even if a viewer or a node has as many as are allowed.

use std::sync::Arc;

use http::StatusCode;
use policy::{Behalf, Unencryptable};
use ports::account::{Source, Verdict};
use ports::{Account, Body, BodyStream, OriginAnswer};
use serve::cache_request::Occasion;
use serve::delivery::traffic::Traffic;
use serve::origin::{self, Outgoing};
use serve::refusal::Refusal;
use serve::respond::{self, cache_status};
use serve::{Delivery, Response, World};
use wire::exchange::Failure;

use crate::visit::Visit;

/// Asks the origin for a WebSocket, through which it gets what the viewer has `sent`.
pub(crate) async fn open(
    world: &Arc<World>,
    visit: Visit,
    sent: BodyStream,
    account: &mut Account,
) -> Result<Response, Refusal> {
    let party = visit.party();
    let handshake = world.websockets.begin(&visit.resolved.distribution.name, party);
    let _handshake = handshake.ok_or(Refusal::WebSockets)?;
    let traffic = Arc::new(Traffic::default());
    let Visit { method, resolved, mut headers, interim, .. } = visit;
    let (distribution, behavior) = (&resolved.distribution, resolved.behavior());
    distribution.origin_of(behavior).ok_or(Refusal::Failed(Failure::Misdirected))?;
    if behavior.field_level_encryption.is_some() {
        return Err(Refusal::Unencryptable(Unencryptable::ContentType));
    }
    policy::forwarded_handshake(distribution, behavior, &mut headers);
    let (websocket, behalf, occasion) =
        (Some(traffic.of_viewer(sent)), Behalf::OneViewer, Occasion::Wish);
    let (body, connection) = (Body::Empty, None);
    let outgoing =
        Outgoing { method, headers, body, websocket, interim, party, connection, behalf, occasion };
    account.source = Source::Origin;
    account.verdict = Verdict::Forwarded(caching::Why::Method);
    let answer = origin::send(world, &resolved, outgoing).await;
    let answer = answer.map_err(|error| Refusal::Failed(origin::failure_of(error)))?;
    let OriginAnswer { status, headers, body_bytes, body } = answer;
    if status == StatusCode::SWITCHING_PROTOCOLS {
        let shares = world.websockets.take(party).ok_or(Refusal::WebSockets)?;
        traffic.shares.get_or_init(|| shares);
    }
    let mut headers = origin::received(behavior, headers);
    respond::hide_tags(distribution, &mut headers);
    cache_status::add(world, &mut headers, account, status);
    let body = Body::Stream { stream: traffic.of_origin(body), bytes: body_bytes };
    let delivery = match status {
        StatusCode::SWITCHING_PROTOCOLS => Delivery::through(traffic),
        _ => Delivery::default(),
    };
    Ok(Response { status, headers: headers.into(), body, delivery })
}

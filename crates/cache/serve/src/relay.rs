//! Sends another node's pass or write to the origin, and streams the response back.
//!
//! That node has applied the site's rules and budget, and judges the origin. `requests_max` counts
//! here. Nothing is changed, repeated or stored.

use std::future::ready;
use std::sync::Arc;

use bytes::Bytes;
use futures_channel::mpsc;
use futures_util::stream::{self, BoxStream, PollNext};
use futures_util::{FutureExt, StreamExt};
use model::Tier;
use model::limits::HINTS_MAX;
use parking_lot::Mutex;
use ports::{Body, Chunk, Interim, OriginAnswer, OriginError, OriginRequest};
use wire::relay::{RelayFailure, RelayFrame, RelayHead, RelayRequest};

use crate::origin::{self, signing};
use crate::world::World;
use crate::world::permit::OriginPermit;

type Frames = BoxStream<'static, RelayFrame>;

/// The encoded frames that answer the encoded `request`. An empty one asks whether this node lives.
pub fn answer(world: Arc<World>, request: Bytes) -> BoxStream<'static, Bytes> {
    let (sender, interims) = mpsc::channel(HINTS_MAX);
    let sender = Mutex::new(sender);
    let interim: Interim = Arc::new(move |status, headers| {
        drop(sender.lock().try_send(RelayFrame::Interim(status, headers)));
    });
    let response = async move {
        fetch(&world, &request, interim).await.unwrap_or_else(|| only(RelayFrame::NotSent))
    };
    let interims_first = |(): &mut ()| PollNext::Left;
    let frames = stream::select_with_strategy(interims, response.flatten_stream(), interims_first);
    frames.map(|frame| frame.encode()).boxed()
}

/// `None` if the origin has not got the request.
async fn fetch(world: &World, request: &Bytes, interim: Interim) -> Option<Frames> {
    let RelayRequest {
        origin: address,
        method,
        host,
        forwarded_host,
        target,
        headers,
        body,
        party,
    } = RelayRequest::decode(request).ok().filter(|_| world.tiers.contains(Tier::Shield))?;
    let site = world.ledger.state().distribution_in(&address.site, address.version)?.clone();
    let origin = address.find_in(&site)?;
    let permit = OriginPermit::check(&*world.ledger, &site.name, origin).ok()?;
    let health = world.health.of(&site.name, origin, address.tls);
    // The other connections are for this node's own requests, and the other nodes have theirs.
    let is_wanted_here = method.is_safe() && origin::names_shields(origin);
    if health.under_way() >= origin.connections_max / 2 && !is_wanted_here {
        return None;
    }
    let is_read = method.is_safe() && body.is_empty();
    let request = OriginRequest {
        method,
        tls: address.tls,
        host,
        forwarded_host,
        target,
        headers: headers.into(),
        body: Body::from_bytes(body),
        websocket: None,
        interim: Some(interim),
        party,
        site: None,
        connection: None,
    };
    let operation = signing::check_relayed(&site, origin, &request)?;
    let began = world.host.now();
    let exchange = async {
        let place = match world.limit(&site.name, origin) {
            Some(limit) => Some(limit.take(&world.host, party, None).await?),
            None => None,
        };
        let under_way = health.begin();
        Ok((world.origins.fetch(permit, request).await?, (place, under_way)))
    };
    let (answer, in_progress) = match exchange.await {
        Ok(answered) => answered,
        Err(error) => return failure(error, is_read).map(only),
    };
    let OriginAnswer { status, headers, body } = operation.screen(answer);
    let origin_time = world.host.now().since(began);
    let head = RelayHead { status, headers, body_bytes: body.bytes(), origin_time };
    Some(
        only(RelayFrame::Head(head))
            .chain(body_frames(body.holding(in_progress, |_, _| {})))
            .boxed(),
    )
}

/// `None` if the origin has not got the request.
fn failure(error: OriginError, is_read: bool) -> Option<RelayFrame> {
    Some(match error {
        OriginError::TimedOut(cause) => RelayFrame::Failed(RelayFailure::TimedOut, cause),
        OriginError::LargeHead(cause) => RelayFrame::Failed(RelayFailure::LargeHead, cause),
        OriginError::Unusable(cause) => RelayFrame::Failed(RelayFailure::Unusable, cause),
        OriginError::Unreachable(cause) if is_read => {
            RelayFrame::Failed(RelayFailure::Refused, cause)
        }
        OriginError::Unconnected(cause) if is_read => {
            RelayFrame::Failed(RelayFailure::ConnectTimeout, cause)
        }
        OriginError::Overloaded => RelayFrame::Failed(RelayFailure::Full, String::new()),
        error if origin::was_not_sent(&error) || error == OriginError::Crowded => return None,
        error => RelayFrame::Failed(RelayFailure::Unusable, error.to_string()),
    })
}

/// A body that breaks off lacks the last frame.
fn body_frames(body: Body) -> Frames {
    let frames = body.into_stream().map(|chunk| match chunk {
        Ok(Chunk::Data(data)) => Some(RelayFrame::Data(data)),
        Ok(Chunk::Trailers(trailers)) => Some(RelayFrame::Trailers(trailers)),
        Err(_) => None,
    });
    frames.chain(stream::iter([Some(RelayFrame::End)])).scan((), |(), frame| ready(frame)).boxed()
}

fn only(frame: RelayFrame) -> Frames {
    stream::iter([frame]).boxed()
}

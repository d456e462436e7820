//! WebSockets (RFC 6455): the viewer's edge asks the origin for one, and passes on what both send,
//! without reading it.
//!
//! The origin decides. If it answers with anything but 101, the viewer gets that answer. Nothing is
//! looked up, stored or shared. WebSockets live long, so they are not counted as fetches but for
//! themselves: pages load even if a viewer or a node has as many as are allowed.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::task::Poll;

use futures_util::{StreamExt, stream};
use http::StatusCode;
use model::limits::websockets;
use model::{DistributionName, Moment, Party};
use policy::{Behalf, Unencryptable};
use wire::exchange::Failure;

use crate::account::{Account, BrokenBy, Source, Verdict};
use crate::body::{Body, BodyStream, Chunk};
use crate::fetch::share::{Share, Shares};
use crate::message::Response;
use crate::origin::{self, Occasion, Outgoing};
use crate::ports::OriginAnswer;
use crate::refusal::Refusal;
use crate::respond::delivery::Delivery;
use crate::respond::{self, cache_status};
use crate::visit::Visit;
use crate::world::World;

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
    policy::forwarded_handshake(behavior, &mut headers);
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

/// The WebSockets on one node: how many there are, in all and for each viewer address.
#[derive(Clone, Debug)]
pub struct WebSockets {
    in_all: Arc<Shares>,
    by_viewer: Arc<Shares>,
    /// Those that wait for their origin, by site and address: a hanging one must not block others.
    handshakes: Arc<Shares>,
}

impl WebSockets {
    /// Allows `max` at once, and a tenth of them for each viewer address.
    pub fn at_most(max: usize) -> WebSockets {
        let each = websockets::PER_VIEWER_MIN.max(max / 10);
        WebSockets {
            in_all: Shares::new(max),
            by_viewer: Shares::new(each),
            handshakes: Shares::new(each),
        }
    }

    /// The number of open ones.
    pub fn open(&self) -> usize {
        self.in_all.taken_by(Party::NOBODY)
    }

    /// Counts a handshake of `party` at `site`, unless there is no room for its WebSocket.
    fn begin(&self, site: &DistributionName, party: Party) -> Option<Share> {
        drop(self.take(party)?);
        self.handshakes.try_take(party.at_site(site), Moment::START)
    }

    /// Counts one more open one for `party`, unless there are too many.
    fn take(&self, party: Party) -> Option<[Share; 2]> {
        let take = |shares: &Arc<Shares>, party| shares.try_take(party, Moment::START);
        Some([take(&self.by_viewer, party)?, take(&self.in_all, Party::NOBODY)?])
    }
}

/// What is known of one WebSocket. It counts until both directions have ended.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    received_bytes: AtomicU64,
    /// Who was the first to end its direction in good order.
    ended_by: OnceLock<BrokenBy>,
    shares: OnceLock<[Share; 2]>,
}

impl Traffic {
    /// Counts what the viewer sends.
    fn of_viewer(self: &Arc<Self>, sent: BodyStream) -> BodyStream {
        let traffic = self.clone();
        let sent = sent.inspect(move |piece| {
            if let Ok(Chunk::Data(data)) = piece {
                traffic.received_bytes.fetch_add(data.len() as u64, Relaxed);
            }
        });
        self.until_end(sent.boxed(), BrokenBy::Asker)
    }

    fn of_origin(self: &Arc<Self>, sent: BodyStream) -> BodyStream {
        self.until_end(sent, BrokenBy::Origin)
    }

    /// Notes the end of what `by` sends.
    fn until_end(self: &Arc<Self>, sent: BodyStream, by: BrokenBy) -> BodyStream {
        let traffic = self.clone();
        let end = stream::poll_fn(move |_| {
            traffic.ended_by.get_or_init(|| by);
            Poll::Ready(None)
        });
        sent.chain(end).boxed()
    }

    /// Completes the account of the request.
    pub(crate) fn settle(&self, account: &mut Account) {
        account.received_bytes = Some(self.received_bytes.load(Relaxed));
        let ended_by = account.broken_by.or(self.ended_by.get().copied());
        account.detail = ended_by.map(|by| match by {
            BrokenBy::Asker => "ended-by-viewer",
            BrokenBy::Origin => "ended-by-origin",
            BrokenBy::Node | BrokenBy::Purge => "ended-by-node",
        });
    }
}

//! WebSockets (RFC 6455): the viewer's edge asks the origin for one, and passes on what both send,
//! without reading it.
//!
//! The origin decides. If it answers with anything but 101, the viewer gets that answer. Nothing is
//! looked up, stored or shared. WebSockets live long, so they are not counted as fetches but for
//! themselves: pages load even if a viewer or a node has as many as are allowed.

use std::mem;
use std::sync::Arc;

use http::StatusCode;
use model::limits::websockets;
use model::{DistributionName, Moment, Party};
use ports::account::{Source, Verdict};
use ports::{Account, Body, OriginAnswer};
use serve::origin::{self, Outgoing};
use serve::{Delivery, Response, Share, Shares, Traffic};
use serve::{cache_status, respond};
use wire::exchange::Failure;

use crate::Edge;
use crate::refusal::Refusal;
use crate::request::ViewerRequest;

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

/// Asks the origin for a WebSocket, through which it gets what the viewer sends.
pub(super) async fn open(
    edge: &Edge,
    mut request: Box<ViewerRequest>,
    account: &mut Account,
) -> Result<Response, Refusal> {
    let world = &edge.world;
    let party = request.party();
    let handshake = edge.websockets.begin(&request.site().name, party);
    let _handshake = handshake.ok_or(Refusal::WebSockets)?;
    let resolved = request.resolved.clone();
    let distribution = &resolved.distribution;
    distribution.origin_of(resolved.behavior()).ok_or(Refusal::Failed(Failure::Misdirected))?;
    let traffic = Arc::new(Traffic::default());
    let mut outgoing = outgoing(&mut request);
    outgoing.websocket = request.websocket.take().map(|sent| traffic.of_viewer(sent));
    account.source = Source::Origin;
    account.verdict = Verdict::Forwarded(caching::Why::Method);
    let answer = origin::send(world, &resolved, &mut outgoing).await;
    let answer = answer.map_err(|error| Refusal::Failed(origin::failure_of(error)))?;
    let OriginAnswer { status, mut headers, body } = answer;
    if status == StatusCode::SWITCHING_PROTOCOLS {
        let shares = edge.websockets.take(party).ok_or(Refusal::WebSockets)?;
        traffic.shares.get_or_init(|| shares);
    }
    respond::take_pool_member(distribution, &mut headers, account);
    respond::hide_tags(distribution, &mut headers);
    cache_status::add(world, &mut headers, account, status);
    let body = Body::Stream { bytes: body.bytes(), stream: traffic.of_origin(body.into_stream()) };
    let delivery = match status {
        StatusCode::SWITCHING_PROTOCOLS => Delivery::through(traffic),
        _ => Delivery::default(),
    };
    Ok(Response { status, headers: headers.into(), body, delivery })
}

/// The request for the origin. This takes the headers of `request`.
pub(super) fn outgoing(request: &mut ViewerRequest) -> Outgoing {
    let mut headers = mem::take(&mut request.headers);
    policy::forwarded_handshake(request.site(), request.behavior(), &mut headers);
    let mut outgoing = Outgoing::new(request.method.clone(), headers, request.party());
    outgoing.interim = request.interim.take();
    outgoing
}

//! Sends a pass or a write through a relay, and reads its response.
//!
//! The request takes the next way if the relay has certainly not sent it, or if it only reads. A
//! write that may have arrived takes no second way.

use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use flow::ways::{LONG_BYTES, LONG_TIME, Way};
use futures_util::future::{Either, select};
use futures_util::{StreamExt, stream};
use http::header::CONTENT_TYPE;
use model::limits::PULSE_AFTER;
use model::{Moment, NodeName};
use ports::{
    Body, BodyError, Chunk, Host, Interim, OriginAnswer, OriginError, OriginRequest, PeerError,
    RelayFrames,
};
use wire::origins::OriginAddress;
use wire::relay::{RelayFailure, RelayFrame, RelayHead, RelayRequest};

use crate::origin::unsent;
use crate::world::World;
use crate::world::health::OriginHealth;

/// The start of a body whose time counts as the link's: as much as a page has.
const TIMED_BYTES: u64 = 128 * 1024;

/// The relay of one request.
pub(super) struct Relay {
    pub(super) way: Way,
    /// The shields that are tried, in their order.
    pub(super) nodes: Vec<NodeName>,
    pub(super) origin: OriginAddress,
    pub(super) health: Arc<OriginHealth>,
    /// The request's group of paths.
    pub(super) paths: u64,
    pub(super) may_repeat: bool,
    pub(super) relayed_by: Option<Arc<OnceLock<NodeName>>>,
}

/// Why a relay has brought no response.
enum RelayError {
    /// The origin has not got the request.
    NotSent,
    /// The relay has failed, and the origin may have got it.
    Lost(OriginError),
    /// The relay cannot connect to the origin.
    Unconnected(OriginError),
    /// The origin has failed.
    Origin(OriginError),
}

impl Relay {
    /// The origin's response to `request`; `None` if this node is to send it after all.
    pub(super) async fn fetch(
        self: Box<Self>,
        world: &World,
        request: &mut OriginRequest,
    ) -> Option<Result<OriginAnswer, OriginError>> {
        if let Err(error) = unsent::buffer(&mut request.body).await {
            return Some(Err(error));
        }
        let message = self.message(request)?.encode();
        let interim = request.interim.clone();
        for node in &self.nodes {
            let is_alive =
                !matches!(self.way, Way::ConfirmedRelay(_)) || confirms(world, node).await;
            let response = match is_alive {
                true => self.response(world, node, message.clone(), interim.as_ref()).await,
                false => Err(RelayError::NotSent),
            };
            let error = match response {
                Ok(answer) => return Some(Ok(answer)),
                Err(RelayError::Origin(error)) => return Some(Err(error)),
                // Each further way would multiply the attempts at an origin that is down.
                Err(RelayError::Unconnected(error)) if self.way == Way::AnyShield => {
                    return Some(Err(error));
                }
                Err(RelayError::Lost(error)) if !self.may_repeat => Some(error),
                Err(RelayError::Lost(_) | RelayError::NotSent | RelayError::Unconnected(_)) => None,
            };
            self.health.ways.lock().note_failed(world.host.now());
            if let Some(error) = error {
                return Some(Err(error));
            }
        }
        None
    }

    /// `None` if the body has trailers.
    fn message(&self, request: &OriginRequest) -> Option<RelayRequest> {
        let body = match &request.body {
            Body::Empty => Default::default(),
            Body::Whole { chunks, .. } => chunks.concat().into(),
            Body::Stream { .. } => return None,
        };
        Some(RelayRequest {
            origin: self.origin.clone(),
            method: request.method.clone(),
            host: request.host.clone(),
            forwarded_host: request.forwarded_host.clone(),
            target: request.target.clone(),
            headers: request.headers.clone().into_map(),
            body,
            party: request.party,
        })
    }

    async fn response(
        &self,
        world: &World,
        node: &NodeName,
        message: Bytes,
        interim: Option<&Interim>,
    ) -> Result<OriginAnswer, RelayError> {
        let began = world.host.now();
        let mut frames = world.peers.relay(node, message);
        let mut silence = pin!(match self.may_repeat {
            true => Either::Left(silence(world, node)),
            false => Either::Right(std::future::pending()),
        });
        let RelayHead { status, headers, body_bytes, origin_time } = loop {
            let frame = match select(pin!(next(&mut frames)), &mut silence).await {
                Either::Left((frame, _)) => frame?.0,
                Either::Right(_) => return Err(RelayError::lost("it is silent")),
            };
            match frame {
                RelayFrame::Head(head) => break head,
                RelayFrame::Interim(status, headers) => {
                    interim.iter().for_each(|interim| interim(status, headers.clone()));
                }
                RelayFrame::NotSent => return Err(RelayError::NotSent),
                RelayFrame::Failed(failure, cause) => {
                    return Err(RelayError::of(failure, format!("at {node}, {cause}")));
                }
                RelayFrame::Data(_) | RelayFrame::Trailers(_) | RelayFrame::End => {
                    return Err(RelayError::lost("a body without a head"));
                }
            }
        };
        if let Some(slot) = &self.relayed_by {
            slot.get_or_init(|| node.clone());
        }
        let is_stream = headers
            .get(CONTENT_TYPE)
            .is_some_and(|it| it.as_bytes().starts_with(b"text/event-stream"));
        if is_stream || body_bytes.is_some_and(|bytes| bytes >= LONG_BYTES) {
            self.health.ways.lock().note_long(world.host.now(), self.paths);
        }
        let reader = BodyReader {
            frames,
            host: world.host.clone(),
            health: self.health.clone(),
            paths: self.paths,
            began,
            link_time: world.host.now().since(began).saturating_sub(origin_time),
            bytes: 0,
        };
        Ok(OriginAnswer { status, headers, body: reader.into_body(body_bytes) })
    }
}

/// Whether `node` lives and takes requests. Such a relay answers an empty message at once.
async fn confirms(world: &World, node: &NodeName) -> bool {
    let mut frames = world.peers.relay(node, Bytes::new());
    matches!(
        select(frames.next(), pin!(silence(world, node))).await,
        Either::Left((Some(Ok(_)), _))
    )
}

/// Ends when packets no longer arrive from `node`. Opening the connection has its own timeout.
async fn silence(world: &World, node: &NodeName) {
    for is_open in [false, true] {
        while world.peers.is_relay_open(node) == is_open {
            world.host.tick(PULSE_AFTER).await;
        }
    }
}

async fn next(frames: &mut RelayFrames) -> Result<(RelayFrame, Duration), RelayError> {
    match frames.next().await {
        Some(Ok((bytes, time))) => match RelayFrame::decode(&bytes) {
            Ok(frame) => Ok((frame, time)),
            Err(error) => Err(RelayError::lost(&error.to_string())),
        },
        Some(Err(PeerError::Unreachable(_))) => Err(RelayError::NotSent),
        Some(Err(PeerError::Broken(cause))) => Err(RelayError::lost(&cause)),
        None => Err(RelayError::lost("the response ended early")),
    }
}

impl RelayError {
    fn lost(cause: &str) -> RelayError {
        RelayError::Lost(OriginError::Unusable(format!(
            "the shield that relays it failed: {cause}"
        )))
    }

    fn of(failure: RelayFailure, cause: String) -> RelayError {
        match failure {
            RelayFailure::Unusable => RelayError::Origin(OriginError::Unusable(cause)),
            RelayFailure::LargeHead => RelayError::Origin(OriginError::LargeHead(cause)),
            RelayFailure::TimedOut => RelayError::Origin(OriginError::TimedOut(cause)),
            RelayFailure::Refused => RelayError::Unconnected(OriginError::Unreachable(cause)),
            RelayFailure::ConnectTimeout => {
                RelayError::Unconnected(OriginError::Unconnected(cause))
            }
            RelayFailure::Full => RelayError::Lost(OriginError::Overloaded),
        }
    }
}

/// Reads the body of a relayed response, and notes what the link has cost.
struct BodyReader {
    frames: RelayFrames,
    host: Arc<dyn Host>,
    health: Arc<OriginHealth>,
    paths: u64,
    began: Moment,
    link_time: Duration,
    bytes: u64,
}

impl BodyReader {
    fn into_body(self, bytes: Option<u64>) -> Body {
        if bytes == Some(0) {
            return Body::Empty;
        }
        let next = |reader: Option<BodyReader>| async move {
            let mut reader = reader?;
            let chunk = reader.next().await?;
            let rest = chunk.is_ok().then_some(reader);
            Some((chunk, rest))
        };
        Body::Stream { stream: stream::unfold(Some(self), next).fuse().boxed(), bytes }
    }

    async fn next(&mut self) -> Option<Result<Chunk, BodyError>> {
        loop {
            return Some(match next(&mut self.frames).await {
                Ok((RelayFrame::Data(data), time)) => {
                    if self.bytes < TIMED_BYTES {
                        self.link_time += time;
                    }
                    self.bytes += data.len() as u64;
                    Ok(Chunk::Data(data))
                }
                Ok((RelayFrame::Trailers(trailers), _)) => Ok(Chunk::Trailers(trailers)),
                Ok((RelayFrame::End, _)) => return None,
                // It has arrived at the relay together with the head.
                Ok((RelayFrame::Interim(..), _)) => continue,
                Ok(_) | Err(_) => Err(BodyError::Broken("the relayed response ended early".into())),
            });
        }
    }
}

impl Drop for BodyReader {
    fn drop(&mut self) {
        let now = self.host.now();
        let mut ways = self.health.ways.lock();
        ways.note_link_time(self.link_time);
        if self.bytes >= LONG_BYTES || now.since(self.began) >= LONG_TIME {
            ways.note_long(now, self.paths);
        }
    }
}

//! A pass or a write that a shield sends to the origin for another node: one frame with the whole
//! request, and the frames of its response.

use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, Method, StatusCode};
use model::limits::FRAME_BYTES_MAX;
use model::{Authority, Party};
use serde::{Deserialize, Serialize};

use crate::codec::{self, Malformed};
use crate::exchange::{Fields, Raw, fields, header_map};
use crate::origins::OriginAddress;

/// A request as the origin is to get it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RelayRequest {
    /// The origin.
    pub origin: OriginAddress,
    /// The method.
    pub method: Method,
    /// The `Host`.
    pub host: Authority,
    /// The `X-Forwarded-Host`.
    pub forwarded_host: Option<Authority>,
    /// Path and query.
    pub target: String,
    /// End-to-end headers.
    pub headers: HeaderMap,
    /// The whole body.
    pub body: Bytes,
    /// The client that the request is counted for.
    pub party: Party,
}

/// A part of the response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RelayFrame {
    /// An interim response.
    Interim(StatusCode, HeaderMap),
    /// The origin has not got the request, so it may take another way.
    NotSent,
    /// The origin has not responded, for this cause.
    Failed(RelayFailure, String),
    /// The head of the final response.
    Head(RelayHead),
    /// A piece of its body.
    Data(Bytes),
    /// Its trailers.
    Trailers(HeaderMap),
    /// The body is complete.
    End,
}

/// How an origin has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RelayFailure {
    /// The connection ended before the head was complete, or the head was not HTTP.
    Unusable,
    /// The head was beyond the limits.
    LargeHead,
    /// There was no head in time.
    TimedOut,
    /// The relay has no connection or share of `requests_max` left for the request.
    Full,
    /// The origin has refused the connection for a read. A write gets [`RelayFrame::NotSent`].
    Refused,
    /// The same if there was no connection in time.
    ConnectTimeout,
}

/// The head of a final response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RelayHead {
    /// The status.
    pub status: StatusCode,
    /// The headers, as the origin has sent them.
    pub headers: HeaderMap,
    /// Bytes of the body, if known.
    pub body_bytes: Option<u64>,
    /// How long the relay has waited for this head.
    pub origin_time: Duration,
}

#[derive(Serialize, Deserialize)]
struct RequestWire<'a> {
    origin: OriginAddress,
    method: &'a str,
    host: Authority,
    forwarded_host: Option<Authority>,
    target: &'a str,
    headers: Fields<'a>,
    body: Raw<'a>,
    party: Party,
}

#[derive(Serialize, Deserialize)]
enum FrameWire<'a> {
    Interim(u16, #[serde(borrow)] Fields<'a>),
    NotSent,
    Failed(RelayFailure, &'a str),
    Head { status: u16, headers: Fields<'a>, body_bytes: Option<u64>, origin_time: Duration },
    Data(Raw<'a>),
    Trailers(Fields<'a>),
    End,
}

impl RelayRequest {
    /// The request as one frame.
    pub fn encode(&self) -> Bytes {
        codec::encode(&RequestWire {
            origin: self.origin.clone(),
            method: self.method.as_str(),
            host: self.host.clone(),
            forwarded_host: self.forwarded_host.clone(),
            target: &self.target,
            headers: fields(&self.headers),
            body: Raw(&self.body),
            party: self.party,
        })
    }

    /// Decodes a peer's message.
    pub fn decode(frame: &Bytes) -> Result<RelayRequest, Malformed> {
        let RequestWire { origin, method, host, forwarded_host, target, headers, body, party } =
            codec::decode(frame, FRAME_BYTES_MAX)?;
        Ok(RelayRequest {
            origin,
            method: method.parse().map_err(|_| Malformed::Value("method"))?,
            host,
            forwarded_host,
            target: target.to_owned(),
            headers: header_map(frame, headers)?,
            body: frame.slice_ref(body.0),
            party,
        })
    }
}

impl RelayFrame {
    /// Encodes the frame.
    pub fn encode(&self) -> Bytes {
        codec::encode(&match self {
            RelayFrame::Interim(status, headers) => {
                FrameWire::Interim(status.as_u16(), fields(headers))
            }
            RelayFrame::NotSent => FrameWire::NotSent,
            RelayFrame::Failed(failure, cause) => FrameWire::Failed(*failure, cause),
            RelayFrame::Head(head) => FrameWire::Head {
                status: head.status.as_u16(),
                headers: fields(&head.headers),
                body_bytes: head.body_bytes,
                origin_time: head.origin_time,
            },
            RelayFrame::Data(data) => FrameWire::Data(Raw(data)),
            RelayFrame::Trailers(trailers) => FrameWire::Trailers(fields(trailers)),
            RelayFrame::End => FrameWire::End,
        })
    }

    /// Decodes a peer's message.
    pub fn decode(frame: &Bytes) -> Result<RelayFrame, Malformed> {
        let status_of = |code| StatusCode::from_u16(code).map_err(|_| Malformed::Value("status"));
        Ok(match codec::decode(frame, FRAME_BYTES_MAX)? {
            FrameWire::Interim(status, headers) => {
                RelayFrame::Interim(status_of(status)?, header_map(frame, headers)?)
            }
            FrameWire::NotSent => RelayFrame::NotSent,
            FrameWire::Failed(failure, cause) => RelayFrame::Failed(failure, cause.to_owned()),
            FrameWire::Head { status, headers, body_bytes, origin_time } => {
                RelayFrame::Head(RelayHead {
                    status: status_of(status)?,
                    headers: header_map(frame, headers)?,
                    body_bytes,
                    origin_time,
                })
            }
            FrameWire::Data(data) => RelayFrame::Data(frame.slice_ref(data.0)),
            FrameWire::Trailers(trailers) => RelayFrame::Trailers(header_map(frame, trailers)?),
            FrameWire::End => RelayFrame::End,
        })
    }
}

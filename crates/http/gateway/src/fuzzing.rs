//! The parsers of this crate without their sockets, for `tests/fuzz`. Each function takes the
//! pieces in which the bytes of one stream arrive, except [`connection`], which has a stream in
//! memory.

use std::fmt::Debug;
use std::net::SocketAddr;
use std::sync::{Arc, Once};

use bytes::{Bytes, BytesMut};
use http::{HeaderMap, Method, StatusCode};
use http_core::chunked;
use http_core::scan::Scan;
use model::Prefix;
use tokio::io::DuplexStream;
use tokio_util::sync::CancellationToken;

use crate::connection::Guest;
use crate::http1::request;
use crate::http2::PREFACE;
use crate::http2::{aliases::Aliases, frames};
use crate::http3::frame::{self, Found, Frames, Kind};
use crate::http3::inbound::{self, Stage, Stop};
use crate::http3::qpack::instructions::{Instructions, Speaker};
use crate::http3::{control, head, input::Input, qpack};
use crate::limits::Limits;
use crate::places::Places;
use crate::refusal::Refusal;
use crate::socket::Socket;
use crate::target::Target;
use crate::terms::{Tasks, Terms, Visit};

/// A part of a request.
#[derive(Debug, PartialEq, Eq)]
pub enum Event {
    Request { method: Method, host: String, path: String, headers: HeaderMap },
    Data(Vec<u8>),
    Trailers(HeaderMap),
}

/// Serves a whole HTTP/1 or HTTP/2 connection in the caller's task, until it ends.
pub async fn connection(stream: DuplexStream, visit: Arc<dyn Visit>, has_proxy_header: bool) {
    let viewer = SocketAddr::from(([192, 0, 2, 7], 9));
    let proxies = has_proxy_header.then(|| Prefix::around(viewer.ip(), 32));
    let terms = Arc::new(Terms {
        trusts_forwarded_host: true,
        visit,
        limits: Limits::default(),
        proxies: proxies.into_iter().collect(),
        proxy_header: has_proxy_header.then(Once::new),
        shutdown: CancellationToken::new().into(),
        tasks: Tasks::default(),
    });
    let place = Places::new(terms.limits).find(None).await.expect("no place is taken");
    crate::connection::serve(terms, Guest { stream, viewer, place }).await;
}

impl Socket for DuplexStream {
    fn reset(&self) {}

    fn keep_unsent(&self, _: u32) {}
}

/// The requests on an HTTP/1 connection.
pub fn http1_requests(
    pieces: &[Bytes],
    events: &mut Vec<Event>,
) -> Result<(), impl Debug + Eq + use<>> {
    let (mut input, mut scan, mut body) = (BytesMut::new(), Scan::request(), None);
    for piece in pieces {
        input.extend_from_slice(piece);
        loop {
            let Some(decoder) = &mut body else {
                let sole = request::take_sole(&mut input.clone()).map(|_| 0..input.len());
                let scanned = scan.advance(&input);
                assert!(sole.is_none() || scanned == Ok(sole), "a head was taken without a scan");
                let Some(range) = scanned? else { break };
                let head = request::parse(&input.split_to(range.end).freeze().slice(range))?;
                (scan, body) = (Scan::request(), Some(chunked::Decoder::of(head.length)));
                let request::Head { method, target: Target { host, path }, headers, .. } = head;
                events.push(Event::Request { method, host, path, headers: headers.into_map() });
                continue;
            };
            match decoder.next(&mut input)? {
                chunked::Found::Data(data) => events.push(Event::Data(data.into())),
                chunked::Found::Trailers(trailers) => events.push(Event::Trailers(trailers)),
                chunked::Found::End => body = None,
                chunked::Found::More => break,
            }
        }
    }
    Ok::<_, Refusal>(())
}

/// What h2 gets of the frames after the preface.
pub fn http2_filter(pieces: &[Bytes]) -> Vec<u8> {
    let (aliases, mut passed) = (Aliases::default(), Vec::new());
    let mut frames = frames::Frames::new(PREFACE.into(), &aliases);
    frames.ready.clear();
    for piece in pieces {
        passed.extend_from_slice(&piece[..frames.filter(piece, &aliases)]);
        passed.extend_from_slice(&frames.ready.split());
    }
    passed
}

/// The request on an HTTP/3 stream.
pub fn http3_request(
    pieces: &[Bytes],
    events: &mut Vec<Event>,
) -> Result<(), impl Debug + Eq + use<>> {
    let (mut frames, mut input, mut stage) = (Frames::default(), Input::default(), Stage::Head);
    for piece in pieces {
        input.refill(piece.clone());
        loop {
            match frames.next(&mut input, |kind, length| inbound::admit(stage, kind, length))? {
                Found::Whole(_, section) if stage == Stage::Head => {
                    let head::Head { method, host, path, headers, .. } = head::parse(section)?;
                    events.push(Event::Request { method, host, path, headers });
                    stage = Stage::Body;
                }
                Found::Whole(_, section) => {
                    events.push(Event::Trailers(head::trailers(section)?));
                    stage = Stage::End;
                }
                Found::Part(data) => events.push(Event::Data(data.into())),
                Found::More => break,
            }
        }
    }
    frames.end(&input).map_err(Stop::Connection)
}

/// The priorities that an HTTP/3 control stream gives to responses.
pub fn http3_control(pieces: &[Bytes]) -> Result<Vec<(u64, u8, bool)>, impl Debug + Eq + use<>> {
    let (mut frames, mut input) = (Frames::default(), Input::default());
    let mut is_set = false;
    let mut priorities = Vec::new();
    for piece in pieces {
        input.refill(piece.clone());
        while let Found::Whole(kind, content) =
            frames.next(&mut input, |kind, length| control::admit(kind, length, is_set))?
        {
            match kind {
                Kind::Settings => control::settings(content)?,
                _ => priorities.push(
                    control::update(content).map(|(at, to)| (at, to.urgency, to.is_incremental))?,
                ),
            }
            is_set = true;
        }
    }
    frames.end(&input).map(|()| priorities)
}

/// Whether they are valid on the stream of a QPACK encoder, and on that of a decoder.
pub fn qpack_instructions(pieces: &[Bytes]) -> [bool; 2] {
    let streams = [Speaker::Encoder, Speaker::Decoder].map(Instructions::of);
    streams.map(|mut stream| pieces.iter().all(|piece| stream.check(piece).is_ok()))
}

/// The HTTP/3 frame with the head of a response.
pub fn http3_response(status: StatusCode, headers: &HeaderMap) -> Bytes {
    let (mut out, bytes) = (BytesMut::new(), qpack::bytes_at_most(headers));
    frame::put_headers(&mut out, bytes, |out| qpack::encode(out, Some(status), headers));
    out.freeze()
}

/// The length of the PROXY header at the start of `input` and its viewer, once it is complete.
pub fn proxy_header(
    input: &[u8],
) -> Result<Option<(usize, Option<SocketAddr>)>, impl Debug + Eq + use<>> {
    crate::proxy_header::parse(input).map(|found| found.map(|it| (it.bytes, it.viewer)))
}

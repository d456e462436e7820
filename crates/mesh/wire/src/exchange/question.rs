//! A request for an object, from one tier to the next.

use std::sync::Arc;

use bytes::Bytes;
use http::HeaderValue;
use model::limits::{FRAME_BYTES_MAX, OTHER_URLS_MAX, SLICE_BYTES, SLICED_BYTES_MAX};
use model::rollout::RolloutId;
use model::{Attributes, Authority, LogPosition, Party, Path, RequestHeaders, Tier};
use serde::{Deserialize, Serialize};

use super::{Fields, Raw, USUAL_BYTES, fields, header_map, internal};
use crate::codec::{self, Malformed, Never};

/// A request for one object, from a lower tier to a higher one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    /// The tier in whose role the node is asked; it may only ask higher tiers itself.
    pub tier: Tier,
    /// The distribution and URL of the object.
    pub attributes: Arc<Attributes>,
    /// The paths that the request had before it was rewritten. Purges match them too.
    pub rewritten_from: Vec<Path>,
    /// The end-to-end fields of the request, with validators of the asking node's own copy.
    pub headers: RequestHeaders,
    /// The version of the distribution, so that all tiers use the same one.
    pub version: RolloutId,
    /// Set if the URL alone would have another behavior or origin.
    pub selection: Option<Box<Selection>>,
    /// What [`Mode::Delta`] asks for.
    pub delta: Option<Box<DeltaRequest>>,
    /// The log position that the asking node has applied: a node behind it must not answer (rule
    /// R2).
    pub applied: LogPosition,
    /// The log position that the viewer's node had applied when the request arrived. A response
    /// that was requested from the origin after this position is acceptable, even if a purge covers
    /// it by now.
    pub since: LogPosition,
    /// The viewer address on whose behalf the object is fetched.
    pub party: Party,
    /// The first requested slice, if the object is large. The response is then a 206 that begins
    /// with this slice, if it exists. It only has further ones if `Range` asks for them.
    pub slice: Option<u64>,
    /// How the node is to get a response that it does not have.
    pub mode: Mode,
    /// The same number in two questions if they are for one request: its edge may ask a second
    /// regional. The origin is only asked for one of them.
    pub hedge_id: Option<u64>,
    /// When the node may answer with a stale copy.
    pub accept_stale: AcceptStale,
}

/// The behavior and the origin that a function or a rule has selected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selection {
    /// That of the behavior; empty for the default one.
    pub path_pattern: HeaderValue,
    /// The origin as JSON, if one was chosen.
    pub origin: Option<HeaderValue>,
}

/// Names the delta from an earlier release of a file to the one in the question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeltaRequest {
    /// The path of the earlier one.
    pub old_path: Path,
    /// The SHA-256 of the old file and of the new one, so that no node can confuse two versions.
    pub hashes: [[u8; 32]; 2],
}

/// When a request may get a stale copy, if the origin allows that (RFC 5861).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcceptStale {
    /// It refreshes a copy.
    Never = 0,
    /// Under `stale-while-revalidate`. For errors, the asker has a copy of its own.
    WhileRevalidating = 0x10,
    /// Under `stale-if-error` too.
    AlsoOnError = 0x30,
}

/// How a node is to get a response that it does not have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    #[doc(hidden)]
    Unused(Never),
    /// By a fetch that it may share with other requests.
    Collapse,
    /// By a fetch of its own: the request has waited for another one already.
    Alone,
    /// By sending this `GET` to the origin as it is, without looking into its cache.
    PassGet,
    /// The same for a `HEAD`.
    PassHead,
    /// As [`Mode::Collapse`], as an owner of the run that contains the slice.
    Run,
    /// Not at all: the owner of a run asks the object's owner in its own tier for a slice that it
    /// stores or is downloading.
    Cached,
    /// By computing it: it is the delta between the object and an earlier release of it.
    Delta,
}

#[derive(Serialize, Deserialize)]
pub(super) struct QuestionWire<'a> {
    pub(super) tier: u8,
    distribution: &'a str,
    /// With the viewer's port.
    pub(super) host: &'a str,
    path: &'a str,
    pub(super) headers: Fields<'a>,
    applied: LogPosition,
    since: LogPosition,
    party: Party,
    slice: Option<u64>,
}

/// Always set in the tier of a question: its mode and `hedge_id` follow.
const HAS_MODE: u8 = 0x80;
/// Set with it if the paths before rewrites follow too.
const HAS_REWRITES: u8 = 0x40;
/// The bits of the tier that hold its [`AcceptStale`].
const ACCEPT_STALE: u8 = 0x30;

impl Question {
    /// The question as one frame.
    pub fn encode(&self) -> Bytes {
        let host = self.headers.authority(&self.attributes.host).to_string();
        let internal = internal::encode(self);
        let mut headers = fields(&self.headers);
        headers.extend(internal.iter().map(|(name, value)| (Raw(name.as_bytes()), Raw(value))));
        let wire = QuestionWire {
            tier: self.tier as u8 | self.accept_stale as u8 | HAS_MODE,
            distribution: self.attributes.distribution.as_str(),
            host: &host,
            path: self.attributes.path.as_str(),
            headers,
            applied: self.applied,
            since: self.since,
            party: self.party,
            slice: self.slice,
        };
        if self.rewritten_from.is_empty() {
            return codec::encode_within(USUAL_BYTES, &(wire, self.mode, self.hedge_id));
        }
        let wire = QuestionWire { tier: wire.tier | HAS_REWRITES, ..wire };
        let paths: Vec<&str> = self.rewritten_from.iter().map(Path::as_str).collect();
        codec::encode_within(USUAL_BYTES, &(wire, self.mode, self.hedge_id, paths))
    }

    /// Decodes a peer's message.
    pub fn decode(frame: &Bytes) -> Result<Question, Malformed> {
        let flags = frame.get(1).map_or(0, |tier| tier & (HAS_MODE | HAS_REWRITES));
        let (wire, mode, hedge_id, paths): (QuestionWire, _, _, Vec<&str>) = match flags {
            HAS_MODE => {
                let (wire, mode, hedge_id) = codec::decode(frame, FRAME_BYTES_MAX)?;
                (wire, mode, hedge_id, Vec::new())
            }
            _ => codec::decode(frame, FRAME_BYTES_MAX)?,
        };
        if paths.len() > OTHER_URLS_MAX {
            return Err(Malformed::Value("rewritten_from"));
        }
        let paths = paths.into_iter().map(Path::parse).collect::<Result<_, _>>();
        let rewritten_from = paths.map_err(|_| Malformed::Value("rewritten_from"))?;
        let accept_stale = [AcceptStale::WhileRevalidating, AcceptStale::AlsoOnError]
            .into_iter()
            .find(|known| *known as u8 == wire.tier & ACCEPT_STALE)
            .unwrap_or(AcceptStale::Never);
        let tier = Tier::ALL.get(usize::from(wire.tier & !flags & !(accept_stale as u8)));
        let tier = tier.ok_or(Malformed::Value("tier"))?;
        if wire.slice.is_some_and(|number| number >= SLICED_BYTES_MAX / SLICE_BYTES) {
            return Err(Malformed::Value("slice"));
        }
        let Authority { host, port } =
            Authority::parse(wire.host).map_err(|_| Malformed::Value("host"))?;
        let mut headers = RequestHeaders::from(header_map(frame, wire.headers)?);
        headers.metadata.port = port;
        let mut question = Question {
            tier: *tier,
            attributes: Arc::new(Attributes {
                distribution: wire
                    .distribution
                    .parse()
                    .map_err(|_| Malformed::Value("distribution"))?,
                host,
                path: Path::parse(wire.path).map_err(|_| Malformed::Value("path"))?,
            }),
            rewritten_from,
            headers,
            version: RolloutId::default(),
            selection: None,
            delta: None,
            applied: wire.applied,
            since: wire.since,
            party: wire.party,
            slice: wire.slice,
            mode,
            hedge_id,
            accept_stale,
        };
        internal::decode(&mut question);
        Ok(question)
    }
}

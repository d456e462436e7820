//! Requests for objects from one tier to the next, and the heads of their responses. Body chunks
//! follow as plain frames.
//!
//! Only GET and HEAD without content go to the next tier. The edge sends all other requests to the
//! origin, directly or [through a relay](crate::relay).

mod question;
pub mod internal;

use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use model::image::ImageFailure;
use model::limits::origins::RESPONSE_FIELDS_MAX;
use model::limits::{FRAME_BYTES_MAX, HEADER_FIELDS_MAX, TAGS_MAX};
use model::{Authority, DistributionName, LogPosition, Path};
use serde::{Deserialize, Serialize, Serializer};

use crate::codec::{self, Malformed, Never};

pub use question::{AcceptStale, DeltaRequest, Mode, Question, Selection};

/// Who may get a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Privacy {
    #[doc(hidden)]
    Unused(Never),
    /// It is a shared copy, whatever credentials the request had.
    Shared,
    /// It is not shared, but may be based on a copy, or be the same as one.
    Unshared,
    /// The origin has made it for this request, and no cache may store it. So no purge covers it.
    Private,
    /// It is a shared copy that is served stale, as the question's [`AcceptStale`] has allowed.
    Stale,
}

/// The first frame of an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// A response; its body follows.
    Response(AnswerHead),
    /// The node is behind the asking node's log position and could not catch up in time.
    Behind(LogPosition),
    /// The higher tiers failed; another node of this tier would fail too.
    Failed(Failure),
}

/// Why the higher tiers have no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The origin could not be reached, or closed the connection before a complete head.
    Unreachable,
    /// The origin did not answer in time.
    TimedOut,
    /// The node does not know the distribution, or does not serve the requested tier.
    Misdirected,
    /// The limit of parallel requests to the origin is reached, or the content kept changing.
    Overloaded,
    /// A purge covered the response in transit, which was requested before the viewer's request
    /// arrived.
    Overtaken,
    /// The viewer's address already uses its share of connections to the origin.
    Crowded,
    /// The head of the origin's response is beyond the limits.
    LargeHead,
    /// The origin answered a fetch that the request had joined with a 5xx that is not for this
    /// request.
    ServerError,
    /// The budget of the origin is used up.
    OverBudget,
    /// The node has no copy, and was not to fetch one, or has not computed it yet.
    NotCached,
    /// The origin was asked for another question with the same `hedge_id`.
    Duplicate,
    /// The viewer is to get the original of the image.
    Image(ImageFailure),
    /// The target of a redirect has refused a slice, or its redirects do not end.
    Redirect,
}

impl Failure {
    /// In the order of their codes.
    const ALL: [Failure; 16] = [
        Failure::Unreachable,
        Failure::TimedOut,
        Failure::Misdirected,
        Failure::Overloaded,
        Failure::Overtaken,
        Failure::Crowded,
        Failure::LargeHead,
        Failure::ServerError,
        Failure::OverBudget,
        Failure::NotCached,
        Failure::Duplicate,
        Failure::Image(ImageFailure::Unchanged),
        Failure::Image(ImageFailure::Damaged),
        Failure::Image(ImageFailure::TooLarge),
        Failure::Image(ImageFailure::Overload),
        Failure::Redirect,
    ];

    fn code(self) -> u8 {
        Failure::ALL.iter().position(|it| *it == self).expect("all are listed") as u8
    }
}

/// The head of a response between tiers: status, fields, age and log position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnswerHead {
    /// Final status.
    pub status: StatusCode,
    /// End-to-end fields.
    pub headers: HeaderMap,
    /// The object's log position. It is passed on unchanged through every tier (rule R2).
    pub as_of: LogPosition,
    /// The object's age when this head was sent.
    pub age: Duration,
    /// How long before this head was sent it was proven that no purge committed until then covers
    /// the content.
    pub proof_age: Duration,
    /// Bytes of the body, where known.
    pub body_bytes: Option<u64>,
    /// `Cache-Status` members of the higher tiers, the one closest to the origin first (RFC 9211
    /// §2).
    pub trail: String,
    /// Who may get it.
    pub privacy: Privacy,
}

/// A cache hit that a node asks the shield owner of its key to check: what it served, and its log
/// position at that time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// The distribution of the content.
    pub distribution: DistributionName,
    /// The host that was asked for, with the port in the copy's key.
    pub host: Authority,
    /// Canonical path and query.
    pub path: Path,
    /// Marks of the copy's tags.
    pub tags: Vec<u64>,
    /// The copy's `as_of`.
    pub as_of: LogPosition,
    /// The log position that the node had applied when it served the copy.
    pub applied: LogPosition,
    /// The copy's `ETag`, empty if it has none.
    pub etag: Bytes,
}

/// The shield owner's verdict on a [`Sample`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Finding {
    /// It was right to serve the copy, as far as the shield knows.
    Sound,
    /// The copy is covered by a purge that the node had already applied.
    Old,
    /// The shield has the result of the same fetch with another validator.
    Differs,
    /// The shield cannot tell.
    Unknown,
}

impl Sample {
    /// The sample as one message.
    pub fn encode(&self) -> Bytes {
        codec::encode(self)
    }

    /// Decodes a peer's message.
    pub fn decode(frame: &[u8]) -> Result<Sample, Malformed> {
        let sample: Sample = codec::decode(frame, FRAME_BYTES_MAX)?;
        match sample.tags.len() {
            0..=TAGS_MAX => Ok(sample),
            _ => Err(Malformed::Value("number of tags")),
        }
    }
}

/// An interim response (RFC 9110 §15.2), sent before the final one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hint {
    /// Its status, such as 103.
    pub status: StatusCode,
    /// End-to-end fields.
    pub headers: HeaderMap,
}

/// A frame before the body of an answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Opening {
    /// An interim response; another frame follows.
    Hint(Hint),
    /// The head of the final response.
    Answer(Answer),
}

/// Most questions and heads of answers have fewer bytes.
const USUAL_BYTES: usize = 1024;

pub(crate) type Fields<'a> = Vec<(Raw<'a>, Raw<'a>)>;

/// Bytes that are neither copied nor, as serde would do with a slice, written one by one.
#[derive(Deserialize)]
pub(crate) struct Raw<'a>(pub(crate) &'a [u8]);

impl Serialize for Raw<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.0)
    }
}

#[derive(Serialize, Deserialize)]
struct HeadWire<'a> {
    status: u16,
    headers: Fields<'a>,
    as_of: LogPosition,
    age_ms: u64,
    proof_age_ms: u64,
    body_bytes: Option<u64>,
    trail: &'a str,
}

#[derive(Serialize, Deserialize)]
enum AnswerWire<'a> {
    Unused(Never),
    Behind(LogPosition),
    Failed(u8),
    Hint { status: u16, headers: Fields<'a> },
    Response(#[serde(borrow)] HeadWire<'a>, Privacy),
}

impl Answer {
    /// The answer's head as one frame.
    pub fn encode(&self) -> Bytes {
        codec::encode_within(
            USUAL_BYTES,
            &match self {
                Answer::Behind(applied) => AnswerWire::Behind(*applied),
                Answer::Failed(failure) => AnswerWire::Failed(failure.code()),
                Answer::Response(head) => AnswerWire::Response(head.to_wire(), head.privacy),
            },
        )
    }

    /// Decodes a peer's message.
    pub fn decode(frame: &Bytes) -> Result<Answer, Malformed> {
        match Opening::decode(frame)? {
            Opening::Answer(answer) => Ok(answer),
            Opening::Hint(_) => Err(Malformed::Value("answer")),
        }
    }
}

impl Hint {
    /// The hint as one frame.
    pub fn encode(&self) -> Bytes {
        let (status, headers) = (self.status.as_u16(), fields(&self.headers));
        codec::encode(&AnswerWire::Hint { status, headers })
    }
}

impl Opening {
    /// Decodes a peer's message.
    pub fn decode(frame: &Bytes) -> Result<Opening, Malformed> {
        Ok(Opening::Answer(match codec::decode(frame, FRAME_BYTES_MAX)? {
            AnswerWire::Hint { status, headers } => {
                let status = StatusCode::from_u16(status).ok();
                let status = status.filter(StatusCode::is_informational);
                let status = status.ok_or(Malformed::Value("interim status"))?;
                return Ok(Opening::Hint(Hint { status, headers: header_map(frame, headers)? }));
            }
            AnswerWire::Behind(applied) => Answer::Behind(applied),
            AnswerWire::Failed(code) => {
                let failure = Failure::ALL.get(usize::from(code));
                Answer::Failed(*failure.ok_or(Malformed::Value("failure"))?)
            }
            AnswerWire::Response(head, privacy) => Answer::Response(head.read(frame, privacy)?),
            AnswerWire::Unused(never) => match never {},
        }))
    }
}

impl AnswerHead {
    fn to_wire(&self) -> HeadWire<'_> {
        HeadWire {
            status: self.status.as_u16(),
            headers: fields(&self.headers),
            as_of: self.as_of,
            age_ms: u64::try_from(self.age.as_millis()).unwrap_or(u64::MAX),
            // Rounded up: the proof may be newer than stated, never older.
            proof_age_ms: u64::try_from(self.proof_age.as_nanos().div_ceil(1_000_000))
                .unwrap_or(u64::MAX),
            body_bytes: self.body_bytes,
            trail: &self.trail,
        }
    }
}

impl HeadWire<'_> {
    fn read(self, frame: &Bytes, privacy: Privacy) -> Result<AnswerHead, Malformed> {
        let status = StatusCode::from_u16(self.status).map_err(|_| Malformed::Value("status"))?;
        if HeaderValue::from_str(self.trail).is_err() {
            return Err(Malformed::Value("trail"));
        }
        Ok(AnswerHead {
            status,
            headers: header_map(frame, self.headers)?,
            as_of: self.as_of,
            age: Duration::from_millis(self.age_ms),
            proof_age: Duration::from_millis(self.proof_age_ms),
            body_bytes: self.body_bytes,
            trail: self.trail.to_owned(),
            privacy,
        })
    }
}

pub(crate) fn fields(headers: &HeaderMap) -> Fields<'_> {
    headers.iter().map(|(name, value)| (Raw(name.as_ref()), Raw(value.as_bytes()))).collect()
}

/// The `fields` of `frame`, whose memory their values share.
pub(crate) fn header_map(frame: &Bytes, fields: Fields<'_>) -> Result<HeaderMap, Malformed> {
    if fields.len() > RESPONSE_FIELDS_MAX + HEADER_FIELDS_MAX {
        return Err(Malformed::Value("number of header fields"));
    }
    // With room for those that a tier adds.
    let mut map = HeaderMap::with_capacity(fields.len() + fields.len() / 2);
    for (Raw(name), Raw(value)) in fields {
        let value = frame.slice_ref(value);
        let name = HeaderName::try_from(name).map_err(|_| Malformed::Value("header name"))?;
        let value =
            HeaderValue::from_maybe_shared(value).map_err(|_| Malformed::Value("header value"))?;
        map.append(name, value);
    }
    Ok(map)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use model::fields::RequestMetadata;
    use model::limits::{SLICE_BYTES, SLICED_BYTES_MAX};
    use model::rollout::RolloutId;
    use model::{Attributes, Host, Party, Tier};

    use super::question::QuestionWire;
    use super::*;

    fn question() -> Question {
        let mut headers = HeaderMap::new();
        headers.append("accept", HeaderValue::from_static("a"));
        headers.append("accept", HeaderValue::from_static("b"));
        Question {
            tier: Tier::Shield,
            attributes: Arc::new(Attributes {
                distribution: "shop".parse().unwrap(),
                host: Host::parse("shop.example").unwrap(),
                path: Path::parse("/a?b").unwrap(),
            }),
            rewritten_from: Vec::new(),
            headers: headers.into(),
            version: RolloutId::default(),
            selection: None,
            delta: None,
            applied: LogPosition::new(1, 7),
            since: LogPosition::new(1, 5),
            party: Party::of([192, 0, 2, 1].into()),
            slice: Some(9_999),
            mode: Mode::Alone,
            hedge_id: Some(7),
            accept_stale: AcceptStale::Never,
        }
    }

    #[test]
    fn wish_for_stale_copies_travels() {
        for accept_stale in [AcceptStale::WhileRevalidating, AcceptStale::AlsoOnError] {
            let asked = Question { accept_stale, ..question() };
            assert_eq!(Question::decode(&asked.encode()).unwrap(), asked);
        }
    }

    #[test]
    fn a_slice_number_beyond_the_largest_object_is_refused() {
        let slices = SLICED_BYTES_MAX / SLICE_BYTES;
        let with = |number| Question { slice: Some(number), ..question() };
        assert!(Question::decode(&with(slices - 1).encode()).is_ok());
        assert!(Question::decode(&with(slices).encode()).is_err());
    }

    #[test]
    fn a_question_arrives_as_it_was_sent() {
        assert_eq!(Question::decode(&question().encode()).unwrap(), question());
    }

    #[test]
    fn viewer_port_travels_in_the_host_and_never_as_a_header() {
        let mut asked = question();
        asked.headers.metadata.port = Some(8080);
        let frame = asked.encode();
        assert_eq!(Question::decode(&frame).unwrap(), asked);
        let (wire, ..): (QuestionWire, Mode, Option<u64>) =
            codec::decode(&frame, FRAME_BYTES_MAX).unwrap();
        assert_eq!((wire.host, wire.headers.len()), ("shop.example:8080", 2));
    }

    #[test]
    fn typed_parts_travel_as_the_released_headers() {
        let value = HeaderValue::from_static;
        let old_path = Path::parse("/old.js").unwrap();
        let mut asked = Question {
            version: RolloutId(12),
            selection: Some(Box::new(Selection {
                path_pattern: value("/a/*"),
                origin: Some(value("{}")),
            })),
            delta: Some(Box::new(DeltaRequest { old_path, hashes: [[0xab; 32], [1; 32]] })),
            ..question()
        };
        asked.headers.metadata = RequestMetadata {
            port: None,
            has_raw_query: true,
            is_prefetch: true,
            is_unknown_viewer: true,
            pool_member: Some(255),
            is_background: false,
            is_admitted: false,
            request_id: None,
            image: None,
            source_tags: None,
            redirect_target: None,
            rule_headers: Some(Arc::new(value("credentials a=Yg"))),
        };
        let frame = asked.encode();
        assert_eq!(Question::decode(&frame).unwrap(), asked);
        let (wire, ..): (QuestionWire, Mode, Option<u64>) =
            codec::decode(&frame, FRAME_BYTES_MAX).unwrap();
        let text = |Raw(bytes): &Raw<'_>| String::from_utf8(bytes.to_vec()).unwrap();
        let lines = wire.headers[2..].iter().map(|(name, value)| text(name) + ":" + &text(value));
        let released = [
            "x-forwarded-raw-query:shield",
            "x-forwarded-shoal-rules:credentials a=Yg",
            "x-forwarded-shoal-unknown:1",
            "x-forwarded-shoal-member:00000000000000ff",
            &format!("x-forwarded-shoal-delta-hashes:{}{}", "ab".repeat(32), "01".repeat(32)),
            "x-forwarded-shoal-delta-path:/old.js",
            "shoal-prefetch:1",
            "shoal-version:12",
            "shoal-behavior:/a/*",
            "shoal-origin:{}",
        ];
        assert_eq!(Vec::from_iter(lines), released);
    }

    #[test]
    fn paths_before_a_rewrite_travel() {
        let with = |count| Question {
            rewritten_from: vec![Path::parse("/old?a").unwrap(); count],
            ..question()
        };
        assert_eq!(Question::decode(&with(9).encode()).unwrap(), with(9));
        assert!(Question::decode(&with(10).encode()).is_err());
    }

    #[test]
    fn every_answer_arrives_as_it_was_sent() {
        let head = AnswerHead {
            status: StatusCode::OK,
            headers: (*question().headers).clone(),
            as_of: LogPosition::new(0, 3),
            age: Duration::from_millis(1500),
            proof_age: Duration::from_millis(7),
            body_bytes: Some(12),
            trail: "shield-1; fwd=miss".into(),
            privacy: Privacy::Private,
        };
        let failures = Failure::ALL.map(Answer::Failed);
        let all = [Answer::Response(head), Answer::Behind(LogPosition::new(0, 9))];
        for answer in all.into_iter().chain(failures) {
            assert_eq!(Answer::decode(&answer.encode()).unwrap(), answer);
        }
    }

    #[test]
    fn hints_and_answers_are_distinguished() {
        let headers = (*question().headers).clone();
        let hint = Hint { status: StatusCode::EARLY_HINTS, headers };
        assert_eq!(Opening::decode(&hint.encode()).unwrap(), Opening::Hint(hint.clone()));
        assert!(Answer::decode(&hint.encode()).is_err());
        let answer = Answer::Behind(LogPosition::ZERO);
        assert_eq!(Opening::decode(&answer.encode()).unwrap(), Opening::Answer(answer));
        let last = Hint { status: StatusCode::OK, ..hint };
        assert!(Opening::decode(&last.encode()).is_err(), "a final status is not a hint");
    }

    #[test]
    fn any_cut_of_a_message_is_refused_without_a_panic() {
        let whole = question().encode();
        for end in 0..whole.len() {
            assert!(Question::decode(&whole.slice(..end)).is_err(), "cut at {end}");
            let _ = Answer::decode(&whole.slice(..end));
        }
    }

    #[test]
    fn a_trail_that_could_split_a_header_is_refused() {
        let wire = AnswerWire::Response(
            HeadWire {
                status: 200,
                headers: vec![],
                as_of: LogPosition::ZERO,
                age_ms: 0,
                proof_age_ms: 0,
                body_bytes: None,
                trail: "a\r\nb: c",
            },
            Privacy::Shared,
        );
        assert!(Answer::decode(&codec::encode(&wire)).is_err());
    }

    #[test]
    fn size_of_an_image_travels() {
        let mut asked = question();
        asked.headers.metadata.image = model::image::Transform::parse("64,0,contain,75,webp");
        assert_eq!(Question::decode(&asked.encode()).unwrap(), asked);
    }

    #[test]
    fn target_of_a_redirect_travels() {
        use model::redirect::{Accepts, Location, RedirectTarget};
        for accepts in [Accepts::Any, Accepts::Nothing, Accepts::Etag("\"1\"".parse().unwrap())] {
            let location = Location::parse("https://b.example:8443/%7e?s=%2f").unwrap();
            let mut question = question();
            let target = RedirectTarget { location, accepts };
            question.headers.metadata.redirect_target = Some(Arc::new(target));
            assert_eq!(Question::decode(&question.encode()).unwrap(), question);
        }
    }

    #[test]
    fn tags_of_a_source_travel() {
        let mut question = question();
        question.headers.metadata.source_tags = Some(Arc::new("a b".parse().unwrap()));
        assert_eq!(Question::decode(&question.encode()).unwrap(), question);
    }
}

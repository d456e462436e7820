//! HTTP/1: requests and responses, with their bodies.

use bytes::{Bytes, BytesMut};
use gateway::fuzzing::{Event, http1_requests};
use http::{HeaderMap, Method};
use http_core::chunked::{Decoder, Found};
use http_core::flaw::Flaw;
use http_core::response::Head;
use http_core::scan::Scan;
use model::limits::HEADER_FIELDS_MAX;
use model::limits::origins::RESPONSE_FIELDS_MAX;

use crate::parse_in_pieces;

/// Reads `input` as what a viewer sends, and as what an origin sends.
pub fn check(input: &[u8]) {
    let (events, _) = parse_in_pieces(input, |pieces| {
        let mut events = Vec::new();
        let end = http1_requests(pieces, &mut events);
        (join_data(events), end)
    });
    events.iter().for_each(check_request);
    if let Some(Event::Request { method, headers, .. }) = events.first() {
        let mut fields = [httparse::EMPTY_HEADER; HEADER_FIELDS_MAX];
        let mut theirs = httparse::Request::new(&mut fields);
        if theirs.parse(input).is_ok() {
            assert_eq!(theirs.method, Some(method.as_str()));
            let fields = theirs.headers.iter();
            let fields = fields.filter(|field| !field.name.eq_ignore_ascii_case("expect"));
            assert_eq!(fields.count(), headers.len(), "httparse finds other fields");
        }
    }
    let (responses, _) = parse_in_pieces(input, |pieces| {
        let mut responses = Vec::new();
        let end = read_responses(pieces, &mut responses);
        (responses, end)
    });
    let mut start = 0;
    for response in &responses {
        check_response(response, &input[start..]);
        start = response.end.unwrap_or(input.len());
    }
}

/// `events` with one for each run of data, however that was split.
pub(crate) fn join_data(events: Vec<Event>) -> Vec<Event> {
    let mut joined = Vec::new();
    for event in events {
        match (joined.last_mut(), event) {
            (Some(Event::Data(before)), Event::Data(more)) => before.extend(more),
            (_, event) => joined.push(event),
        }
    }
    joined
}

/// Checks that a request can be written to an origin without changing where its lines end.
pub(crate) fn check_request(event: &Event) {
    let Event::Request { host, path, headers, .. } = event else { return };
    assert!(path.starts_with('/') || path == "*", "{path:?}");
    assert!(!path.contains(|letter: char| letter.is_ascii_control() || letter == ' '), "{path:?}");
    assert!(host.bytes().all(|byte| byte.is_ascii_graphic() && !b"/@?#".contains(&byte)));
    assert!(headers.values().flat_map(|value| value.as_bytes()).all(|it| !b"\0\r\n".contains(it)));
    assert!(!headers.contains_key("content-length") || !headers.contains_key("transfer-encoding"));
}

/// A response as far as it has arrived.
#[derive(Debug, PartialEq)]
struct Response {
    head: Head,
    head_bytes: usize,
    content: Vec<u8>,
    trailers: Option<HeaderMap>,
    /// Its end in the input, once it is complete.
    end: Option<usize>,
}

/// Reads `pieces` as the responses to `GET`s on one connection.
fn read_responses(pieces: &[Bytes], responses: &mut Vec<Response>) -> Result<(), Flaw> {
    let mut scan = Scan::response();
    let mut input = BytesMut::new();
    let mut body: Option<Decoder> = None;
    let mut arrived = 0;
    for piece in pieces {
        input.extend_from_slice(piece);
        arrived += piece.len();
        loop {
            let (Some(decoder), Some(response)) = (&mut body, responses.last_mut()) else {
                let Some(head) = Head::take(&mut scan, &mut input)? else { break };
                let start = responses.last().and_then(|last| last.end).unwrap_or(0);
                let head_bytes = arrived - input.len() - start;
                body = Some(head.decoder(&Method::GET));
                responses.push(Response {
                    head,
                    head_bytes,
                    content: Vec::new(),
                    trailers: None,
                    end: None,
                });
                continue;
            };
            match decoder.next(&mut input)? {
                Found::Data(data) => response.content.extend_from_slice(&data),
                Found::Trailers(trailers) => response.trailers = Some(trailers),
                Found::End => {
                    response.end = Some(arrived - input.len());
                    body = None;
                }
                Found::More => break,
            }
        }
    }
    Ok(())
}

/// Checks that httparse finds `response` at the start of `input` too.
fn check_response(response: &Response, input: &[u8]) {
    let Response { head, head_bytes, content, end, .. } = response;
    let mut fields = [httparse::EMPTY_HEADER; RESPONSE_FIELDS_MAX];
    let mut theirs = httparse::Response::new(&mut fields);
    let mut config = httparse::ParserConfig::default();
    config.allow_spaces_after_header_name_in_responses(true);
    let parsed = config.parse_response(&mut theirs, input);
    assert_eq!(parsed, Ok(httparse::Status::Complete(*head_bytes)), "httparse finds another end");
    assert_eq!(theirs.code, Some(head.status.as_u16()));
    assert_eq!(theirs.headers.len(), head.headers.len(), "httparse finds other fields");
    for field in &*theirs.headers {
        assert!(head.headers.get_all(field.name).iter().any(|value| value == field.value));
    }
    let body = &input[*head_bytes..];
    let decoder = head.decoder(&Method::GET);
    match (decoder.left(), end) {
        (Some(bytes), Some(_)) => {
            assert!(content.len() as u64 == bytes && body.starts_with(content));
        }
        (None, Some(_)) => assert!(dechunk(body).is_none_or(|theirs| theirs == *content)),
        (_, None) => assert!(!decoder.is_endless() || body == content),
    }
}

/// The content of a complete chunked `body`, unless httparse refuses one of its sizes.
fn dechunk(mut body: &[u8]) -> Option<Vec<u8>> {
    let mut content = Vec::new();
    loop {
        let httparse::Status::Complete((line, size)) = httparse::parse_chunk_size(body).ok()?
        else {
            panic!("httparse finds no last chunk");
        };
        if size == 0 {
            return Some(content);
        }
        let (data, rest) = body[line..].split_at(usize::try_from(size).ok()?);
        content.extend_from_slice(data);
        body = rest.strip_prefix(b"\r\n").expect("a chunk ends in CRLF");
    }
}

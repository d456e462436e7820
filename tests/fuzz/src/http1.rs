//! HTTP/1: requests with their bodies, and the heads of responses.

use bytes::{Buf, Bytes, BytesMut};
use gateway::fuzzing::{Event, http1_requests};
use http_core::response;
use http_core::scan::{Hopeless, Scan};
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
    if let Ok(Some(bytes)) = parse_in_pieces(input, response_head) {
        // hyper reads the head with httparse once we have accepted it.
        let mut fields = [httparse::EMPTY_HEADER; RESPONSE_FIELDS_MAX];
        let mut config = httparse::ParserConfig::default();
        config.allow_spaces_after_header_name_in_responses(true);
        if let Ok(theirs) = config.parse_response(&mut httparse::Response::new(&mut fields), input)
        {
            assert_eq!(theirs, httparse::Status::Complete(bytes), "httparse finds another end");
        }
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

/// Where the first head of a response ends, if it is complete.
fn response_head(pieces: &[Bytes]) -> Result<Option<usize>, Hopeless> {
    let (mut scan, mut input) = (Scan::response(), BytesMut::new());
    for piece in pieces {
        input.extend_from_slice(piece);
        if let Some(range) = scan.advance(&input)? {
            input.truncate(range.end);
            input.advance(range.start);
            response::check(&input.freeze()).map_err(Hopeless::Flawed)?;
            return Ok(Some(range.end));
        }
    }
    Ok(None)
}

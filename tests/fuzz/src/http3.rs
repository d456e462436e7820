//! HTTP/3 frames and QPACK, and the filter before h2, which shares the Huffman decoder.

use bytes::Bytes;
use gateway::fuzzing::{self, Event};
use gateway::http3_viewer::{self, Part};
use http::{HeaderMap, StatusCode};

use crate::http1::{check_request, join_data};
use crate::parse_in_pieces;

/// Reads `input` as each kind of stream that a viewer can open, and as the frames of HTTP/2.
pub fn check(input: &[u8]) {
    let (events, _) = parse_in_pieces(input, |pieces| {
        let mut events = Vec::new();
        let end = fuzzing::http3_request(pieces, &mut events);
        (join_data(events), end)
    });
    for event in &events {
        check_request(event);
        if let Event::Request { headers, .. } | Event::Trailers(headers) = event {
            check_encoding(100 + (input.len() % 900) as u16, headers);
        }
    }
    let _ = parse_in_pieces(input, fuzzing::http3_control);
    parse_in_pieces(input, fuzzing::qpack_instructions);
    let filtered = parse_in_pieces(input, fuzzing::http2_filter);
    // An alias has a `?`, and nothing else is changed.
    assert!(input.starts_with(&filtered) || filtered.contains(&b'?'));
}

/// Checks that the head of a response decodes to what was encoded.
fn check_encoding(status: u16, headers: &HeaderMap) {
    let status = StatusCode::from_u16(status).expect("it has three digits");
    let line = |name: &str, value: &[u8]| (name.to_owned().into(), Bytes::copy_from_slice(value));
    let mut lines = vec![line(":status", status.as_str().as_bytes())];
    lines.extend(headers.iter().map(|(name, value)| line(name.as_str(), value.as_bytes())));
    let frame = fuzzing::http3_response(status, headers);
    assert_eq!(http3_viewer::parts(frame), Some(vec![Part::Fields(lines)]));
}

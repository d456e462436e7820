//! The columns of CloudFront's standard logs, in their order, and how each is written.

use http::header::{COOKIE, HeaderName, REFERER, USER_AGENT};

use crate::line::{Line, address, escaped, hex, integer, seconds};

/// Writes the value of one column; nothing if there is none.
type Write = fn(&Line<'_>, &mut Vec<u8>);

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
/// Cookies with which viewers get restricted content.
const SIGNED: &[u8] = b"CloudFront-";

/// Names and values.
pub(crate) const STANDARD: [(&str, Write); 33] = [
    ("date", |line, out| out.extend(line.date.day.as_bytes())),
    ("time", |line, out| out.extend(line.date.time.as_bytes())),
    ("x-edge-location", |line, out| escaped(line.edge.as_bytes(), out)),
    ("sc-bytes", |line, out| integer(line.said.response_head_bytes + line.account.sent_bytes, out)),
    ("c-ip", |line, out| {
        if let Some(viewer) = line.account.viewer {
            address(viewer, out);
        }
    }),
    ("cs-method", |line, out| escaped(line.account.method.as_str().as_bytes(), out)),
    // The distribution's own name; that of the requested host is below.
    ("cs(Host)", |line, out| {
        let name = line.account.distribution.as_ref().map_or("", |name| name.as_str());
        escaped(name.as_bytes(), out);
    }),
    ("cs-uri-stem", |line, out| escaped(line.stem().as_bytes(), out)),
    ("sc-status", |line, out| integer(line.account.status.as_u16(), out)),
    ("cs(Referer)", |line, out| escaped(line.field(&REFERER).unwrap_or_default(), out)),
    ("cs(User-Agent)", |line, out| escaped(line.field(&USER_AGENT).unwrap_or_default(), out)),
    ("cs-uri-query", |line, out| escaped(line.query().as_bytes(), out)),
    ("cs(Cookie)", cookies),
    ("x-edge-result-type", |line, out| out.extend(line.result().as_bytes())),
    ("x-edge-request-id", |line, out| match &line.account.request_id {
        Some(id) => out.extend(id.as_bytes()),
        None => hex(line.id, out),
    }),
    ("x-host-header", |line, out| {
        let host = line.account.host.as_ref().map_or("", |host| host.as_str());
        escaped(host.as_bytes(), out);
    }),
    ("cs-protocol", |line, out| {
        let scheme = line.account.scheme.map_or("", |scheme| scheme.as_str());
        let is_socket = line.account.received_bytes.is_some();
        out.extend(match (scheme, is_socket) {
            ("http", true) => "ws".as_bytes(),
            ("https", true) => b"wss",
            (scheme, _) => scheme.as_bytes(),
        });
    }),
    ("cs-bytes", |line, out| {
        let bytes = line.said.bytes + line.account.received_bytes.unwrap_or_default();
        integer(bytes, out);
    }),
    ("time-taken", |line, out| seconds(line.account.took, out)),
    ("x-forwarded-for", |line, out| {
        escaped(line.field(&FORWARDED_FOR).unwrap_or_default(), out);
    }),
    ("ssl-protocol", |line, out| {
        out.extend(line.said.channel.tls.map_or("", |(version, _)| version).as_bytes());
    }),
    ("ssl-cipher", |line, out| {
        out.extend(line.said.channel.tls.map_or("", |(_, cipher)| cipher).as_bytes());
    }),
    ("x-edge-response-result-type", |line, out| out.extend(line.first_result().as_bytes())),
    ("cs-protocol-version", |line, out| out.extend(line.protocol().as_bytes())),
    ("fle-status", |line, out| {
        let detail = line.account.detail.unwrap_or_default();
        if detail.ends_with("ClientError") || detail == "RejectedByContentType" {
            out.extend(detail.as_bytes());
        } else if line.said.encrypted_fields.is_some() {
            out.extend(b"Processed");
        }
    }),
    ("fle-encrypted-fields", |line, out| {
        if let Some(count) = line.said.encrypted_fields {
            integer(count as u64, out);
        }
    }),
    ("c-port", |line, out| {
        if line.said.channel.port > 0 {
            integer(line.said.channel.port, out);
        }
    }),
    ("time-to-first-byte", |line, out| seconds(line.account.time_to_head, out)),
    ("x-edge-detailed-result-type", |line, out| out.extend(line.detailed_result().as_bytes())),
    ("sc-content-type", |line, out| escaped(response(line, 0), out)),
    ("sc-content-len", |line, out| number(response(line, 1), out)),
    ("sc-range-start", |line, out| number(range(line).0, out)),
    ("sc-range-end", |line, out| number(range(line).1, out)),
];

/// A header field of the response.
fn response<'a>(line: &Line<'a>, place: usize) -> &'a [u8] {
    line.said.response[place].as_ref().map_or(b"", |value| value.as_bytes())
}

/// The first and the last byte of the part that was sent.
fn range<'a>(line: &Line<'a>) -> (&'a [u8], &'a [u8]) {
    let range = response(line, 2).strip_prefix(b"bytes ").unwrap_or_default();
    let range = range.split(|byte| *byte == b'/').next().unwrap_or_default();
    let mut ends = range.splitn(2, |byte| *byte == b'-');
    (ends.next().unwrap_or_default(), ends.next().unwrap_or_default())
}

/// Writes a number that the origin may have written, if it is one.
fn number(text: &[u8], out: &mut Vec<u8>) {
    if let Some(number) = std::str::from_utf8(text).ok().and_then(|text| text.parse::<u64>().ok()) {
        integer(number, out);
    }
}

fn cookies(line: &Line<'_>, out: &mut Vec<u8>) {
    let sent = line.field(&COOKIE).filter(|_| line.with_cookies).unwrap_or_default();
    let pairs = sent.split(|byte| *byte == b';').map(<[u8]>::trim_ascii);
    let told = pairs.filter(|pair| !pair.is_empty() && !pair.starts_with(SIGNED));
    for (at, pair) in told.enumerate() {
        if at > 0 {
            out.extend(b";%20");
        }
        escaped(pair, out);
    }
}

//! Requests and responses in a form that does not depend on the version of HTTP.

use std::fmt;

use bytes::Bytes;

use crate::conformance::template::bytes_of;

/// Bytes of the first chunk of a chunked body; each further chunk is twice as large.
const FIRST_CHUNK_BYTES: usize = 7;

/// Header lines in their order. Each character of a value stands for one byte.
#[derive(Clone, Debug, Default)]
pub(super) struct Headers(pub(super) Vec<(String, String)>);

impl Headers {
    pub(super) fn add(&mut self, name: &str, value: impl ToString) {
        self.0.push((name.to_owned(), value.to_string()));
    }

    pub(super) fn remove(&mut self, name: &str) {
        self.0.retain(|(known, _)| !known.eq_ignore_ascii_case(name));
    }

    /// The value of each line with this name.
    pub(super) fn all(&self, name: &str) -> Vec<&str> {
        let lines = self.0.iter().filter(|(known, _)| known.eq_ignore_ascii_case(name));
        lines.map(|(_, value)| value.as_str()).collect()
    }

    pub(super) fn first(&self, name: &str) -> Option<&str> {
        self.all(name).first().copied()
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.first(name).is_some()
    }

    /// The rest of an HTTP/1.1 message behind its start line, framed as the headers say.
    pub(super) fn encode_with(&self, body: Option<&[u8]>) -> Vec<u8> {
        let lines: String =
            self.0.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
        let mut bytes = bytes_of(&(lines + "\r\n"));
        match body {
            None => {}
            Some(body) if self.has("transfer-encoding") => bytes.extend(chunked(body)),
            Some(body) => bytes.extend(body),
        }
        bytes
    }
}

/// A request. Its headers have the framing of HTTP/1.1, and no `Host`.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) method: String,
    pub(super) host: String,
    pub(super) target: String,
    pub(super) headers: Headers,
    pub(super) body: Bytes,
}

/// A response.
#[derive(Clone, Debug)]
pub(super) struct Response {
    pub(super) status: u16,
    pub(super) headers: Headers,
    pub(super) body: Bytes,
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Request { method, host, target, headers, body } = self;
        write!(f, "{method} {host}{target} {headers} and {} bytes", body.len())
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} and {} bytes", self.status, self.headers, self.body.len())
    }
}

impl fmt::Display for Headers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(name, value)| write!(f, "[{name}: {value:.80}]"))
    }
}

fn chunked(mut body: &[u8]) -> Vec<u8> {
    let (mut bytes, mut size) = (Vec::new(), FIRST_CHUNK_BYTES);
    loop {
        let (chunk, rest) = body.split_at(size.min(body.len()));
        bytes.extend([format!("{:x}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat());
        if chunk.is_empty() {
            return bytes;
        }
        (body, size) = (rest, 2 * size);
    }
}

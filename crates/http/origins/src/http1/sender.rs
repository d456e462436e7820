//! Writes a request (RFC 9112 §3, §6 and §7.1).
//!
//! The head and small pieces of the body are gathered in one buffer, and leave in one write. Large
//! pieces are not copied. The head stays in the buffer, so that the request can be sent again.

use std::future::poll_fn;
use std::io::{self, IoSlice, Write};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::buf::Chain;
use bytes::{Buf, Bytes};
use http::header::{CONNECTION, CONTENT_LENGTH, HOST, MAX_FORWARDS, TRAILER, TRANSFER_ENCODING};
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use http_core::body::Measured;
use http_core::framing::Length;
use http_core::{fields, poll_write_slices};
use model::Authority;
use parking_lot::Mutex;
use ports::{Body, BodyError, Chunk, OriginError};
use tokio::io::AsyncWrite;
use tokio_util::task::AbortOnDropHandle;

use crate::connection::{Sending, Socket};
use crate::message::{Request, X_FORWARDED_HOST, unfit};
use crate::stream::Stream;

/// Bytes of a body that are copied into the buffer for one write.
const GATHERED_BYTES_MAX: usize = 8 * 1024;
/// Bytes that the buffer begins with for each line of the head; few heads need more.
const LINE_BYTES: usize = 64;
const CRLF: &[u8] = b"\r\n";

/// A request on its way.
pub(crate) struct Sender {
    pub(super) method: Method,
    /// Whether the request lets the connection be used again.
    pub(super) is_persistent: bool,
    /// The head, and then what was gathered of the body.
    buffer: Vec<u8>,
    head_bytes: usize,
    /// Bytes of `buffer` that were written.
    written: usize,
    /// A piece that follows `buffer`, with the end of its chunk.
    large: Chain<Bytes, &'static [u8]>,
    /// The rest of the body, until all of it is gathered.
    body: Option<Measured>,
    /// If the body is chunked, the `Trailer` fields: only trailers that they announce are sent.
    chunked: Option<HeaderMap>,
    has_moved: bool,
    /// Whether all is written, or nothing more can be.
    is_over: bool,
}

impl Sender {
    /// Encodes the head of `request` for the origin at `address`.
    pub(crate) fn new(request: Request, address: &str) -> Result<Sender, OriginError> {
        let length = request.length();
        let buffer = encode_head(&request, length).map_err(|part| unfit(part, address))?;
        let Request { method, headers, body, .. } = request;
        let headers = headers.base();
        let announced = || headers.get_all(TRAILER).iter().map(|line| (TRAILER, line.clone()));
        Ok(Sender {
            method,
            is_persistent: !(headers.may_have(&CONNECTION)
                && fields::lists(headers, &CONNECTION, "close")),
            head_bytes: buffer.len(),
            buffer,
            written: 0,
            large: Bytes::new().chain(&[][..]),
            body: Some(Measured::new(body)),
            chunked: (length == Length::Chunked).then(|| announced().collect()),
            has_moved: false,
            is_over: false,
        })
    }

    /// Begins again, with another copy of the `body`.
    pub(super) fn rewind(&mut self, body: Body) {
        self.buffer.truncate(self.head_bytes);
        self.written = 0;
        self.large = Bytes::new().chain(&[][..]);
        self.body = Some(Measured::new(body));
        self.is_over = false;
    }

    /// Whether the body has moved since the last call.
    pub(super) fn has_moved(&mut self) -> bool {
        std::mem::take(&mut self.has_moved)
    }

    /// Sends the rest, if there is any, in a task: an origin may wait for it while nobody reads
    /// the response.
    pub(super) fn spawn(mut self, socket: &Arc<Mutex<Socket>>) -> Option<AbortOnDropHandle<()>> {
        if self.is_over {
            return None;
        }
        let socket = Arc::clone(socket);
        Some(AbortOnDropHandle::new(tokio::spawn(async move {
            if let Err(error) = poll_fn(|cx| self.poll_send(&socket, cx)).await {
                socket.lock().abort(format!("the upload failed: {error}"));
            }
        })))
    }

    /// Sends as much as possible. Only the body's failure is an error; that of a write is left in
    /// `socket` for its reader.
    pub(super) fn poll_send(
        &mut self,
        socket: &Mutex<Socket>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<(), BodyError>> {
        while !self.is_over {
            let gathered = self.poll_gather(cx)?;
            let mut socket = socket.lock();
            socket.sending = Sending::Incomplete;
            match ready!(self.poll_write(&mut socket.stream, cx)) {
                Ok(()) if self.body.is_some() => {
                    ready!(gathered);
                    continue;
                }
                Ok(()) => socket.sending = Sending::Complete,
                Err(error) => socket.fail_write(&error),
            }
            self.is_over = true;
        }
        Poll::Ready(Ok(()))
    }

    /// Takes pieces of the body until there is enough for a write, or the body has ended.
    fn poll_gather(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), BodyError>> {
        while let Some(body) = &mut self.body {
            if self.chunked.is_none() && body.left() == Some(0) {
                self.body = None;
                break;
            }
            let gathered_bytes = self.buffer.len() - self.head_bytes;
            if self.large.has_remaining() || gathered_bytes >= GATHERED_BYTES_MAX {
                break;
            }
            match ready!(body.poll_piece(cx)).transpose()? {
                Some(Chunk::Data(data)) => self.push_data(data),
                Some(Chunk::Trailers(trailers)) => self.push_end(trailers),
                None => self.push_end(HeaderMap::new()),
            }
        }
        Poll::Ready(Ok(()))
    }

    fn push_data(&mut self, data: Bytes) {
        self.has_moved = true;
        // An empty chunk would end the body.
        if data.is_empty() {
            return;
        }
        let mut end: &[u8] = &[];
        if self.chunked.is_some() {
            write!(self.buffer, "{:X}\r\n", data.len()).expect("a vector takes all");
            end = CRLF;
        }
        if data.len() > GATHERED_BYTES_MAX {
            self.large = data.chain(end);
        } else {
            self.buffer.extend_from_slice(&data);
            self.buffer.extend_from_slice(end);
        }
    }

    fn push_end(&mut self, mut trailers: HeaderMap) {
        self.body = None;
        let Some(announced) = &self.chunked else { return };
        self.buffer.extend_from_slice(b"0\r\n");
        fields::clean_trailers(&mut trailers);
        for (name, value) in &trailers {
            if name != MAX_FORWARDS && fields::lists(announced, &TRAILER, name.as_str()) {
                push_field(&mut self.buffer, name, value);
            }
        }
        self.buffer.extend_from_slice(CRLF);
    }

    /// Writes all that was gathered.
    fn poll_write(&mut self, stream: &mut Stream, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut unsent = Buf::chain(&self.buffer[self.written..], &mut self.large);
        while unsent.has_remaining() {
            let mut slices = [IoSlice::new(&[]); 3];
            let count = unsent.chunks_vectored(&mut slices);
            match ready!(poll_write_slices(Pin::new(&mut *stream), cx, &slices[..count]))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                bytes => unsent.advance(bytes),
            }
            self.written = self.buffer.len() - unsent.first_ref().len();
        }
        self.buffer.truncate(self.head_bytes);
        self.written = self.head_bytes;
        // An empty `Bytes` may still hold its memory.
        *self.large.first_mut() = Bytes::new();
        // TLS may still hold some of it.
        Pin::new(stream).poll_flush(cx)
    }
}

/// The head of `request`, or the name of the part that cannot be written.
fn encode_head(request: &Request, length: Length) -> Result<Vec<u8>, &'static str> {
    let Request { method, host, forwarded_host, target, headers, body } = request;
    // RFC 9112 §3.2: a target has no fragment.
    let target = &target[..target.bytes().position(|byte| byte == b'#').unwrap_or(target.len())];
    if !(target.starts_with(['/', '?']) || target == "*") || !is_word(target) {
        return Err("the target");
    }
    let body_bytes = body.bytes().and_then(|bytes| usize::try_from(bytes).ok());
    let body_bytes = body_bytes.filter(|bytes| *bytes <= GATHERED_BYTES_MAX).unwrap_or(0);
    let mut head =
        Vec::with_capacity(target.len() + (headers.base().len() + 6) * LINE_BYTES + body_bytes);
    head.extend_from_slice(method.as_str().as_bytes());
    head.push(b' ');
    if target.starts_with('?') {
        head.push(b'/');
    }
    head.extend_from_slice(target.as_bytes());
    head.extend_from_slice(b" HTTP/1.1\r\nhost: ");
    push_host(&mut head, host)?;
    if let Some(asked) = forwarded_host {
        head.extend_from_slice(b"x-forwarded-host: ");
        push_host(&mut head, asked)?;
    }
    for (name, value) in headers.lines() {
        let is_replaced = matches!(*name, HOST | CONTENT_LENGTH | TRANSFER_ENCODING)
            || (forwarded_host.is_some() && name == X_FORWARDED_HOST);
        if !is_replaced {
            push_field(&mut head, name, value);
        }
    }
    match length {
        Length::Unsaid => {}
        Length::Bytes(bytes) => {
            head.extend_from_slice(b"content-length: ");
            head.extend_from_slice(itoa::Buffer::new().format(bytes).as_bytes());
            head.extend_from_slice(CRLF);
        }
        Length::Chunked => head.extend_from_slice(b"transfer-encoding: chunked\r\n"),
    }
    head.extend_from_slice(CRLF);
    Ok(head)
}

/// Whether `text` has no spaces or control characters, which could end its line early.
fn is_word(text: &str) -> bool {
    // Without an early exit, it is vectorized.
    !text.bytes().fold(false, |any, byte| any | (byte <= b' ') | (byte == 0x7f))
}

/// Appends `host` and a line end.
fn push_host(buffer: &mut Vec<u8>, host: &Authority) -> Result<(), &'static str> {
    let name = host.host.as_str();
    if !is_word(name) {
        return Err("the host");
    }
    buffer.extend_from_slice(name.as_bytes());
    if let Some(port) = host.port {
        buffer.push(b':');
        buffer.extend_from_slice(itoa::Buffer::new().format(port).as_bytes());
    }
    buffer.extend_from_slice(CRLF);
    Ok(())
}

#[inline(always)]
fn push_field(buffer: &mut Vec<u8>, name: &HeaderName, value: &HeaderValue) {
    buffer.extend_from_slice(name.as_str().as_bytes());
    buffer.extend_from_slice(b": ");
    buffer.extend_from_slice(value.as_bytes());
    buffer.extend_from_slice(CRLF);
}

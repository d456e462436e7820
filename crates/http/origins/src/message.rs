//! A request to an origin: it has a target in origin form, our `Host`, the framing for its body,
//! and otherwise the fields that `serve` gave it.
//!
//! For HTTP/2, this module also tracks whether its body still moves, so that a slow upload does not
//! count as a slow origin.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::header::{CONTENT_LENGTH, HOST, HeaderValue};
use http::uri::{PathAndQuery, Uri};
use http::{HeaderName, Method};
use http_body::{Frame, SizeHint};
use http_core::body::Measured;
use http_core::framing::Length;
use model::Authority;
use model::url::escape;
use ports::{Body, BodyError, Chunk, OriginError, OriginHeaders};

pub(crate) const X_FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");

/// A request in any version of HTTP. Its hosts and its length replace those in `headers`.
pub(crate) struct Request {
    pub(crate) method: Method,
    pub(crate) host: Authority,
    pub(crate) forwarded_host: Option<Authority>,
    pub(crate) target: String,
    pub(crate) headers: OriginHeaders,
    pub(crate) body: Body,
}

/// A request for HTTP/2.
pub(crate) type Message = http::Request<Outgoing>;

impl Request {
    /// The length to state (RFC 9112 §6.3).
    pub(crate) fn length(&self) -> Length {
        match self.body {
            // RFC 9110 §8.6: methods that expect content state that there is none.
            Body::Empty if matches!(self.method, Method::POST | Method::PUT | Method::PATCH) => {
                Length::Bytes(0)
            }
            Body::Empty => Length::Unsaid,
            Body::Whole { bytes, .. } | Body::Stream { bytes: Some(bytes), .. } => {
                Length::Bytes(bytes)
            }
            Body::Stream { bytes: None, .. } => Length::Chunked,
        }
    }

    /// The target, with the characters escaped that a `Uri` cannot hold.
    pub(crate) fn escaped_target(&self, address: &str) -> Result<PathAndQuery, OriginError> {
        PathAndQuery::try_from(self.target.as_str())
            .or_else(|_| escape(self.target.as_bytes(), b"\"<>`").try_into())
            .map_err(|_| unfit("the target", address))
    }

    /// Converts it for HTTP/2 with the origin at `address`.
    pub(crate) fn into_message(
        self,
        address: &str,
        upload: &Upload,
    ) -> Result<Message, OriginError> {
        let target = self.escaped_target(address)?;
        let length = self.length();
        let Request { method, host, forwarded_host, target: _, headers, body } = self;
        let mut headers = headers.into_map();
        headers.insert(HOST, host_value(&host, address)?);
        if let Some(asked) = forwarded_host {
            headers.insert(X_FORWARDED_HOST, host_value(&asked, address)?);
        }
        match length {
            Length::Bytes(bytes) => headers.insert(CONTENT_LENGTH, HeaderValue::from(bytes)),
            Length::Unsaid | Length::Chunked => headers.remove(CONTENT_LENGTH),
        };
        let mut message = Message::new(Outgoing::new(body, upload.witness()));
        *message.method_mut() = method;
        *message.uri_mut() = Uri::from(target);
        *message.headers_mut() = headers;
        Ok(message)
    }
}

/// `host` as a header for the origin at `address`.
pub(crate) fn host_value(host: &Authority, address: &str) -> Result<HeaderValue, OriginError> {
    HeaderValue::try_from(host.to_string()).map_err(|_| unfit("the host", address))
}

/// The error for a `part` of a request that cannot be sent to the origin at `address`.
pub(crate) fn unfit(part: &str, address: &str) -> OriginError {
    OriginError::Unreachable(format!("{part} for {address} is unfit"))
}

/// Tracks the progress of a request's body.
#[derive(Default)]
pub(crate) struct Upload {
    moved: Arc<AtomicBool>,
}

impl Upload {
    /// Whether the body has moved since the last call.
    pub(crate) fn has_moved(&self) -> bool {
        self.moved.swap(false, Relaxed)
    }

    /// The part that is attached to the body.
    pub(crate) fn witness(&self) -> Moved {
        Moved(Arc::clone(&self.moved))
    }
}

/// Attached to the body: it records each frame.
pub(crate) struct Moved(Arc<AtomicBool>);

/// The body of a [`Message`].
pub(crate) struct Outgoing {
    body: Measured,
    witness: Moved,
}

impl Outgoing {
    pub(crate) fn new(body: Body, witness: Moved) -> Outgoing {
        Outgoing { body: Measured::new(body), witness }
    }
}

impl http_body::Body for Outgoing {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        Poll::Ready(match ready!(self.body.poll_piece(cx)) {
            Some(Ok(Chunk::Data(data))) => {
                self.witness.0.store(true, Relaxed);
                Some(Ok(Frame::data(data)))
            }
            Some(Ok(Chunk::Trailers(trailers))) => Some(Ok(Frame::trailers(trailers))),
            Some(Err(error)) => Some(Err(error)),
            None => None,
        })
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_over()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.left().map_or_else(SizeHint::new, SizeHint::with_exact)
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use http_body::Body as _;

    use super::*;

    #[test]
    fn bytes_in_memory_are_sent_uncopied_and_in_order() {
        let chunks: Arc<[Bytes]> = [Bytes::from(vec![1; 9]), Bytes::from(vec![2])].into();
        let body = Body::Whole { chunks: Arc::clone(&chunks), bytes: 10 };
        let mut out = pin!(Outgoing::new(body, Upload::default().witness()));
        let mut cx = Context::from_waker(std::task::Waker::noop());
        for chunk in chunks.iter() {
            assert!(!out.is_end_stream());
            let Poll::Ready(Some(Ok(frame))) = out.as_mut().poll_frame(&mut cx) else {
                panic!("a frame was due");
            };
            assert_eq!(frame.into_data().unwrap().as_ptr(), chunk.as_ptr());
        }
        assert!(out.is_end_stream());
        assert_eq!(out.size_hint().exact(), Some(0));
    }
}

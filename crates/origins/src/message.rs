//! A request to an origin: it has a target in origin form, our `Host`, the framing for its body,
//! and otherwise the fields that `serve` gave it.
//!
//! This module also tracks whether its body still moves, so that a slow upload does not count as a
//! slow origin.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::header::{CONTENT_LENGTH, HOST, HeaderValue, TRANSFER_ENCODING};
use http::uri::{PathAndQuery, Uri};
use http::{HeaderMap, HeaderName, Method, Request};
use http_body::{Frame, SizeHint};
use http_core::body::Measured;
use model::Authority;
use model::url::escape;
use ports::{Body, BodyError, Chunk, Interim, OriginError, OriginRequest};

pub(crate) const X_FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");

/// A request to an origin, for hyper.
pub(crate) type Message = Request<Outgoing>;

/// The target of a message whose `Uri` has characters escaped that the viewer did not escape, since
/// a `Uri` cannot hold them.
#[derive(Clone)]
pub(crate) struct Verbatim(String);

/// Gives `message` a placeholder that is as long as its [`Verbatim`] target, if it has one. Returns
/// the bytes to write in place of the start of its request line.
pub(crate) fn verbatim_start(message: &mut Message) -> Option<Bytes> {
    let Verbatim(target) = message.extensions().get()?;
    let start = [message.method().as_str(), " ", target].concat();
    *message.uri_mut() = "/".repeat(target.len()).parse::<PathAndQuery>().ok()?.into();
    Some(start.into())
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

    /// Whether hyper has finished with the body.
    pub(crate) fn is_over(&self) -> bool {
        Arc::strong_count(&self.moved) == 1
    }

    /// The part that is attached to the body.
    pub(crate) fn witness(&self) -> Moved {
        Moved(Arc::clone(&self.moved))
    }
}

/// Attached to the body: it records each frame, and its drop means that the body is finished.
pub(crate) struct Moved(Arc<AtomicBool>);

/// A body for hyper.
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

/// Converts `request` for the origin at `address`.
pub(crate) fn compose(
    address: &str,
    request: OriginRequest,
    upload: &Upload,
) -> Result<Message, OriginError> {
    let OriginRequest { method, host, forwarded_host, target, mut headers, body, .. } = request;
    let refuse = |what| OriginError::Unreachable(format!("{what} for {address} is unfit"));
    let (target, verbatim) = match PathAndQuery::try_from(target.as_str()) {
        Ok(target) => (Ok(target), None),
        Err(_) => (escape(target.as_bytes(), b"\"<>`").try_into(), Some(Verbatim(target))),
    };
    let target = target.map_err(|_| refuse("the target"))?;
    let value =
        |host: Authority| HeaderValue::try_from(host.to_string()).map_err(|_| refuse("the host"));
    headers.insert(HOST, value(host)?);
    if let Some(asked) = forwarded_host {
        headers.insert(X_FORWARDED_HOST, value(asked)?);
    }
    frame(&mut headers, &method, &body);
    let mut message = Request::new(Outgoing::new(body, upload.witness()));
    *message.method_mut() = method;
    *message.uri_mut() = Uri::from(target);
    *message.headers_mut() = headers;
    if let Some(verbatim) = verbatim {
        message.extensions_mut().insert(verbatim);
    }
    Ok(message)
}

/// Has `interim` called with every interim response to `message` over HTTP/1.1.
pub(crate) fn relay_interims(message: &mut Message, interim: Interim) {
    hyper::ext::on_informational(message, move |head| {
        interim(head.status(), head.headers().clone());
    });
}

/// Sets the fields that delimit the body (RFC 9112 §6.3); without them, hyper would drop the
/// chunked body of a `GET`.
fn frame(headers: &mut HeaderMap, method: &Method, body: &Body) {
    headers.remove(CONTENT_LENGTH);
    headers.remove(TRANSFER_ENCODING);
    match body {
        Body::Empty => {
            // RFC 9110 §8.6: methods that expect content state that there is none.
            if [Method::POST, Method::PUT, Method::PATCH].contains(method) {
                headers.insert(CONTENT_LENGTH, HeaderValue::from(0));
            }
        }
        Body::Whole { bytes, .. } | Body::Stream { bytes: Some(bytes), .. } => {
            headers.insert(CONTENT_LENGTH, HeaderValue::from(*bytes));
        }
        Body::Stream { bytes: None, .. } => {
            headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
        }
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

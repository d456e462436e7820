//! Sends one file: its type and validators, conditions and ranges.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use caching::{Condition, Ranged};
use futures_util::{StreamExt, stream};
use http::header::{ACCEPT_RANGES, CONTENT_LENGTH, CONTENT_RANGE, DATE, ETAG, LAST_MODIFIED};
use http::{HeaderMap, HeaderValue, Method, Response, StatusCode};
use http_body_util::StreamBody;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Frame;
use model::Path;
use model::transit::{Reservation, SMALL_BYTES};
use offload::Pool;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};

use crate::content::{CHUNK_BYTES, Content};
use crate::request::FileRequest;

pub(crate) type Body = UnsyncBoxBody<Bytes, io::Error>;

/// Completes the `response` with `content`, as far as the request's conditions and range want it.
pub(crate) fn send(
    request: FileRequest<'_>,
    content: Content,
    threads: &Arc<Pool>,
    response: &mut Response<Body>,
) -> io::Result<()> {
    let length = content.length();
    let headers = response.headers_mut();
    let FileRequest { method, headers: conditions, .. } = request;
    let (status, bytes) = match caching::evaluate(method, conditions, StatusCode::OK, headers) {
        Condition::NotModified => (StatusCode::NOT_MODIFIED, 0..0),
        Condition::PreconditionFailed => (StatusCode::PRECONDITION_FAILED, 0..0),
        Condition::Proceed => {
            match caching::resolve(method, conditions, StatusCode::OK, headers, length) {
                Ranged::Whole | Ranged::Parts(_) => (StatusCode::OK, 0..length),
                Ranged::Part(range) => {
                    headers.insert(CONTENT_RANGE, caching::content_range(range, length));
                    (StatusCode::PARTIAL_CONTENT, range.first..range.last + 1)
                }
                Ranged::Unsatisfiable => {
                    headers.insert(CONTENT_RANGE, caching::unsatisfied_range(length));
                    (StatusCode::RANGE_NOT_SATISFIABLE, 0..0)
                }
            }
        }
    };
    match status {
        StatusCode::NOT_MODIFIED => headers.remove(CONTENT_LENGTH),
        _ => headers.insert(CONTENT_LENGTH, (bytes.end - bytes.start).into()),
    };
    *response.status_mut() = status;
    if method == Method::GET {
        *response.body_mut() = body(content, bytes, threads.clone())?;
    }
    Ok(())
}

/// A 304 cannot remove a header, so the names of the file's `own` ones are a part of its version.
#[expect(clippy::disallowed_methods, reason = "it is the origin, whose clock made the file times")]
pub(crate) fn add_validators(
    content: &Content,
    own: &HeaderMap,
    headers: &mut HeaderMap,
) -> io::Result<()> {
    let names = String::from_iter(own.keys().map(|name| format!("{name}:")));
    let now = std::time::SystemTime::now();
    for (name, value) in [
        (ETAG, content.etag(&names)),
        (LAST_MODIFIED, httpdate::fmt_http_date(content.changed().min(now))),
        (DATE, httpdate::fmt_http_date(now)),
        (ACCEPT_RANGES, "bytes".to_owned()),
    ] {
        headers.insert(name, value.try_into().map_err(io::Error::other)?);
    }
    Ok(())
}

/// Blocks for the first chunk, so that a small file needs no second thread, and a file that has
/// just changed is found before the head is sent.
fn body(mut content: Content, mut bytes: Range<u64>, threads: Arc<Pool>) -> io::Result<Body> {
    if bytes.is_empty() {
        return Ok(Body::default());
    }
    let reservation = Arc::new(AsyncMutex::new(Reservation::default()));
    let first = read(
        &mut content,
        &mut bytes,
        reservation.clone().try_lock_owned().map_err(io::Error::other)?,
    )?;
    let next = move |(mut content, mut bytes): (Content, Range<u64>)| {
        let reservation = reservation.clone();
        let threads = threads.clone();
        async move {
            if bytes.is_empty() {
                return Ok(None);
            }
            let reservation = reservation.lock_owned().await;
            let read =
                move || Ok(Some((read(&mut content, &mut bytes, reservation)?, (content, bytes))));
            threads.call(read).await?
        }
    };
    let rest = stream::try_unfold((content, bytes), next);
    Ok(Body::new(StreamBody::new(stream::iter([Ok(first)]).chain(rest))))
}

/// It keeps the body's reservation locked, so that the next one is read when hyper has written it.
struct Chunk {
    bytes: Vec<u8>,
    _reservation: OwnedMutexGuard<Reservation>,
}

impl AsRef<[u8]> for Chunk {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Takes a chunk from the start of `left`: a large one if the budget has room for it.
fn read(
    content: &mut Content,
    left: &mut Range<u64>,
    mut reservation: OwnedMutexGuard<Reservation>,
) -> io::Result<Frame<Bytes>> {
    let wanted = (left.end - left.start).min(CHUNK_BYTES);
    let is_granted = wanted as usize <= SMALL_BYTES.max(reservation.bytes())
        || reservation.resize(wanted as usize);
    let bytes = content
        .read(left.start, left.start + if is_granted { wanted } else { SMALL_BYTES as u64 })?;
    left.start += bytes.len() as u64;
    Ok(Frame::data(Bytes::from_owner(Chunk { bytes, _reservation: reservation })))
}

pub(crate) fn content_type(path: &Path) -> HeaderValue {
    let media_type = mime_guess::from_path(path.as_str()).first_raw();
    match media_type.unwrap_or("application/octet-stream") {
        // A page may name another charset itself.
        text if text.starts_with("text/") && text != "text/html" => {
            format!("{text}; charset=utf-8").try_into().expect("media types are printable")
        }
        other => HeaderValue::from_static(other),
    }
}

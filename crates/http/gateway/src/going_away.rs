//! Ends a WebSocket with a close frame when the node stops, so that its client knows that it may
//! connect again. That frame can only go between two of the origin's (RFC 6455 §5.2, §5.4).

use std::task::{Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt, StreamExt, stream};
use ports::{Body, BodyError, Chunk};
use serve::Response;
use tokio_util::sync::CancellationToken;

/// How long the origin may take to finish its frame, and the viewer to answer ours.
const GRACE: Duration = Duration::from_secs(1);
/// A close frame with the code 1001, "going away".
const CLOSE: [u8; 4] = [0x88, 2, 0x03, 0xE9];
const OPCODE_CLOSE: u8 = 8;

/// Closes the WebSocket of `response` when the node is `stopping`.
pub(crate) fn close_when(stopping: CancellationToken, response: Response) -> Response {
    let Response { status, headers, body, delivery } = response;
    let mut stopped = Box::pin(stopping.clone().cancelled_owned());
    let late = async move {
        stopping.cancelled().await;
        tokio::time::sleep(GRACE).await;
    };
    let late = late.boxed().shared();
    let delivery = delivery.until(late.clone().boxed());
    let mut late = late.fuse();
    let mut rest = body.into_stream();
    let mut frames = Frames::default();
    let stream = stream::poll_fn(move |cx| {
        let is_stopping = stopped.as_mut().poll(cx).is_ready();
        if is_stopping && frames.is_between() {
            let was_closed = std::mem::replace(&mut frames.is_closed, true);
            return Poll::Ready((!was_closed).then(|| Ok(Chunk::Data(Bytes::from_static(&CLOSE)))));
        }
        if is_stopping && late.poll_unpin(cx).is_ready() {
            return Poll::Ready(Some(Err(BodyError::Broken("the node stops".into()))));
        }
        let mut chunk = ready!(rest.poll_next_unpin(cx));
        if let Some(Ok(Chunk::Data(data))) = &mut chunk {
            let mut passed = frames.pass(data);
            while passed < data.len() && !is_stopping {
                passed += frames.pass(&data[passed..]);
            }
            data.truncate(passed);
        }
        Poll::Ready(chunk)
    });
    Response {
        status,
        headers,
        body: Body::Stream { stream: stream.boxed(), bytes: None },
        delivery,
    }
}

/// The place in a sequence of frames.
#[derive(Default)]
struct Frames {
    /// The part of a frame's header that has passed.
    header: Vec<u8>,
    payload_left: u64,
    is_closed: bool,
}

impl Frames {
    fn is_between(&self) -> bool {
        self.header.is_empty() && self.payload_left == 0
    }

    /// Passes `data` up to the end of the present frame, and returns how many bytes that were.
    fn pass(&mut self, data: &[u8]) -> usize {
        let mut passed = 0;
        while self.payload_left == 0 && passed < data.len() {
            self.header.push(data[passed]);
            passed += 1;
            if let Some(bytes) = payload_bytes(&self.header) {
                self.is_closed |= self.header[0] & 0x0F == OPCODE_CLOSE;
                self.payload_left = bytes;
                self.header.clear();
                break;
            }
        }
        let payload = self.payload_left.min((data.len() - passed) as u64);
        self.payload_left -= payload;
        passed + payload as usize
    }
}

/// The bytes that follow `header`, once it has the whole length: any masking key, and the payload.
fn payload_bytes(header: &[u8]) -> Option<u64> {
    let [_, second, extended @ ..] = header else { return None };
    let length = match second & 0x7F {
        126 => u16::from_be_bytes(extended.try_into().ok()?).into(),
        127 => u64::from_be_bytes(extended.try_into().ok()?),
        short => short.into(),
    };
    Some(length.saturating_add(if second & 0x80 == 0 { 0 } else { 4 }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ends_of_frames_are_found_however_the_bytes_arrive() {
        let medium = [&[0x82, 126, 1, 0][..], &[0x88; 256]].concat();
        let long = [&[0x02, 127, 0, 0, 0, 0, 0, 1, 0, 0][..], &vec![0; 65_536]].concat();
        let all = [&[0x89, 0][..], &medium, &long, &[0x80, 0x81, 1, 2, 3, 4, 5]].concat();
        for size in [1, 3, 1_000, all.len()] {
            let mut frames = Frames::default();
            let mut ends = Vec::new();
            let mut at = 0;
            while at < all.len() {
                at += frames.pass(&all[at..all.len().min(at + size)]);
                ends.extend(frames.is_between().then_some(at));
            }
            assert_eq!((ends, frames.is_closed), (vec![2, 262, 65_808, 65_815], false), "{size}");
        }
    }
}

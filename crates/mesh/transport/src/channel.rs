//! Frames on a stream: each has a length, then as many bytes; a length of zero is the END frame.
//!
//! QUIC closes a stream normally even if its sender was only dropped, so the end of a stream proves
//! nothing: only an END frame shows that the content is complete. A stream that stops without one
//! is [`LinkError::Broken`], and a [`Sender`] that is dropped without [`Sender::finish`] resets it.
//! A GIVEN_UP frame in its place says that the rest is unavailable from other peers too. A reset
//! could not say that, since it overtakes the frames before it and drops them. Before its first
//! frame, the accepting side sends one byte that says whether it admits the stream.

mod receiver;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::limits::{FRAME_BYTES_MAX, REASON_BYTES_MAX};
use quinn::{RecvStream, SendStream};
use wire::hello::Kind;

use crate::code;
use crate::credit::{Credit, Inbox};
use crate::error::LinkError;
use crate::pulse::Listener;
pub use receiver::Receiver;

const HEADER_BYTES: usize = 4;
const END: [u8; HEADER_BYTES] = [0; HEADER_BYTES];
/// A length that no frame has.
const GIVEN_UP: [u8; HEADER_BYTES] = [255; HEADER_BYTES];
/// Another one, which is skipped. Only connectors with heartbeats get it.
const PADDING: [u8; HEADER_BYTES] = [253; HEADER_BYTES];
/// Bytes that may wait to be written with the next frame.
const QUEUED_BYTES_MAX: usize = 2 * 1024;
/// A stream that has more bytes yields to shorter ones, whose time is mostly latency.
const URGENT_BYTES_MAX: usize = 256 * 1024;

/// Both directions of a stream.
#[derive(Debug)]
pub struct Channel {
    /// To the peer.
    pub sender: Sender,
    /// From the peer.
    pub receiver: Receiver,
}

impl Channel {
    /// A channel for the side that opened the stream, which waits for the peer's verdict before the
    /// first frame.
    pub(crate) fn opened(
        send: SendStream,
        receive: RecvStream,
        rtt: Duration,
        pulse: Option<Listener>,
    ) -> Channel {
        let mut receiver = Receiver::new(receive, None);
        (receiver.rtt, receiver.pulse) = (rtt, pulse);
        Channel { sender: Sender::new(send), receiver }
    }

    /// A channel for the side that accepts the stream, which must send a verdict.
    pub(crate) fn accepted(send: SendStream, receive: RecvStream) -> Channel {
        let receiver = Receiver::new(receive, Some(Verdict::Admitted));
        Channel { sender: Sender::new(send), receiver }
    }
}

/// Sends frames to the peer, and waits while the peer does not read. If it is dropped without
/// [`Sender::finish`], it resets the stream, and data in flight is lost.
#[derive(Debug)]
pub struct Sender {
    stream: SendStream,
    /// The first byte of the stream, until it is queued.
    first: Option<u8>,
    /// What the next write begins with: each takes the lock of the connection, and wakes its task.
    queued: Vec<u8>,
    progress: Progress,
    /// Bytes that may still be written before the stream loses its priority.
    urgent_bytes: Option<usize>,
    /// The reports of the connection, if it has any.
    pub(crate) inbox: Option<Arc<Inbox>>,
    credit: Option<Box<Credit>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    /// Between two frames.
    Whole,
    /// Within a frame. This stays so if the sending future was dropped.
    Torn,
    /// The END frame is written.
    Finished,
}

impl Sender {
    /// Sends one frame. Empty bytes are not sent, since an empty frame means the end.
    ///
    /// Must not be cancelled: a dropped future leaves half a frame and a broken stream.
    pub async fn send(&mut self, frame: Bytes) -> Result<(), LinkError> {
        self.feed(frame).await?;
        self.flush().await
    }

    /// The same, but a small frame may wait for the next one, the end, or [`Sender::flush`].
    pub async fn feed(&mut self, frame: Bytes) -> Result<(), LinkError> {
        if frame.is_empty() {
            return Ok(());
        }
        let header = header(&frame)?;
        if self.credit.as_mut().is_some_and(|credit| !credit.try_spend(frame.len())) {
            Box::pin(self.wait_for_credit(frame.len())).await?;
        }
        if self.queued.len() + frame.len() > QUEUED_BYTES_MAX {
            self.queue(&header, &[]);
            return self.write(frame).await;
        }
        self.queue(&header, &frame);
        Ok(())
    }

    /// From here on, sends only as far ahead of the peer's reader as the memory of both nodes
    /// allows. The peer must call [`Receiver::begin_large_body`] after the same frame.
    pub fn begin_large_body(&mut self) {
        self.credit = self.inbox.take().map(|inbox| Credit::new(inbox, self.stream.id()).into());
    }

    /// Sends what waits. On a stream that the peer has opened, that is at first its admission.
    pub async fn flush(&mut self) -> Result<(), LinkError> {
        self.queued.extend(self.first.take());
        if self.queued.is_empty() { Ok(()) } else { self.write(Bytes::new()).await }
    }

    /// Sends the END frame: the content is complete.
    pub async fn finish(self) -> Result<(), LinkError> {
        self.end(END).await
    }

    /// Sends the GIVEN_UP frame: the content is incomplete, and the rest is unavailable from other
    /// peers too.
    pub async fn give_up(self) -> Result<(), LinkError> {
        self.end(GIVEN_UP).await
    }

    /// Sends one frame, or none if it would be empty, and the END frame.
    pub async fn message(mut self, message: Bytes) -> Result<(), LinkError> {
        self.feed(message).await?;
        self.finish().await
    }

    /// Waits until the peer stops reading or the connection is lost.
    pub fn stopped(&self) -> impl Future<Output = ()> + Send + 'static {
        let stopped = self.stream.stopped();
        async move {
            let _ = stopped.await;
        }
    }

    pub(crate) fn new(stream: SendStream) -> Sender {
        Sender {
            stream,
            first: None,
            queued: Vec::new(),
            progress: Progress::Whole,
            urgent_bytes: Some(URGENT_BYTES_MAX),
            inbox: None,
            credit: None,
        }
    }

    /// Opens a stream of `kind`.
    pub(crate) fn begin(&mut self, kind: Kind) {
        self.first = Some(kind.byte());
    }

    /// Keeps its priority, however many bytes it sends.
    pub(crate) fn keep_priority(&mut self) {
        self.urgent_bytes = None;
    }

    /// Lets the peer know of the stream before its first frame.
    pub(crate) async fn announce(&mut self) -> Result<(), LinkError> {
        self.queue(&PADDING, &[]);
        self.flush().await
    }

    /// Admits the peer's stream.
    pub(crate) fn admit(&mut self) {
        self.first = Some(Verdict::Admitted as u8);
    }

    /// Refuses the peer's stream.
    pub(crate) async fn refuse(mut self, reason: &str) -> Result<(), LinkError> {
        let end = reason.floor_char_boundary(REASON_BYTES_MAX);
        let reason = Bytes::copy_from_slice(&reason.as_bytes()[..end]);
        self.first = Some(Verdict::Refused as u8);
        self.message(reason).await
    }

    async fn wait_for_credit(&mut self, bytes: usize) -> Result<(), LinkError> {
        self.flush().await?;
        let mut stopped = pin!(self.stream.stopped());
        let Some(credit) = &mut self.credit else { return Ok(()) };
        while !credit.try_spend(bytes) {
            tokio::select! {
                () = credit.next_report() => {}
                _ = &mut stopped => return Err(LinkError::Stopped),
            }
        }
        Ok(())
    }

    /// Queues a frame, with room for the END frame and no more: QUIC holds the buffer until the
    /// peer has acknowledged it.
    fn queue(&mut self, header: &[u8; HEADER_BYTES], frame: &[u8]) {
        let first = self.first.take();
        self.queued.reserve_exact(first.iter().len() + header.len() + frame.len() + END.len());
        self.queued.extend(first);
        self.queued.extend_from_slice(header);
        self.queued.extend_from_slice(frame);
    }

    /// Writes what is queued, and then `rest`.
    async fn write(&mut self, rest: Bytes) -> Result<(), LinkError> {
        if self.progress != Progress::Whole {
            return Err(LinkError::Broken);
        }
        self.progress = Progress::Torn;
        let count = 1 + usize::from(!rest.is_empty());
        let mut chunks = [std::mem::take(&mut self.queued).into(), rest];
        let bytes = chunks.iter().map(Bytes::len).sum();
        let written = self.stream.write_all_chunks(&mut chunks[..count]).await;
        self.progress = Progress::Whole;
        // After the write, so that the first packet, which has the head, keeps its priority.
        if let Some(left) = self.urgent_bytes {
            self.urgent_bytes = left.checked_sub(bytes);
            if self.urgent_bytes.is_none() {
                // Fails only if the stream has ended anyway.
                let _ = self.stream.set_priority(-1);
            }
        }
        Ok(written?)
    }

    async fn end(mut self, last: [u8; HEADER_BYTES]) -> Result<(), LinkError> {
        self.queued.extend(self.first.take().into_iter().chain(last));
        self.flush().await?;
        self.progress = Progress::Finished;
        self.stream.finish().map_err(|_| LinkError::Broken)
    }
}

impl Drop for Sender {
    fn drop(&mut self) {
        if self.progress != Progress::Finished {
            // Fails only if the stream has ended anyway.
            let _ = self.stream.reset(code::ABANDONED);
        }
    }
}

/// Whether the peer admitted a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// Frames follow.
    Admitted = 0,
    /// One frame follows: the reason.
    Refused = 1,
}

impl Verdict {
    fn from_byte(byte: u8) -> Option<Verdict> {
        match byte {
            0 => Some(Verdict::Admitted),
            1 => Some(Verdict::Refused),
            _ => None,
        }
    }
}

fn header(frame: &Bytes) -> Result<[u8; HEADER_BYTES], LinkError> {
    if frame.len() > FRAME_BYTES_MAX {
        return Err(LinkError::TooLong(frame.len(), FRAME_BYTES_MAX));
    }
    Ok((frame.len() as u32).to_le_bytes())
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use model::limits::CHUNK_BYTES_MAX;

    use super::*;
    use crate::tests::fixture::{Pair, pair};

    /// Two ends of one stream, the first byte already read.
    async fn channels(pair: &Pair) -> (Channel, Channel) {
        let (send, receive) = pair.dialler.open_bi().await.unwrap();
        let mut near = Channel::opened(send, receive, Duration::ZERO, None);
        near.sender.begin(Kind::Follow);
        near.sender.flush().await.unwrap();
        let (send, receive) = pair.acceptor.accept_bi().await.unwrap();
        let mut far = Channel::accepted(send, receive);
        assert_eq!(far.receiver.kind().await.unwrap(), Kind::Follow);
        (near, far)
    }

    /// Made by copying: a loop over megabytes would block the thread until the link times out.
    fn bytes(length: usize) -> Bytes {
        let period: Vec<u8> = (0..251).collect();
        Bytes::from(period.repeat(length.div_ceil(period.len()))).slice(..length)
    }

    #[tokio::test]
    async fn frames_of_every_size_arrive_and_then_the_end() {
        let pair = pair().await;
        let (near, mut far) = channels(&pair).await;
        far.sender.admit();
        far.sender.flush().await.unwrap();
        let sizes = [1, 1200, CHUNK_BYTES_MAX, 1024 * 1024, FRAME_BYTES_MAX];
        let Channel { mut sender, receiver: mut near } = near;
        let sent = async {
            sender.send(Bytes::new()).await.unwrap();
            for size in sizes {
                sender.send(bytes(size)).await.unwrap();
            }
            let beyond = sender.send(Bytes::from(vec![0; FRAME_BYTES_MAX + 1])).await;
            assert!(matches!(beyond, Err(LinkError::TooLong(..))));
            sender.finish().await.unwrap();
        };
        let received = async {
            for size in sizes {
                assert_eq!(far.receiver.next().await.unwrap().unwrap(), bytes(size), "{size}");
            }
            assert!(far.receiver.next().await.unwrap().is_none());
            assert!(far.receiver.next().await.unwrap().is_none(), "it stays at the end");
            far.sender.finish().await.unwrap();
        };
        tokio::join!(sent, received);
        assert!(near.next().await.unwrap().is_none());
    }

    #[tokio::test]
    async fn a_peer_that_admits_the_stream_may_be_slow_and_one_that_does_not_is_silent() {
        let pair = pair().await;
        let (mut near, mut far) = channels(&pair).await;
        far.sender.admit();
        far.sender.flush().await.unwrap();
        near.receiver.admitted().await.unwrap();
        near.receiver.admitted().await.unwrap();
        far.sender.send(bytes(3)).await.unwrap();
        assert_eq!(near.receiver.next().await.unwrap().unwrap(), bytes(3));

        let (mut near, _far) = channels(&pair).await;
        let silence = near.receiver.admitted().await;
        assert!(matches!(silence, Err(LinkError::Silent(_))), "{silence:?}");
    }

    #[tokio::test]
    async fn small_frames_wait_for_each_other_and_keep_their_order() {
        let pair = pair().await;
        let (mut near, mut far) = channels(&pair).await;
        let fits = QUEUED_BYTES_MAX;
        let frames = [(fits, true), (1, false), (fits + 1, false), (7, true), (8, true)];
        for (size, waits) in frames {
            near.sender.feed(bytes(size)).await.unwrap();
            assert_eq!(!near.sender.queued.is_empty(), waits, "{size}");
        }
        near.sender.give_up().await.unwrap();
        for (size, _) in frames {
            assert_eq!(far.receiver.next().await.unwrap().unwrap(), bytes(size));
        }
        assert!(matches!(far.receiver.next().await, Err(LinkError::GivenUp)));
    }

    #[tokio::test]
    async fn a_stream_that_stops_before_its_end_is_broken() {
        let pair = pair().await;

        let (mut near, mut far) = channels(&pair).await;
        near.sender.send(bytes(100)).await.unwrap();
        near.sender.stream.finish().unwrap();
        assert_eq!(far.receiver.next().await.unwrap().unwrap(), bytes(100));
        for _ in 0..2 {
            let end = far.receiver.next().await;
            assert!(matches!(end, Err(LinkError::Broken)), "finished by QUIC alone: {end:?}");
        }

        let (mut near, mut far) = channels(&pair).await;
        let (header, half) = (Bytes::from_static(&[100, 0, 0, 0]), bytes(50));
        near.sender.write([header, half].concat().into()).await.unwrap();
        near.sender.stream.finish().unwrap();
        let end = far.receiver.next().await;
        assert!(matches!(end, Err(LinkError::Broken)), "within a frame: {end:?}");

        let (near, mut far) = channels(&pair).await;
        drop(near.sender);
        let end = far.receiver.next().await;
        assert!(matches!(end, Err(LinkError::Broken)), "dropped: {end:?}");

        let (mut near, mut far) = channels(&pair).await;
        near.sender.send(bytes(100)).await.unwrap();
        near.sender.give_up().await.unwrap();
        assert_eq!(far.receiver.next().await.unwrap().unwrap(), bytes(100));
        let end = far.receiver.next().await;
        assert!(matches!(end, Err(LinkError::GivenUp)), "given up: {end:?}");

        let (_near, mut far) = channels(&pair).await;
        pair.dialler.close(code::GOODBYE, b"");
        let end = far.receiver.next().await;
        assert!(matches!(end, Err(LinkError::Lost(_))), "the connection closed: {end:?}");
    }

    #[tokio::test]
    async fn a_send_that_was_cancelled_leaves_the_stream_broken() {
        let pair = pair().await;
        let (mut near, mut far) = channels(&pair).await;
        let mut sent = 0;
        while near.sender.send(bytes(1024 * 1024)).now_or_never().is_some() {
            sent += 1;
        }
        let after = near.sender.send(bytes(1)).await;
        assert!(matches!(after, Err(LinkError::Broken)), "{after:?}");
        assert!(matches!(near.sender.finish().await, Err(LinkError::Broken)));
        let mut received = 0;
        let end = loop {
            match far.receiver.next().await {
                Ok(Some(_)) => received += 1,
                other => break other,
            }
        };
        assert!(matches!(end, Err(LinkError::Broken)), "{end:?}");
        assert!(received <= sent);
    }

    #[tokio::test]
    async fn a_receive_that_was_cancelled_loses_nothing() {
        let pair = pair().await;
        let (mut near, mut far) = channels(&pair).await;
        near.sender.write(Bytes::from_static(&[4, 0])).await.unwrap();
        while far.receiver.partial.len() < 2 {
            assert!(far.receiver.next().now_or_never().is_none());
            tokio::task::yield_now().await;
        }
        near.sender.write(Bytes::from_static(&[0, 0, 7, 8, 9])).await.unwrap();
        while far.receiver.partial.len() < 3 || far.receiver.length.is_none() {
            assert!(far.receiver.next().now_or_never().is_none());
            tokio::task::yield_now().await;
        }
        near.sender.write(Bytes::from_static(&[10])).await.unwrap();
        assert_eq!(far.receiver.next().await.unwrap().unwrap().as_ref(), [7, 8, 9, 10]);
    }

    #[tokio::test]
    async fn a_receiver_that_is_dropped_stops_the_sender() {
        let pair = pair().await;
        let (mut near, far) = channels(&pair).await;
        drop(far.receiver);
        near.sender.stopped().await;
        let sent = near.sender.send(bytes(1)).await;
        assert!(matches!(sent, Err(LinkError::Stopped)), "{sent:?}");
    }

    #[tokio::test]
    async fn a_length_beyond_the_limit_ends_the_stream_before_memory_is_taken() {
        let pair = pair().await;
        let (mut near, mut far) = channels(&pair).await;
        near.sender.write(Bytes::from_static(&[254; 4])).await.unwrap();
        let refused = far.receiver.next().await;
        assert!(matches!(refused, Err(LinkError::Malformed)), "{refused:?}");
        assert!(matches!(far.receiver.next().await, Err(LinkError::Broken)));
        near.sender.stopped().await;

        let (mut near, mut far) = channels(&pair).await;
        let header = Bytes::copy_from_slice(&(FRAME_BYTES_MAX as u32).to_le_bytes());
        near.sender.write([header, Bytes::from_static(&[1])].concat().into()).await.unwrap();
        while far.receiver.partial.is_empty() || far.receiver.length.is_none() {
            assert!(far.receiver.next().now_or_never().is_none());
            tokio::task::yield_now().await;
        }
        assert!(far.receiver.partial.capacity() <= CHUNK_BYTES_MAX);
    }

    #[tokio::test]
    async fn a_refusal_arrives_instead_of_frames() {
        let pair = pair().await;
        let (mut near, far) = channels(&pair).await;
        let long = "é".repeat(REASON_BYTES_MAX);
        far.sender.refuse(&long).await.unwrap();
        let Err(LinkError::Refused(reason)) = near.receiver.next().await else {
            panic!("a refusal was sent");
        };
        assert_eq!(reason, "é".repeat(REASON_BYTES_MAX / 2));
    }

    #[tokio::test]
    async fn a_message_is_one_frame_or_none() {
        let pair = pair().await;
        for length in [0, 1, 100_000] {
            let (near, mut far) = channels(&pair).await;
            let sent = near.sender.message(bytes(length));
            let (sent, received) = tokio::join!(sent, far.receiver.message());
            sent.unwrap();
            assert_eq!(received.unwrap(), bytes(length));
        }
        let (mut near, mut far) = channels(&pair).await;
        near.sender.send(bytes(1)).await.unwrap();
        near.sender.message(bytes(1)).await.unwrap();
        assert!(matches!(far.receiver.message().await, Err(LinkError::Malformed)));
    }
}

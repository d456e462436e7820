//! The receiving half of a channel.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use futures_util::FutureExt;
use model::limits::{
    ADMISSION_MIN, ADMISSION_ROUND_TRIPS, CHUNK_BYTES_MAX, FRAME_BYTES_MAX, REASON_BYTES_MAX,
};
use model::test_switches::scaled;
use quinn::{ReadError, RecvStream};
use tokio::io::AsyncReadExt;
use tokio::select;
use tokio::time::{Instant, timeout};
use wire::hello::Kind;

use crate::channel::{GIVEN_UP, PADDING, Verdict};
use crate::code;
use crate::credit::{Grant, Outbox};
use crate::error::LinkError;
use crate::pulse::Listener;

/// Receives frames from the peer. Dropping it tells the peer to stop sending.
#[derive(Debug)]
pub struct Receiver {
    stream: RecvStream,
    verdict: Option<Verdict>,
    /// The round trip to the peer when the stream was opened.
    pub(super) rtt: Duration,
    /// Reports when the peer has been silent for too long.
    pub(crate) pulse: Option<Listener>,
    /// The length of the frame that is being read.
    pub(super) length: Option<usize>,
    pub(super) partial: BytesMut,
    /// What QUIC has delivered beyond that.
    arrived: Bytes,
    ended: bool,
    frame_time: Duration,
    /// The reports of the connection, if it has any.
    pub(crate) outbox: Option<Arc<Outbox>>,
    grant: Option<Box<Grant>>,
}

impl Receiver {
    /// Waits until the peer admits the stream. A live peer does so within about a round trip, long
    /// before it has an answer, so this tells a slow peer from a dead or stuck one.
    pub async fn admitted(&mut self) -> Result<(), LinkError> {
        let patience = scaled(ADMISSION_MIN).max(self.rtt * ADMISSION_ROUND_TRIPS);
        let verdict = timeout(patience, self.verdict()).await;
        verdict.unwrap_or(Err(LinkError::Silent(patience))).map(drop)
    }

    /// Waits until the peer admits the stream, however long that takes.
    pub(crate) async fn confirmed(&mut self) -> Result<(), LinkError> {
        match self.verdict().await? {
            Verdict::Admitted => Ok(()),
            Verdict::Refused => self.next().await.map(drop),
        }
    }

    async fn verdict(&mut self) -> Result<Verdict, LinkError> {
        if let Some(verdict) = self.verdict {
            return Ok(verdict);
        }
        let [byte] = self.take_array().await?;
        let verdict = Verdict::from_byte(byte).ok_or_else(|| self.malformed())?;
        Ok(*self.verdict.insert(verdict))
    }

    /// The next frame; `None` after the END frame. Can be cancelled.
    pub async fn next(&mut self) -> Result<Option<Bytes>, LinkError> {
        let verdict = self.verdict().await?;
        let frame = self.frame().await?;
        match verdict {
            Verdict::Admitted => Ok(frame),
            Verdict::Refused => Err(LinkError::Refused(text(&frame.unwrap_or_default()))),
        }
    }

    /// How long it waited between the first and the last byte of the last frame. A peer only sends
    /// whole frames, so that does not include its wait for an origin.
    pub fn frame_time(&self) -> Duration {
        self.frame_time
    }

    /// The counterpart of [`Sender::begin_large_body`](super::Sender::begin_large_body).
    pub fn begin_large_body(&mut self) {
        let (id, rtt) = (self.stream.id(), self.rtt);
        self.grant = self.outbox.take().map(|outbox| Grant::new(outbox, id, rtt).into());
    }

    /// One message: a frame or none, and the END frame.
    pub async fn message(&mut self) -> Result<Bytes, LinkError> {
        let Some(message) = self.next().await? else {
            return Ok(Bytes::new());
        };
        match self.next().await? {
            None => Ok(message),
            Some(_) => Err(self.malformed()),
        }
    }

    /// The first byte of the stream, which is its kind.
    pub(crate) async fn kind(&mut self) -> Result<Kind, LinkError> {
        let [byte] = self.take_array().await?;
        Kind::from_byte(byte).map_err(|_| self.malformed())
    }

    pub(crate) fn new(stream: RecvStream, verdict: Option<Verdict>) -> Receiver {
        Receiver {
            stream,
            verdict,
            rtt: Duration::ZERO,
            pulse: None,
            length: None,
            partial: BytesMut::new(),
            arrived: Bytes::new(),
            ended: false,
            frame_time: Duration::ZERO,
            outbox: None,
            grant: None,
        }
    }

    async fn frame(&mut self) -> Result<Option<Bytes>, LinkError> {
        if self.ended {
            return Ok(None);
        }
        let length = match self.length {
            Some(length) => length,
            None => {
                let mut header = self.take_array().await?;
                if header == PADDING {
                    header = self.take_array().await?;
                }
                if header == GIVEN_UP {
                    return Err(LinkError::GivenUp);
                }
                let length = u32::from_le_bytes(header) as usize;
                if length > FRAME_BYTES_MAX {
                    return Err(self.malformed());
                }
                *self.length.insert(length)
            }
        };
        if length == 0 {
            (self.ended, self.grant) = (true, None);
            // Usually QUIC's end of the stream has arrived too; if it is read, no STOP_SENDING is
            // sent.
            let _ = self.stream.read_chunk(1, true).now_or_never();
            return Ok(None);
        }
        let began = (self.arrived.len() < length).then(Instant::now);
        let frame = self.take(length).await?;
        self.frame_time = began.map_or(Duration::ZERO, |began| began.elapsed());
        self.length = None;
        if let Some(grant) = &mut self.grant {
            grant.consume(length);
        }
        Ok(Some(frame))
    }

    /// Reads exactly `count` bytes. Those read before a cancellation stay in `partial`.
    ///
    /// The bytes are copied into one buffer: QUIC returns slices of datagrams, and cached slices
    /// would keep whole datagrams in memory. Memory is allocated as bytes arrive, not as the peer
    /// announces them.
    async fn take(&mut self, count: usize) -> Result<Bytes, LinkError> {
        while self.partial.len() < count {
            self.arrival().await?;
            if self.partial.is_empty() {
                self.partial = BytesMut::with_capacity(count.min(CHUNK_BYTES_MAX));
            }
            let bytes = self.arrived.len().min(count - self.partial.len());
            self.partial.extend_from_slice(&self.arrived[..bytes]);
            self.consume(bytes);
            self.copy_arrived(count)?;
        }
        Ok(std::mem::take(&mut self.partial).freeze())
    }

    /// Fills `partial` up to `count` with all packets that are there, under one lock of the
    /// connection.
    fn copy_arrived(&mut self, count: usize) -> Result<(), LinkError> {
        let missing = count.min(self.partial.capacity()) - self.partial.len();
        match self.stream.read_buf(&mut (&mut self.partial).limit(missing)).now_or_never() {
            Some(Err(error)) => {
                Err(error.downcast::<ReadError>().map_or(LinkError::Broken, LinkError::from))
            }
            Some(Ok(_)) | None => Ok(()),
        }
    }

    /// The same for a few bytes, which mostly need no buffer.
    async fn take_array<const N: usize>(&mut self) -> Result<[u8; N], LinkError> {
        self.arrival().await?;
        let Some(&bytes) = self.arrived.first_chunk().filter(|_| self.partial.is_empty()) else {
            return Ok(self.take(N).await?[..].try_into().expect("as many as were taken"));
        };
        self.consume(N);
        Ok(bytes)
    }

    async fn arrival(&mut self) -> Result<(), LinkError> {
        while self.arrived.is_empty() {
            let chunk = select! {
                biased;
                chunk = self.stream.read_chunk(usize::MAX, true) => chunk?,
                silence = silence(&mut self.pulse) => return Err(LinkError::Silent(silence)),
            };
            self.arrived = chunk.ok_or(LinkError::Broken)?.bytes;
        }
        Ok(())
    }

    fn consume(&mut self, bytes: usize) {
        match bytes < self.arrived.len() {
            true => self.arrived.advance(bytes),
            false => self.arrived = Bytes::new(),
        }
    }

    fn malformed(&mut self) -> LinkError {
        // Fails only if the stream has ended anyway.
        let _ = self.stream.stop(code::MALFORMED);
        LinkError::Malformed
    }
}

async fn silence(pulse: &mut Option<Listener>) -> Duration {
    match pulse {
        Some(pulse) => Box::pin(pulse.silence()).await,
        None => std::future::pending().await,
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        if !self.ended {
            // Fails only if the stream has ended anyway.
            let _ = self.stream.stop(code::ABANDONED);
        }
    }
}

fn text(reason: &[u8]) -> String {
    let reason = &reason[..reason.len().min(REASON_BYTES_MAX)];
    String::from_utf8_lossy(reason).chars().filter(|c| !c.is_control()).collect()
}

//! A socket that collects the frames of many streams for one write.
//!
//! h2 writes and flushes each DATA frame by itself, which would cost a TLS record and a system call
//! for every response. So its flushes are ignored, and the connection's task flushes once h2 has
//! nothing more to do, or a little later ([`super::deferral`]).
//!
//! rustls copies what it encrypts. So with TLS, each record is encrypted as soon as it is full,
//! straight from h2's slices, and only what is left over is copied here.

use std::cell::Cell;
use std::io::{self, IoSlice, Write};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use model::limits::streams::OUTFLOW_BYTES_MAX;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::socket::Socket;

/// Bytes of content in a full TLS record (RFC 8446 §5.1).
const RECORD_BYTES: usize = 16 * 1024;
/// The same in a record that fits into one packet. A viewer can only use whole records, and a full
/// one needs two round trips on a new connection.
const SMALL_RECORD_BYTES: usize = 1_400;
/// So many records at the start of a connection are small: the first two round trips.
const SMALL_RECORDS: usize = 32;
/// Bytes of a full DATA frame that are copied to fill the next record. Each frame leaves nine more
/// than the last, so a longer rest gets a record of its own.
const BULK_REST_BYTES_MAX: usize = 1_024;
/// Bytes for one write: all that the streams may pass on, with the headers of its frames.
const BATCH_BYTES: usize = OUTFLOW_BYTES_MAX as usize + 2 * RECORD_BYTES;
/// Bytes that rustls may keep: a batch, with the headers and tags of its records.
const ENCRYPTED_BYTES_MAX: usize = BATCH_BYTES + 2_048;

thread_local! {
    /// A connection borrows the buffer while it has output, so an idle one has none.
    static SPARE: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// h2's end of the socket.
pub(crate) struct Batched<S>(Arc<Mutex<Shared<S>>>);

/// The end of the connection's task.
pub(crate) struct Flusher<S>(Arc<Mutex<Shared<S>>>);

struct Shared<S> {
    stream: S,
    batch: Vec<u8>,
    /// Bytes of `batch` that `stream` has taken.
    written: usize,
    /// Bytes that were encrypted since `stream` was last flushed.
    encrypted: usize,
    small_records_left: usize,
    is_flushed: bool,
}

/// Both ends of `stream`.
pub(crate) fn split<S: Socket>(mut stream: S) -> (Batched<S>, Flusher<S>) {
    if let Some(tls) = stream.tls() {
        tls.set_buffer_limit(Some(ENCRYPTED_BYTES_MAX));
    }
    let shared = Shared {
        stream,
        batch: Vec::new(),
        written: 0,
        encrypted: 0,
        small_records_left: SMALL_RECORDS,
        is_flushed: true,
    };
    let shared = Arc::new(Mutex::new(shared));
    (Batched(Arc::clone(&shared)), Flusher(shared))
}

impl<S: Socket> Flusher<S> {
    /// Lets the kernel keep so many `bytes` unsent.
    pub(crate) fn keep_unsent(&self, bytes: u64) {
        self.0.lock().stream.keep_unsent(bytes as u32);
    }

    /// Sends what h2 has written. It must be polled whenever h2 is pending.
    pub(crate) fn poll_flush(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.lock().poll_flush(cx)
    }
}

impl<S: Socket> Batched<S> {
    /// Waits until the batch has any room, and then lets `write` add all that it has.
    pub(crate) fn poll_append<T>(
        &self,
        cx: &mut Context<'_>,
        write: impl FnOnce(&mut Vec<u8>) -> T,
    ) -> Poll<io::Result<T>> {
        let mut shared = self.0.lock();
        shared.poll_room(cx).map_ok(|()| write(&mut shared.batch))
    }
}

impl<S: Socket> Shared<S> {
    fn poll_room(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.encrypted == BATCH_BYTES {
            ready!(self.poll_flush_stream(cx))?;
        }
        if self.batch.len() >= BATCH_BYTES {
            ready!(self.poll_drain(cx))?;
        }
        if self.batch.capacity() == 0 {
            self.batch = SPARE.take();
            self.batch.reserve_exact(2 * RECORD_BYTES);
        }
        self.is_flushed = false;
        Poll::Ready(Ok(()))
    }

    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.is_flushed {
            ready!(self.poll_drain(cx))?;
            SPARE.set(std::mem::take(&mut self.batch));
            ready!(self.poll_flush_stream(cx))?;
            self.is_flushed = true;
        }
        Poll::Ready(Ok(()))
    }

    fn poll_flush_stream(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
        self.encrypted = 0;
        Poll::Ready(Ok(()))
    }

    /// Encrypts the records that the batch and `slices` make, and returns how many bytes of
    /// `slices` are in them.
    fn encrypt(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        let Some(tls) = self.stream.tls() else { return Ok(0) };
        // h2 passes at most two: what it has encoded, and the content of a DATA frame.
        let slice = |at: usize| slices.get(at).map_or(&[][..], |slice| &slice[..]);
        let parts = [&self.batch[self.written..], slice(0), slice(1)];
        let bytes = parts.iter().map(|part| part.len()).sum::<usize>();
        let rest = bytes % RECORD_BYTES;
        let is_rest_kept = rest <= BULK_REST_BYTES_MAX || parts[2].len() < RECORD_BYTES;
        let kept = if is_rest_kept { rest } else { 0 };
        let mut left = (bytes - kept).min(BATCH_BYTES - self.encrypted);
        if left == 0 || self.small_records_left > 0 {
            return Ok(0);
        }
        let records = parts.map(|part| {
            let part = &part[..part.len().min(left)];
            left -= part.len();
            IoSlice::new(part)
        });
        let taken = tls.writer().write_vectored(&records)?;
        let of_batch = taken.min(parts[0].len());
        self.encrypted += taken;
        self.batch.drain(..self.written + of_batch);
        self.written = 0;
        Ok(taken - of_batch)
    }

    /// Encrypts the start of the batch in the small records that are left.
    fn encrypt_small(&mut self) -> io::Result<()> {
        let Some(tls) = self.stream.tls() else { return Ok(()) };
        while self.small_records_left > 0
            && let Some(record) = self.batch[self.written..].chunks(SMALL_RECORD_BYTES).next()
        {
            self.written += tls.writer().write(record)?;
            self.small_records_left -= 1;
        }
        Ok(())
    }

    fn poll_drain(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.encrypt_small()?;
        while self.written < self.batch.len() {
            match ready!(Pin::new(&mut self.stream).poll_write(cx, &self.batch[self.written..]))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                bytes => self.written += bytes,
            }
        }
        self.batch.clear();
        self.written = 0;
        Poll::Ready(Ok(()))
    }
}

impl<S: Socket> AsyncRead for Batched<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_read(cx, buffer)
    }
}

impl<S: Socket> AsyncWrite for Batched<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let shared = &mut *self.0.lock();
        ready!(shared.poll_room(cx))?;
        let encrypted = shared.encrypt(slices)?;
        let before = shared.batch.len();
        let mut skip = encrypted;
        for slice in slices {
            let rest = slice.get(skip..).unwrap_or_default();
            skip = skip.saturating_sub(slice.len());
            let room = BATCH_BYTES - shared.batch.len();
            shared.batch.extend_from_slice(&rest[..rest.len().min(room)]);
        }
        Poll::Ready(Ok(encrypted + shared.batch.len() - before))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut shared = self.0.lock();
        ready!(shared.poll_flush(cx))?;
        Pin::new(&mut shared.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use futures_util::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;
    use crate::socket::Tcp;

    async fn connected() -> (Batched<Tcp>, Flusher<Tcp>, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let viewer = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (batched, flusher) = split(Tcp::new(listener.accept().await.unwrap().0));
        (batched, flusher, viewer)
    }

    #[tokio::test]
    async fn flushed_frames_wait_for_the_connection_and_leave_together() {
        let (mut batched, flusher, mut viewer) = connected().await;
        for frame in [b"one", b"two"] {
            batched.write_all(frame).await.unwrap();
            batched.flush().await.unwrap();
        }
        tokio::task::yield_now().await;
        let mut received = [0; 16];
        assert!(viewer.read(&mut received).now_or_never().is_none());
        poll_fn(|cx| flusher.poll_flush(cx)).await.unwrap();
        let bytes = viewer.read(&mut received).await.unwrap();
        assert_eq!(&received[..bytes], b"onetwo");
        assert_eq!(flusher.0.lock().batch.capacity(), 0, "an idle connection keeps a buffer");
    }

    #[tokio::test]
    async fn more_than_the_socket_holds_arrives_in_order_before_the_end() {
        let (mut batched, _flusher, mut viewer) = connected().await;
        let sent: Vec<u8> = (0..=250).cycle().take(200 * BATCH_BYTES + 1).collect();
        let send = async {
            for frame in sent.chunks(16_393) {
                batched.write_all(frame).await.unwrap();
            }
            batched.shutdown().await.unwrap();
        };
        let mut received = Vec::new();
        tokio::join!(send, viewer.read_to_end(&mut received)).1.unwrap();
        assert!(received == sent);
    }
}

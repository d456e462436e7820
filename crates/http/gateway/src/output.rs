//! The output buffer of a viewer's connection: body pieces shared with the cache, and the text
//! between them. Only small pieces are copied. One system call writes as much as the socket takes.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::mem;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};
use model::limits::output::OUTPUT_PIECES_MAX;
use serve::Delivery;
use tokio::io::AsyncWrite;

use crate::socket::Socket;

/// Bytes that are joined into one buffer: the system takes one sooner than two.
const JOINED_BYTES_MAX: usize = 8 * 1024;
/// The first capacity of such a buffer: most heads fit, with a small body.
const JOINED_BYTES: usize = 2 * 1024;
/// Fewer bytes are copied by the system, even if a file has them.
const MIRRORED_BYTES_MIN: usize = 128 * 1024;

/// The output buffer.
#[derive(Debug, Default)]
pub(crate) struct Output {
    pieces: VecDeque<Bytes>,
    /// What follows the pieces.
    text: BytesMut,
    /// Bytes of all of them.
    bytes: usize,
    /// Whether the socket may still have written bytes in a buffer of its own, as with TLS.
    needs_flush: bool,
}

impl Output {
    /// Whether another piece may be added before the next write, if `bytes` may wait for it.
    pub(crate) fn has_room_within(&self, bytes: usize) -> bool {
        self.pieces.len() < OUTPUT_PIECES_MAX && self.bytes < bytes
    }

    /// Whether everything was written and has left the socket's own buffer.
    pub(crate) fn is_empty(&self) -> bool {
        self.bytes == 0 && !self.needs_flush
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds `piece`.
    pub(crate) fn push(&mut self, piece: Bytes) {
        self.bytes += piece.len();
        if !self.text.is_empty() && self.text.len() + piece.len() <= JOINED_BYTES_MAX {
            self.text.extend_from_slice(&piece);
        } else if !piece.is_empty() {
            self.seal();
            self.pieces.push_back(piece);
        }
    }

    /// Adds what `write` writes.
    pub(crate) fn text<T>(&mut self, write: impl FnOnce(&mut BytesMut) -> T) -> T {
        if self.text.len() >= JOINED_BYTES_MAX {
            self.seal();
        }
        let before = self.text.len();
        if before == 0 {
            self.text.reserve(JOINED_BYTES);
        }
        let outcome = write(&mut self.text);
        self.bytes += self.text.len() - before;
        outcome
    }

    fn seal(&mut self) {
        if !self.text.is_empty() {
            self.pieces.push_back(mem::take(&mut self.text).freeze());
        }
    }

    /// Writes once, and returns the number of bytes written. If there is nothing left to write, it
    /// flushes.
    pub(crate) fn poll_write(
        &mut self,
        socket: &mut impl Socket,
        delivery: &Delivery,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<u64>> {
        if self.bytes == 0 {
            ready!(Pin::new(socket).poll_flush(cx))?;
            self.needs_flush = false;
            return Poll::Ready(Ok(0));
        }
        let written = ready!(match self.poll_write_mirrored(socket, delivery, cx) {
            Some(written) => written,
            None if self.pieces.is_empty() => Pin::new(socket).poll_write(cx, &self.text),
            None => self.poll_write_all(Pin::new(socket), cx),
        })?;
        if written == 0 {
            return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
        }
        self.advance(written);
        self.needs_flush = true;
        Poll::Ready(Ok(written as u64))
    }

    /// Writes from a file that has the first pieces, or else the head before such pieces.
    fn poll_write_mirrored(
        &mut self,
        socket: &impl Socket,
        delivery: &Delivery,
        cx: &mut Context<'_>,
    ) -> Option<Poll<io::Result<usize>>> {
        let socket = socket.plain().filter(|_| self.bytes >= MIRRORED_BYTES_MIN)?;
        let pieces = self.pieces();
        match delivery.mirrored(pieces) {
            Some(part) => Some(socket.poll_write_file(cx, &part)),
            None => {
                delivery.mirrored(&pieces[1..]).map(|_| socket.poll_write_ahead(cx, &pieces[0]))
            }
        }
    }

    fn poll_write_all(
        &self,
        socket: Pin<&mut impl AsyncWrite>,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        let mut slices = [IoSlice::new(&[]); OUTPUT_PIECES_MAX + 1];
        let mut count = 0;
        let text = (!self.text.is_empty()).then_some(&self.text[..]);
        let pieces = self.pieces.iter().map(|piece| &piece[..]).chain(text);
        for (slice, piece) in slices.iter_mut().zip(pieces) {
            *slice = IoSlice::new(piece);
            count += 1;
        }
        socket.poll_write_vectored(cx, &slices[..count])
    }

    /// All pieces, for a writer that takes them without copying. What it takes, it leaves empty.
    pub(crate) fn pieces(&mut self) -> &mut [Bytes] {
        self.seal();
        self.pieces.make_contiguous()
    }

    /// Removes the first `pieces`, which were taken with `bytes` in all.
    pub(crate) fn note_taken(&mut self, pieces: usize, bytes: usize) {
        self.bytes -= bytes;
        self.pieces.drain(..pieces);
    }

    fn advance(&mut self, mut written: usize) {
        self.bytes -= written;
        while let Some(first) = self.pieces.front_mut() {
            if written < first.len() {
                first.advance(written);
                return;
            }
            written -= first.len();
            self.pieces.pop_front();
        }
        self.text.advance(written);
        if self.text.is_empty() {
            // An idle connection needs no memory for it.
            self.text = BytesMut::new();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::poll_fn;
    use tokio::io::{AsyncReadExt, duplex};

    use super::*;

    #[tokio::test]
    async fn what_is_written_arrives_in_order_however_little_the_socket_takes() {
        let mut output = Output::default();
        let mut expected = Vec::new();
        for (letter, length) in (b'a'..).zip([9, 100, 5_000, 0, 3_000, 90_000, 1, 4_096, 7]) {
            output.text(|out| out.extend_from_slice(b"text "));
            output.push(Bytes::from(vec![letter; length]));
            expected.extend_from_slice(b"text ");
            expected.extend(vec![letter; length]);
        }
        assert!(!output.is_empty() && output.has_room_within(expected.len() + 1));
        assert!(!output.has_room_within(expected.len()));
        let (mut near, mut far) = duplex(1_000);
        let writing = async {
            while !output.is_empty() {
                poll_fn(|cx| output.poll_write(&mut near, &Delivery::default(), cx)).await.unwrap();
            }
            drop(near);
        };
        let mut arrived = Vec::new();
        let (_, read) = tokio::join!(writing, far.read_to_end(&mut arrived));
        assert_eq!((read.unwrap(), arrived == expected), (expected.len(), true));
    }

    #[test]
    fn a_piece_is_shared_and_not_copied() {
        let (mut output, piece) = (Output::default(), Bytes::from(vec![1; 9]));
        output.push(piece.clone());
        assert_eq!(output.pieces[0].as_ptr(), piece.as_ptr());
        for _ in 1..OUTPUT_PIECES_MAX {
            assert!(output.has_room_within(usize::MAX));
            output.push(piece.clone());
        }
        assert!(!output.has_room_within(usize::MAX));
    }

    #[test]
    fn a_small_body_is_joined_with_its_head() {
        let mut output = Output::default();
        output.text(|out| out.extend_from_slice(b"head"));
        output.push(Bytes::from_static(&[b'x'; 1_000]));
        output.push(Bytes::from_static(&[b'y'; JOINED_BYTES_MAX]));
        assert_eq!(output.pieces().iter().map(Bytes::len).collect::<Vec<_>>(), [1_004, 8_192]);
    }
}

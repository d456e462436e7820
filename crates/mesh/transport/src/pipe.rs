//! The bytes of a connection to an origin, on a channel.
//!
//! The side that opens the channel has a [`Pipe`], and writes without waiting for the connection, so
//! a new one costs no round trip. The other side connects and calls [`splice`], or refuses.

use std::io::{self, ErrorKind, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Bytes, BytesMut};
use futures_util::future::{BoxFuture, try_join};
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt, TryStreamExt};
use model::limits::CHUNK_BYTES_MAX;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::select;

use crate::channel::{Channel, Sender};
use crate::error::LinkError;

/// Bytes that are read from a connection at a time. Each open one holds as many.
const READ_BYTES: usize = 32 * 1024;

/// A connection in both directions.
pub trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// A connection that the peer makes. If it cannot, reading fails with
/// [`ErrorKind::ConnectionRefused`] and its reason. Dropping this resets the connection.
pub struct Pipe {
    frames: BoxStream<'static, io::Result<Bytes>>,
    unread: Bytes,
    writer: Writer,
}

enum Writer {
    Idle(Sender),
    /// Ends with the sender, unless it has sent the end.
    Busy(BoxFuture<'static, Result<Option<Sender>, LinkError>>),
    Ended,
    Failed,
}

impl Pipe {
    /// The connection on a `channel` that this side has opened.
    pub fn new(Channel { sender, mut receiver }: Channel) -> Pipe {
        // An upload or a WebSocket cannot go on elsewhere, so it outlasts a short silence.
        receiver.pulse = None;
        receiver.begin_large_body();
        let frames = stream::unfold(receiver, |mut receiver| async move {
            let frame = receiver.next().await.map_err(read_error).transpose()?;
            Some((frame, receiver))
        });
        Pipe { frames: frames.fuse().boxed(), unread: Bytes::new(), writer: Writer::Idle(sender) }
    }

    /// Keeps `held` until the pipe is dropped.
    pub fn holding(self, held: impl Send + 'static) -> Pipe {
        self.inspect_errors(move || {
            let _held = &held;
        })
    }

    /// Lets reading fail once `end` is ready.
    pub fn until(self, end: BoxFuture<'static, ()>) -> Pipe {
        let failure = end.map(|()| Some(Err(ErrorKind::ConnectionReset.into()))).into_stream();
        let frames = self.frames.map(Some).chain(stream::iter([None]));
        let both = stream::select(frames, failure);
        Pipe { frames: both.scan((), |(), frame| std::future::ready(frame)).boxed(), ..self }
    }

    /// Calls `see` when reading fails.
    pub fn inspect_errors(self, mut see: impl FnMut() + Send + 'static) -> Pipe {
        Pipe { frames: self.frames.inspect_err(move |_| see()).boxed(), ..self }
    }

    /// Tells `see` whether the peer has connected, with each frame and with its refusal.
    pub fn inspect_connected(self, mut see: impl FnMut(bool) + Send + 'static) -> Pipe {
        let frames = self.frames.inspect(move |frame| match frame {
            Ok(_) => see(true),
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => see(false),
            Err(_) => {}
        });
        Pipe { frames: frames.boxed(), ..self }
    }

    fn poll_idle(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if let Writer::Busy(sending) = &mut self.writer {
            self.writer = match ready!(sending.poll_unpin(cx)) {
                Ok(sender) => sender.map_or(Writer::Ended, Writer::Idle),
                Err(_) => Writer::Failed,
            };
        }
        match self.writer {
            // What has arrived can still be read, and reading tells the cause.
            Writer::Failed => Poll::Ready(Err(ErrorKind::BrokenPipe.into())),
            Writer::Idle(_) | Writer::Busy(_) | Writer::Ended => Poll::Ready(Ok(())),
        }
    }
}

fn read_error(error: LinkError) -> io::Error {
    match error {
        LinkError::Refused(reason) => io::Error::new(ErrorKind::ConnectionRefused, reason),
        other => io::Error::new(ErrorKind::ConnectionReset, other),
    }
}

impl AsyncRead for Pipe {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.unread.is_empty() {
            self.unread = ready!(self.frames.poll_next_unpin(cx)).transpose()?.unwrap_or_default();
        }
        let bytes = self.unread.len().min(buffer.remaining());
        buffer.put_slice(&self.unread.split_to(bytes));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Pipe {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(data)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_idle(cx))?;
        let Writer::Idle(mut sender) = std::mem::replace(&mut self.writer, Writer::Ended) else {
            return Poll::Ready(Err(ErrorKind::BrokenPipe.into()));
        };
        let bytes = pieces.iter().map(|piece| piece.len()).sum::<usize>().min(CHUNK_BYTES_MAX);
        let mut frame = Vec::with_capacity(bytes);
        for piece in pieces {
            frame.extend_from_slice(&piece[..piece.len().min(bytes - frame.len())]);
        }
        let sending = async move { sender.send(frame.into()).await.map(|()| Some(sender)) };
        self.writer = Writer::Busy(sending.boxed());
        // If it is not sent at once, the next write or flush waits for it, and reports its error.
        drop(self.poll_idle(cx));
        Poll::Ready(Ok(bytes))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_idle(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_idle(cx))?;
        if let Writer::Idle(sender) = std::mem::replace(&mut self.writer, Writer::Ended) {
            self.writer = Writer::Busy(async { sender.finish().await.map(|()| None) }.boxed());
        }
        self.poll_idle(cx)
    }
}

/// Moves bytes between an accepted `channel` and `connection` until both directions have ended, or
/// tells the peer why there is no connection.
pub fn splice(
    channel: Channel,
    connection: Result<Box<dyn Duplex>, String>,
) -> BoxFuture<'static, ()> {
    let Channel { mut sender, mut receiver } = channel;
    let (mut from, mut to) = match connection {
        Ok(connection) => tokio::io::split(connection),
        Err(reason) => return async move { drop(sender.refuse(&reason).await) }.boxed(),
    };
    let upstream = async move {
        while let Some(frame) = receiver.next().await? {
            // An origin that has stopped reading may still answer.
            if to.write_all(&frame).await.is_err() || to.flush().await.is_err() {
                return Ok(());
            }
        }
        drop(to.shutdown().await);
        Ok(())
    };
    let stopped = sender.stopped();
    let copy = async move {
        sender.begin_large_body();
        let mut buffer = BytesMut::new();
        loop {
            buffer.reserve(READ_BYTES);
            match from.read_buf(&mut buffer).await {
                Ok(0) => return sender.finish().await,
                Ok(_) => sender.send(buffer.split().freeze()).await?,
                Err(error) if error.kind() == ErrorKind::ConnectionRefused => {
                    return sender.refuse(&error.to_string()).await;
                }
                // A reset would overtake the bytes before it.
                Err(_) => return sender.give_up().await,
            }
        }
    };
    let downstream = async {
        select! {
            biased;
            copied = copy => copied,
            () = stopped => Err(LinkError::Stopped),
        }
    };
    try_join(upstream, downstream).map(drop).boxed()
}

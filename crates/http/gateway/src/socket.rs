//! The stream under a viewer's connection: TCP, or a layer on top of it, such as TLS.
//!
//! HTTP needs bytes in both directions and a way to abort. The listener sets the options of the TCP
//! socket before any layer is added; the viewer's address is passed separately.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, ready};

use http_core::poll_write_slices;
use ports::Mirrored;
use rustix::fs::sendfile;
use rustix::io::retry_on_intr;
use rustix::net::{SendFlags, send, sendmsg};
use rustls::ServerConnection;
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

/// The largest buffer that the kernel makes of writes.
const KERNEL_BUFFER_BYTES: u32 = 64 * 1024;

/// A stream of bytes in both directions.
pub(crate) trait Socket: AsyncRead + AsyncWrite + Unpin + Send + 'static {
    /// Makes the connection end in a reset, instead of cleanly, when it is dropped.
    fn reset(&self);

    /// Lets the system keep up to `bytes` that it has not sent yet.
    fn keep_unsent(&self, bytes: u32);

    /// The TCP connection, if no layer changes what is written.
    fn plain(&self) -> Option<&Tcp> {
        None
    }

    /// The TLS connection, if that is the top layer. What is written to it leaves with the next
    /// write or flush of the socket.
    fn tls(&mut self) -> Option<&mut ServerConnection> {
        None
    }
}

/// A viewer's TCP connection.
pub(crate) struct Tcp {
    stream: TcpStream,
    /// Whether each write is to end a buffer of the kernel, which otherwise fills its last one with
    /// up to 64 KiB whatever the limit on unsent bytes is.
    is_exact: AtomicBool,
}

impl Tcp {
    pub(crate) fn new(stream: TcpStream) -> Tcp {
        Tcp { stream, is_exact: AtomicBool::new(false) }
    }

    /// Writes from a file.
    pub(crate) fn poll_write_file(
        &self,
        cx: &mut Context<'_>,
        part: &Mirrored,
    ) -> Poll<io::Result<usize>> {
        self.poll_write_by(cx, || {
            sendfile(&self.stream, &part.file, Some(&mut { part.at }), part.bytes)
        })
    }

    /// Writes `bytes`, which leave together with those of the next write.
    pub(crate) fn poll_write_ahead(
        &self,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_by(cx, || send(&self.stream, bytes, SendFlags::MORE | SendFlags::NOSIGNAL))
    }

    fn poll_write_by(
        &self,
        cx: &mut Context<'_>,
        write: impl Fn() -> rustix::io::Result<usize>,
    ) -> Poll<io::Result<usize>> {
        loop {
            ready!(self.stream.poll_write_ready(cx))?;
            match self.stream.try_io(Interest::WRITABLE, || Ok(retry_on_intr(&write)?)) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                written => return Poll::Ready(written),
            }
        }
    }
}

impl Socket for Tcp {
    fn reset(&self) {
        // Fails only if the connection is already gone.
        let _ = self.stream.set_zero_linger();
    }

    fn keep_unsent(&self, bytes: u32) {
        // Fails only if the connection is already gone.
        let _ = SockRef::from(&self.stream).set_tcp_notsent_lowat(bytes);
        self.is_exact.store(bytes < KERNEL_BUFFER_BYTES, Relaxed);
    }

    fn plain(&self) -> Option<&Tcp> {
        Some(self)
    }
}

impl AsyncRead for Tcp {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Tcp {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.is_exact.load(Relaxed) {
            let flags = SendFlags::EOR | SendFlags::NOSIGNAL;
            return self.poll_write_by(cx, || {
                sendmsg(&self.stream, slices, &mut Default::default(), flags)
            });
        }
        poll_write_slices(Pin::new(&mut self.stream), cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

impl<S: Socket> Socket for TlsStream<S> {
    fn reset(&self) {
        self.get_ref().0.reset();
    }

    fn keep_unsent(&self, bytes: u32) {
        self.get_ref().0.keep_unsent(bytes);
    }

    fn tls(&mut self) -> Option<&mut ServerConnection> {
        Some(self.get_mut().1)
    }
}

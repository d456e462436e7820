//! A connection to the admin port, with TLS or in clear text.
//!
//! Both use the same port. The first byte tells them apart: that of a TLS handshake is 22, with
//! which no HTTP request begins.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;
use tokio_rustls::{Accept, TlsAcceptor};

/// The first byte of a TLS handshake (RFC 8446 §5.1).
const HANDSHAKE: u8 = 22;

/// A connection in one of its states.
pub(crate) enum Line {
    /// Nothing has arrived yet.
    New(TcpStream, TlsAcceptor),
    /// The TLS handshake is under way.
    Greeting(Box<Accept<TcpStream>>),
    /// It is in clear text.
    Clear(TcpStream),
    /// It is encrypted.
    Secured(Box<TlsStream<TcpStream>>),
    /// The handshake failed.
    Broken,
}

/// What both kinds of connections have in common.
pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

impl Line {
    /// Whether it is encrypted; `None` while that is not known.
    pub(crate) fn is_secured(&self) -> Option<bool> {
        match self {
            Line::Secured(_) => Some(true),
            Line::Clear(_) => Some(false),
            Line::New(..) | Line::Greeting(_) | Line::Broken => None,
        }
    }

    /// The stream, once it is known of which kind it is.
    pub(crate) fn poll_open(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<&mut dyn Stream>> {
        while self.is_secured().is_none() {
            let (next, has_moved) = std::mem::replace(self, Line::Broken).step(context)?;
            *self = next;
            if !has_moved {
                return Poll::Pending;
            }
        }
        Poll::Ready(match self {
            Line::Secured(stream) => Ok(&mut **stream),
            Line::Clear(stream) => Ok(stream),
            Line::New(..) | Line::Greeting(_) | Line::Broken => Err(closed()),
        })
    }

    /// The next state and `true`, or the same one and `false` if nothing has arrived.
    fn step(self, context: &mut Context<'_>) -> io::Result<(Line, bool)> {
        let mut first = [0; 1];
        Ok(match self {
            Line::New(stream, tls) => {
                match stream.poll_peek(context, &mut ReadBuf::new(&mut first)) {
                    Poll::Pending => (Line::New(stream, tls), false),
                    Poll::Ready(Ok(1)) if first == [HANDSHAKE] => {
                        (Line::Greeting(Box::new(tls.accept(stream))), true)
                    }
                    Poll::Ready(Ok(_)) => (Line::Clear(stream), true),
                    Poll::Ready(Err(error)) => return Err(error),
                }
            }
            Line::Greeting(mut accept) => match Pin::new(&mut accept).poll(context) {
                Poll::Pending => (Line::Greeting(accept), false),
                Poll::Ready(accepted) => (Line::Secured(Box::new(accepted?)), true),
            },
            Line::Broken => return Err(closed()),
            open @ (Line::Clear(_) | Line::Secured(_)) => (open, true),
        })
    }
}

fn closed() -> io::Error {
    io::ErrorKind::BrokenPipe.into()
}

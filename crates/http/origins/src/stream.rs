//! The socket of a connection to an origin.

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

/// A connection to an origin, with or without TLS.
pub(crate) type Stream = Either<Plain, Box<TlsStream<Plain>>>;

/// What carries a connection: TCP, or a stream through another node or a connector.
pub(crate) type Plain = Either<TcpStream, Box<dyn Relayed>>;

/// A connection that another node or a connector makes. It can be written to before it exists: if
/// that fails, reading ends with [`std::io::ErrorKind::ConnectionRefused`].
pub trait Relayed: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Relayed for T {}

/// The TCP connection of `stream`, unless it is relayed.
pub(crate) fn tcp(stream: &Stream) -> Option<&TcpStream> {
    let plain = match stream {
        Either::Left(plain) => plain,
        Either::Right(tls) => tls.get_ref().0,
    };
    match plain {
        Either::Left(tcp) => Some(tcp),
        Either::Right(_) => None,
    }
}

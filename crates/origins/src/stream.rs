//! The socket of a connection to an origin.

use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

/// A connection to an origin: TCP, or TLS on top of it.
pub(crate) type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;

/// The TCP connection of `stream`.
pub(crate) fn tcp(stream: &Stream) -> &TcpStream {
    match stream {
        Either::Left(tcp) => tcp,
        Either::Right(tls) => tls.get_ref().0,
    }
}

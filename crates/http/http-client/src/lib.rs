//! A small HTTP/1.1 client: one request for each connection, with a timeout, and the whole body in
//! memory up to a limit.

pub mod endpoint;

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, Method, Request, Response, StatusCode};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Body;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, ToSocketAddrs};

/// The largest body that [`send`] and [`send_over`] read, in bytes.
const BODY_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Why there is no complete response.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// No request was sent.
    #[error("not connected")]
    Connect(#[source] io::Error),
    /// The target or a header is invalid.
    #[error(transparent)]
    Request(#[from] http::Error),
    /// The connection failed, or the response is not HTTP.
    #[error(transparent)]
    Http(#[from] hyper::Error),
    /// The body is incomplete or too large.
    #[error(transparent)]
    Body(Box<dyn std::error::Error + Send + Sync>),
    /// The time is up; the server may have got the request.
    #[error("no answer within {} s", .0.as_secs())]
    Timeout(Duration),
}

/// An answer.
pub struct Answer {
    /// Its status.
    pub status: StatusCode,
    /// Its fields.
    pub headers: HeaderMap,
    /// Its body.
    pub body: Bytes,
}

/// A request.
pub struct Call<'a> {
    /// The method.
    pub method: Method,
    /// The `Host` field.
    pub host: &'a str,
    /// Path and query.
    pub target: &'a str,
    /// Header fields besides `Host`.
    pub headers: &'a [(&'a str, &'a str)],
    /// The body.
    pub body: Bytes,
}

impl<'a> Call<'a> {
    /// A GET request without further fields.
    pub fn get(host: &'a str, target: &'a str) -> Call<'a> {
        Call { method: Method::GET, host, target, headers: &[], body: Bytes::new() }
    }

    /// The request to send, which asks the server to close the connection.
    pub fn into_request(self) -> Result<Request<Full<Bytes>>, Error> {
        let mut request = Request::builder().method(self.method).uri(self.target);
        for (name, value) in
            [("host", self.host), ("connection", "close")].iter().chain(self.headers)
        {
            request = request.header(*name, value.as_bytes());
        }
        Ok(request.body(Full::new(self.body))?)
    }
}

/// Sends `call` to `address` and reads the whole answer, within `timeout`.
pub async fn send(address: SocketAddr, call: Call<'_>, timeout: Duration) -> Result<Answer, Error> {
    send_over(connect(address), call, timeout).await
}

/// The same over the connection that `connect` opens.
pub async fn send_over<E: From<Error>>(
    connect: impl Future<Output = Result<impl AsyncRead + AsyncWrite + Unpin, E>>,
    call: Call<'_>,
    timeout: Duration,
) -> Result<Answer, E> {
    let response = exchange(connect, call.into_request()?, BODY_BYTES_MAX, timeout).await?;
    let (head, body) = response.into_parts();
    Ok(Answer { status: head.status, headers: head.headers, body })
}

/// Sends `request` as it is, and reads a body of at most `bytes_max`. `timeout` includes `connect`.
pub async fn exchange<E: From<Error>>(
    connect: impl Future<Output = Result<impl AsyncRead + AsyncWrite + Unpin, E>>,
    request: Request<impl Body<Data = Bytes, Error = Infallible> + 'static>,
    bytes_max: usize,
    timeout: Duration,
) -> Result<Response<Bytes>, E> {
    let exchange = async {
        let stream = TokioIo::new(connect.await?);
        let (mut sender, connection) = http1::handshake(stream).await.map_err(Error::Http)?;
        let response = async {
            let (head, body) = sender.send_request(request).await?.into_parts();
            let body = Limited::new(body, bytes_max).collect().await.map_err(Error::Body)?;
            Ok::<_, Error>(Response::from_parts(head, body.to_bytes()))
        };
        // If it ends, the response still has what has arrived.
        let connection = async {
            drop(connection.await);
            std::future::pending::<Infallible>().await
        };
        tokio::select! {
            response = response => Ok(response?),
            never = connection => match never {},
        }
    };
    // Boxed, so that the futures of callers stay small.
    tokio::time::timeout(timeout, Box::pin(exchange)).await.map_err(|_| Error::Timeout(timeout))?
}

/// Connects to the first of `addresses` that accepts.
pub async fn connect(addresses: impl ToSocketAddrs) -> Result<TcpStream, Error> {
    TcpStream::connect(addresses).await.map_err(Error::Connect)
}

/// The CAs that the system trusts, or those in `SSL_CERT_FILE` and `SSL_CERT_DIR`. Blocks for
/// milliseconds.
pub fn system_roots() -> Vec<CertificateDer<'static>> {
    rustls_native_certs::load_native_certs().certs
}

/// The explanation in a problem document (RFC 9457), or the body if it is something else.
pub fn problem(answer: &Answer) -> String {
    let document: Option<serde_json::Value> = serde_json::from_slice(&answer.body).ok();
    let said = |key: &str| document.as_ref()?.get(key)?.as_str().map(str::to_owned);
    match said("detail").or_else(|| said("title")) {
        Some(sentence) => sentence,
        None => {
            let text = String::from_utf8_lossy(&answer.body);
            format!("{} {}", answer.status.as_u16(), text.trim())
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, duplex};

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(3);

    /// Asks a server that writes `response` and closes, for a body of at most 4 bytes.
    async fn get(response: &str) -> Result<Bytes, Error> {
        let (client, server) = duplex(1024);
        let serve = async move {
            let (mut server, mut head) = (BufReader::new(server), String::new());
            while server.read_line(&mut head).await.unwrap() > "\r\n".len() {}
            assert_eq!(head, "GET /a HTTP/1.1\r\nhost: b\r\nconnection: close\r\n\r\n");
            server.write_all(response.as_bytes()).await.unwrap();
        };
        let request = Call::get("b", "/a").into_request()?;
        let (response, ()) = tokio::join!(exchange(ready(Ok(client)), request, 4, TIMEOUT), serve);
        response.map(Response::into_body)
    }

    #[tokio::test]
    async fn body_must_be_complete_and_within_the_limit() {
        assert_eq!(get("HTTP/1.1 200 OK\r\n\r\nabcd").await.unwrap(), "abcd");
        for rest in ["\r\nabcde", "Content-Length: 4\r\n\r\nabc"] {
            let result = get(&format!("HTTP/1.1 200 OK\r\n{rest}")).await;
            assert!(matches!(result, Err(Error::Body(_))), "{result:?}");
        }
    }

    #[tokio::test]
    async fn response_that_is_not_http_is_an_error() {
        for response in ["", "SSH-2.0\r\n"] {
            let result = get(response).await;
            assert!(matches!(result, Err(Error::Http(_))), "{result:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn silent_server_times_out() {
        let (client, _server) = duplex(1024);
        let result = send_over(ready(Ok::<_, Error>(client)), Call::get("b", "/"), TIMEOUT).await;
        assert_eq!(result.err().unwrap().to_string(), "no answer within 3 s");
    }
}

//! Requests to the certificate authority, over HTTP/1.1 with TLS.
//!
//! The authority is a stranger: the time for an answer and its size are bounded, whatever it sends.
//! There are a dozen requests for a certificate, so each has a connection of its own.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use futures_util::TryFutureExt;
use http::header::HOST;
use http::{HeaderValue, Request, Uri};
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use model::limits::orders::AUTHORITY_ANSWER_BYTES_MAX;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::busy;

/// How long one address of the authority may take to accept a connection.
const CONNECT: Duration = Duration::from_secs(5);
/// How long the authority may take for one answer, with everything before it.
const ANSWER: Duration = Duration::from_secs(30);

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Sends requests to authorities that the system or the operator trusts.
#[derive(Clone)]
pub(crate) struct Http(Arc<ClientConfig>);

impl Http {
    /// Trusts the system's certificates, and those in `roots` in PEM.
    pub(crate) fn trusting(roots: Option<&str>) -> Result<Http, Error> {
        let mut trusted = RootCertStore::empty();
        trusted.add_parsable_certificates(http_client::system_roots());
        let roots = text::pem::normalize(roots.unwrap_or_default());
        let roots = roots.map_err(|error| Error::Other(error.into()))?;
        for root in CertificateDer::pem_slice_iter(roots.as_bytes()) {
            let root = root.map_err(|error| Error::Other(error.to_string().into()))?;
            trusted.add(root).map_err(|error| Error::Other(error.into()))?;
        }
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let config =
            ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let config = config.map_err(|error| Error::Other(error.into()))?;
        Ok(Http(Arc::new(config.with_root_certificates(trusted).with_no_client_auth())))
    }

    async fn send(
        self,
        mut request: Request<BodyWrapper<Bytes>>,
    ) -> Result<BytesResponse, Failure> {
        let uri = std::mem::take(request.uri_mut());
        let host = uri.host().ok_or("the CA gave a URL without a host")?;
        if uri.scheme_str() != Some("https") {
            return Err("the CA gave a URL without https".into());
        }
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned())?;
        let authority = uri.authority().map(|authority| authority.as_str()).unwrap_or_default();
        request.headers_mut().insert(HOST, HeaderValue::from_str(authority)?);
        let target = uri.path_and_query().map_or("/", |target| target.as_str());
        *request.uri_mut() = Uri::try_from(target)?;
        let stream = async {
            let stream = connect(host, uri.port_u16().unwrap_or(443)).await?;
            Ok::<_, Failure>(TlsConnector::from(self.0).connect(name, stream).await?)
        };
        let response = http_client::exchange(stream, request, AUTHORITY_ANSWER_BYTES_MAX, ANSWER);
        let (head, body) = response.await?.into_parts();
        #[expect(clippy::disallowed_methods, reason = "Retry-After may be a date")]
        busy::screen(&head, &body, SystemTime::now())?;
        Ok(BytesResponse { parts: head, body: Box::new(body) })
    }
}

/// Connects to the first address of `host` that answers.
pub(crate) async fn connect(host: &str, port: u16) -> io::Result<TcpStream> {
    let mut last = io::Error::new(io::ErrorKind::NotFound, format!("{host} has no address"));
    for address in lookup_host((host.trim_matches(['[', ']']), port)).await? {
        match timeout(CONNECT, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => last = error,
            Err(_) => last = io::ErrorKind::TimedOut.into(),
        }
    }
    Err(last)
}

impl HttpClient for Http {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        Box::pin(self.clone().send(request).map_err(Error::Other))
    }
}

#[cfg(test)]
mod tests {
    use control::acme::Kind;
    use instant_acme::{Account, NewAccount};
    use rustls::ServerConfig;
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufStream};
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    use super::*;
    use crate::error::OrderError;

    #[tokio::test]
    async fn retry_after_of_a_busy_ca_passes_through_the_library() {
        let ca = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let tls = ServerConfig::builder_with_provider(provider);
        let tls = tls.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let tls = tls.with_single_cert(vec![ca.cert.der().clone()], ca.signing_key.into()).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let directory = format!("https://{}/directory", listener.local_addr().unwrap());
        let serve = async {
            let (stream, _) = listener.accept().await.unwrap();
            let stream = TlsAcceptor::from(Arc::new(tls)).accept(stream).await.unwrap();
            let (mut stream, mut head) = (BufStream::new(stream), String::new());
            while stream.read_line(&mut head).await.unwrap() > "\r\n".len() {}
            let busy = b"HTTP/1.1 503 Busy\r\nRetry-After: 2\r\nContent-Length: 0\r\n\r\n";
            stream.write_all(busy).await.unwrap();
            stream.flush().await.unwrap();
            stream
        };
        let http = Box::new(Http::trusting(Some(&ca.cert.pem())).unwrap());
        let new =
            NewAccount { contact: &[], terms_of_service_agreed: true, only_return_existing: false };
        let register = Account::builder_with_http(http).create(&new, directory, None);
        let (_stream, registered) = tokio::join!(serve, register);
        let error = OrderError::from(registered.err().unwrap());
        assert_eq!(error.verdict(), (Kind::Unready, Some(Duration::from_secs(2))), "{error}");
    }
}

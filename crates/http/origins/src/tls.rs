//! TLS with origins: 1.2 and 1.3, with the system's authorities and those in an origin's settings.
//!
//! The settings of rustls, with the sessions that they remember, are kept for each origin, so that
//! a new connection begins with a short handshake. The origin is told the name of the `Host` that
//! it gets (SNI), as by CloudFront.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use http_core::tls::{HTTP_1, HTTP_2, provider};
use model::Host;
use model::limits::origins::ORIGIN_TLS_SETTINGS_MAX;
use model::origin::OriginHttpVersion;
use parking_lot::Mutex;
use rustls::client::{ResolvesClientCert, WebPkiServerVerifier};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{AlertDescription, ClientConfig, Error, InvalidMessage, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::OnceCell;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::destination::Destination;
use crate::trust::{Distrust, Trust};

/// The settings for all origins.
#[derive(Default)]
pub(crate) struct Tls {
    /// By what they depend on.
    settings: Mutex<BTreeMap<Kind, Arc<ClientConfig>>>,
    /// What the system trusts; read when it is first needed.
    system: OnceCell<Arc<WebPkiServerVerifier>>,
    client_certificate: Option<Arc<dyn ResolvesClientCert>>,
}

/// What the settings depend on: name, authorities, whether for HTTP/2, and whether anonymous.
type Kind = (String, Option<String>, bool, bool);

impl Tls {
    /// Shows `certificate` to origins that ask for one.
    pub(crate) fn showing(client_certificate: Option<Arc<dyn ResolvesClientCert>>) -> Tls {
        Tls { client_certificate, ..Tls::default() }
    }

    /// Shakes hands with the origin `to` over `tcp`, for requests to `host`. An error is a sentence
    /// about the origin.
    pub(crate) async fn secure<T: AsyncRead + AsyncWrite + Unpin>(
        &self,
        tcp: T,
        to: &Destination,
        host: &Host,
    ) -> Result<TlsStream<T>, String> {
        let config = self.settings(to).await?;
        let asked = server_name(host.as_str())?;
        let stream = TlsConnector::from(config).connect(asked, tcp).await;
        let stream = stream.map_err(|error| explain(&error))?;
        match (to.version, stream.get_ref().1.alpn_protocol()) {
            (OriginHttpVersion::Http2, Some(HTTP_2)) | (OriginHttpVersion::Http1, _) => Ok(stream),
            (OriginHttpVersion::Http2, _) => Err(NO_HTTP_2.to_owned()),
        }
    }

    async fn settings(&self, to: &Destination) -> Result<Arc<ClientConfig>, String> {
        let has_http2 = to.version == OriginHttpVersion::Http2;
        let kind = (to.name.clone(), to.roots.clone(), has_http2, to.is_anonymous);
        if let Some(config) = self.settings.lock().get(&kind) {
            return Ok(Arc::clone(config));
        }
        let own = to.roots.as_deref().map(read_roots).transpose()?.unwrap_or_default();
        let system = match self.system.get_or_try_init(system).await {
            Ok(system) => Some(Arc::clone(system)),
            Err(_) if !own.is_empty() => None,
            Err(error) => return Err(error),
        };
        let authorities = authority(&own)?.into_iter().chain(system).collect();
        let algorithms = provider().signature_verification_algorithms;
        let name = server_name(if to.has_address() { &to.name } else { "localhost" })?;
        let trust = Trust { name, authorities, known: own, algorithms };
        let config = Arc::new(self.config(trust, to));
        let mut kept = self.settings.lock();
        if kept.len() >= ORIGIN_TLS_SETTINGS_MAX {
            kept.clear();
        }
        kept.insert(kind, Arc::clone(&config));
        Ok(config)
    }

    fn config(&self, trust: Trust, to: &Destination) -> ClientConfig {
        let has_http2 = to.version == OriginHttpVersion::Http2;
        let builder = ClientConfig::builder_with_provider(Arc::new(provider()))
            .with_safe_default_protocol_versions()
            .expect("the provider has ciphers for both versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(trust));
        let mut config = match self.client_certificate.as_ref().filter(|_| !to.is_anonymous) {
            Some(certificate) => builder.with_client_cert_resolver(certificate.clone()),
            None => builder.with_no_client_auth(),
        };
        config.alpn_protocols = vec![if has_http2 { HTTP_2 } else { HTTP_1 }.to_vec()];
        config
    }
}

/// Shakes hands with the node `host` over `tcp`, as an operator. Its certificate must be for
/// `host`, or for `any_node`, the name in the certificates of all nodes. `authorities` are trusted
/// beside those of the system, in PEM.
///
/// # Errors
/// What is wrong with the node's certificate.
pub async fn secure_operator(
    tcp: TcpStream,
    host: &str,
    any_node: &str,
    authorities: Option<String>,
) -> Result<TlsStream<TcpStream>, String> {
    let to = Destination {
        name: any_node.to_owned(),
        port: 0,
        via: Vec::new(),
        tls: true,
        version: OriginHttpVersion::Http1,
        roots: authorities,
        is_anonymous: true,
    };
    let host = Host::parse(host).map_err(|invalid| invalid.to_string())?;
    Tls::default().secure(tcp, &to, &host).await
}

const NO_HTTP_2: &str = "it does not offer HTTP/2 with TLS: set http_version = \"http1.1\"";

fn server_name(host: &str) -> Result<ServerName<'static>, String> {
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
    name.map_err(|_| format!("{host} is no name that a certificate can have"))
}

/// The certificates in an origin's settings.
fn read_roots(pem: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let pem = text::pem::normalize(pem).map_err(|error| format!("its ca_file, {error}"))?;
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    let read = read.ok().filter(|read| !read.is_empty());
    read.ok_or_else(|| "its ca_file has no certificates in PEM".to_owned())
}

/// Trusts certificates that `roots` vouch for; nothing without any.
fn authority(
    roots: &[CertificateDer<'static>],
) -> Result<Option<Arc<WebPkiServerVerifier>>, String> {
    let mut store = RootCertStore::empty();
    store.add_parsable_certificates(roots.iter().cloned());
    if store.is_empty() {
        return Ok(None);
    }
    WebPkiServerVerifier::builder_with_provider(Arc::new(store), Arc::new(provider()))
        .build()
        .map(Some)
        .map_err(|error| error.to_string())
}

/// What the system trusts. Reading it takes milliseconds.
async fn system() -> Result<Arc<WebPkiServerVerifier>, String> {
    let read = || authority(&http_client::system_roots());
    let read = tokio::task::spawn_blocking(read).await.map_err(|error| error.to_string())?;
    read?.ok_or_else(|| {
        "this node has no trusted CAs: install the package ca-certificates, or \
         name the CA of this origin with ca_file"
            .to_owned()
    })
}

/// What went wrong in a handshake, and what to do about it.
fn explain(error: &io::Error) -> String {
    let Some(cause) = error.get_ref().and_then(|cause| cause.downcast_ref::<Error>()) else {
        return match error.kind() {
            io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => {
                "it closed the connection during the TLS handshake".to_owned()
            }
            _ => error.to_string(),
        };
    };
    match cause {
        Error::InvalidCertificate(rustls::CertificateError::Other(other)) => {
            match other.0.downcast_ref::<Distrust>() {
                Some(distrust) => distrust.to_string(),
                None => format!("its certificate is unusable: {other}"),
            }
        }
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            "it does not use TLS at this port: set protocol_policy = \"http-only\" with its \
             http_port, or https_port to another port"
                .to_owned()
        }
        Error::AlertReceived(AlertDescription::NoApplicationProtocol) => NO_HTTP_2.to_owned(),
        Error::AlertReceived(AlertDescription::UnrecognisedName) => {
            "it has no site for this name: set `host` to the name that it expects".to_owned()
        }
        Error::AlertReceived(AlertDescription::ProtocolVersion) | Error::PeerIncompatible(_) => {
            format!("it supports neither TLS 1.2 nor 1.3 as this node does: {cause}")
        }
        other => format!("the TLS handshake failed: {other}"),
    }
}

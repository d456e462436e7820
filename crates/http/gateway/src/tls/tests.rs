//! Handshakes in memory between our side and rustls's client.

use std::io;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::FutureExt;
use http_core::tls::provider;
use model::ticket_key::{TicketKey, TicketKeys};
use model::{Host, HttpVersion, SecurityPolicy};
use policy::TlsTerms;
use rcgen::{
    CertificateParams, KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_RSA_SHA256, SignatureAlgorithm,
    date_time_ymd,
};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::version::{TLS12, TLS13};
use rustls::{
    AlertDescription, ClientConfig, DigitallySignedStruct, Error, HandshakeKind, SignatureScheme,
    SupportedProtocolVersion,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::sync::CancellationToken;

use super::certificate::Certificate;
use super::certificates::Certificates;
use super::handshake::Security;
use super::tickets::SessionKeys;
use crate::Limits;
use crate::connection::{self, Guest};
use crate::places::Places;
use crate::terms::{Tasks, Terms, Visit};

mod chains;
mod reading;
mod records;

const YEARS: [i32; 2] = [2020, 2090];

fn now() -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000)
}

/// A certificate and its key in PEM.
struct Pem {
    chain: String,
    key: String,
}

fn issue(names: &[&str], kind: &'static SignatureAlgorithm, [from, until]: [i32; 2]) -> Pem {
    let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
    let mut params = CertificateParams::new(names).unwrap();
    params.not_before = date_time_ymd(from, 1, 1);
    params.not_after = date_time_ymd(until, 1, 1);
    let key = KeyPair::generate_for(kind).unwrap();
    Pem { chain: params.self_signed(&key).unwrap().pem(), key: key.serialize_pem() }
}

fn certificate(names: &[&str]) -> Certificate {
    let pem = issue(names, &PKCS_ECDSA_P256_SHA256, YEARS);
    Certificate::read(pem.chain.as_bytes(), pem.key.as_bytes(), now()).unwrap()
}

/// Answers with the scheme, and for two hosts with other terms.
struct Site;

impl Visit for Site {
    fn visit(&self, request: serve::Request) -> edge::ResponseFuture {
        let answer = format!(
            "{} for {:?}",
            request.scheme.as_str(),
            request.handshake.as_ref().map(|it| &it.host)
        );
        let body = ports::Body::from_bytes(answer.into());
        let answer = serve::Response::new(http::StatusCode::OK, http::HeaderMap::new(), body);
        std::future::ready(answer).left_future()
    }

    fn tls_terms(&self, host: &Host) -> Option<TlsTerms> {
        let (security, http) = match host.as_str() {
            "strict.example" => (SecurityPolicy::Tls13From2025, HttpVersion::Http2),
            "old.example" => (SecurityPolicy::default(), HttpVersion::Http1),
            "nobody.example" => return None,
            _ => (SecurityPolicy::default(), HttpVersion::Http2),
        };
        Some(TlsTerms { security, http, client_roots: None })
    }

    fn tls_challenge(&self, host: &Host) -> Option<[u8; 32]> {
        (host.as_str() == "proven.example").then_some([7; 32])
    }
}

/// A listener without a socket.
struct Door(Arc<Terms>, Arc<Security>);

impl Door {
    fn open(certificates: &Arc<Certificates>) -> Door {
        Door::sharing(&Arc::default(), certificates)
    }

    /// With the session keys that other nodes have too.
    fn sharing(keys: &Arc<SessionKeys>, certificates: &Arc<Certificates>) -> Door {
        let terms = Terms {
            visit: Arc::new(Site),
            limits: Limits::default(),
            proxies: Arc::default(),
            trusts_forwarded_host: false,
            proxy_header: None,
            shutdown: CancellationToken::new().into(),
            tasks: Tasks::default(),
        };
        Door(Arc::new(terms), Arc::new(Security::new(Arc::clone(certificates), keys)))
    }

    async fn connect(&self) -> DuplexStream {
        let (near, far) = duplex(1024);
        let place = Places::new(self.0.limits).find(None).await.unwrap();
        let guest = Guest { stream: far, viewer: "192.0.2.7:9".parse().unwrap(), place };
        let (terms, security) = (Arc::clone(&self.0), Arc::clone(&self.1));
        tokio::spawn(connection::serve_secured(terms, security, guest));
        near
    }

    async fn greet(&self, host: &str, viewer: Viewer) -> io::Result<TlsStream<DuplexStream>> {
        self.greet_as(host, &viewer.settings()).await
    }

    async fn greet_as(
        &self,
        host: &str,
        viewer: &Arc<ClientConfig>,
    ) -> io::Result<TlsStream<DuplexStream>> {
        let name = ServerName::try_from(host.to_owned()).unwrap();
        TlsConnector::from(Arc::clone(viewer)).connect(name, self.connect().await).await
    }

    async fn alert(&self, host: &str, viewer: Viewer) -> AlertDescription {
        let error = self.greet(host, viewer).await.unwrap_err().into_inner().unwrap();
        match *error.downcast::<Error>().unwrap() {
            Error::AlertReceived(alert) => alert,
            other => panic!("no alert: {other}"),
        }
    }
}

/// What a viewer can do.
#[derive(Clone, Copy)]
struct Viewer {
    versions: &'static [&'static SupportedProtocolVersion],
    schemes: &'static [SignatureScheme],
    alpn: &'static [&'static str],
    names_host: bool,
}

impl Viewer {
    /// Two connections with the same settings can be of one session.
    fn settings(self) -> Arc<ClientConfig> {
        let mut config = ClientConfig::builder_with_provider(Arc::new(provider()))
            .with_protocol_versions(self.versions)
            .unwrap()
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Anything(self.schemes)))
            .with_no_client_auth();
        config.alpn_protocols = self.alpn.iter().map(|name| name.as_bytes().to_vec()).collect();
        config.enable_sni = self.names_host;
        Arc::new(config)
    }
}

static ONLY_12: &[&SupportedProtocolVersion] = &[&TLS12];

const MODERN: Viewer = Viewer {
    versions: &[&TLS13, &TLS12],
    schemes: &[SignatureScheme::ECDSA_NISTP256_SHA256, SignatureScheme::RSA_PSS_SHA256],
    alpn: &["h2", "http/1.1"],
    names_host: true,
};

/// Accepts every certificate with a signature of one of these kinds.
#[derive(Debug)]
struct Anything(&'static [SignatureScheme]);

impl ServerCertVerifier for Anything {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.to_vec()
    }
}

fn shown(stream: &TlsStream<DuplexStream>) -> CertificateDer<'static> {
    stream.get_ref().1.peer_certificates().unwrap()[0].clone()
}

fn leaf(certificate: &Certificate) -> CertificateDer<'static> {
    certificate.key.cert[0].clone()
}

fn store(certificates: &[&Certificate]) -> Arc<Certificates> {
    let found = Arc::new(Certificates::default());
    found.replace(certificates.iter().copied().cloned().collect());
    found
}

#[tokio::test]
async fn the_name_selects_the_certificate_and_a_swap_needs_no_restart() {
    let (shop, wild) = (certificate(&["shop.example"]), certificate(&["*.example"]));
    let certificates = store(&[&wild, &shop]);
    let door = Door::open(&certificates);
    for (host, expect) in
        [("shop.example", &shop), ("SHOP.example", &shop), ("other.example", &wild)]
    {
        let stream = door.greet(host, MODERN).await.unwrap();
        assert_eq!(shown(&stream), leaf(expect), "{host}");
    }
    let renewed = certificate(&["shop.example"]);
    certificates.replace(vec![renewed.clone()]);
    assert_eq!(shown(&door.greet("shop.example", MODERN).await.unwrap()), leaf(&renewed));
    let alert = door.alert("other.example", MODERN).await;
    assert_eq!(alert, AlertDescription::UnrecognisedName);
}

#[tokio::test]
async fn without_a_known_name_there_is_no_certificate() {
    let door = Door::open(&store(&[&certificate(&["shop.example", "nobody.example"])]));
    let nameless = Viewer { names_host: false, ..MODERN };
    for (host, viewer) in [
        ("shop.example", nameless),
        ("a.shop.example", MODERN),
        ("example", MODERN),
        // It has a certificate, but no distribution.
        ("nobody.example", MODERN),
        ("127.0.0.1", MODERN),
    ] {
        let alert = door.alert(host, viewer).await;
        assert_eq!(alert, AlertDescription::UnrecognisedName, "{host}");
    }
}

#[tokio::test]
async fn the_name_selects_the_terms() {
    let hosts = ["shop.example", "strict.example", "old.example"];
    let door = Door::open(&store(&[&certificate(&hosts)]));
    let older = Viewer { versions: ONLY_12, ..MODERN };
    for (host, viewer, alpn) in [
        ("shop.example", MODERN, "h2"),
        ("shop.example", older, "h2"),
        ("strict.example", MODERN, "h2"),
        ("old.example", MODERN, "http/1.1"),
    ] {
        let stream = door.greet(host, viewer).await.unwrap();
        assert_eq!(stream.get_ref().1.alpn_protocol(), Some(alpn.as_bytes()), "{host}");
    }
    let alert = door.alert("strict.example", older).await;
    assert_eq!(alert, AlertDescription::ProtocolVersion);
    let alert = door.alert("old.example", Viewer { alpn: &["h2"], ..MODERN }).await;
    assert_eq!(alert, AlertDescription::NoApplicationProtocol);
}

#[tokio::test]
async fn a_viewer_gets_a_key_that_it_can_verify() {
    let [ecdsa, rsa] = [&PKCS_ECDSA_P256_SHA256, &PKCS_RSA_SHA256].map(|kind| {
        let pem = issue(&["shop.example"], kind, YEARS);
        Certificate::read(pem.chain.as_bytes(), pem.key.as_bytes(), now()).unwrap()
    });
    let door = Door::open(&store(&[&rsa, &ecdsa]));
    for (schemes, expect) in [
        (MODERN.schemes, &ecdsa),
        (&[SignatureScheme::RSA_PSS_SHA256], &rsa),
        (&[SignatureScheme::ECDSA_NISTP256_SHA256], &ecdsa),
    ] {
        let stream = door.greet("shop.example", Viewer { schemes, ..MODERN }).await.unwrap();
        assert_eq!(shown(&stream), leaf(expect), "{schemes:?}");
    }
}

/// Makes a connection, and reads until the session's tickets have come, which follow the handshake.
async fn how(door: &Door, host: &str, viewer: &Arc<ClientConfig>) -> HandshakeKind {
    let mut stream = door.greet_as(host, viewer).await.unwrap();
    stream.write_all(b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n").await.unwrap();
    stream.read_to_end(&mut Vec::new()).await.unwrap();
    stream.get_ref().1.handshake_kind().unwrap()
}

#[tokio::test]
async fn a_session_resumes_on_another_node_for_the_same_name_and_terms() {
    let hosts = ["shop.example", "old.example", "strict.example"];
    let certificates = store(&[&certificate(&hosts)]);
    let keys = Arc::<SessionKeys>::default();
    let key = TicketKey { drawn_at: 1, name: [1; 16], secret: [2; 32] };
    keys.replace(TicketKeys::default().with([key]), 2);
    let [one, other] = [(), ()].map(|()| Door::sharing(&keys, &certificates));
    let stranger = Door::sharing(&Arc::default(), &certificates);
    for versions in [MODERN.versions, ONLY_12] {
        let viewer = Viewer { versions, alpn: &["http/1.1"], ..MODERN }.settings();
        assert_eq!(how(&one, "shop.example", &viewer).await, HandshakeKind::Full);
        assert_eq!(how(&other, "shop.example", &viewer).await, HandshakeKind::Resumed);
        assert_eq!(how(&other, "old.example", &viewer).await, HandshakeKind::Full);
        assert_eq!(how(&stranger, "shop.example", &viewer).await, HandshakeKind::Full);
    }
}

#[tokio::test]
async fn a_certificate_authority_sees_the_proof_and_gets_nothing_else() {
    let door = Door::open(&store(&[&certificate(&["shop.example", "proven.example"])]));
    let authority = Viewer { alpn: &["acme-tls/1"], ..MODERN };
    let mut stream = door.greet("proven.example", authority).await.unwrap();
    assert_eq!(stream.get_ref().1.alpn_protocol(), Some(&b"acme-tls/1"[..]));
    // An octet string of 32 bytes in another one (RFC 8737 §3).
    let proof = [&[4, 34, 4, 32][..], &[7; 32]].concat();
    assert!(shown(&stream).windows(proof.len()).any(|part| part == proof));
    let _ = stream.write_all(b"GET / HTTP/1.1\r\nHost: proven.example\r\n\r\n").await;
    let mut answer = Vec::new();
    let _ = stream.read_to_end(&mut answer).await;
    assert!(answer.is_empty());
    let alert = door.alert("shop.example", authority).await;
    assert_eq!(alert, AlertDescription::UnrecognisedName, "no order is under way");
}

#[tokio::test]
async fn requests_over_tls_are_https() {
    let door = Door::open(&store(&[&certificate(&["shop.example"])]));
    let viewer = Viewer { alpn: &["http/1.1"], ..MODERN };
    let mut stream = door.greet("shop.example", viewer).await.unwrap();
    let request = b"GET / HTTP/1.1\r\nHost: shop.example\r\nConnection: close\r\n\r\n";
    stream.write_all(request).await.unwrap();
    let mut answer = String::new();
    // An error would mean that the connection was cut without a closing alert.
    stream.read_to_string(&mut answer).await.unwrap();
    assert!(answer.ends_with("https for Some(shop.example)"), "{answer}");
}

#[tokio::test]
async fn what_is_not_tls_is_refused() {
    let door = Door::open(&store(&[&certificate(&["shop.example"])]));
    let endless = [&[22, 3, 1, 0x3f, 0xff, 1, 0, 0xff, 0xf0][..], &[0; 20_000]].concat();
    for bytes in [&b"GET / HTTP/1.1\r\nHost: shop.example\r\n\r\n"[..], &endless] {
        let mut stream = door.connect().await;
        // Fails when the other side ends the connection first.
        let _ = stream.write_all(bytes).await;
        let mut answer = Vec::new();
        let _ = stream.read_to_end(&mut answer).await;
        assert!(answer.len() <= 7, "{answer:?}");
    }
}

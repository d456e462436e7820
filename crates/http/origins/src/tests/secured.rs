//! Origins that use TLS: which certificates are accepted, what is said about the others, and how
//! connections are shared and resumed.

use std::net::IpAddr;

use gateway::{CertificateFile, WatchedCertificate};
use http_core::tls::provider;
use model::redirect::{Accepts, Location, RedirectTarget};
use model::{Host, Origin};
use ports::{OriginError, OriginRequest, Origins};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{HandshakeKind, RootCertStore, ServerConfig};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::*;
use crate::{Outbound, Reach};

const EMPTY: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";

/// An authority of our own.
struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pem: String,
}

/// A certificate with its key, in PEM.
struct OwnCertificate {
    chain: String,
    key: String,
}

impl Authority {
    fn new() -> Authority {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.distinguished_name.push(DnType::CommonName, "authority");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        let pem = params.self_signed(&key).unwrap().pem();
        Authority { issuer: Issuer::new(params, key), pem }
    }

    fn issue(&self, names: &[&str], [from, until]: [i32; 2]) -> OwnCertificate {
        let (params, key) = (params(names, [from, until]), KeyPair::generate().unwrap());
        let chain = params.signed_by(&key, &self.issuer).unwrap().pem();
        OwnCertificate { chain, key: key.serialize_pem() }
    }
}

fn params(names: &[&str], [from, until]: [i32; 2]) -> CertificateParams {
    let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
    let mut params = CertificateParams::new(names).unwrap();
    params.not_before = date_time_ymd(from, 1, 1);
    params.not_after = date_time_ymd(until, 1, 1);
    params
}

/// As `openssl req -x509` makes it: an authority's and a server's at once.
fn self_signed(name: &str) -> OwnCertificate {
    let mut params = params(&[name], [2020, 2090]);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().unwrap();
    OwnCertificate { chain: params.self_signed(&key).unwrap().pem(), key: key.serialize_pem() }
}

/// An origin that shows `papers`, and whose settings have `roots`.
async fn secured<F, A>(papers: &OwnCertificate, roots: &str, alpn: &[&str], play: F) -> Stage
where
    F: Fn(usize, TlsStream<TcpStream>) -> A + Clone + Send + Sync + 'static,
    A: Future<Output = ()> + Send + 'static,
{
    let chain: Result<Vec<_>, _> =
        CertificateDer::pem_slice_iter(papers.chain.as_bytes()).collect();
    let key = PrivateKeyDer::from_pem_slice(papers.key.as_bytes()).unwrap();
    let mut settings = ServerConfig::builder_with_provider(Arc::new(provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(chain.unwrap(), key)
        .unwrap();
    settings.alpn_protocols = alpn.iter().map(|name| name.as_bytes().to_vec()).collect();
    let acceptor = TlsAcceptor::from(Arc::new(settings));
    let mut stage = stage(move |at, stream| {
        let (acceptor, play) = (acceptor.clone(), play.clone());
        async move {
            if let Ok(stream) = acceptor.accept(stream).await {
                play(at, stream).await;
            }
        }
    })
    .await;
    stage.origin = Origin {
        https_port: stage.origin.http_port,
        roots: Some(roots.to_owned()),
        ..stage.origin.clone()
    };
    with_long_timeouts(stage)
}

async fn answer(_: usize, mut stream: TlsStream<TcpStream>) {
    let mut buffer = [0; 4096];
    while stream.read(&mut buffer).await.is_ok_and(|bytes| bytes > 0) {
        if stream.write_all(EMPTY).await.is_err() {
            return;
        }
    }
}

fn request(host: &str) -> OriginRequest {
    let request = to_origin(Method::GET, "/", Body::Empty);
    OriginRequest { tls: true, host: Host::parse(host).unwrap().into(), ..request }
}

async fn ask(outbound: &Outbound, origin: &Origin, host: &str) -> Result<(), OriginError> {
    let came = timeout(LONG, outbound.fetch(origin, request(host))).await.unwrap()?;
    read_all(came.body).await;
    Ok(())
}

#[tokio::test]
async fn a_certificate_that_is_not_accepted_is_explained() {
    const VALID: [i32; 2] = [2020, 2090];
    let (ours, theirs) = (Authority::new(), Authority::new());
    let name = "shop.example";
    for (papers, expect) in [
        (ours.issue(&[name], VALID), None),
        // Of the origin's `domain_name`.
        (ours.issue(&["127.0.0.1"], VALID), None),
        (ours.issue(&[name], [2020, 2021]), Some("expired on Fri, 01 Jan 2021 00:00:00 GMT")),
        (ours.issue(&[name], [2089, 2090]), Some("not valid yet, but from Sat, 01 Jan 2089")),
        (ours.issue(&["a.example", "b.example"], VALID), Some("for a.example, b.example, not for")),
        (ours.issue(&[], VALID), Some("names no host")),
        (theirs.issue(&[name], VALID), Some("name that CA's certificate with ca_file")),
        (self_signed(name), Some("is self-signed: to trust it")),
    ] {
        let stage = secured(&papers, &ours.pem, &[], answer).await;
        let said = ask(&Outbound::new(), &stage.origin, name).await;
        match expect {
            None => said.unwrap(),
            Some(expect) => {
                let said = said.unwrap_err();
                assert!(matches!(said, OriginError::Misnamed(_)), "{said}");
                assert!(said.to_string().contains(expect), "{expect}: {said}");
            }
        }
    }
}

#[tokio::test]
async fn a_self_signed_certificate_is_trusted_if_the_settings_have_it() {
    let (papers, other) = (self_signed("shop.example"), self_signed("shop.example"));
    let stage = secured(&papers, &papers.chain, &[], answer).await;
    ask(&Outbound::new(), &stage.origin, "shop.example").await.unwrap();
    let said = ask(&Outbound::new(), &stage.origin, "bank.example").await.unwrap_err();
    assert!(said.to_string().contains("for shop.example, not for bank.example"), "{said}");
    let origin = Origin { sni: Host::parse("shop.example").ok(), ..stage.origin.clone() };
    ask(&Outbound::new(), &origin, "bank.example").await.unwrap();
    let stage = secured(&other, &papers.chain, &[], answer).await;
    let said = ask(&Outbound::new(), &stage.origin, "shop.example").await.unwrap_err();
    assert!(said.to_string().contains("self-signed"), "{said}");
}

#[tokio::test]
async fn certificate_with_only_a_common_name_is_trusted_only_as_itself() {
    let authority = Authority::new();
    let papers = authority.issue(&[], [2020, 2090]);
    for (roots, is_trusted) in [(&papers.chain, true), (&authority.pem, false)] {
        let stage = secured(&papers, roots, &[], answer).await;
        assert_eq!(ask(&Outbound::new(), &stage.origin, "nas.example").await.is_ok(), is_trusted);
    }
}

#[tokio::test]
async fn http2_is_agreed_on_or_its_absence_explained() {
    let authority = Authority::new();
    let papers = authority.issue(&["shop.example"], [2020, 2090]);
    for (alpn, expect) in
        [(&["http/1.1", "h2"][..], None), (&["http/1.1"], Some("http1.1")), (&[], Some("http1.1"))]
    {
        let mut stage = secured(&papers, &authority.pem, alpn, |_, stream| async move {
            let mut connection = h2::server::handshake(stream).await.unwrap();
            while let Some(Ok((request, mut respond))) = connection.accept().await {
                assert_eq!(request.uri(), "https://shop.example/");
                respond.send_response(http::Response::new(()), true).unwrap();
            }
        })
        .await;
        stage.origin.http_version = model::origin::OriginHttpVersion::Http2;
        let said = ask(&Outbound::new(), &stage.origin, "shop.example").await;
        let said = said.err().map(|error| error.to_string());
        let is_expected =
            said.as_deref().zip(expect).is_some_and(|(said, part)| said.contains(part));
        assert!(is_expected || said.is_none() && expect.is_none(), "{alpn:?}: {said:?}");
    }
}

#[tokio::test]
async fn a_port_without_tls_is_recognized() {
    let stage = stage(|_, mut stream| async move {
        read_until(&mut stream, "\0").await;
        let _ = stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await;
    })
    .await;
    let port = stage.origin.http_port;
    let roots = Some(Authority::new().pem);
    let origin = Origin { https_port: port, roots, ..stage.origin.clone() };
    let said = ask(&Outbound::new(), &origin, "shop.example").await.unwrap_err().to_string();
    assert!(said.contains("does not use TLS at this port: set protocol_policy"), "{said}");
}

#[tokio::test]
async fn a_handshake_counts_into_the_connection_timeout() {
    let stage = stage(|_, stream| async move {
        let _held = stream;
        std::future::pending().await
    })
    .await;
    let roots = Some(Authority::new().pem);
    let origin = Origin { https_port: stage.origin.http_port, roots, ..stage.origin.clone() };
    let said = ask(&Outbound::new(), &origin, "shop.example").await.unwrap_err();
    assert!(matches!(&said, OriginError::Unconnected(why) if why.contains("within 1 s")), "{said}");
}

/// With another host, another certificate may be needed.
#[tokio::test]
async fn a_connection_serves_one_host_and_the_next_one_resumes_its_session() {
    let authority = Authority::new();
    let papers = authority.issue(&["shop.example", "bank.example"], [2020, 2090]);
    let (tell, mut told) = tokio::sync::mpsc::unbounded_channel();
    let play = move |at, stream: TlsStream<TcpStream>| {
        let tls = stream.get_ref().1;
        tell.send((tls.server_name().map(str::to_owned), tls.handshake_kind())).unwrap();
        answer(at, stream)
    };
    let stage = secured(&papers, &authority.pem, &[], play).await;
    let outbound = Outbound::new();
    for host in ["shop.example", "shop.example", "bank.example", "shop.example"] {
        ask(&outbound, &stage.origin, host).await.unwrap();
    }
    // At the limit, a connection for another host makes room.
    let narrow = Origin { connections_max: 1, ..stage.origin.clone() };
    for host in ["shop.example", "bank.example"] {
        ask(&outbound, &narrow, host).await.unwrap();
    }
    let full = HandshakeKind::Full;
    for (host, expect) in [
        ("shop.example", full),
        ("bank.example", full),
        ("shop.example", HandshakeKind::Resumed),
        ("bank.example", HandshakeKind::Resumed),
    ] {
        assert_eq!(told.recv().await.unwrap(), (Some(host.to_owned()), Some(expect)), "{host}");
    }
    assert!(told.try_recv().is_err());
}

#[tokio::test]
async fn an_origin_that_asks_gets_the_latest_certificate_and_a_redirect_s_target_none() {
    let authority = Authority::new();
    let home = tempfile::tempdir().unwrap();
    let files = CertificateFile {
        chain: home.path().join("client.pem"),
        key: home.path().join("client.key"),
    };
    let renew = || {
        let papers = authority.issue(&["node.example"], [2020, 2090]);
        std::fs::write(&files.chain, &papers.chain).unwrap();
        std::fs::write(&files.key, &papers.key).unwrap();
        CertificateDer::from_pem_slice(papers.chain.as_bytes()).unwrap()
    };
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(authority.pem.as_bytes()).unwrap()).unwrap();
    let verifier = rustls::server::WebPkiClientVerifier::builder_with_provider(
        Arc::new(roots),
        Arc::new(provider()),
    );
    let papers = authority.issue(&["shop.example"], [2020, 2090]);
    let key = PrivateKeyDer::from_pem_slice(papers.key.as_bytes()).unwrap();
    let chain = CertificateDer::from_pem_slice(papers.chain.as_bytes()).unwrap();
    let mut settings = ServerConfig::builder_with_provider(Arc::new(provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_client_cert_verifier(verifier.allow_unauthenticated().build().unwrap())
        .with_single_cert(vec![chain], key)
        .unwrap();
    settings.send_tls13_tickets = 0;
    let acceptor = TlsAcceptor::from(Arc::new(settings));
    let (tell, mut told) = tokio::sync::mpsc::unbounded_channel();
    let stage = stage(move |at, stream| {
        let (acceptor, tell) = (acceptor.clone(), tell.clone());
        async move {
            let stream = acceptor.accept(stream).await.unwrap();
            let shown = stream.get_ref().1.peer_certificates().map(|it| it[0].clone().into_owned());
            tell.send(shown).unwrap();
            answer(at, stream).await;
        }
    })
    .await;
    let first = renew();
    let client_certificate = Some(Arc::new(WatchedCertificate::read(files.clone()).unwrap()) as _);
    let outbound = Outbound::within(Reach { client_certificate, ..Reach::default() }, 9);
    let origin = Origin {
        https_port: stage.origin.http_port,
        roots: Some(authority.pem.clone()),
        keepalive_timeout_seconds: 0,
        ..stage.origin.clone()
    };
    ask(&outbound, &origin, "shop.example").await.unwrap();
    assert_eq!(told.recv().await.unwrap(), Some(first));
    let second = renew();
    ask(&outbound, &origin, "shop.example").await.unwrap();
    assert_eq!(told.recv().await.unwrap(), Some(second));

    let location = Location::parse("https://shop.example/").unwrap();
    let mut headers = model::RequestHeaders::default();
    let target = RedirectTarget { location, accepts: Accepts::Any };
    headers.metadata.redirect_target = Some(Arc::new(target));
    let hop = OriginRequest { headers: headers.into(), ..request("shop.example") };
    timeout(LONG, outbound.fetch(&origin, hop)).await.unwrap().unwrap();
    assert_eq!(told.recv().await.unwrap(), None);
}

#[tokio::test]
async fn a_websocket_goes_through_tls() {
    let authority = Authority::new();
    let papers = authority.issue(&["shop.example"], [2020, 2090]);
    let play = |_, mut stream: TlsStream<TcpStream>| async move {
        accept_websocket(&mut stream, "hi ").await;
        let (mut from, mut to) = tokio::io::split(stream);
        let _ = tokio::io::copy(&mut from, &mut to).await;
        let _ = to.shutdown().await;
    };
    let stage = secured(&papers, &authority.pem, &[], play).await;
    let sent = stream::iter(chunks(&["a", "bc"])).boxed();
    let request = OriginRequest { websocket: Some(sent), ..request("shop.example") };
    let came = Outbound::new().fetch(&stage.origin, request).await.unwrap();
    assert_eq!(came.status, StatusCode::SWITCHING_PROTOCOLS);
    let (content, _, error) = read_all(came.body).await;
    assert_eq!((content.as_str(), error), ("hi abc", None));
}

/// Addresses of names are those of the machine's own files, without any DNS.
#[tokio::test]
async fn a_name_in_the_hosts_file_needs_no_dns() {
    let names = crate::names::Names::new();
    let until = tokio::time::Instant::now() + LONG;
    let found = names.of("localhost").addresses(until).await.unwrap().unwrap();
    assert!(found.iter().all(IpAddr::is_loopback) && !found.is_empty(), "{found:?}");
}

//! HTTP/3 with a raw client over quinn, which can break every rule.

use std::fmt::Debug;
use std::time::SystemTime;

use http::HeaderValue;
use quinn::crypto::rustls::QuicClientConfig;
use quinn::{ConnectionError, ReadError, ReadToEndError, RecvStream, SendStream, VarInt};
use rustls::pki_types::CertificateDer;

use super::*;
use crate::http3::code::Code;
use crate::http3::viewer::{self, Part, data, fields};
use crate::{Certificate, Certificates};

mod connections;
mod rules;

/// A listener with a certificate of its own.
pub(super) struct Front {
    address: SocketAddr,
    certificate: CertificateDer<'static>,
    shutdown: CancellationToken,
    connections: crate::Shutdown,
    serving: JoinHandle<()>,
    _close: DropGuard,
}

impl Front {
    /// The settings of a client that trusts its certificate.
    fn client(&self) -> quinn::ClientConfig {
        let mut roots = rustls::RootCertStore::empty();
        roots.add(self.certificate.clone()).unwrap();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let mut tls = rustls::ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        tls.alpn_protocols = vec![b"h3".to_vec()];
        let tls = QuicClientConfig::try_from(tls).unwrap();
        quinn::ClientConfig::new(Arc::new(tls))
    }
}

pub(super) fn open_front<F, A>(settings: impl Into<crate::Settings>, answer: F) -> Front
where
    F: Fn(Request) -> A + Send + Sync + 'static,
    A: Future<Output = Response> + Send + 'static,
{
    let pair = rcgen::generate_simple_self_signed(["shop.example".to_owned()]).unwrap();
    let (chain, key) = (pair.cert.pem(), pair.signing_key.serialize_pem());
    let now = SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000);
    let certificates = Arc::new(Certificates::default());
    certificates.replace(vec![Certificate::read(chain.as_bytes(), key.as_bytes(), now).unwrap()]);
    let listener = Listener::bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let listener = listener
        .secured_by(certificates, &Arc::default())
        .with_http3(None, quinn::congestion::CubicConfig::default(), quinn::TokioRuntime, b"secret")
        .unwrap();
    let (address, shutdown) = (listener.local_addr(), CancellationToken::new());
    let certificate = pair.cert.der().clone();
    let connections = crate::Shutdown::from(shutdown.clone());
    let (visit, (_, settings)) =
        (Arc::new(Answering(answer)), tokio::sync::watch::channel(settings.into()));
    let serving = tokio::spawn(crate::serve(vec![listener], visit, settings, connections.clone()));
    Front {
        connections,
        address,
        certificate,
        shutdown: shutdown.clone(),
        serving,
        _close: shutdown.drop_guard(),
    }
}

fn served() -> Front {
    open_front(Limits::default(), |_| async { text("served") })
}

/// A connection whose control stream has settings.
pub(super) struct Caller {
    pub(super) quic: quinn::Connection,
    control: SendStream,
    _endpoint: quinn::Endpoint,
}

impl Caller {
    pub(super) async fn connect(front: &Front) -> Caller {
        Caller::say(front, &[0x0, 0x4, 0]).await
    }

    /// Connects, and opens one stream with these bytes.
    async fn say(front: &Front, bytes: &[u8]) -> Caller {
        let endpoint = quinn::Endpoint::client("127.0.0.1:0".parse().unwrap()).unwrap();
        let quic = endpoint.connect_with(front.client(), front.address, "shop.example").unwrap();
        let quic = timeout(LONG, quic).await.unwrap().unwrap();
        let mut control = quic.open_uni().await.unwrap();
        control.write_all(bytes).await.unwrap();
        Caller { quic, control, _endpoint: endpoint }
    }

    /// Sends `bytes` as a whole request.
    pub(super) async fn ask(&self, bytes: &[u8]) -> Result<Answer, Option<VarInt>> {
        let (mut stream, answer) = self.begin(bytes).await;
        let _ = stream.finish();
        read(answer).await
    }

    pub(super) async fn begin(&self, bytes: &[u8]) -> (SendStream, RecvStream) {
        let (mut stream, answer) = self.quic.open_bi().await.unwrap();
        stream.write_all(bytes).await.unwrap();
        (stream, answer)
    }

    /// The code with which the connection was closed.
    async fn farewell(&self) -> VarInt {
        match timeout(LONG, self.quic.closed()).await.unwrap() {
            ConnectionError::ApplicationClosed(close) => close.error_code,
            other => panic!("{other}"),
        }
    }
}

/// Heads and body of a response.
#[derive(Debug)]
pub(super) struct Answer {
    /// The lines of each section: interim responses, the head, trailers.
    sections: Vec<Vec<(String, String)>>,
    content: Vec<u8>,
}

impl Answer {
    pub(super) fn status(&self) -> &str {
        &self.sections[0][0].1
    }

    pub(super) fn text(&self) -> &str {
        std::str::from_utf8(&self.content).unwrap()
    }
}

/// Reads a response; an error is the code of its reset, or none if the connection ended.
pub(super) async fn read(mut answer: RecvStream) -> Result<Answer, Option<VarInt>> {
    let bytes = match timeout(LONG, answer.read_to_end(usize::MAX)).await.unwrap() {
        Ok(bytes) => bytes,
        Err(ReadToEndError::Read(ReadError::Reset(code))) => return Err(Some(code)),
        Err(_) => return Err(None),
    };
    let mut answer = Answer { sections: Vec::new(), content: Vec::new() };
    let text = |bytes: Bytes| String::from_utf8(bytes.into()).unwrap();
    for part in viewer::parts(bytes.into()).unwrap() {
        match part {
            Part::Fields(lines) => {
                let lines = lines.into_iter().map(|(name, value)| (text(name), text(value)));
                answer.sections.push(lines.collect());
            }
            Part::Data(data) => answer.content.extend_from_slice(&data),
        }
    }
    Ok(answer)
}

type Field<'a> = (&'a str, &'a str);

fn head<'a>(method: &'a str, path: &'a str, more: &[Field<'a>]) -> Vec<u8> {
    let start = [(":method", method), (":scheme", "https"), (":authority", "a"), (":path", path)];
    fields(start.into_iter().chain(more.iter().copied()))
}

fn get(path: &str) -> Vec<u8> {
    head("GET", path, &[])
}

fn code(code: Code) -> VarInt {
    code.into()
}

#[track_caller]
fn check<T: Debug>(found: Result<T, Option<VarInt>>, expect: Code, what: impl Debug) {
    assert_eq!(found.unwrap_err(), Some(code(expect)), "{what:?}");
}

#[tokio::test]
async fn a_request_over_quic_is_answered() {
    let front = open_front(Limits::default(), |request: Request| async move {
        let Request { version, method, host, target, .. } = request;
        let (content, ..) = read_all(request.body).await;
        text(format!("{version:?} {method} {host} {target} {content}"))
    });
    let caller = Caller::connect(&front).await;
    let answer = caller.ask(&[head("POST", "/a?b", &[]), data(b"ab"), data(b"c")].concat()).await;
    let answer = answer.unwrap();
    assert_eq!((answer.status(), answer.text()), ("200", "HTTP/3.0 POST a /a?b abc"));
    let names: Vec<&str> = answer.sections[0].iter().map(|(name, _)| name.as_str()).collect();
    assert_eq!(names, [":status", "content-length", "date"]);
}

#[tokio::test]
async fn interim_responses_and_trailers_go_out_over_http3() {
    let front = open_front(Limits::default(), |request: Request| async move {
        let tell = request.interim.unwrap();
        let field =
            |name, value| (http::HeaderName::from_static(name), HeaderValue::from_static(value));
        let link = field("link", "</a.css>; rel=preload");
        tell(StatusCode::EARLY_HINTS, [link, field("connection", "x")].into_iter().collect());
        tokio::task::yield_now().await;
        tell(StatusCode::PROCESSING, HeaderMap::new());
        let mut parts = chunks(&["a", "", "b"]);
        parts.push(Ok(Chunk::Trailers([field("x-end", "9")].into_iter().collect())));
        ok(Body::Stream { stream: stream::iter(parts).boxed(), bytes: None })
    });
    let answer = Caller::connect(&front).await.ask(&get("/")).await.unwrap();
    let line = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let link = line("link", "</a.css>; rel=preload");
    assert_eq!(answer.sections[0], [line(":status", "103"), link]);
    assert_eq!(answer.sections[1], [line(":status", "102")]);
    assert_eq!(answer.sections[2][0], line(":status", "200"));
    assert_eq!((answer.text(), &answer.sections[3]), ("ab", &vec![line("x-end", "9")]));
}

#[tokio::test]
async fn head_keeps_the_length_over_http3() {
    let front = served();
    let answer = Caller::connect(&front).await.ask(&head("HEAD", "/", &[])).await.unwrap();
    assert!(answer.sections[0].contains(&("content-length".to_owned(), "6".to_owned())));
    assert!(answer.content.is_empty());
}

/// RFC 9110 §10.1.1: `100 Continue` comes when somebody wants the body.
#[tokio::test]
async fn a_held_body_is_asked_for_when_it_is_read() {
    let front = open_front(Limits::default(), |request: Request| async move {
        assert!(!request.headers.contains_key(http::header::EXPECT));
        match request.target.as_str() {
            "/read" => text(read_all(request.body).await.0),
            _ => text("unread"),
        }
    });
    let caller = Caller::connect(&front).await;
    let held = |path| head("PUT", path, &[("expect", "100-continue"), ("content-length", "3")]);
    let (mut stream, mut answer) = caller.begin(&held("/read")).await;
    let interim = timeout(LONG, answer.read_chunk(64, true)).await.unwrap().unwrap().unwrap();
    assert_eq!(interim.bytes[..], [0x1, 0x40, 4, 0, 0, 0xff, 0], "`:status 100` is entry 63");
    stream.write_all(&data(b"abc")).await.unwrap();
    stream.finish().unwrap();
    assert_eq!(read(answer).await.unwrap().text(), "abc");
    let (_stream, answer) = caller.begin(&held("/unread")).await;
    let answer = read(answer).await.unwrap();
    assert_eq!((answer.status(), answer.text()), ("200", "unread"));
}

#[tokio::test]
async fn request_whose_stream_ends_after_its_headers_has_no_body() {
    let front = open_front(Limits::default(), |request: Request| async move {
        text(if matches!(request.body, Body::Empty) { "no body" } else { "a body" })
    });
    let caller = Caller::connect(&front).await;
    let (mut stream, answer) = caller.begin(&head("PATCH", "/", &[])).await;
    // Once a later request is answered, the headers of the first have arrived.
    caller.ask(&get("/")).await.unwrap();
    let _ = stream.finish();
    assert_eq!(read(answer).await.unwrap().text(), "no body");
    let (_still_open, answer) = caller.begin(&head("PATCH", "/", &[])).await;
    assert_eq!(read(answer).await.unwrap().text(), "a body");
}

#[tokio::test]
async fn a_broken_body_resets_its_stream_over_http3() {
    let front = open_front(Limits::default(), |_| async move {
        ok(Body::Stream { stream: broken_stream(&["abc"]), bytes: None })
    });
    let caller = Caller::connect(&front).await;
    check(caller.ask(&get("/")).await, Code::InternalError, "broken");
}

#[tokio::test]
async fn a_body_is_read_no_faster_than_its_viewer_reads() {
    let taken = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&taken);
    let front = open_front(Limits::default(), move |_| {
        let stream = endless(&counted);
        async move { ok(Body::Stream { stream, bytes: None }) }
    });
    let caller = Caller::connect(&front).await;
    let (mut stream, mut answer) = caller.begin(&get("/")).await;
    stream.finish().unwrap();
    let mut read = 0;
    while read < 9_000_000 {
        read += answer.read_chunk(usize::MAX, true).await.unwrap().unwrap().bytes.len();
    }
    // Until the windows are full, the count grows.
    let mut before = 0;
    while before != taken.load(SeqCst) {
        before = taken.load(SeqCst);
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    assert!(before < read + 4_000_000, "{before} of {read}");
    answer.stop(code(Code::RequestCancelled)).unwrap();
    assert_eq!(caller.ask(&head("HEAD", "/", &[])).await.unwrap().status(), "200");
}

#[tokio::test]
async fn an_upload_is_read_no_faster_than_its_reader_reads() {
    let (go, began) = (CancellationToken::new(), CancellationToken::new());
    let (wait, begin) = (go.clone(), began.clone());
    let front = open_front(Limits::default(), move |request: Request| {
        let (wait, begin) = (wait.clone(), begin.clone());
        async move {
            begin.cancel();
            wait.cancelled().await;
            text(read_all(request.body).await.0.len().to_string())
        }
    });
    let caller = Caller::connect(&front).await;
    let (mut stream, answer) = caller.begin(&head("POST", "/", &[])).await;
    timeout(LONG, began.cancelled()).await.unwrap();
    let piece = data(&[b'x'; 64 * 1024]);
    let mut sent = 0;
    while timeout(Duration::from_millis(300), stream.write_all(&piece)).await.is_ok() {
        sent += 64 * 1024;
        assert!(sent < 1_000_000);
    }
    go.cancel();
    // The last piece was written in part, and its rest cannot be known: the request is abandoned.
    stream.reset(code(Code::RequestCancelled)).unwrap();
    let _ = read(answer).await;
    let answer = caller.ask(&[head("POST", "/", &[]), piece].concat()).await.unwrap();
    assert_eq!(answer.text(), "65536");
}

//! WebSockets on a stream of HTTP/2 (RFC 8441) and HTTP/3 (RFC 9220).

use h2::ext::Protocol;

use super::super::http3::{Caller, open_front, read};
use super::*;
use crate::http3::viewer::{data, fields};

type Opened = (h2::RecvStream, h2::SendStream<Bytes>);

/// A connection whose server has said that it knows extended `CONNECT`.
async fn connect(door: &Door) -> h2::client::SendRequest<Bytes> {
    let stream = TcpStream::connect(door.address).await.unwrap();
    let (sender, connection) = h2::client::handshake(stream).await.unwrap();
    tokio::spawn(connection);
    let mut sender = sender.ready().await.unwrap();
    while !sender.is_extended_connect_protocol_enabled() {
        tokio::task::yield_now().await;
        sender = sender.ready().await.unwrap();
    }
    sender
}

async fn ask(
    viewer: &mut h2::client::SendRequest<Bytes>,
    protocol: &str,
    version: &str,
) -> (http::response::Parts, Opened) {
    let request = http::Request::connect("http://shop.example/chat");
    let mut request = request.header("sec-websocket-version", version).body(()).unwrap();
    request.extensions_mut().insert(Protocol::from(protocol));
    let (answer, sending) = viewer.send_request(request, false).unwrap();
    let (head, body) = timeout(LONG, answer).await.unwrap().unwrap().into_parts();
    (head, (body, sending))
}

async fn heard(body: &mut h2::RecvStream, end: &str) -> String {
    let mut said = Vec::new();
    while !said.ends_with(end.as_bytes()) {
        let Some(data) = timeout(LONG, body.data()).await.unwrap() else { break };
        said.extend_from_slice(&data.unwrap());
    }
    String::from_utf8(said).unwrap()
}

#[tokio::test]
async fn a_stream_of_http2_is_a_websocket_beside_others() {
    let stage = echo().await;
    let door = open(Limits::default(), pass_on(&stage));
    let mut viewer = connect(&door).await;
    let (head, (mut body, mut sending)) = ask(&mut viewer, "websocket", "13").await;
    assert_eq!(head.status, StatusCode::OK);
    assert_eq!(head.headers["sec-websocket-protocol"], "chat");
    for name in ["sec-websocket-accept", "upgrade", "connection", "content-length"] {
        assert!(!head.headers.contains_key(name), "{name}");
    }
    sending.send_data("one".into(), false).unwrap();
    assert_eq!(heard(&mut body, "one").await, "hi one");
    let (_, (mut other, mut others)) = ask(&mut viewer, "websocket", "13").await;
    others.send_data("two".into(), true).unwrap();
    assert_eq!(heard(&mut other, "none").await, "hi two", "it ends when the viewer ends it");
    sending.send_data("more".into(), true).unwrap();
    assert_eq!(heard(&mut body, "none").await, "more");
}

#[tokio::test]
async fn other_protocols_and_versions_are_refused() {
    let stage = echo().await;
    let door = open(Limits::default(), pass_on(&stage));
    let mut viewer = connect(&door).await;
    assert_eq!(ask(&mut viewer, "connect-udp", "13").await.0.status, 501);
    let refused = ask(&mut viewer, "websocket", "8").await.0;
    assert_eq!(refused.status, 400);
    assert_eq!(refused.headers["sec-websocket-version"], "13");
    let plain = http::Request::connect("shop.example:443").body(()).unwrap();
    let (answer, _) = viewer.send_request(plain, true).unwrap();
    assert_eq!(answer.await.unwrap().status(), 405);
    assert_eq!(stage.connections.load(SeqCst), 0);
}

#[tokio::test]
async fn a_stream_of_http3_is_a_websocket() {
    let stage = echo().await;
    let front = open_front(Limits::default(), pass_on(&stage));
    let caller = Caller::connect(&front).await;
    let ask = |protocol| {
        fields([
            (":method", "CONNECT"),
            (":protocol", protocol),
            (":scheme", "https"),
            (":authority", "shop.example"),
            (":path", "/chat"),
            ("sec-websocket-version", "13"),
        ])
    };
    let (mut sending, body) = caller.begin(&ask("websocket")).await;
    sending.write_all(&data(b"hello")).await.unwrap();
    sending.finish().unwrap();
    let answer = read(body).await.unwrap();
    assert_eq!((answer.status(), answer.text()), ("200", "hi hello"));
    assert_eq!(caller.ask(&ask("connect-udp")).await.unwrap().status(), "501");
}

#[tokio::test]
async fn http3_says_that_it_knows_extended_connect() {
    let front = open_front(Limits::default(), |_| async { text("served") });
    let caller = Caller::connect(&front).await;
    let mut control = timeout(LONG, caller.quic.accept_uni()).await.unwrap().unwrap();
    let mut settings = [0; 10];
    timeout(LONG, control.read_exact(&mut settings)).await.unwrap().unwrap();
    // SETTINGS_ENABLE_CONNECT_PROTOCOL (RFC 9220 §3).
    assert!(settings.ends_with(&[0x8, 1]), "{settings:02x?}");
}

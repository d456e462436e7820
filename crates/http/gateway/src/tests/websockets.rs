//! WebSockets between a viewer and an origin, both of them raw sockets: what one sends, the other
//! gets, and nobody else.

use model::limits::websockets;
use origins::Outbound;
use ports::{OriginRequest, Origins};

use super::*;

mod streams;

const KEY: &str = "dGhlIHNhbXBsZSBub25jZQ==";
const ACCEPT: &str = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=";

/// A viewer's handshake.
fn handshake(target: &str) -> String {
    format!(
        "GET {target} HTTP/1.1\r\nHost: shop.example\r\nConnection: Upgrade\r\n\
         Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {KEY}\r\n\r\n"
    )
}

/// Passes every request on to the origin of `stage`.
fn pass_on(stage: &Stage) -> impl Fn(Request) -> BoxFuture<'static, Response> + use<> {
    let (outbound, origin) = (Outbound::new(), stage.origin.clone());
    move |request: Request| {
        let to_origin = to_origin(request.method, &request.target, request.body);
        let to_origin = OriginRequest { websocket: request.websocket, ..to_origin };
        let answer = outbound.fetch(&origin, to_origin);
        Box::pin(async move {
            match answer.await {
                Ok(answer) => Response::new(answer.status, answer.headers, answer.body),
                Err(error) => Response::new(
                    StatusCode::BAD_GATEWAY,
                    HeaderMap::new(),
                    Body::from_bytes(error.to_string().into()),
                ),
            }
        })
    }
}

/// An origin that greets, and then says everything again.
async fn echo() -> Stage {
    stage(|_, mut stream| async move {
        accept_websocket(&mut stream, "hi ").await;
        let (mut from, mut to) = stream.split();
        let _ = tokio::io::copy(&mut from, &mut to).await;
    })
    .await
}

#[tokio::test]
async fn both_sides_get_what_the_other_sends_and_may_end_first() {
    let stage = echo().await;
    let door = open(Limits::default(), pass_on(&stage));
    let mut viewer = dial(door.address, &handshake("/")).await;
    let head = read_until(&mut viewer, "\r\n\r\n").await.to_ascii_lowercase();
    assert!(head.starts_with("http/1.1 101 switching protocols\r\n"), "{head}");
    for line in [
        "connection: upgrade",
        "upgrade: websocket",
        "sec-websocket-protocol: chat",
        &format!("sec-websocket-accept: {}", ACCEPT.to_ascii_lowercase()),
    ] {
        assert_eq!(head.matches(&format!("\r\n{line}\r\n")).count(), 1, "{line}: {head}");
    }
    assert!(!head.contains("content-length") && !head.contains("transfer-encoding"), "{head}");
    viewer.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
    assert_eq!(read_until(&mut viewer, "\r\n\r\n").await, "hi GET / HTTP/1.1\r\n\r\n");
    viewer.write_all(b"bye").await.unwrap();
    viewer.shutdown().await.unwrap();
    let (rest, end) = rest(&mut viewer).await;
    assert_eq!((rest.as_str(), end.unwrap()), ("bye", 3));
}

#[tokio::test]
async fn a_viewer_may_finish_after_its_origin_has() {
    let (heard, mut hears) = tokio::sync::mpsc::channel(1);
    let stage = stage(move |_, mut stream| {
        let heard = heard.clone();
        async move {
            accept_websocket(&mut stream, "over").await;
            stream.shutdown().await.unwrap();
            let (said, end) = rest(&mut stream).await;
            heard.send((said, end.is_ok())).await.unwrap();
        }
    })
    .await;
    let door = open(Limits::default(), pass_on(&stage));
    let mut viewer = dial(door.address, &handshake("/")).await;
    assert!(rest(&mut viewer).await.0.ends_with("\r\n\r\nover"));
    viewer.write_all(b"and out").await.unwrap();
    drop(viewer);
    assert_eq!(timeout(LONG, hears.recv()).await.unwrap(), Some(("and out".to_owned(), true)));
}

#[tokio::test]
async fn a_reset_on_one_side_is_one_on_the_other() {
    let (heard, mut hears) = tokio::sync::mpsc::channel(1);
    let stage = stage(move |number, mut stream| {
        let heard = heard.clone();
        async move {
            accept_websocket(&mut stream, "hi").await;
            if number == 0 {
                read_until(&mut stream, "reset me").await;
                return stream.set_zero_linger().unwrap();
            }
            heard.send(rest(&mut stream).await.1.is_err()).await.unwrap();
        }
    })
    .await;
    let door = open(Limits::default(), pass_on(&stage));
    let mut viewer = dial(door.address, &handshake("/")).await;
    read_until(&mut viewer, "hi").await;
    viewer.write_all(b"reset me").await.unwrap();
    assert!(rest(&mut viewer).await.1.is_err());
    let mut viewer = dial(door.address, &handshake("/")).await;
    read_until(&mut viewer, "hi").await;
    viewer.set_zero_linger().unwrap();
    drop(viewer);
    assert_eq!(timeout(LONG, hears.recv()).await.unwrap(), Some(true));
}

/// RFC 9112 §11.2: whoever may write behind a handshake must not get to write requests.
#[tokio::test]
async fn what_follows_a_refused_handshake_is_no_request() {
    let seen = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&seen);
    let stage = stage(move |_, mut stream| {
        let counted = Arc::clone(&counted);
        async move {
            while read_until(&mut stream, "\r\n\r\n").await.ends_with("\r\n\r\n") {
                counted.fetch_add(1, SeqCst);
                let refusal = b"HTTP/1.1 403 Forbidden\r\nContent-Length: 2\r\n\r\nno";
                stream.write_all(refusal).await.unwrap();
            }
        }
    })
    .await;
    let door = open(Limits::default(), pass_on(&stage));
    let smuggled = "GET /smuggled HTTP/1.1\r\nHost: shop.example\r\n\r\n";
    let answer = say(door.address, &format!("{}{smuggled}", handshake("/"))).await;
    assert_eq!((status(&answer), answer.matches("HTTP/1.1").count()), (403, 1));
    assert!(answer.contains("connection: close") && answer.ends_with("no"), "{answer}");
    assert_eq!(seen.load(SeqCst), 1);
    // Nor does another request get the connection to the origin.
    let answer = say(door.address, "GET / HTTP/1.0\r\nHost: shop.example\r\n\r\n").await;
    assert_eq!((status(&answer), stage.connections.load(SeqCst)), (403, 2));
}

#[tokio::test]
async fn what_comes_before_the_101_waits_for_the_origin() {
    let stage = stage(|_, mut stream| async move {
        let mut early = [0; 1024];
        let bytes = timeout(LONG, stream.peek(&mut early)).await.unwrap().unwrap();
        assert!(early[..bytes].ends_with(b"\r\n\r\n"), "{}", early[..bytes].escape_ascii());
        accept_websocket(&mut stream, "").await;
        let (mut from, mut to) = stream.split();
        let _ = tokio::io::copy(&mut from, &mut to).await;
    })
    .await;
    let door = open(Limits::default(), pass_on(&stage));
    let mut viewer = dial(door.address, &format!("{}early", handshake("/"))).await;
    assert!(read_until(&mut viewer, "early").await.ends_with("\r\n\r\nearly"));
}

#[tokio::test]
async fn only_a_correct_101_opens_a_websocket() {
    for (answer, expect) in [
        ("101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: upgrade", 502),
        (
            "101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: upgrade\r\n\
             Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=",
            502,
        ),
        ("101 Switching Protocols\r\nUpgrade: h2c\r\nConnection: upgrade", 502),
        ("426 Upgrade Required\r\nContent-Length: 0", 426),
        ("200 OK\r\nContent-Length: 0", 200),
    ] {
        let stage = stage(move |_, mut stream| async move {
            read_until(&mut stream, "\r\n\r\n").await;
            let answer = format!("HTTP/1.1 {answer}\r\n\r\n");
            stream.write_all(answer.as_bytes()).await.unwrap();
            let _ = rest(&mut stream).await;
        })
        .await;
        let door = open(Limits::default(), pass_on(&stage));
        assert_eq!(status(&say(door.address, &handshake("/")).await), expect, "{answer}");
    }
}

/// Writes until nobody takes more, and returns how much was taken.
async fn fill(stream: &mut TcpStream) -> usize {
    let (piece, mut taken) = ([7; 64 * 1024], 0);
    while let Ok(written) = timeout(Duration::from_millis(300), stream.write(&piece)).await {
        taken += written.unwrap();
    }
    taken
}

/// An origin that reads nothing, and writes until nobody takes more. Then it says how much it was.
async fn flood() -> (Stage, tokio::sync::mpsc::Receiver<usize>) {
    let (filled, fills) = tokio::sync::mpsc::channel(1);
    let stage = stage(move |_, mut stream| {
        let filled = filled.clone();
        async move {
            accept_websocket(&mut stream, "").await;
            filled.send(fill(&mut stream).await).await.unwrap();
            std::future::pending().await
        }
    })
    .await;
    (stage, fills)
}

#[tokio::test]
async fn a_side_that_does_not_read_stops_the_other() {
    let (stage, mut fills) = flood().await;
    let door = open(Limits::default(), pass_on(&stage));
    let mut viewer = dial(door.address, &handshake("/")).await;
    read_until(&mut viewer, "\r\n\r\n").await;
    // The kernel holds several megabytes on loopback, and we next to nothing.
    let taken = fill(&mut viewer).await;
    assert!(taken < 16_000_000, "{taken}");
    let taken = timeout(LONG, fills.recv()).await.unwrap().unwrap();
    assert!(taken < 16_000_000, "{taken}");
}

#[tokio::test]
async fn a_websocket_ends_when_the_node_stops_even_if_its_viewer_reads_nothing() {
    let (stage, mut fills) = flood().await;
    let door = open(Limits::default(), pass_on(&stage));
    let _stuck = dial(door.address, &handshake("/")).await;
    timeout(LONG, fills.recv()).await.unwrap().unwrap();
    let stage = echo().await;
    let other = open(Limits::default(), pass_on(&stage));
    let mut viewer = dial(other.address, &handshake("/")).await;
    read_until(&mut viewer, "hi ").await;
    for mut door in [door, other] {
        door.shutdown.cancel();
        timeout(Duration::from_secs(5), &mut door.serving).await.unwrap().unwrap();
    }
    let _ = rest(&mut viewer).await;
}

/// Whether the connection has ended, once all tasks have had their turn.
async fn has_ended(stream: &mut TcpStream) -> bool {
    for _ in 0..1_000 {
        tokio::task::yield_now().await;
    }
    stream.try_read(&mut [0]).is_ok_and(|bytes| bytes == 0)
}

#[tokio::test]
async fn a_websocket_may_be_idle_for_ten_minutes_and_no_longer() {
    let stage = echo().await;
    let door = open(Limits::default(), pass_on(&stage));
    let mut viewer = dial(door.address, &handshake("/")).await;
    read_until(&mut viewer, "hi ").await;
    tokio::time::pause();
    let second = Duration::from_secs(1);
    for _ in 0..3 {
        tokio::time::advance(websockets::IDLE - second).await;
        viewer.write_all(b"x").await.unwrap();
        assert_eq!(viewer.read_u8().await.unwrap(), b'x');
    }
    assert!(!has_ended(&mut viewer).await && websockets::GOODBYE < websockets::IDLE);
    tokio::time::advance(websockets::IDLE + second).await;
    assert_eq!(viewer.read(&mut [0]).await.unwrap_or(0), 0);
}

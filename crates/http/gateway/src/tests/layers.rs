//! HTTP over a stream that is not a TCP socket, such as a layer of encryption.

use http_body_util::{BodyExt, Empty};
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{DuplexStream, duplex};

use super::*;

/// The viewer's end of a connection in memory.
fn visit() -> DuplexStream {
    let answer = |request: Request| async move { text(format!("to {}", request.viewer)) };
    let (near, far) = duplex(1024);
    tokio::spawn(crate::fuzzing::connection(far, Arc::new(Answering(answer)), false));
    near
}

#[tokio::test]
async fn both_versions_of_http_run_over_any_stream() {
    let mut viewer = visit();
    let request = b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
    viewer.write_all(request).await.unwrap();
    let mut answer = String::new();
    timeout(LONG, viewer.read_to_string(&mut answer)).await.unwrap().unwrap();
    assert!(answer.ends_with("\r\n\r\nto 192.0.2.7"), "{answer}");

    let viewer = TokioIo::new(visit());
    let (mut viewer, connection) = http2::handshake(TokioExecutor::new(), viewer).await.unwrap();
    tokio::spawn(connection);
    let request = http::Request::get("http://a/").body(Empty::<Bytes>::new()).unwrap();
    let answer = timeout(LONG, viewer.send_request(request)).await.unwrap().unwrap();
    assert_eq!(answer.into_body().collect().await.unwrap().to_bytes(), "to 192.0.2.7");
}

#[tokio::test]
async fn a_malformed_trailer_gets_400_and_ends_the_connection() {
    let read = |request: Request| async move {
        request.body.into_stream().count().await;
        text("read")
    };
    let door = open(Limits::default(), read);
    let head = "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n";
    for trailer in ["X: y\n\r\n", "X y\r\n\r\n", "X: \0\r\n\r\n", "X: y\r\n\n"] {
        let next = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
        let answer = say(door.address, &format!("{head}{trailer}{next}")).await;
        assert_eq!((status(&answer), answer.matches("HTTP/1.1 ").count()), (400, 1), "{answer}");
    }
}

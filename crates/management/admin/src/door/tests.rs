//! Tests of the door on loopback sockets: where it listens, how long it waits, and how it closes.
//!
//! The rules for access are tested on the router, in the tests of the API.

use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

use super::*;
use crate::testing::{FakeBackend, protection};

type Opened = (SocketAddr, oneshot::Sender<()>, tokio::task::JoinHandle<()>);

async fn opened(backend: Arc<FakeBackend>) -> Opened {
    let door = bind("127.0.0.1:0".parse().unwrap()).await.unwrap();
    let (stop, stopped) = oneshot::channel();
    let address = door.address();
    let stopped = async { stopped.await.unwrap() };
    (address, stop, tokio::spawn(door.serve(backend.manager(), protection().0, Box::pin(stopped))))
}

async fn ask(stream: &mut (impl AsyncRead + AsyncWrite + Unpin)) -> String {
    let question = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n";
    stream.write_all(question).await.unwrap();
    let mut answer = Vec::new();
    while !answer.ends_with(b"ok") {
        assert_ne!(stream.read_buf(&mut answer).await.unwrap(), 0, "closed too early");
    }
    String::from_utf8(answer).unwrap()
}

async fn bind(address: SocketAddr) -> Result<Door, AdminError> {
    Door::open(address, None, Access::at(address, None)?).await
}

#[tokio::test]
async fn without_a_token_the_door_opens_on_loopback_only() {
    for reachable in ["0.0.0.0:0", "[::]:0", "10.1.2.3:9000"] {
        let refused = bind(reachable.parse().unwrap()).await.unwrap_err().to_string();
        assert!(refused.contains(reachable), "{refused}");
        assert!(refused.contains("set admin.token_file, or listen on loopback"), "{refused}");
    }
}

#[tokio::test]
async fn the_same_port_speaks_https() {
    let door = bind("127.0.0.1:0".parse().unwrap()).await.unwrap();
    let (address, (protection, certificate)) = (door.address(), protection());
    tokio::spawn(door.serve(
        FakeBackend::new().manager(),
        protection,
        Box::pin(std::future::pending()),
    ));
    let mut roots = RootCertStore::empty();
    roots.add(certificate).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let name = ServerName::try_from("localhost").unwrap();
    let tcp = TcpStream::connect(address).await.unwrap();
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
    let mut stream = connector.connect(name, tcp).await.unwrap();
    assert!(ask(&mut stream).await.starts_with("HTTP/1.1 200 OK"));
    assert!(ask(&mut stream).await.starts_with("HTTP/1.1 200 OK"));
}

#[tokio::test]
async fn a_taken_address_is_named() {
    let (address, _stop, _door) = opened(FakeBackend::new()).await;
    let refused = bind(address).await.unwrap_err().to_string();
    assert!(refused.starts_with(&format!("cannot listen on the admin address {address}")));
}

#[tokio::test]
async fn the_door_answers_until_it_is_told_to_close() {
    let (address, stop, door) = opened(FakeBackend::new()).await;
    let mut kept = TcpStream::connect(address).await.unwrap();
    assert!(ask(&mut kept).await.starts_with("HTTP/1.1 200 OK"));
    stop.send(()).unwrap();
    door.await.unwrap();
    assert_eq!(kept.read(&mut [0; 8]).await.unwrap(), 0, "an idle connection is closed");
    assert!(TcpStream::connect(address).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_silent_connection_does_not_keep_the_door_open() {
    let (address, stop, door) = opened(FakeBackend::new()).await;
    let _silent = TcpStream::connect(address).await.unwrap();
    ask(&mut TcpStream::connect(address).await.unwrap()).await;
    let told = tokio::time::Instant::now();
    stop.send(()).unwrap();
    door.await.unwrap();
    assert!(told.elapsed() < ADMIN_DRAIN);
}

#[tokio::test(start_paused = true)]
async fn a_request_that_takes_too_long_does_not_keep_the_door_open() {
    let backend = FakeBackend::new();
    *backend.hangs.lock() = true;
    let (address, stop, door) = opened(Arc::clone(&backend)).await;
    let mut caller = TcpStream::connect(address).await.unwrap();
    let question = b"DELETE /v1/nodes/beta HTTP/1.1\r\nHost: localhost\r\n\r\n";
    caller.write_all(question).await.unwrap();
    while backend.is_untouched() {
        tokio::task::yield_now().await;
    }
    let told = tokio::time::Instant::now();
    stop.send(()).unwrap();
    door.await.unwrap();
    let took = told.elapsed();
    assert!(took >= ADMIN_DRAIN && took < ADMIN_DRAIN * 2, "{took:?}");
}

#[tokio::test]
async fn silent_connections_keep_no_probe_out() {
    let (address, _stop, _door) = opened(FakeBackend::new()).await;
    let mut silent = Vec::new();
    for _ in 0..model::limits::ADMIN_CONNECTIONS_MAX + 2 {
        silent.push(TcpStream::connect(address).await.unwrap());
    }
    let mut probe = TcpStream::connect(address).await.unwrap();
    assert!(ask(&mut probe).await.starts_with("HTTP/1.1 200 OK"));
}

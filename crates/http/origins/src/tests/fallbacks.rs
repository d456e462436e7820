//! A node whose own connections are refused or dropped.

use flow::Bounds;
use futures_util::future::BoxFuture;
use model::{NodeName, Origin};
use ports::{OriginError, Origins};
use tokio::net::TcpSocket;
use wire::origins::Endpoint;

use super::*;
use crate::{Outbound, Reach, Relay, Relayed};

/// Another node, which reaches the origin at `port` if there is one.
#[derive(Debug, Default)]
struct Peer {
    port: Option<u16>,
    opened: AtomicUsize,
}

impl Relay for Peer {
    fn open<'a>(
        &'a self,
        _: &'a str,
        _: u16,
        _: &'a [NodeName],
        _: bool,
    ) -> BoxFuture<'a, Result<Option<Box<dyn Relayed>>, String>> {
        Box::pin(async { Ok(None) })
    }

    fn find_fallback(&self, _: Endpoint) -> BoxFuture<'_, Option<NodeName>> {
        Box::pin(async { self.port.and("peer".parse().ok()) })
    }

    fn open_fallback(&self, _: NodeName, _: Endpoint) -> BoxFuture<'_, Option<Box<dyn Relayed>>> {
        self.opened.fetch_add(1, SeqCst);
        Box::pin(async {
            Some(Box::new(TcpStream::connect(("127.0.0.1", self.port?)).await.ok()?) as _)
        })
    }
}

/// A port that refuses connections until it listens, and the origin there.
fn closed() -> (TcpSocket, Origin) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let origin = Origin::at(&format!("http://{}", socket.local_addr().unwrap())).unwrap();
    (socket, origin)
}

async fn with_peer(bounds: Bounds) -> (Stage, Outbound) {
    let stage =
        stage(|_, stream| repeat(stream, "HTTP/1.1 201 Created\r\nContent-Length: 0\r\n\r\n"))
            .await;
    let peer = Arc::new(Peer { port: Some(stage.origin.http_port), ..Peer::default() });
    (stage, Outbound::within(Reach { bounds, relay: Some(peer), ..Reach::default() }, 8))
}

async fn post(outbound: &Outbound, origin: &Origin) -> Result<u16, OriginError> {
    let answer = outbound.fetch(origin, to_origin(Method::POST, "/", Body::Empty)).await?;
    Ok(answer.status.as_u16())
}

#[tokio::test]
async fn refused_write_takes_the_fallback_until_the_node_can_connect() {
    let (socket, origin) = closed();
    let (_stage, outbound) = with_peer(Bounds::default()).await;
    assert_eq!(post(&outbound, &origin).await, Ok(201));
    assert_eq!(outbound.fallbacks()[0].through.as_str(), "peer");
    assert!(!outbound.probe(&origin, false).await, "it is nobody's fallback");

    let listener = socket.listen(8).unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(repeat(stream, "HTTP/1.1 204 No Content\r\n\r\n"));
        }
    });
    let direct = async { while post(&outbound, &origin).await.unwrap() != 204 {} };
    timeout(LONG, direct).await.unwrap();
    assert_eq!(outbound.fallbacks(), []);
}

#[tokio::test]
async fn dropped_connection_takes_the_fallback_before_its_timeout() {
    let (socket, origin) = closed();
    // Linux drops a SYN while the accept queue is full.
    let listener = socket.listen(0).unwrap();
    let _queued = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (_stage, outbound) = with_peer(Bounds::default()).await;
    assert_eq!(post(&outbound, &origin).await, Ok(201));
}

#[tokio::test]
async fn origin_that_no_node_reaches_gets_no_second_attempt() {
    let (_socket, origin) = closed();
    let peer = Arc::new(Peer::default());
    let outbound = Outbound::within(Reach { relay: Some(peer.clone()), ..Reach::default() }, 8);
    for _ in 0..20 {
        assert!(matches!(post(&outbound, &origin).await, Err(OriginError::Unreachable(_))));
    }
    assert_eq!(peer.opened.load(SeqCst), 0);
    assert_eq!(outbound.fallbacks(), []);
}

#[tokio::test]
async fn forbidden_address_gets_no_fallback() {
    let (_socket, origin) = closed();
    let (stage, outbound) = with_peer(Bounds { public_only: true, ..Bounds::default() }).await;
    assert!(post(&outbound, &origin).await.is_err());
    assert_eq!(stage.connections.load(SeqCst), 0);
}

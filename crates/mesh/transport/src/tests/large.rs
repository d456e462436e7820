//! Large bodies between nodes: what readers that pause cost.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::Instance;
use wire::hello::Kind;
use wire::protocol::Protocols;

use super::fixture::{Nobody, WINDOW_BYTES, anywhere, authority, certify, wall};
use crate::window::BASE_BYTES;
use crate::{Channel, Links, Local, PeerIdentity, Receiver, Refused, Service, Target};

static FRAME: [u8; 64 * 1024] = [7; 64 * 1024];
const BODY_BYTES: u64 = 12 * 1024 * 1024;

/// Answers every stream with a large body, and counts what it could write.
struct Source(Arc<AtomicU64>);

impl Service for Source {
    fn admit(&self, _: &PeerIdentity, _: Kind) -> Result<(), Refused> {
        Ok(())
    }

    fn call(
        &self,
        _: PeerIdentity,
        _: Kind,
        _: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, Refused>> {
        async { Ok(Bytes::new()) }.boxed()
    }

    fn channel(&self, _: PeerIdentity, _: Kind, channel: Channel) -> BoxFuture<'static, ()> {
        let (Channel { mut sender, mut receiver }, written) = (channel, Arc::clone(&self.0));
        async move {
            receiver.message().await.unwrap();
            sender.begin_large_body();
            for _ in 0..BODY_BYTES / FRAME.len() as u64 {
                if sender.send(Bytes::from_static(&FRAME)).await.is_err() {
                    return;
                }
                written.fetch_add(FRAME.len() as u64, SeqCst);
            }
            drop(sender.finish().await);
        }
        .boxed()
    }

    fn cast(&self, _: PeerIdentity, _: Bytes) {}
}

struct Nodes {
    reader: Links,
    source: Links,
    written: Arc<AtomicU64>,
}

impl Nodes {
    /// A reader and a source, with these budgets.
    fn new(budgets: [u64; 2], protocols: Protocols) -> Nodes {
        let (authority, written) = (authority(), Arc::<AtomicU64>::default());
        let bind = |name: &str, window_bytes| {
            let credentials =
                certify(&authority, &format!("shoal://m/eu/{name}?tiers=shield")).into();
            let (instance, listen, wall) = (Instance(1), anywhere(), wall());
            let local = Local { credentials, instance, protocols, listen, wall, window_bytes };
            Links::bind(local, Arc::new(Nobody), Arc::new(Source(Arc::clone(&written)))).unwrap()
        };
        Nodes { reader: bind("reader", budgets[0]), source: bind("source", budgets[1]), written }
    }

    async fn open(&self) -> Receiver {
        let source = Target::Seed(self.source.local_addr());
        let Channel { sender, mut receiver } =
            self.reader.open(&source, Kind::Exchange).await.unwrap();
        sender.message(Bytes::new()).await.unwrap();
        receiver.begin_large_body();
        receiver
    }
}

async fn read_all(receiver: &mut Receiver) -> u64 {
    let mut bytes = 0;
    while let Some(frame) = receiver.next().await.unwrap() {
        bytes += frame.len() as u64;
    }
    bytes
}

#[tokio::test]
async fn paused_readers_stay_within_the_smaller_budget_and_block_nobody() {
    const READERS: u64 = 20;
    for budgets in [[WINDOW_BYTES, u64::MAX], [u64::MAX, WINDOW_BYTES]] {
        let nodes = Nodes::new(budgets, Protocols::ALL);
        let mut paused = Vec::new();
        for _ in 0..READERS {
            let mut receiver = nodes.open().await;
            receiver.next().await.unwrap();
            paused.push(receiver);
        }
        assert_eq!(read_all(&mut nodes.open().await).await, BODY_BYTES);
        let held = nodes.written.load(SeqCst) - BODY_BYTES;
        let each = BASE_BYTES + 2 * FRAME.len() as u64;
        assert!(held <= WINDOW_BYTES + READERS * each, "{held} bytes for {budgets:?}");
        assert_eq!(read_all(&mut paused[0]).await, BODY_BYTES - FRAME.len() as u64);
    }
}

#[tokio::test]
async fn large_body_arrives_without_any_budget() {
    let nodes = Nodes::new([0, 0], Protocols::ALL);
    assert_eq!(read_all(&mut nodes.open().await).await, BODY_BYTES);
}

//! The streams of relayed passes and writes. `serve::relay` has what they carry.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use model::NodeName;
use model::limits::tunnels::RELAY_IDLE;
use ports::{Body, Chunk, PeerError, RelayFrames};
use serve::World;
use tokio::time::timeout;
use transport::{Channel, LinkError, Receiver, Target};
use wire::hello::{Kind, Lane};

use super::Relay;
use crate::mesh::exchange;

impl Relay {
    /// Sends an encoded `request` to `node`; `None` if that is not possible without waiting.
    pub(crate) fn send_request(&self, node: &NodeName, request: Bytes) -> Option<RelayFrames> {
        if self.pauses.has(node) || !self.links.is_open(node, Lane::Relay) {
            return None;
        }
        let opened = self.links.open(&Target::Node(node.clone()), Kind::Relay).now_or_never()?;
        let Channel { sender, mut receiver } = opened.ok()?;
        receiver.begin_large_body();
        let next = |mut receiver: Receiver| async move {
            let frame = receiver.next().await?;
            Ok(frame.map(|frame| ((frame, receiver.frame_time()), receiver)))
        };
        let frames = async move {
            // If the peer has refused the stream, its answer has the reason.
            drop(sender.message(request).await);
            stream::try_unfold(receiver, next).map_err(failure)
        };
        Some(frames.flatten_stream().boxed())
    }
}

fn failure(error: LinkError) -> PeerError {
    match error {
        LinkError::Refused(reason) => PeerError::Unreachable(reason),
        other => PeerError::Broken(other.to_string()),
    }
}

/// Sends one request of a peer to its origin, unless the peer cancels it first.
pub(crate) async fn answer(world: Arc<World>, channel: Channel) {
    let Channel { mut sender, mut receiver } = channel;
    let Ok(Ok(request)) = timeout(RELAY_IDLE, receiver.message()).await else { return };
    sender.begin_large_body();
    let stream = serve::relay::answer(world, request).map(|frame| Ok(Chunk::Data(frame))).boxed();
    drop(exchange::send_body(sender, Body::Stream { stream, bytes: None }).await);
}

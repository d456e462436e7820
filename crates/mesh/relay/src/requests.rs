//! The streams of relayed passes and writes. `serve::relay` has what they carry.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use model::NodeName;
use model::limits::CONNECT_PATIENCE;
use model::test_switches::scaled;
use ports::{PeerError, RelayFrames};
use tokio::time::timeout;
use transport::{Channel, LinkError, Receiver, Target};
use wire::hello::{Kind, Lane};

use super::Relay;

impl Relay {
    /// Sends an encoded `request` to `node`.
    pub fn send_request(&self, node: &NodeName, request: Bytes) -> RelayFrames {
        let is_paused = self.pauses.has(node);
        let links = self.links.clone();
        let node = node.clone();
        let next = |mut receiver: Receiver| async move {
            let frame = receiver.next().await?;
            Ok(frame.map(|frame| ((frame, receiver.frame_time()), receiver)))
        };
        let frames = async move {
            let target = Target::Node(node.clone());
            let opened = timeout(scaled(CONNECT_PATIENCE), links.open(&target, Kind::Relay)).await;
            let is_usable = !is_paused && links.is_open(&node, Lane::Relay);
            let (Ok(Ok(Channel { sender, mut receiver })), true) = (opened, is_usable) else {
                return Err(PeerError::Unreachable(format!("no connection to {node}")));
            };
            receiver.begin_large_body();
            // If the peer has refused the stream, its answer has the reason.
            drop(sender.message(request).await);
            Ok(stream::try_unfold(receiver, next).map_err(failure))
        };
        stream::once(frames).try_flatten().boxed()
    }
}

fn failure(error: LinkError) -> PeerError {
    match error {
        LinkError::Refused(reason) => PeerError::Unreachable(reason),
        other => PeerError::Broken(other.to_string()),
    }
}

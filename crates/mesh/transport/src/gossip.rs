//! Gossip on one connection: a stream of messages, each compressed with those before it.
//!
//! A message lists all nodes, and differs from the last one in a few bytes for each. A peer of the
//! last release takes each message as it is, on a stream of its own.

use std::io;

use bytes::Bytes;
use model::limits::GOSSIP_BYTES_MAX;
use model::protocol;
use wire::hello::Kind;
use zstd::bulk::{Compressor, Decompressor};

use crate::channel::{Receiver, Sender};
use crate::error::LinkError;
use crate::identity::PeerIdentity;
use crate::slot::Link;

/// Bytes of earlier messages that each end keeps: the list of about 80 nodes. A zstd stream would
/// keep over 100 KiB for each peer.
const HISTORY_BYTES_MAX: usize = 4 * 1024;
const LEVEL: i32 = 3;

/// The sending end of a stream of gossip.
pub(crate) struct GossipSender {
    sender: Sender,
    history: History,
}

impl GossipSender {
    /// Sends the first message on `link`. Returns the stream if it takes further ones.
    pub(crate) async fn open(link: &Link, message: Bytes) -> Result<Option<Self>, LinkError> {
        let mut sender = Sender::new(link.connection.open_uni().await.map_err(LinkError::Lost)?);
        sender.begin(Kind::Gossip);
        if !is_compressed(&link.peer) {
            return sender.message(message).await.map(|()| None);
        }
        // Heartbeats must not wait behind other streams.
        sender.keep_priority();
        let mut stream = GossipSender { sender, history: History::default() };
        stream.send(&message).await?;
        Ok(Some(stream))
    }

    /// Sends a further message. After an error, the stream must be dropped.
    pub(crate) async fn send(&mut self, message: &[u8]) -> Result<(), LinkError> {
        let frame = self.history.compress(message).map_err(|_| LinkError::Malformed)?;
        self.sender.send(frame.into()).await
    }
}

/// Hands each message on a stream from `peer` to `deliver`.
pub(crate) async fn receive(
    mut receiver: Receiver,
    peer: &PeerIdentity,
    deliver: impl Fn(Bytes),
) -> Result<(), LinkError> {
    let mut history = History::default();
    while let Some(frame) = receiver.next().await? {
        let message = match is_compressed(peer) {
            true => history.decompress(&frame).ok(),
            false => Some(frame).filter(|it| it.len() <= GOSSIP_BYTES_MAX),
        };
        deliver(message.ok_or(LinkError::Malformed)?);
    }
    Ok(())
}

fn is_compressed(peer: &PeerIdentity) -> bool {
    protocol::has::<8>(peer.protocol)
}

/// The last bytes of the messages so far, which are the dictionary for the next one.
#[derive(Default)]
struct History(Vec<u8>);

impl History {
    fn compress(&mut self, message: &[u8]) -> io::Result<Vec<u8>> {
        let frame = Compressor::with_dictionary(LEVEL, &self.0)?.compress(message)?;
        self.push(message);
        Ok(frame)
    }

    fn decompress(&mut self, frame: &[u8]) -> io::Result<Bytes> {
        let message =
            Decompressor::with_dictionary(&self.0)?.decompress(frame, GOSSIP_BYTES_MAX)?;
        self.push(&message);
        // The buffer has the capacity for the longest message.
        Ok(Bytes::copy_from_slice(&message))
    }

    fn push(&mut self, message: &[u8]) {
        let new = &message[message.len().saturating_sub(HISTORY_BYTES_MAX)..];
        self.0.drain(..(self.0.len() + new.len()).saturating_sub(HISTORY_BYTES_MAX));
        self.0.extend_from_slice(new);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Like chitchat's digest of 17 nodes: an id that does not compress, and three counters.
    fn digest(round: u64) -> Vec<u8> {
        let entry = |node: u8| {
            let id = blake3::hash(&[node]);
            let counters = [round * (5 + u64::from(node)), 0, 30].map(u64::to_le_bytes);
            [&id.as_bytes()[..24], counters.as_flattened()].concat()
        };
        (0..17).flat_map(entry).collect()
    }

    #[test]
    fn a_repeated_digest_takes_a_few_bytes_for_each_node() {
        let mut sender = History::default();
        let mut receiver = History::default();
        for round in 0..100 {
            let frame = sender.compress(&digest(round)).unwrap();
            assert!(round == 0 || frame.len() <= 17 * 8, "{round}: {} bytes", frame.len());
            assert_eq!(receiver.decompress(&frame).unwrap(), digest(round));
            assert!(receiver.0.len() <= HISTORY_BYTES_MAX);
        }
    }

    #[test]
    fn a_frame_that_is_cut_short_or_inflates_beyond_the_limit_is_refused() {
        let frame = |bytes| History::default().compress(&vec![7; bytes]).unwrap();
        let is_read = |frame: &[u8]| History::default().decompress(frame).is_ok();
        let longest = frame(GOSSIP_BYTES_MAX);
        assert!(is_read(&longest));
        assert!((1..longest.len()).all(|cut| !is_read(&longest[..cut])));
        assert!(!is_read(&frame(GOSSIP_BYTES_MAX + 1)));
    }
}

//! The [`Datagrams`] port, which carries gossip between nodes, and chitchat's socket on top of it.
//!
//! Chitchat does everything in one task, so sending never waits, and reading can be interrupted.
//! Messages wait undecoded in a bounded queue that outlives a restart of chitchat. Peers may send
//! anything: messages that do not decode, or that would decompress to too much, are dropped here,
//! and never end gossip.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use async_trait::async_trait;
use bytes::Bytes;
use chitchat::transport::{Socket, Transport};
use chitchat::{ChitchatMessage, Deserializable, Serializable};
use model::limits::{GOSSIP_BLOCKS_MAX, GOSSIP_BYTES_MAX};
use tokio::sync::{Mutex, mpsc};
use tokio::time::Instant;
use tracing::{debug, warn};

use crate::beginnings::{Beginnings, Recent};
use crate::digest::{self, DigestLimiter};

/// The shortest time between two warnings of a full digest.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Bytes of the last message of an exchange if it has no news: its header, and the end of blocks.
const EMPTY_ACK_BYTES: usize = 5;

/// Carries gossip to other nodes.
pub trait Datagrams: Send + Sync {
    /// Sends `message` to the node that advertises `to`. Never waits: drops what it cannot take.
    fn cast(&self, to: SocketAddr, message: Bytes);

    /// The address at which `member` is reached now.
    fn address_of(&self, member: &model::Member) -> SocketAddr {
        member.address
    }
}

/// A message and the advertised address of its sender.
pub(crate) type Datagram = (SocketAddr, Bytes);

/// Chitchat's transport. Every run of chitchat uses the same one.
#[derive(Clone)]
pub(crate) struct DatagramSocket {
    datagrams: Arc<dyn Datagrams>,
    inbox: Arc<Mutex<mpsc::Receiver<Datagram>>>,
    beginnings: Beginnings,
    recent: Recent,
    digest: DigestLimiter,
    warned_at: Option<Instant>,
}

impl DatagramSocket {
    /// The address at which `member` is reached now.
    pub(crate) fn address_of(&self, member: &model::Member) -> SocketAddr {
        self.datagrams.address_of(member)
    }

    /// A socket that sends through `datagrams` and receives from `inbox`, for rounds of `round`.
    pub(crate) fn new(
        datagrams: Arc<dyn Datagrams>,
        inbox: mpsc::Receiver<Datagram>,
        round: Duration,
    ) -> Self {
        let (inbox, (beginnings, digest)) = (Arc::new(Mutex::new(inbox)), Default::default());
        let recent = Recent::new(round);
        DatagramSocket { datagrams, inbox, beginnings, recent, digest, warned_at: None }
    }

    /// Waits for a message and drops it. Its sender repeats it in the next round.
    pub(crate) async fn skip_message(&self) {
        self.inbox.lock().await.recv().await;
    }

    /// Decodes a peer's message, without the runs for which this node's digest has no room.
    fn read(&mut self, message: &[u8]) -> Result<ChitchatMessage, Malformed> {
        let now = Instant::now();
        let (message, ignored) = self.digest.filter(message, now).map_err(Malformed::Unreadable)?;
        if ignored > 0 && self.warned_at.is_none_or(|at| now - at >= WARNING_INTERVAL) {
            self.warned_at = Some(now);
            warn!(
                ignored,
                "gossip has no room for more nodes, so some that started last seem dead for up to \
                 five minutes: restart fewer nodes at once, or use shorter node names"
            );
        }
        decode(&message)
    }
}

#[async_trait]
impl Transport for DatagramSocket {
    async fn open(&self, _: SocketAddr) -> anyhow::Result<Box<dyn Socket>> {
        Ok(Box::new(self.clone()))
    }
}

#[async_trait]
impl Socket for DatagramSocket {
    async fn send(&mut self, to: SocketAddr, message: ChitchatMessage) -> anyhow::Result<()> {
        let begins = matches!(message, ChitchatMessage::Syn { .. });
        let ends = matches!(message, ChitchatMessage::Ack { .. });
        let message = message.serialize_to_vec();
        if begins {
            let now = Instant::now();
            self.digest.note_own(&message, now);
            if !self.recent.allows(to, now) || !self.beginnings.begin(message.len()) {
                return Ok(());
            }
            self.recent.note(to, now);
        } else if ends && message.len() == EMPTY_ACK_BYTES {
            return Ok(());
        }
        if message.len() <= GOSSIP_BYTES_MAX {
            self.datagrams.cast(to, message.into());
        } else {
            debug!(%to, bytes = message.len(), "gossip not sent: too long");
        }
        Ok(())
    }

    async fn recv(&mut self) -> anyhow::Result<(SocketAddr, ChitchatMessage)> {
        let mut inbox = Arc::clone(&self.inbox).lock_owned().await;
        loop {
            let (from, message) = inbox.recv().await.context("this node stops")?;
            match self.read(&message) {
                Ok(message) => {
                    if matches!(message, ChitchatMessage::Syn { .. }) {
                        self.recent.note(from, Instant::now());
                    }
                    return Ok((from, message));
                }
                Err(malformed) => debug!(%from, %malformed, "gossip dropped"),
            }
        }
    }
}

/// Why a message is dropped.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Malformed {
    /// It is too long.
    #[error("{0} bytes, at most {GOSSIP_BYTES_MAX} are taken")]
    Long(usize),
    /// It has too many compressed blocks.
    #[error("{0} blocks, at most {GOSSIP_BLOCKS_MAX} are taken")]
    Inflated(usize),
    /// It is not a chitchat message.
    #[error("unreadable")]
    Unreadable(#[source] anyhow::Error),
}

/// Whether a peer's message decodes, for `tests/fuzz`.
#[doc(hidden)]
pub fn is_readable(message: &[u8]) -> bool {
    digest::split(message).is_ok() && decode(message).is_ok()
}

fn decode(message: &[u8]) -> Result<ChitchatMessage, Malformed> {
    if message.len() > GOSSIP_BYTES_MAX {
        return Err(Malformed::Long(message.len()));
    }
    let blocks = count_blocks(message).map_err(Malformed::Unreadable)?;
    if blocks > GOSSIP_BLOCKS_MAX {
        return Err(Malformed::Inflated(blocks));
    }
    ChitchatMessage::deserialize(&mut &message[..]).map_err(Malformed::Unreadable)
}

/// Counts the compressed blocks in a message: `magic: u16, version: u8, kind: u8`, then for a
/// SYN-ACK a digest and blocks, for an ACK blocks. Chitchat 0.11.2 decompresses all of them without
/// a limit.
fn count_blocks(message: &[u8]) -> anyhow::Result<usize> {
    const SYN_ACK: u8 = 1;
    const ACK: u8 = 2;
    const END: u8 = 0;
    let mut rest = message;
    let [_, _, _, kind] = <[u8; 4]>::deserialize(&mut rest)?;
    if kind == SYN_ACK {
        rest = digest::split(message)?.map_or(rest, |(_, blocks)| blocks);
    } else if kind != ACK {
        return Ok(0);
    }
    let mut blocks = 0;
    while u8::deserialize(&mut rest)? != END {
        let bytes = usize::from(u16::deserialize(&mut rest)?);
        rest = rest.get(bytes..).context("a block is cut short")?;
        blocks += 1;
    }
    Ok(blocks)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An ACK with this many empty blocks.
    fn ack(blocks: usize) -> Vec<u8> {
        let mut message = 45_139_u16.serialize_to_vec();
        message.extend([0, 2]);
        message.extend([2, 0, 0].repeat(blocks));
        message.push(0);
        message
    }

    #[test]
    fn a_message_with_too_many_compressed_blocks_is_not_decoded() {
        assert!(decode(&ack(0)).is_ok() && decode(&ack(GOSSIP_BLOCKS_MAX)).is_ok());
        let refused = decode(&ack(GOSSIP_BLOCKS_MAX + 1));
        assert!(matches!(refused, Err(Malformed::Inflated(65))), "{refused:?}");

        let padded = |bytes| [ack(0), vec![0; bytes - 5]].concat();
        assert!(decode(&padded(GOSSIP_BYTES_MAX)).is_ok());
        let refused = decode(&padded(GOSSIP_BYTES_MAX + 1));
        assert!(matches!(refused, Err(Malformed::Long(_))), "{refused:?}");
    }

    #[test]
    fn a_truncated_message_is_refused_at_every_length() {
        let message = ack(3);
        for cut in 0..message.len() {
            assert!(matches!(decode(&message[..cut]), Err(Malformed::Unreadable(_))), "{cut}");
        }
    }
}

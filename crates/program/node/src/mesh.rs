//! Connects the services to the links between nodes, with one file for each kind of stream.

use bytes::Bytes;
use futures_util::stream::{self, Stream};
use transport::{LinkError, Receiver};

pub(crate) mod commands;
pub(crate) mod directory;
pub(crate) mod exchange;
pub(crate) mod gossip;
pub(crate) mod observation;
pub(crate) mod raft;
pub(crate) mod nodes;
pub(crate) mod peer_drain;
pub(crate) mod dispatcher;

/// The frames of a stream until its END frame. A stream that stops without one ends in an error.
fn frames(receiver: Receiver) -> impl Stream<Item = Result<Bytes, LinkError>> + Send {
    stream::unfold(Some(Box::new(receiver)), |receiver| async move {
        let mut receiver = receiver?;
        match receiver.next().await {
            Ok(Some(frame)) => Some((Ok(frame), Some(receiver))),
            Ok(None) => None,
            Err(error) => Some((Err(error), None)),
        }
    })
}

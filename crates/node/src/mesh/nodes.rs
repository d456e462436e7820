//! Asks many nodes the same question.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use model::NodeName;
use transport::{Links, Target};
use wire::codec::Malformed;
use wire::hello::Kind;

/// Nodes that are asked at once.
const ASKED_AT_ONCE: usize = 32;

/// A question, with the time that a node may take to answer it.
#[derive(Clone)]
pub(crate) struct Question {
    /// What it is about.
    pub(crate) kind: Kind,
    /// The question itself.
    pub(crate) message: Bytes,
    /// The time.
    pub(crate) patience: Duration,
}

/// Asks `nodes`, and returns what `read` makes of their answers: `None` for those without one.
pub(crate) async fn poll<T>(
    links: &Links,
    nodes: Vec<NodeName>,
    question: &Question,
    read: fn(&[u8]) -> Result<T, Malformed>,
) -> Vec<(NodeName, Option<T>)> {
    let asked = nodes.into_iter().map(|name| async move {
        let told = ask(links, &name, question, read).await;
        (name, told)
    });
    stream::iter(asked).buffer_unordered(ASKED_AT_ONCE).collect().await
}

/// Asks one node.
pub(crate) async fn ask<T>(
    links: &Links,
    name: &NodeName,
    question: &Question,
    read: fn(&[u8]) -> Result<T, Malformed>,
) -> Option<T> {
    let Question { kind, message, patience } = question.clone();
    let answer = links.call(&Target::Node(name.clone()), kind, message, patience).await;
    answer.ok().and_then(|answer| read(&answer).ok())
}

//! Commands, small questions and the log, sent over the control connection between nodes.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use follow::{Disconnected, Follow, Rejection};
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt, TryStreamExt, sink};
use machine::Machine;
use model::NodeName;
use transport::{Channel, LinkError, Links, PeerIdentity, Refused, Sender, Target};
use wire::hello::Kind;
use wire::log::{Ask, Fate, Submission, Subscribe, Told};

/// The additional time for an answer to arrive, after the longest time that the peer may wait.
const GRACE: Duration = Duration::from_secs(1);

/// The other nodes, as `follow` uses them.
pub(crate) struct Commands {
    /// The connections to them.
    pub(crate) links: Links,
}

fn gone(error: LinkError) -> Disconnected {
    Disconnected(error.to_string())
}

impl follow::Peers for Commands {
    fn submit(
        &self,
        to: &NodeName,
        submission: Submission,
    ) -> BoxFuture<'static, Result<Fate, Disconnected>> {
        let (links, target) = (self.links.clone(), Target::Node(to.clone()));
        async move {
            let deadline = Duration::from_millis(submission.patience_ms) + GRACE;
            match links.call(&target, Kind::Submit, submission.encode(), deadline).await {
                Ok(answer) => Fate::decode(&answer).map_err(|e| Disconnected(e.to_string())),
                Err(LinkError::Refused(reason)) => Ok(Fate::Refused(reason)),
                Err(error) => Err(gone(error)),
            }
        }
        .boxed()
    }

    fn ask(
        &self,
        to: &NodeName,
        ask: Ask,
        patience: Duration,
    ) -> BoxFuture<'static, Result<Told, Disconnected>> {
        let (links, target) = (self.links.clone(), Target::Node(to.clone()));
        async move {
            let told = links.call(&target, Kind::Ask, ask.encode(), patience).await;
            Told::decode(&told.map_err(gone)?).map_err(|error| Disconnected(error.to_string()))
        }
        .boxed()
    }

    fn follow(
        &self,
        to: &NodeName,
        subscribe: Subscribe,
    ) -> BoxFuture<'static, Result<follow::Channel, Disconnected>> {
        subscribe_to(self.links.clone(), Target::Node(to.clone()), subscribe).boxed()
    }

    fn follow_connected(
        &self,
        turn: usize,
        subscribe: Subscribe,
    ) -> BoxFuture<'static, Result<follow::Channel, Disconnected>> {
        let links = self.links.clone();
        Box::pin(async move {
            let mut sources = links.connected();
            sources.retain(|peer| peer.tiers.may_vote());
            let none = || Disconnected("no regional or shield is connected".into());
            let source = sources.swap_remove(turn.checked_rem(sources.len()).ok_or_else(none)?);
            subscribe_to(links, Target::Connected(source.name, source.instance), subscribe).await
        })
    }
}

async fn subscribe_to(
    links: Links,
    to: Target,
    subscribe: Subscribe,
) -> Result<follow::Channel, Disconnected> {
    let mut channel = links.open(&to, Kind::Follow).await.map_err(gone)?;
    channel.sender.send(subscribe.encode()).await.map_err(gone)?;
    Ok(story_channel(channel))
}

/// Converts a channel for `follow`.
fn story_channel(channel: Channel) -> follow::Channel {
    let Channel { sender, receiver } = channel;
    let send = |mut sender: Sender, frame: Bytes| async move {
        sender.send(frame).await.map_err(gone)?;
        Ok::<Sender, Disconnected>(sender)
    };
    let incoming = super::frames(receiver).map_err(gone);
    follow::Channel { outgoing: Box::pin(sink::unfold(sender, send)), incoming: incoming.boxed() }
}

/// Takes a command from a peer.
pub(crate) async fn accept(
    node: &Follow,
    from: PeerIdentity,
    request: Bytes,
) -> Result<Bytes, Refused> {
    let submission = Submission::decode(&request).map_err(|e| Refused(e.to_string()))?;
    let PeerIdentity { name, instance, region, tiers, .. } = from;
    let speaker = follow::Speaker { name, instance, region, tiers };
    match follow::vet(node, &speaker, submission, Machine.since_1970().as_secs()) {
        Ok(submission) => Ok(follow::accept(node, submission).await.encode()),
        Err(Rejection::Refused(reason)) => Err(Refused(reason)),
        Err(Rejection::AskAnother) => Ok(Fate::NoLeader.encode()),
    }
}

/// Answers a small question from a peer.
pub(crate) async fn answer(node: &Follow, request: Bytes) -> Result<Bytes, Refused> {
    let ask = Ask::decode(&request).map_err(|error| Refused(error.to_string()))?;
    Ok(follow::answer(node, ask).await.encode())
}

/// Sends the log to a peer that follows this node.
pub(crate) async fn feed(node: Arc<Follow>, from: PeerIdentity, channel: Channel) {
    follow::feed(&node, from.name, story_channel(channel)).await;
}

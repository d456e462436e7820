//! Requests for objects between tiers, over the connection for bulk data. An answer is a frame with
//! the head, then the body in frames; early hints may come first.

use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt, poll};
use model::limits::{ADMISSION_DELAY, CONNECT_PATIENCE, HINTS_MAX, INTERIMS_MAX};
use model::{DistributionName, NodeName};
use serve::{Body, BodyError, BodyStream, Chunk, Interim, PeerAnswer, PeerError, World};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use transport::{Channel, LinkError, Links, Receiver, Sender, Target};
use wire::exchange::{Hint, Opening, Question};
use wire::hello::Kind;

use crate::mesh::origins;

/// How long a peer may take to send its question after opening a stream.
const QUESTION: Duration = Duration::from_secs(5);

/// The other nodes, as `serve` uses them.
pub(crate) struct Exchange {
    /// The connections to them.
    pub(crate) links: Links,
}

impl serve::Peers for Exchange {
    fn ask(
        &self,
        to: &NodeName,
        question: Question,
        patience: Duration,
        interim: Option<Interim>,
    ) -> BoxFuture<'static, Result<PeerAnswer, PeerError>> {
        let (links, target) = (self.links.clone(), Target::Node(to.clone()));
        let question = question.encode();
        async move {
            let late = || PeerError::Broken("no answer in time".into());
            let asking = ask(&links, &target, question, interim);
            timeout(patience, asking).await.unwrap_or_else(|_| Err(late()))
        }
        .boxed()
    }

    fn time(
        &self,
        to: &NodeName,
        distribution: &DistributionName,
        origin: &str,
    ) -> BoxFuture<'static, Option<Duration>> {
        let (links, to) = (self.links.clone(), to.clone());
        let (distribution, origin) = (distribution.clone(), origin.to_owned());
        async move { origins::time(&links, &to, distribution, origin).await }.boxed()
    }
}

async fn ask(
    links: &Links,
    to: &Target,
    question: Bytes,
    interim: Option<Interim>,
) -> Result<PeerAnswer, PeerError> {
    let opening = timeout(CONNECT_PATIENCE, links.open(to, Kind::Exchange)).await;
    let opening = opening.unwrap_or(Err(LinkError::Silent(CONNECT_PATIENCE)));
    let Channel { sender, mut receiver } = opening.map_err(failure)?;
    sender.message(question).await.map_err(failure)?;
    receiver.admitted().await.map_err(failure)?;
    for _ in 0..=HINTS_MAX {
        let frame = receiver.next().await.map_err(failure)?;
        let frame = frame.ok_or_else(|| PeerError::Broken("an empty answer".into()))?;
        match Opening::decode(&frame).map_err(|error| PeerError::Broken(error.to_string()))? {
            Opening::Answer(answer) => {
                return Ok(PeerAnswer { answer, body: body_of(receiver) });
            }
            Opening::Hint(Hint { status, headers }) => {
                interim.iter().for_each(|interim| interim(status, headers.clone()));
            }
        }
    }
    Err(PeerError::Broken("hints without an answer".into()))
}

/// The body in the frames until the END frame. A stream that stops without one is an error.
fn body_of(receiver: Receiver) -> BodyStream {
    let data = |frame: Result<_, LinkError>| match frame {
        Ok(data) => Ok(Chunk::Data(data)),
        Err(LinkError::GivenUp) => Err(BodyError::GivenUp),
        Err(error) => Err(BodyError::Broken(error.to_string())),
    };
    super::frames(receiver).map(data).boxed()
}

/// Whether the error suggests that the peer is unreachable, or only that this exchange failed.
fn failure(error: LinkError) -> PeerError {
    match &error {
        LinkError::Unknown(_)
        | LinkError::Address(..)
        | LinkError::Unreachable(..)
        | LinkError::Unwelcome { .. }
        | LinkError::Elsewhere { .. }
        | LinkError::Silent(_)
        | LinkError::Lost(_) => PeerError::Unreachable(error.to_string()),
        LinkError::Broken
        | LinkError::GivenUp
        | LinkError::Stopped
        | LinkError::Malformed
        | LinkError::TooLong(..)
        | LinkError::Refused(_)
        | LinkError::Deadline
        | LinkError::Crowded => PeerError::Broken(error.to_string()),
    }
}

/// Answers one question, unless the peer cancels it first.
pub(crate) async fn answer(world: Arc<World>, channel: Channel) {
    let Channel { mut sender, mut receiver } = channel;
    let Ok(Ok(frame)) = timeout(QUESTION, receiver.message()).await else { return };
    let Ok(question) = Question::decode(&frame) else {
        tracing::debug!("a question that does not decode");
        return;
    };
    let mut stopped = pin!(sender.stopped());
    let (mut delay, mut is_admitted) = (pin!(sleep(ADMISSION_DELAY)), false);
    let (hint, mut hints) = mpsc::channel(INTERIMS_MAX);
    let interim = move |status, headers| {
        // Hints are optional, so they are dropped if the peer reads too slowly.
        let _ = hint.try_send(Hint { status, headers }.encode());
    };
    let mut answering = pin!(serve::peer::answer(&world, question, Some(Arc::new(interim))));
    let mut told = 0;
    let (answer, body) = loop {
        tokio::select! {
            biased;
            Some(hint) = hints.recv(), if told < HINTS_MAX => {
                told += 1;
                if sender.send(hint).await.is_err() {
                    return;
                }
            }
            answer = answering.as_mut() => break answer,
            () = delay.as_mut(), if !is_admitted => {
                is_admitted = true;
                if sender.flush().await.is_err() {
                    return;
                }
            }
            () = stopped.as_mut(), if is_admitted => return,
        }
    };
    if let Err(error) = send(sender, answer.encode(), body).await {
        tracing::debug!(%error, "the asker left before the end of the body");
    }
}

/// Sends an answer; what is ready leaves together. If the body is incomplete, the sender is dropped
/// without an END frame. This resets the stream, so the peer notices.
async fn send(mut sender: Sender, head: Bytes, body: Body) -> Result<(), LinkError> {
    sender.feed(head).await?;
    let mut body = body.into_stream();
    loop {
        let piece = match poll!(body.next()) {
            Poll::Ready(piece) => piece,
            Poll::Pending => {
                sender.flush().await?;
                body.next().await
            }
        };
        match piece {
            Some(Ok(Chunk::Data(data))) => sender.feed(data).await?,
            Some(Ok(Chunk::Trailers(_))) => {}
            Some(Err(BodyError::GivenUp)) => return sender.give_up().await,
            Some(Err(BodyError::Broken(_) | BodyError::Evicted | BodyError::Closed)) => {
                return Ok(());
            }
            None => return sender.finish().await,
        }
    }
}

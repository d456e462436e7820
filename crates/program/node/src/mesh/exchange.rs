//! Requests for objects between tiers, over the connection for bulk data. An answer is a frame with
//! the head, then the body in frames; early hints may come first.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use follow::nodes::Nodes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt, poll, stream};
use gateway::Interims;
use model::NodeName;
use model::limits::tunnels::RELAY_IDLE;
use model::limits::{ADMISSION_DELAY, CONNECT_PATIENCE, HINTS_MAX, SLICE_BYTES};
use model::test_switches::scaled;
use ports::{Body, BodyError, BodyStream, Chunk, Interim, PeerAnswer, PeerError, RelayFrames};
use relay::Relay;
use serve::{Outliers, PeerMeter, World};
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use transport::{Channel, LinkError, Links, Receiver, Sender, Target};
use wire::codec;
use wire::exchange::{Answer, Hint, Opening, Question};
use wire::hello::{Kind, Lane};
use wire::limits::{Grant, LimitMessage};
use wire::query::Request;
use wire::transfer;

/// How long a peer may take to send its question after opening a stream.
const QUESTION: Duration = Duration::from_secs(5);

/// The other nodes, as `serve` uses them.
pub(crate) struct Exchange {
    /// The connections to them.
    pub(crate) links: Links,
    pub(crate) nodes: Arc<dyn Nodes>,
    pub(crate) outliers: Arc<Outliers>,
    pub(crate) relay: Arc<Relay>,
}

impl ports::Peers for Exchange {
    fn ask(
        &self,
        to: &NodeName,
        question: Question,
        patience: Duration,
        interim: Option<Interim>,
    ) -> BoxFuture<'static, Result<PeerAnswer, PeerError>> {
        let meter = self.outliers.meter(to);
        ask(self.links.clone(), Target::Node(to.clone()), meter, question, patience, interim)
            .boxed()
    }

    fn transfer(
        &self,
        to: &NodeName,
        request: transfer::Request,
    ) -> BoxFuture<'static, Option<(transfer::Response, BodyStream)>> {
        let links = self.links.clone();
        let to = Target::Node(to.clone());
        Box::pin(async move {
            let Channel { sender, mut receiver } = links.open(&to, Kind::Transfer).await.ok()?;
            sender.message(codec::encode(&request)).await.ok()?;
            let frame = receiver.next().await.ok()??;
            Some((codec::decode(&frame, frame.len()).ok()?, body_of(receiver, None)))
        })
    }

    fn rtt(&self, to: &NodeName) -> Option<Duration> {
        self.links.lowest_rtt(to)
    }

    fn send_limits(
        &self,
        to: &NodeName,
        message: LimitMessage,
    ) -> BoxFuture<'static, Option<Option<Grant>>> {
        let (nodes, to) = (self.nodes.clone(), to.clone());
        async move { nodes.ask(&to, &message).await.ok() }.boxed()
    }

    fn call(&self, to: &NodeName, request: Request) -> BoxFuture<'static, Option<Bytes>> {
        let nodes = self.nodes.clone();
        let to = to.clone();
        async move { nodes.call(&to, request).await.ok() }.boxed()
    }

    fn is_relay_open(&self, to: &NodeName) -> bool {
        self.links.is_open(to, Lane::Relay)
    }

    fn relay(&self, to: &NodeName, request: Bytes) -> RelayFrames {
        self.relay.send_request(to, request)
    }
}

async fn ask(
    links: Links,
    to: Target,
    meter: Arc<PeerMeter>,
    question: Question,
    patience: Duration,
    interim: Option<Interim>,
) -> Result<PeerAnswer, PeerError> {
    let (began, late) = (Instant::now(), || PeerError::Broken("timed out".into()));
    let due = began + patience;
    let opening =
        until(began + scaled(CONNECT_PATIENCE), pin!(links.open(&to, Kind::Exchange))).await;
    let opening = opening.unwrap_or(Err(LinkError::Silent(CONNECT_PATIENCE)));
    let Channel { sender, mut receiver } = opening.map_err(failure)?;
    let question = question.encode();
    until(due, pin!(sender.message(question))).await.ok_or_else(late)?.map_err(failure)?;
    let timer = AdmissionTimer(&meter, Instant::now());
    receiver.admitted().await.map_err(failure)?;
    drop(timer);
    for _ in 0..=HINTS_MAX {
        let frame = until(due, pin!(receiver.next())).await.ok_or_else(late)?.map_err(failure)?;
        let frame = frame.ok_or_else(|| PeerError::Broken("an empty answer".into()))?;
        match Opening::decode(&frame).map_err(|error| PeerError::Broken(error.to_string()))? {
            Opening::Answer(answer) => {
                if is_large(&answer) {
                    receiver.begin_large_body();
                }
                return Ok(PeerAnswer { answer, body: body_of(receiver, Some(meter.clone())) });
            }
            Opening::Hint(Hint { status, headers }) => {
                interim.iter().for_each(|interim| interim(status, headers.clone()));
            }
        }
    }
    Err(PeerError::Broken("hints without an answer".into()))
}

/// Notes the wait for an admission, also if a hedged request ends it.
struct AdmissionTimer<'a>(&'a PeerMeter, Instant);

impl Drop for AdmissionTimer<'_> {
    fn drop(&mut self) {
        self.0.note_admission(self.1.elapsed());
    }
}

/// Whether the body may be larger than a slice. Both nodes must decide alike.
fn is_large(answer: &Answer) -> bool {
    matches!(answer, Answer::Response(head) if head.body_bytes.is_none_or(|it| it > SLICE_BYTES))
}

/// The result of `step`, unless it comes after `due`. Most steps do not wait, and need no timer.
async fn until<F: Future>(due: Instant, mut step: Pin<&mut F>) -> Option<F::Output> {
    match poll!(step.as_mut()) {
        Poll::Ready(result) => Some(result),
        Poll::Pending => Box::pin(timeout_at(due, step)).await.ok(),
    }
}

/// The body in the frames until the END frame. A stream that stops without one is an error.
fn body_of(receiver: Receiver, meter: Option<Arc<PeerMeter>>) -> BodyStream {
    let next = |state: Option<(Receiver, Option<Arc<PeerMeter>>)>| async move {
        let (mut receiver, meter) = state?;
        Some(match receiver.next().await.transpose()? {
            Ok(data) => {
                meter.iter().for_each(|it| it.note_frame(data.len(), receiver.frame_time()));
                (Ok(Chunk::Data(data)), Some((receiver, meter)))
            }
            Err(LinkError::GivenUp) => (Err(BodyError::GivenUp), None),
            Err(error) => (Err(BodyError::Broken(error.to_string())), None),
        })
    };
    stream::unfold(Some((receiver, meter)), next).fuse().boxed()
}

/// Whether the error suggests that the peer is unreachable, or only that this exchange failed.
fn failure(error: LinkError) -> PeerError {
    match &error {
        LinkError::Unknown(_)
        | LinkError::Address(..)
        | LinkError::Unreachable(..)
        | LinkError::Unwelcome { .. }
        | LinkError::Elsewhere { .. }
        | LinkError::Replaced(_)
        | LinkError::Silent(_)
        | LinkError::Lost(_) => PeerError::Unreachable(error.to_string()),
        LinkError::Broken
        | LinkError::GivenUp
        | LinkError::Stopped
        | LinkError::Malformed
        | LinkError::TooLong(..)
        | LinkError::Refused(_)
        | LinkError::Deadline
        | LinkError::Unauthenticated(_)
        | LinkError::Crowded => PeerError::Broken(error.to_string()),
    }
}

/// Answers one question, unless the peer cancels it first.
pub(crate) async fn answer(
    world: Arc<World>,
    from: NodeName,
    mut channel: Channel,
    uptime: Duration,
) {
    if let Some((answer, body)) = prepare(&world, from, &mut channel, uptime).await
        && let Err(error) = send(channel.sender, answer, body).await
    {
        tracing::debug!(%error, "the asker left before the end of the body");
    }
}

/// Answers one request of the node `from` about an entry of the cache.
pub(crate) async fn answer_transfer(
    world: Arc<World>,
    from: NodeName,
    channel: Channel,
) -> Option<()> {
    let Channel { mut sender, mut receiver } = channel;
    let frame = until(Instant::now() + QUESTION, pin!(receiver.message())).await?.ok()?;
    let request = codec::decode(&frame, frame.len()).ok()?;
    let (response, body) = serve::transfer::answer(&world, from, request).await;
    sender.feed(codec::encode(&response)).await.ok()?;
    send_body(sender, body).await.ok()
}

/// Sends one request of a peer to its origin, unless the peer cancels it first.
pub(crate) async fn answer_relayed(world: Arc<World>, channel: Channel) {
    let Channel { mut sender, mut receiver } = channel;
    let Ok(Ok(request)) = timeout(RELAY_IDLE, receiver.message()).await else { return };
    sender.begin_large_body();
    let stream = serve::relay::answer(world, request).map(|frame| Ok(Chunk::Data(frame))).boxed();
    drop(send_body(sender, Body::Stream { stream, bytes: None }).await);
}

/// Finds the answer. Meanwhile it passes on hints, and admits the stream if that takes a while.
async fn prepare(
    world: &Arc<World>,
    from: NodeName,
    channel: &mut Channel,
    uptime: Duration,
) -> Option<(Answer, Body)> {
    let (Channel { sender, receiver }, began) = (channel, Instant::now());
    let frame = until(began + QUESTION, pin!(receiver.message())).await?.ok()?;
    let mut interims = Interims::default();
    let mut answering = pin!(match Question::decode(&frame) {
        Ok(question) => match serve::peer::decline(world, &question, uptime) {
            Some(answer) => return Some((answer, Body::Empty)),
            None => serve::peer::answer(world, from, question, Some(interims.teller())),
        },
        Err(error) => {
            tracing::debug!(%error, "a question that does not decode");
            return None;
        }
    });
    let (mut delay, mut is_admitted) = (pin!(sleep_until(began + ADMISSION_DELAY)), false);
    let mut hints_left = HINTS_MAX;
    loop {
        let hints = poll_fn(|context| match interims.take(context.waker()) {
            hints if hints.is_empty() => Poll::Pending,
            hints => Poll::Ready(hints),
        });
        let hints = tokio::select! {
            biased;
            hints = hints => hints,
            answer = answering.as_mut() => return Some(answer),
            () = delay.as_mut(), if !is_admitted => Vec::new(),
            () = async { sender.stopped().await }, if is_admitted => return None,
        };
        for (status, headers) in hints.into_iter().take(hints_left) {
            hints_left -= 1;
            sender.feed(Hint { status, headers }.encode()).await.ok()?;
        }
        sender.flush().await.ok()?;
        is_admitted = true;
    }
}

/// Sends an answer; what is ready leaves together. If the body is incomplete, the sender is dropped
/// without an END frame. This resets the stream, so the peer notices.
async fn send(mut sender: Sender, answer: Answer, body: Body) -> Result<(), LinkError> {
    let is_large = is_large(&answer);
    sender.feed(answer.encode()).await?;
    if is_large {
        sender.begin_large_body();
    }
    send_body(sender, body).await
}

async fn send_body(mut sender: Sender, body: Body) -> Result<(), LinkError> {
    let mut body = body.into_stream();
    loop {
        let piece = match poll!(body.next()) {
            Poll::Ready(piece) => piece,
            Poll::Pending => {
                sender.flush().await?;
                // A quiet stream must not keep the origin busy for an asker who has left.
                tokio::select! {
                    biased;
                    piece = body.next() => piece,
                    () = async { sender.stopped().await } => return Ok(()),
                }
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

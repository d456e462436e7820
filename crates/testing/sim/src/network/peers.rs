//! The calling side: one node's ports to its peers, over the simulated network.
//!
//! Like the real transport, it distinguishes an unreachable peer, which may be dead, from a broken
//! stream, which may have another cause.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use follow::{Channel, Disconnected};
use futures_util::future::{self, BoxFuture, Either, select};
use futures_util::{FutureExt, SinkExt, StreamExt, TryStreamExt, stream};
use model::{NodeName, Path, Tier};
use ports::{BodyError, BodyStream, Chunk, PeerAnswer, PeerError, RelayFrames};
use wire::exchange::{Answer, Question};
use wire::limits::{Grant, LimitMessage};
use wire::log::{Ask, Down, Fate, Submission, Subscribe, Told, Up};
use wire::origins::GetOriginRtt;
use wire::query::{Query, Request};
use wire::{codec, transfer};

use super::pipe::Broken;
use super::{Call, Line, Network, Way};
use crate::scenario::{EarlyPurges, Profile};

/// One node that opens streams to others.
#[derive(Clone)]
pub(crate) struct Caller {
    /// The network.
    pub(crate) network: Arc<Network>,
    /// The node that calls.
    pub(crate) node: usize,
}

impl Caller {
    fn hears_early_purges(&self) -> bool {
        self.network.setting.scenario.early_purges == EarlyPurges::Heard
    }

    fn way(&self, to: &NodeName) -> Option<Way> {
        self.network.place_of(to).map(|to| Way { from: self.node, to })
    }

    /// The same in the runs in which nodes measure distances, and so relay passes and writes.
    fn measured_way(&self, to: &NodeName) -> Option<Way> {
        self.way(to).filter(|_| self.network.setting.scenario.profile == Profile::Writes)
    }
}

impl ports::Peers for Caller {
    fn ask(
        &self,
        to: &NodeName,
        question: Question,
        patience: Duration,
        _interim: Option<ports::Interim>,
    ) -> BoxFuture<'static, Result<PeerAnswer, PeerError>> {
        let (network, way) = (self.network.clone(), self.way(to));
        async move {
            let Some(way) = way else {
                return Err(PeerError::Unreachable("nobody has that name".into()));
            };
            let timeout = network.setting.clock.sleep(patience);
            let what = (question.tier, question.attributes.path.clone());
            let answered = match select(ask(&network, way, question).boxed(), timeout).await {
                Either::Left((answer, _)) => answer,
                Either::Right(_) => Err(PeerError::Broken("no head in time".into())),
            };
            network.note_answer(way, what, &answered);
            answered
        }
        .boxed()
    }

    fn transfer(
        &self,
        to: &NodeName,
        request: transfer::Request,
    ) -> BoxFuture<'static, Option<(transfer::Response, BodyStream)>> {
        let network = self.network.clone();
        let way = self.way(to);
        Box::pin(async move {
            let Line { out, mut back } = dial(&network, way, Call::Transfer).await.ok()?;
            out.send(codec::encode(&request)).await.ok()?;
            out.finish();
            let frame = back.next().await?.ok()?;
            Some((codec::decode(&frame, frame.len()).ok()?, back.map(chunk).boxed()))
        })
    }

    fn send_limits(
        &self,
        to: &NodeName,
        message: LimitMessage,
    ) -> BoxFuture<'static, Option<Option<Grant>>> {
        let (network, way) = (self.network.clone(), self.way(to));
        let timeout = network.setting.clock.sleep(LimitMessage::LIMITS.timeout);
        let call = async move {
            let Line { out, mut back } = dial(&network, way, Call::Limits).await.ok()?;
            out.send(codec::encode(&message)).await.ok()?;
            out.finish();
            let frame = back.next().await?.ok()?;
            codec::decode(&frame, frame.len()).ok()
        };
        select(call.boxed(), timeout.map(|()| None)).map(|first| first.factor_first().0).boxed()
    }

    fn rtt(&self, to: &NodeName) -> Option<Duration> {
        self.measured_way(to).map(|way| self.network.base_latency(way) * 2)
    }

    fn call(&self, to: &NodeName, request: Request) -> BoxFuture<'static, Option<Bytes>> {
        let way = self.measured_way(to).filter(|_| request.name == GetOriginRtt::NAME);
        let rtt = way.map(|way| crate::origin::distance(&self.network.setting, way.to) * 2);
        future::ready(rtt.map(|rtt| codec::encode(&Some(rtt)))).boxed()
    }

    fn is_relay_open(&self, to: &NodeName) -> bool {
        self.measured_way(to).is_some_and(|way| !self.network.lock().broken.contains(&way))
    }

    fn relay(&self, to: &NodeName, request: Bytes) -> RelayFrames {
        let way = self.way(to).filter(|_| self.is_relay_open(to));
        let network = self.network.clone();
        let broken = |broken: Broken| PeerError::Broken(broken.to_string());
        let send = async move {
            let way = way.ok_or_else(|| PeerError::Unreachable("no connection".into()))?;
            let line = network.dial(way, Call::Relay).await;
            let Line { out, back } = line.map_err(|why| PeerError::Unreachable(why.to_string()))?;
            out.send(request).await.map_err(broken)?;
            out.finish();
            Ok(back.map_ok(|frame| (frame, Duration::ZERO)).map_err(broken))
        };
        stream::once(send).try_flatten().boxed()
    }
}

impl Network {
    fn note_answer(
        &self,
        Way { from, to }: Way,
        (tier, path): (Tier, Path),
        answered: &Result<PeerAnswer, PeerError>,
    ) {
        let [from, to] = [from, to].map(|node| self.setting.name(node));
        let said = match answered {
            Err(error) => error.to_string(),
            Ok(PeerAnswer { answer: Answer::Response(head), .. }) => {
                format!("{}, as of {}", head.status.as_u16(), head.as_of)
            }
            Ok(PeerAnswer { answer, .. }) => format!("{answer:?}"),
        };
        self.setting.note(format_args!("{from} hears from {to}, its {tier}, of {path}: {said}"));
    }
}

async fn ask(
    network: &Arc<Network>,
    way: Way,
    question: Question,
) -> Result<PeerAnswer, PeerError> {
    let broken = |broken: Broken| PeerError::Broken(broken.to_string());
    let line = network.dial(way, Call::Exchange).await;
    let Line { out, mut back } = line.map_err(|why| PeerError::Unreachable(why.to_string()))?;
    out.send(question.encode()).await.map_err(broken)?;
    out.finish();
    let head = back.next().await.unwrap_or(Err(Broken::Off)).map_err(broken)?;
    let answer = Answer::decode(&head).map_err(|error| PeerError::Broken(error.to_string()))?;
    Ok(PeerAnswer { answer, body: back.map(chunk).boxed() })
}

fn chunk(frame: Result<Bytes, Broken>) -> Result<Chunk, BodyError> {
    frame.map(Chunk::Data).map_err(|broken| match broken {
        Broken::Off => BodyError::Broken(broken.to_string()),
        Broken::GivenUp => BodyError::GivenUp,
    })
}

impl follow::Peers for Caller {
    fn submit(
        &self,
        to: &NodeName,
        submission: Submission,
    ) -> BoxFuture<'static, Result<Fate, Disconnected>> {
        let (network, way) = (self.network.clone(), self.way(to));
        async move {
            let Line { out, mut back } = dial(&network, way, Call::Submit).await?;
            out.send(submission.encode()).await.map_err(disconnected)?;
            out.finish();
            let fate = back.next().await.unwrap_or(Err(Broken::Off)).map_err(disconnected)?;
            Fate::decode(&fate).map_err(disconnected)
        }
        .boxed()
    }

    fn ask(
        &self,
        to: &NodeName,
        ask: Ask,
        patience: Duration,
    ) -> BoxFuture<'static, Result<Told, Disconnected>> {
        let (network, way) = (self.network.clone(), self.way(to));
        let way = way.filter(|_| self.hears_early_purges() || !matches!(ask, Ask::Tentative(_)));
        async move {
            let timeout = network.setting.clock.sleep(patience);
            match select(ask_small(&network, way, ask).boxed(), timeout).await {
                Either::Left((told, _)) => told,
                Either::Right(_) => Err(Disconnected("no answer in time".into())),
            }
        }
        .boxed()
    }

    fn follow(
        &self,
        to: &NodeName,
        subscribe: Subscribe,
    ) -> BoxFuture<'static, Result<Channel, Disconnected>> {
        let (network, way) = (self.network.clone(), self.way(to));
        let hears = self.hears_early_purges();
        async move {
            let line = dial(&network, way, Call::Follow).await?;
            line.out.send(subscribe.encode()).await.map_err(disconnected)?;
            let channel = line.into_channel();
            Ok(if hears { channel } else { without_early_purges(channel) })
        }
        .boxed()
    }

    fn follow_connected(
        &self,
        turn: usize,
        subscribe: Subscribe,
    ) -> BoxFuture<'static, Result<Channel, Disconnected>> {
        let sources = self.network.connected_sources(self.node);
        match turn.checked_rem(sources.len()) {
            Some(at) => self.follow(self.network.setting.name(sources[at]), subscribe),
            None => future::ready(Err(Disconnected("no source is connected".into()))).boxed(),
        }
    }
}

/// Drops all purges that are sent ahead of the log.
fn without_early_purges(Channel { outgoing, incoming }: Channel) -> Channel {
    let is_kept = |up: &Bytes| !matches!(Up::decode(up), Ok(Up::Tentative(_)));
    let outgoing = outgoing.with_flat_map(move |up| {
        stream::iter(Some(up).filter(is_kept).map(Ok::<Bytes, Disconnected>))
    });
    let is_kept = |down: &Result<Bytes, Disconnected>| match down {
        Ok(down) => !matches!(Down::decode(down), Ok(Down::Tentative(_))),
        Err(_) => true,
    };
    let incoming = incoming.filter(move |down| future::ready(is_kept(down))).boxed();
    Channel { outgoing: Box::pin(outgoing), incoming }
}

async fn ask_small(
    network: &Arc<Network>,
    way: Option<Way>,
    ask: Ask,
) -> Result<Told, Disconnected> {
    let Line { out, mut back } = dial(network, way, Call::Ask).await?;
    out.send(ask.encode()).await.map_err(disconnected)?;
    out.finish();
    let told = back.next().await.unwrap_or(Err(Broken::Off)).map_err(disconnected)?;
    Told::decode(&told).map_err(disconnected)
}

async fn dial(network: &Arc<Network>, way: Option<Way>, call: Call) -> Result<Line, Disconnected> {
    let way = way.ok_or_else(|| Disconnected("nobody has that name".into()))?;
    network.dial(way, call).await.map_err(disconnected)
}

fn disconnected(why: impl std::fmt::Display) -> Disconnected {
    Disconnected(why.to_string())
}

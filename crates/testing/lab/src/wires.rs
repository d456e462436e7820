//! The connections between the nodes of a lab: a question is encoded, decoded and answered by
//! `peer::answer` of the node it was sent to, and the answer is encoded and decoded too.
//!
//! Faults are queued per node; each affects one exchange.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use futures_util::{FutureExt, StreamExt, stream};
use model::{NodeName, Tier};
use parking_lot::Mutex;
use ports::{Body, BodyError, BodyStream, Chunk, PeerAnswer, PeerError, RelayFrames};
use serve::World;
use wire::exchange::{Answer, Question};
use wire::limits::{Grant, LimitMessage};
use wire::origins::{GetOriginRtt, ReportLoad};
use wire::query::{Query, Request};
use wire::{codec, transfer};

use crate::origin::Gate;
use crate::viewer::fields;

/// The connections between the nodes.
#[derive(Default)]
pub struct Wires {
    worlds: Mutex<BTreeMap<NodeName, Arc<World>>>,
    faults: Mutex<BTreeMap<String, VecDeque<Fault>>>,
    asked: Mutex<Vec<Asked>>,
    /// The requests about entries, each with the node that it was sent to.
    pub transfers: Mutex<Vec<(String, transfer::Request)>>,
    /// The nodes that leave these unanswered, and to which no request can be relayed.
    pub stalled: Mutex<Vec<String>>,
    /// The nodes that answer no relayed request, although their connection still counts as open.
    pub crashed: Mutex<Vec<String>>,
    /// How long each asker would wait for the head.
    pub timeouts: Mutex<Vec<Duration>>,
    /// What an exchange between two regions takes.
    pub rtt: Mutex<Duration>,
    /// The RTTs in milliseconds from a node to another region's node, or to an origin's name.
    distances: Mutex<BTreeMap<(String, String), u64>>,
}

/// A question that was sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Asked {
    /// The node that sent it.
    pub from: String,
    /// The node that it was sent to.
    pub to: String,
    /// The tier in which that node was asked.
    pub tier: Tier,
}

/// A fault of one exchange.
#[derive(Clone, Debug)]
pub enum Fault {
    /// There is no connection.
    Unreachable,
    /// The connection works, but the exchange fails.
    Broken,
    /// The question waits until this gate is open.
    Late(Gate),
    /// The node begins to answer, but the asker does not wait for it.
    TimedOut,
    /// The body breaks off after this many bytes.
    BreaksAfter(usize),
    /// The node gives this answer instead.
    Says(Answer, &'static str),
}

impl Wires {
    /// Connects a node.
    pub fn attach(&self, world: Arc<World>) {
        self.worlds.lock().insert(world.name.clone(), world);
    }

    /// The port of the node `from`.
    pub fn end_at(self: &Arc<Self>, from: &NodeName) -> Arc<dyn ports::Peers> {
        Arc::new(End { wires: Arc::downgrade(self), from: from.to_string() })
    }

    /// Makes the next question to `to` without a fault meet `fault`.
    pub fn spoil(&self, to: &str, fault: Fault) {
        self.faults.lock().entry(to.into()).or_default().push_back(fault);
    }

    /// Lets the node `from` measure an RTT of `ms` to a node of another region, or to an origin.
    pub fn set_distance(&self, from: &str, to: &str, ms: u64) {
        self.distances.lock().insert((from.into(), to.into()), ms);
    }

    fn distance(&self, from: &str, to: &str) -> Option<Duration> {
        let distances = self.distances.lock();
        distances.get(&(from.into(), to.into())).copied().map(Duration::from_millis)
    }

    /// All questions so far.
    pub fn asked(&self) -> Vec<Asked> {
        self.asked.lock().clone()
    }

    /// The nodes that the node `from` asked.
    pub fn asked_by(&self, from: &str) -> Vec<String> {
        let by = self.asked().into_iter().filter(|asked| asked.from == from);
        by.map(|asked| asked.to).collect()
    }

    fn note(&self, from: &str, to: &NodeName, tier: Tier) -> Option<Fault> {
        let asked = Asked { from: from.into(), to: to.to_string(), tier };
        self.asked.lock().push(asked);
        self.faults.lock().get_mut(to.as_str())?.pop_front()
    }
}

struct End {
    wires: std::sync::Weak<Wires>,
    from: String,
}

impl ports::Peers for End {
    /// Only those about comparisons arrive. The simulator tests the others.
    fn send_limits(
        &self,
        to: &NodeName,
        message: LimitMessage,
    ) -> BoxFuture<'static, Option<Option<Grant>>> {
        let wires = self.wires.upgrade().filter(|_| !matches!(message, LimitMessage::Budget(..)));
        let world = wires.map(|wires| wires.worlds.lock()[to].clone());
        async move { Some(serve::receive_limits(&world?, message)) }.boxed()
    }

    fn rtt(&self, to: &NodeName) -> Option<Duration> {
        let wires = self.wires.upgrade()?;
        let worlds = wires.worlds.lock();
        let is_near = worlds[&self.from.parse::<NodeName>().unwrap()].region == worlds[to].region;
        is_near.then_some(Duration::from_millis(1)).or(wires.distance(&self.from, to.as_str()))
    }

    fn call(&self, to: &NodeName, request: Request) -> BoxFuture<'static, Option<Bytes>> {
        let respond = |wires: Arc<Wires>| {
            let Request { name, body, .. } = &request;
            if *name == ReportLoad::NAME {
                let world = wires.worlds.lock()[to].clone();
                let report = codec::decode(body, body.len()).unwrap();
                return codec::encode(&serve::origin::receive_load(&world, report));
            }
            let GetOriginRtt(origin) = codec::decode(body, body.len()).unwrap();
            codec::encode(&wires.distance(to.as_str(), &origin.domain_name))
        };
        ready(self.wires.upgrade().map(respond)).boxed()
    }

    fn is_relay_open(&self, to: &NodeName) -> bool {
        self.wires.upgrade().is_some_and(|it| !it.stalled.lock().contains(&to.to_string()))
    }

    /// With [`Fault::Broken`], the origin gets the request. A confirmation meets no fault.
    fn relay(&self, to: &NodeName, request: Bytes) -> RelayFrames {
        let refused = || stream::iter([Err(PeerError::Unreachable("stopping".into()))]).boxed();
        let Some(wires) = self.wires.upgrade().filter(|_| self.is_relay_open(to)) else {
            return refused();
        };
        if wires.crashed.lock().contains(&to.to_string()) {
            return stream::pending().boxed();
        }
        let world = wires.worlds.lock()[to].clone();
        let fault =
            if request.is_empty() { None } else { wires.note(&self.from, to, Tier::Shield) };
        let frames = serve::relay::answer(world, request);
        match fault {
            None => frames.map(|frame| Ok((frame, Duration::ZERO))).boxed(),
            Some(Fault::Unreachable) => refused(),
            Some(Fault::Broken) => frames.map(|_| Err(PeerError::Broken("reset".into()))).boxed(),
            Some(other) => panic!("{other:?} is no fault of a relayed request"),
        }
    }

    fn transfer(
        &self,
        to: &NodeName,
        request: transfer::Request,
    ) -> BoxFuture<'static, Option<(transfer::Response, BodyStream)>> {
        let wires = self.wires.upgrade().expect("the lab still stands");
        wires.transfers.lock().push((to.to_string(), request));
        if wires.stalled.lock().contains(&to.to_string()) {
            return std::future::pending().boxed();
        }
        let world = wires.worlds.lock()[to].clone();
        let from = self.from.parse().unwrap();
        Box::pin(async move {
            let (response, body) = serve::transfer::answer(&world, from, request).await;
            let frame = codec::encode(&response);
            Some((codec::decode(&frame, frame.len()).unwrap(), body.into_stream()))
        })
    }

    fn ask(
        &self,
        to: &NodeName,
        question: Question,
        timeout: Duration,
        interim: Option<ports::Interim>,
    ) -> BoxFuture<'static, Result<PeerAnswer, PeerError>> {
        let wires = self.wires.upgrade().expect("the lab still stands");
        wires.timeouts.lock().push(timeout);
        let fault = wires.note(&self.from, to, question.tier);
        let world = wires.worlds.lock()[to].clone();
        let question = Question::decode(&question.encode()).unwrap();
        let from: NodeName = self.from.parse().unwrap();
        let is_far = wires.worlds.lock()[&from].region != world.region;
        let delay = world.host.sleep(*wires.rtt.lock() * u32::from(is_far));
        async move {
            delay.await;
            let cut = match fault {
                None => usize::MAX,
                Some(Fault::Late(gate)) => {
                    gate.passed().await;
                    usize::MAX
                }
                Some(Fault::BreaksAfter(bytes)) => bytes,
                Some(Fault::Unreachable) => return Err(PeerError::Unreachable("cut".into())),
                Some(Fault::Broken) => return Err(PeerError::Broken("reset".into())),
                Some(Fault::TimedOut) => {
                    serve::peer::answer(&world, from, question, interim).now_or_never();
                    return Err(PeerError::Broken("timed out".into()));
                }
                Some(Fault::Says(answer, content)) => {
                    let body = Body::from_bytes(content.into()).into_stream();
                    return Ok(PeerAnswer { answer, body });
                }
            };
            let (answer, body) = serve::peer::answer(&world, from, question, interim).await;
            let answer = Answer::decode(&answer.encode()).unwrap();
            let body = body.into_stream();
            let body = match cut {
                usize::MAX => body,
                bytes => {
                    let beginning = body.scan(bytes, |left, piece| {
                        let Ok(Chunk::Data(mut data)) = piece else { return ready(None) };
                        data.truncate(*left);
                        *left -= data.len();
                        ready((!data.is_empty()).then_some(Ok(Chunk::Data(data))))
                    });
                    let end = stream::iter([Err(BodyError::Broken("the peer is gone".into()))]);
                    beginning.chain(end).boxed()
                }
            };
            Ok(PeerAnswer { answer, body })
        }
        .boxed()
    }
}

/// The head of a response, as a peer might send it.
pub fn head(lines: &str, as_of: model::LogPosition, body_bytes: u64) -> Answer {
    Answer::Response(wire::exchange::AnswerHead {
        status: http::StatusCode::OK,
        headers: fields(lines),
        as_of,
        age: Duration::ZERO,
        proof_age: Duration::ZERO,
        body_bytes: Some(body_bytes),
        trail: String::new(),
        privacy: wire::exchange::Privacy::Shared,
    })
}

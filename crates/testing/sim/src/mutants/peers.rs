//! Mutants between nodes: they change answers, hide truncated bodies, and exaggerate
//! acknowledgements.
//!
//! Each wraps the correct port and changes one thing in its messages. None sends a message that the
//! correct port would not have sent.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use follow::{Channel, Disconnected, Replica};
use futures_util::future::{self, BoxFuture};
use futures_util::{FutureExt, SinkExt, StreamExt, stream};
use model::{LogPosition, NodeName};
use ports::{PeerAnswer, PeerError};
use wire::exchange::{Answer, Failure, Question};
use wire::log::{Ask, Down, Fate, Grant, News, Submission, Subscribe, Told, Up};

type Answered = Result<PeerAnswer, PeerError>;

/// Changes the answers of peers.
pub(super) struct Meddler {
    /// The honest port.
    pub(super) inner: Arc<dyn ports::Peers>,
    /// Changes one answer.
    pub(super) meddle: fn(&Replica, Answered) -> Answered,
    /// What the asking node has applied.
    pub(super) replica: Arc<Replica>,
}

impl ports::Peers for Meddler {
    fn ask(
        &self,
        to: &NodeName,
        question: Question,
        patience: Duration,
        interim: Option<ports::Interim>,
    ) -> BoxFuture<'static, Answered> {
        let (meddle, replica) = (self.meddle, self.replica.clone());
        let answered = self.inner.ask(to, question, patience, interim);
        answered.map(move |answered| meddle(&replica, answered)).boxed()
    }
}

/// Considers the answer as fresh as the asking node's knowledge.
pub(super) fn restamp(replica: &Replica, answered: Answered) -> Answered {
    answered.map(|PeerAnswer { mut answer, body }| {
        if let Answer::Response(head) = &mut answer {
            head.as_of = replica.applied();
        }
        PeerAnswer { answer, body }
    })
}

/// Treats a truncated body as complete.
pub(super) fn clean_cut(_: &Replica, answered: Answered) -> Answered {
    answered.map(|PeerAnswer { answer, body }| {
        let body = body.take_while(|chunk| future::ready(chunk.is_ok())).boxed();
        PeerAnswer { answer, body }
    })
}

/// Reports an unreachable peer as an unreachable origin.
pub(super) fn blame_origin(_: &Replica, answered: Answered) -> Answered {
    match answered {
        Err(PeerError::Unreachable(_)) => {
            let body = stream::empty().boxed();
            Ok(PeerAnswer { answer: Answer::Failed(Failure::Unreachable), body })
        }
        answered @ (Ok(_) | Err(PeerError::Broken(_))) => answered,
    }
}

/// Changes a stream between a child and its parent, on the child's side.
pub(super) struct Twister {
    /// The honest port.
    pub(super) inner: Arc<dyn follow::Peers>,
    /// Changes one stream.
    pub(super) twist: Twist,
}

/// Changes one stream.
pub(super) type Twist = Arc<dyn Fn(Channel) -> Channel + Send + Sync>;

impl follow::Peers for Twister {
    fn submit(
        &self,
        to: &NodeName,
        submission: Submission,
    ) -> BoxFuture<'static, Result<Fate, Disconnected>> {
        self.inner.submit(to, submission)
    }

    fn ask(
        &self,
        to: &NodeName,
        ask: Ask,
        patience: Duration,
    ) -> BoxFuture<'static, Result<Told, Disconnected>> {
        self.inner.ask(to, ask, patience)
    }

    fn follow(
        &self,
        to: &NodeName,
        subscribe: Subscribe,
    ) -> BoxFuture<'static, Result<Channel, Disconnected>> {
        let (twist, channel) = (self.twist.clone(), self.inner.follow(to, subscribe));
        channel.map(move |channel| channel.map(|channel| twist(channel))).boxed()
    }

    fn follow_connected(
        &self,
        turn: usize,
        subscribe: Subscribe,
    ) -> BoxFuture<'static, Result<Channel, Disconnected>> {
        self.inner.follow_connected(turn, subscribe)
    }
}

fn edit_up(channel: Channel, mut edit: impl FnMut(Up) -> Option<Up> + Send + 'static) -> Channel {
    let Channel { outgoing, incoming } = channel;
    let outgoing = outgoing.with_flat_map(move |frame: Bytes| {
        let edited = match Up::decode(&frame) {
            Ok(up) => edit(up).map(|up| up.encode()),
            Err(_) => Some(frame),
        };
        stream::iter(edited.map(Ok::<Bytes, Disconnected>))
    });
    Channel { outgoing: Box::pin(outgoing), incoming }
}

fn edit_down(
    channel: Channel,
    mut edit: impl FnMut(Down) -> Vec<Down> + Send + 'static,
) -> Channel {
    let Channel { outgoing, incoming } = channel;
    let edited = incoming.flat_map(move |frame| {
        let frames = match frame.as_ref().map(|frame| Down::decode(frame)) {
            Ok(Ok(down)) => edit(down).iter().map(|down| Ok(down.encode())).collect(),
            Ok(Err(_)) | Err(_) => vec![frame],
        };
        stream::iter(frames)
    });
    Channel { outgoing, incoming: edited.boxed() }
}

/// Claims to have applied more than it has.
pub(super) fn boast(_: Arc<Replica>, channel: Channel) -> Channel {
    let further = |at: LogPosition| LogPosition::new(at.epoch(), at.index() + 2);
    edit_up(channel, move |up| match up {
        Up::Acknowledge { through, mut news } => {
            news.iter_mut().for_each(|one| one.applied = further(one.applied));
            Some(Up::Acknowledge { through: further(through), news })
        }
        other @ (Up::Ask(_) | Up::Release(_) | Up::Tentative(_)) => Some(other),
    })
}

/// Acknowledges the node's own position for all its children.
pub(super) fn own_ack(replica: Arc<Replica>, channel: Channel) -> Channel {
    let mut below: BTreeMap<(NodeName, u64), u64> = BTreeMap::new();
    edit_up(channel, move |up| match up {
        Up::Acknowledge { news, .. } => {
            below.extend(news.into_iter().map(|one| ((one.node, one.incarnation), one.cut)));
            let applied = replica.applied();
            let news = below.iter().map(|((node, incarnation), cut)| News {
                node: node.clone(),
                incarnation: *incarnation,
                applied,
                cut: *cut,
            });
            Some(Up::Acknowledge { through: applied, news: news.collect() })
        }
        other @ (Up::Ask(_) | Up::Release(_) | Up::Tentative(_)) => Some(other),
    })
}

/// Acknowledges nothing.
pub(super) fn mute(_: Arc<Replica>, channel: Channel) -> Channel {
    edit_up(channel, |up| match up {
        Up::Acknowledge { .. } => None,
        other @ (Up::Ask(_) | Up::Release(_) | Up::Tentative(_)) => Some(other),
    })
}

/// Treats every token as new.
pub(super) fn young_token(_: Arc<Replica>, channel: Channel) -> Channel {
    edit_down(channel, |down| match down {
        Down::Grant(grant) => vec![Down::Grant(Grant { age: Duration::ZERO, ..grant })],
        other @ (Down::Snapshot { .. }
        | Down::Entries { .. }
        | Down::Beat(_)
        | Down::Tentative(_)) => vec![other],
    })
}

/// The number of tokens that overtake the entries before them: those of one and a half leases.
const OVERTAKING: usize = 15;

/// Uses tokens before the entries that were sent before them.
pub(super) fn early_grant(_: Arc<Replica>, channel: Channel) -> Channel {
    let (mut held, mut granted) = (Vec::new(), 0);
    edit_down(channel, move |down| match down {
        Down::Grant(grant) => {
            let none = LogPosition::ZERO;
            let mut all = vec![Down::Grant(Grant { through: none, applied: none, ..grant })];
            granted += 1;
            if granted % OVERTAKING == 0 {
                all.append(&mut held);
            }
            all
        }
        entries @ (Down::Entries { .. } | Down::Snapshot { .. }) => {
            // The first entries from a parent are not delayed, since a new child has to catch up.
            if granted < 2 {
                return vec![entries];
            }
            held.push(entries);
            Vec::new()
        }
        other @ (Down::Beat(_) | Down::Tentative(_)) => vec![other],
    })
}

/// Never asks for a lease again after a connection to a parent broke.
pub(super) fn sulk(sulks: Arc<AtomicBool>, channel: Channel) -> Channel {
    let broke = sulks.clone();
    let Channel { outgoing, incoming } = edit_up(channel, move |up| match up {
        Up::Ask(_) if sulks.load(Ordering::Relaxed) => None,
        other @ (Up::Ask(_) | Up::Acknowledge { .. } | Up::Release(_) | Up::Tentative(_)) => {
            Some(other)
        }
    });
    let incoming = incoming.inspect(move |frame| {
        if frame.is_err() {
            broke.store(true, Ordering::Relaxed);
        }
    });
    Channel { outgoing, incoming: incoming.boxed() }
}

/// Tells a parent that a child whose connection breaks has applied everything and has no lease.
pub(crate) fn forget_the_dead(child: NodeName, channel: Channel) -> Channel {
    let Channel { outgoing, incoming } = channel;
    let process = Arc::new(OnceLock::new());
    let said = process.clone();
    let alive = incoming.take_while(|frame| future::ready(frame.is_ok())).inspect(move |frame| {
        // The first frame has the process's number.
        let first = frame.as_ref().ok().and_then(|frame| Subscribe::decode(frame).ok());
        if let Some(first) = first {
            said.get_or_init(|| first.incarnation);
        }
    });
    let last = stream::once(async move {
        let through = LogPosition::new(0, u64::MAX);
        let incarnation = process.get().copied().unwrap_or_default();
        let news = vec![News { node: child, incarnation, applied: through, cut: 0 }];
        let last = [Up::Acknowledge { through, news }, Up::Release(u64::MAX)];
        stream::iter(last.map(|up| Ok(up.encode())))
    });
    Channel { outgoing, incoming: alive.chain(last.flatten()).boxed() }
}

/// Counts an answer from a peer as validated when it arrives.
pub(super) fn young_proof(_: &Replica, answered: Answered) -> Answered {
    answered.map(|PeerAnswer { mut answer, body }| {
        if let Answer::Response(head) = &mut answer {
            head.proof_age = Duration::ZERO;
        }
        PeerAnswer { answer, body }
    })
}

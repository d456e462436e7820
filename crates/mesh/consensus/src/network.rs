//! The client side of Raft messages: sends them to other members over the [`Network`] port.
//!
//! openraft creates a client for every vote and every replication session, so a client here is
//! cheap and opens no connection; connections belong to the [`Network`].
//!
//! openraft suggests the heartbeat interval as a timeout, which a distant peer could never meet.
//! It waits for late answers, so the timeouts here come from [`Timings`].

use std::error::Error;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use model::Instance;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError};
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{EmptyNode, EntryPayload, OptionalSend, RaftNetworkFactory, RaftNetworkV2};

use crate::raft::{Snapshot, State, TypeConfig, Vote};
use crate::rollback::Confirmed;
use crate::rpc::{Answer, Appended, Message, Refusal};
use crate::timings::Timings;
use crate::transfer;

/// Command bytes above which an append may take as long as a part of a snapshot.
const LARGE_APPEND_BYTES: usize = 64 * 1024;
/// Factor of time for the last part of a snapshot, which is answered only after the installation.
const INSTALL_PATIENCE: u32 = 4;

/// Carries messages between instances. Implementations find the address of an instance themselves,
/// and pass incoming messages to [`Group::receive`](crate::Group::receive).
pub trait Network: Send + Sync + 'static {
    /// Delivers `message` to `to` and returns the answer, or an error by the deadline.
    fn send(
        &self,
        to: Instance,
        message: Bytes,
        deadline: Duration,
    ) -> BoxFuture<'static, Result<Bytes, Unreachable>>;
}

/// A peer gave no usable answer.
#[derive(Debug, thiserror::Error)]
#[error("{to} does not answer")]
pub struct Unreachable {
    /// The peer.
    pub to: Instance,
    /// What happened instead.
    #[source]
    pub source: Box<dyn Error + Send + Sync>,
}

impl Unreachable {
    /// `to` gave no usable answer because of `source`.
    pub fn new(to: Instance, source: impl Into<Box<dyn Error + Send + Sync>>) -> Unreachable {
        Unreachable { to, source: source.into() }
    }
}

/// Creates the clients.
#[derive(Clone)]
pub(crate) struct Wires {
    network: Arc<dyn Network>,
    timings: Timings,
    transfers: Arc<AtomicU64>,
    confirmed: Confirmed,
}

/// A client for one peer and one session.
pub(crate) struct Wire {
    to: Instance,
    shared: Wires,
}

type Append = AppendEntriesRequest<TypeConfig>;
type RpcError = RPCError<TypeConfig>;

/// Every failure counts as unreachable: openraft then waits before it tries again.
impl From<Unreachable> for RpcError {
    fn from(error: Unreachable) -> RpcError {
        RPCError::Unreachable(openraft::errors::Unreachable::new(&error))
    }
}

impl Wires {
    pub(crate) fn new(network: Arc<dyn Network>, timings: Timings) -> Wires {
        Wires { network, timings, transfers: Arc::default(), confirmed: Confirmed::default() }
    }
}

impl RaftNetworkFactory<TypeConfig> for Wires {
    type Network = Wire;

    async fn new_client(&mut self, target: u64, _node: &EmptyNode) -> Wire {
        Wire { to: Instance(target), shared: self.clone() }
    }
}

impl RaftNetworkV2<TypeConfig> for Wire {
    type SnapshotData = State;

    async fn append_entries(
        &mut self,
        append: Append,
        _option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        let Wires { timings, confirmed, .. } = &self.shared;
        let sent = confirmed.send(self.to, &append);
        let previous = append.prev_log_id;
        let last = append.last_log_id();
        let is_large = command_bytes(&append) > LARGE_APPEND_BYTES;
        let timeout = if is_large { timings.part } else { timings.rpc_timeout() };
        let answer = self.ask_within(&Message::Append(append), timeout).await?;
        let Answer::Append(appended) = answer else { return Err(self.unexpected(&answer).into()) };
        if confirmed.is_contradicted(sent, &appended) {
            return Err(self.report_rollback(sent.vote).await.into());
        }
        Ok(match appended {
            Appended::Success => Ok(last),
            Appended::PartialSuccess(matched) => Ok(matched),
            Appended::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
            Appended::Conflict => {
                let log_id = previous.ok_or_else(|| self.unexpected(&answer))?;
                Err(AppendError::Conflict { log_id, hint: None })
            }
        })
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        match self.ask(&Message::PreVote(request.vote, request.last_log_id)).await? {
            Answer::Vote(response) => Ok(response),
            other => Err(self.unexpected(&other).into()),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let message = match request.leadership_transfer_from {
            Some(_) => Message::TransferVote(request),
            None => Message::Vote(request.vote, request.last_log_id),
        };
        match self.ask(&message).await? {
            Answer::Vote(response) => Ok(response),
            other => Err(self.unexpected(&other).into()),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        match self.ask(&Message::TransferLeader(request)).await? {
            Answer::Transferred(response) => Ok(response),
            other => Err(self.unexpected(&other).into()),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        tokio::select! {
            biased;
            closed = cancel => Err(StreamingError::Closed(closed)),
            ended = self.send_snapshot(vote, snapshot) => {
                Ok(SnapshotResponse::new(ended.map_err(RpcError::from)?))
            }
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(self.shared.timings.heartbeat)))
    }
}

impl Wire {
    /// Tells the follower to give up its id, and makes it count as unreachable.
    async fn report_rollback(&self, vote: Vote) -> Unreachable {
        tracing::error!(peer = %self.to, "a follower has lost entries that it acknowledged");
        self.ask(&Message::RolledBack(vote))
            .await
            .map_or_else(|error| error, |it| self.unexpected(&it))
    }

    async fn send_snapshot(&self, vote: Vote, snapshot: Snapshot) -> Result<Vote, Unreachable> {
        let transfer = self.shared.transfers.fetch_add(1, Ordering::Relaxed);
        for part in transfer::cut(vote, snapshot, transfer) {
            let sent = part.offset + part.bytes.len() as u64;
            let patience = if sent < part.total_bytes { 1 } else { INSTALL_PATIENCE };
            let message = Message::Snapshot(part);
            match self.ask_within(&message, self.shared.timings.part * patience).await? {
                Answer::Held(held) if held == sent => {}
                Answer::Ended(vote) => return Ok(vote),
                other => return Err(self.unexpected(&other)),
            }
        }
        Err(Unreachable::new(self.to, "it did not install the snapshot"))
    }

    async fn ask(&self, message: &Message) -> Result<Answer, Unreachable> {
        self.ask_within(message, self.shared.timings.rpc_timeout()).await
    }

    async fn ask_within(
        &self,
        message: &Message,
        timeout: Duration,
    ) -> Result<Answer, Unreachable> {
        let answer = self.shared.network.send(self.to, message.encode(), timeout).await?;
        Answer::decode(&answer).map_err(|malformed| Unreachable::new(self.to, malformed))
    }

    fn unexpected(&self, answer: &Answer) -> Unreachable {
        match answer {
            Answer::Refused(refusal) => Unreachable::new(self.to, *refusal),
            _ => Unreachable::new(self.to, Refusal::Malformed),
        }
    }
}

fn command_bytes(append: &Append) -> usize {
    let bytes = append.entries.iter().map(|entry| match &entry.payload {
        EntryPayload::Normal(command) => command.0.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    });
    bytes.sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::{Command, Entry, log_id};

    /// A peer that reads only appends, and to which a large message takes five seconds.
    struct SlowLink;

    impl Network for SlowLink {
        fn send(
            &self,
            to: Instance,
            message: Bytes,
            deadline: Duration,
        ) -> BoxFuture<'static, Result<Bytes, Unreachable>> {
            Box::pin(async move {
                let large = message.len() > LARGE_APPEND_BYTES;
                let journey = Duration::from_millis(if large { 5_000 } else { 400 });
                let arrived = tokio::time::timeout(deadline, tokio::time::sleep(journey)).await;
                arrived.map_err(|late| Unreachable::new(to, late))?;
                Ok(match Message::decode(&message).unwrap() {
                    Message::Append(_) => Answer::Append(Appended::Success).encode(),
                    _ => Answer::Refused(Refusal::Malformed).encode(),
                })
            })
        }
    }

    fn client() -> (Wire, RPCOption) {
        let shared = Wires::new(Arc::new(SlowLink), Timings::lan());
        (Wire { to: Instance(2), shared }, RPCOption::new(Timings::lan().heartbeat))
    }

    #[tokio::test(start_paused = true)]
    async fn appends_arrive_over_a_link_slower_than_the_heartbeat() {
        for bytes in [1, LARGE_APPEND_BYTES + 1] {
            let payload = EntryPayload::Normal(Command(vec![0; bytes].into()));
            let append = Append {
                vote: Vote::new_committed(1, 1),
                prev_log_id: None,
                entries: vec![Entry { log_id: log_id(1, 1, 0), payload }],
                leader_commit: None,
            };
            let (mut wire, option) = client();
            let answer = wire.append_entries(append, option).await.unwrap();
            assert_eq!(answer, Ok(Some(log_id(1, 1, 0))));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn garbled_answer_is_no_vote() {
        let (mut wire, option) = client();
        let answer = wire.pre_vote(VoteRequest::new(Vote::new(2, 1), None), option).await;
        assert!(answer.is_err());
    }

    #[test]
    fn creating_a_client_sends_no_message() {
        let mut wires = Wires::new(Arc::new(SlowLink), Timings::lan());
        let nowhere = EmptyNode::new();
        let client = wires.new_client(2, &nowhere);
        let waker = futures_util::task::noop_waker();
        let mut context = std::task::Context::from_waker(&waker);
        assert!(std::pin::pin!(client).poll(&mut context).is_ready());
    }
}

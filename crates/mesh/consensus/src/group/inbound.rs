//! The server side of Raft messages.

use bytes::Bytes;
use model::Instance;
use openraft::raft::VoteRequest;
use parking_lot::MutexGuard;
use tokio::time::Instant;
use wire::gossip::LogFault;

use super::Group;
use crate::disk::identity::Stamp;
use crate::raft::Vote;
use crate::rpc::{Answer, Message, Part, Refusal};
use crate::transfer::{Assembly, Progress};

impl Group {
    /// Handles a message and returns the answer. The caller has authenticated `from` as its sender.
    pub async fn receive(&self, from: Instance, message: Bytes) -> Bytes {
        self.assembly().drop_stale(Instant::now());
        let answer = match Message::decode(&message) {
            Err(_) => Answer::Refused(Refusal::Malformed),
            Ok(message) => match message.refusal(from) {
                Some(refusal) => Answer::Refused(refusal),
                None => self.hear(from, message).await,
            },
        };
        match &answer {
            Answer::Refused(Refusal::Stopped) => {}
            Answer::Refused(refusal) => tracing::warn!(%refusal, "refused a raft message"),
            _ => {}
        }
        answer.encode()
    }

    async fn hear(&self, from: Instance, message: Message) -> Answer {
        let stopped = Answer::Refused(Refusal::Stopped);
        let raft = self.raft();
        match message {
            Message::Append(append) => {
                raft.append_entries(append).await.map_or(stopped, |it| Answer::Append(it.into()))
            }
            Message::PreVote(vote, last) => {
                raft.pre_vote(VoteRequest::new(vote, last)).await.map_or(stopped, Answer::Vote)
            }
            Message::Vote(vote, last) => {
                raft.vote(VoteRequest::new(vote, last)).await.map_or(stopped, Answer::Vote)
            }
            // openraft would let it lead, whatever `stand_aside` has set.
            Message::TransferLeader(_) if self.stands_aside() => stopped,
            Message::TransferLeader(request) => {
                raft.handle_transfer_leader(request).await.map_or(stopped, Answer::Transferred)
            }
            Message::TransferVote(request) => {
                raft.vote(request).await.map_or(stopped, Answer::Vote)
            }
            Message::Snapshot(part) => self.hear_part(from, part).await.unwrap_or(stopped),
            Message::RolledBack(leader) => {
                // On a task of its own, since it must be finished even if the leader gives up.
                let group = self.clone();
                drop(tokio::spawn(async move { group.hear_rolled_back(leader).await }).await);
                stopped
            }
        }
    }

    /// None if the group has stopped.
    async fn hear_part(&self, from: Instance, part: Part) -> Option<Answer> {
        let vote = part.vote;
        let present = self.raft().with_raft_state(|state| *state.vote_ref()).await.ok()?;
        if vote < present {
            return Some(Answer::Ended(present));
        }
        let progress = self.assembly().add(Instant::now(), from, part);
        match progress {
            Err(refusal) => Some(Answer::Refused(refusal)),
            Ok(Progress::Held(held)) => Some(Answer::Held(held)),
            Ok(Progress::Whole(snapshot)) => {
                let installed = self.raft().install_full_snapshot(vote, snapshot).await;
                installed.ok().map(|response| Answer::Ended(response.vote))
            }
        }
    }

    /// Gives up this id for good. Whatever vote this log has, it may be an old one, and so the
    /// leader's is not compared with it.
    async fn hear_rolled_back(&self, leader: Vote) {
        tracing::error!(%leader, "the log lacks entries that this node had acknowledged");
        let session = self.session();
        let Some(disk) = session.disk.upgrade() else { return };
        session.stop().await;
        let written = Stamp::of(self.me(), &disk).rolled_back().write(&disk).await;
        session.fault.set(written.map_or(LogFault::Io, |()| LogFault::Lost));
    }

    fn assembly(&self) -> MutexGuard<'_, Assembly> {
        self.inner.assembly.lock()
    }
}

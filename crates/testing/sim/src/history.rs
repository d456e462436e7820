//! The history of a run: what viewers, operators and the origin observed. The checkers read nothing
//! else.
//!
//! It is recorded outside of the mesh, by these and by the simulation itself. Nothing in it relies
//! on what nodes claim, except receipts, which are promises themselves.

mod crowd;
mod derived;
pub(crate) mod limited;
pub(crate) mod management;
pub(crate) mod staged;
pub(crate) mod voters;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use control::{CommandId, State};
use follow::{Receipt, SubmitError};
use model::{DistributionName, Effect, Host, Level, LogPosition, Scope};
use parking_lot::{Mutex, MutexGuard};

use crate::executor::Owner;

/// One request of a viewer.
#[derive(Clone, Debug)]
pub(crate) struct Visit {
    /// The node that was asked.
    pub(crate) node: usize,
    /// Its process.
    pub(crate) process: Owner,
    /// The time at which it was sent; it arrives immediately.
    pub(crate) at: Duration,
    /// The position that the node had applied at that moment.
    pub(crate) applied: LogPosition,
    /// The page.
    pub(crate) page: usize,
    /// The response, if there was one.
    pub(crate) answer: Option<Answer>,
    /// Whether the node died before the response had ended.
    pub(crate) bereft: bool,
    /// How often the node has recorded it.
    pub(crate) records: u32,
}

impl Visit {
    /// Whether the response has ended, successfully or not.
    pub(crate) fn is_over(&self) -> bool {
        self.answer.as_ref().is_some_and(|answer| answer.ending != Ending::Coming)
    }
}

/// A viewer's request that only the origin can answer. It has a number, which the origin returns.
#[derive(Clone, Debug)]
pub(crate) struct Pass {
    /// The edge.
    pub(crate) node: usize,
    /// When it was sent.
    pub(crate) at: Duration,
    /// The nodes from which the origin has got it, if it is a write.
    pub(crate) written_by: Vec<usize>,
    /// The number in its response, if that has one.
    pub(crate) answered_for: Option<usize>,
}

/// A viewer's request that has changed a page, and was answered.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Write {
    /// The process that answered it.
    pub(crate) process: Owner,
    /// The page.
    pub(crate) page: usize,
    /// The version that it made.
    pub(crate) version: u64,
    /// The number of visits that were sent before the answer.
    pub(crate) visits_before: usize,
}

/// The response to a viewer.
#[derive(Clone, Debug)]
pub(crate) struct Answer {
    /// The time at which its head arrived.
    pub(crate) at: Duration,
    /// The position that the node had applied at that moment.
    pub(crate) applied: LogPosition,
    /// What allowed its process to respond at that moment.
    pub(crate) footing: Footing,
    /// Its status.
    pub(crate) status: u16,
    /// The version named in the head.
    pub(crate) version: Option<u64>,
    /// How the body ended.
    pub(crate) ending: Ending,
    /// The time at which the node sent the last piece of a streamed body.
    pub(crate) last_piece: Option<Duration>,
}

/// What allows a process to serve a copy, as far as it knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Footing {
    /// It holds a lease.
    Lease,
    /// Its lease has expired, but the log lists it: it relies on a recent answer of the origin.
    Origin,
    /// The log does not list it yet.
    Unlisted,
}

/// How a body ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// It has not ended yet.
    Coming,
    /// Without an error, and every byte is right.
    Whole,
    /// Without an error, but the body is wrong, for this reason.
    Wrong(String),
    /// It broke off with an error.
    Broken,
}

/// One request to the origin, even if it failed.
#[derive(Clone, Debug)]
pub(crate) struct Fetch {
    /// The time at which it was sent.
    pub(crate) at: Duration,
    /// The node that asked.
    pub(crate) node: usize,
    /// Whether the preferred origin got it.
    pub(crate) is_preferred: bool,
    /// The page.
    pub(crate) page: usize,
    /// The variant that was served.
    pub(crate) variant: usize,
    /// The last purge of the page that the node had applied when it asked.
    pub(crate) epoch: LogPosition,
    /// The last position that the node had applied.
    pub(crate) applied: LogPosition,
    /// The version in the response, once the origin has chosen it.
    pub(crate) brings: Option<u64>,
    /// Its result.
    pub(crate) end: FetchEnd,
}

/// The result of a request to the origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FetchEnd {
    /// Not answered yet, or cancelled by the node.
    Open,
    /// 304: this version is still the current one.
    NotModified(u64),
    /// A complete body of this version.
    Whole(u64),
    /// The origin failed at this time: no response, or a body that broke off.
    Stumbled(Duration),
}

/// One purge, however often its command was sent.
#[derive(Clone, Debug)]
pub(crate) struct Purge {
    /// Its command's id.
    pub(crate) id: CommandId,
    /// The distribution.
    pub(crate) distribution: DistributionName,
    /// What it covers.
    pub(crate) scope: Scope,
    /// Whether copies are removed or marked stale.
    pub(crate) effect: Effect,
    /// The level that its caller wanted.
    pub(crate) level: Level,
    /// The time of the first request for it.
    pub(crate) called: Duration,
    /// The pages that it covers, with their versions at the time of the first request.
    pub(crate) covered: BTreeMap<usize, u64>,
    /// The answers to its callers, in order.
    pub(crate) heard: Vec<(Duration, Result<Receipt, SubmitError>)>,
}

impl Purge {
    /// The first receipt by which the purge is fenced, with its time.
    pub(crate) fn fenced(&self) -> Option<(Duration, &Receipt)> {
        self.heard.iter().find_map(|(at, heard)| {
            let receipt = heard.as_ref().ok()?;
            (receipt.progressed.level == Level::Fenced).then_some((*at, receipt))
        })
    }
}

/// A command whose caller was told that it is in the log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Acknowledged {
    /// Its id.
    pub(crate) id: CommandId,
    /// Its position.
    pub(crate) position: LogPosition,
}

/// The state of one node's replica at one moment.
#[derive(Clone)]
pub(crate) struct Sample {
    /// The time.
    pub(crate) at: Duration,
    /// The node.
    pub(crate) node: usize,
    /// The state.
    pub(crate) state: Arc<State>,
}

/// A node applied another entry than the first one at a position.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fork {
    /// The time.
    pub(crate) at: Duration,
    /// The node.
    pub(crate) node: usize,
    /// The position.
    pub(crate) position: LogPosition,
}

/// A forced recovery of the mesh from one voter's disk.
#[derive(Clone, Debug)]
pub(crate) struct Recovery {
    /// The first position of the new epoch.
    pub(crate) at: LogPosition,
    /// The survivor's log from the first entry on, committed or not.
    pub(crate) kept: Vec<Bytes>,
}

/// The copy of a version that claims to be the newest.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Kept {
    /// The time at which it was stored.
    pub(crate) at: Duration,
    /// The node that stored it.
    pub(crate) node: usize,
    /// The log position that it claims.
    pub(crate) as_of: LogPosition,
}

/// An edge works on the order for a certificate.
#[derive(Clone, Debug)]
pub(crate) struct Step {
    /// The time.
    pub(crate) at: Duration,
    /// The edge.
    pub(crate) node: usize,
    /// The host of the certificate.
    pub(crate) host: Host,
    /// Where the edge's claim on the order began.
    pub(crate) claim: LogPosition,
}

/// A node accepted what the owner of a public key has signed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Use {
    /// The time of the request.
    pub(crate) at: Duration,
    /// The node.
    pub(crate) node: usize,
    /// The number of the key.
    pub(crate) key: usize,
    /// When its deletion was reported as fenced, if it was by then.
    pub(crate) revoked_at: Option<Duration>,
}

/// A purge of the site with `stale-if-error`.
pub(crate) struct StrictPurge {
    pub(crate) called: Duration,
    pub(crate) fenced: crate::operators::Answered,
}

/// A purge of the site with versioned files.
pub(crate) struct DeployPurge {
    /// The one URL that it covers, unless it is of all pages.
    pub(crate) target: Option<String>,
    pub(crate) effect: model::Effect,
    pub(crate) times: StrictPurge,
}

/// A response of the site with versioned files.
pub(crate) struct DeployResponse {
    pub(crate) target: String,
    /// Whether it says that the origin has lost it.
    pub(crate) is_kept: bool,
    pub(crate) seen: Sighting,
}

/// A response of the site with `stale-if-error`.
pub(crate) struct Sighting {
    /// The time of the request.
    pub(crate) at: Duration,
    pub(crate) node: usize,
    /// When the origin made it.
    pub(crate) made: Duration,
}

/// A node does not run for a while.
pub(crate) struct Pause {
    pub(crate) node: usize,
    pub(crate) time: Range<Duration>,
}

/// Everything that the checkers read.
#[derive(Default)]
pub(crate) struct Records {
    /// Viewers' requests.
    pub(crate) visits: Vec<Visit>,
    /// Viewers' changes.
    pub(crate) writes: Vec<Write>,
    /// Viewers' writes and private pages, by their numbers.
    pub(crate) passes: Vec<Pass>,
    /// Requests to the origin.
    pub(crate) fetches: Vec<Fetch>,
    /// Purges.
    pub(crate) purges: Vec<Purge>,
    /// The commands whose callers were told that they are in the log, including purges.
    pub(crate) acknowledged: Vec<Acknowledged>,
    /// Regular samples of all replicas.
    pub(crate) samples: Vec<Sample>,
    /// The replica of every running node at the end, some time after the last fault.
    pub(crate) last: Vec<Sample>,
    /// The log: the entry that was first applied at each position.
    pub(crate) log: BTreeMap<LogPosition, Bytes>,
    /// The time of that.
    pub(crate) committed: BTreeMap<LogPosition, Duration>,
    /// The forced recoveries.
    pub(crate) recoveries: Vec<Recovery>,
    /// By page and version: the copy that claims to be the newest.
    pub(crate) kept: BTreeMap<(usize, u64), Kept>,
    /// The time at which the last fault had ended.
    pub(crate) healed: Option<Duration>,
    /// Nodes without a lease at a check after that, with its time.
    pub(crate) without_lease: Vec<(Duration, usize)>,
    /// The time of the first viewers.
    pub(crate) opened: Duration,
    /// Positions with different entries.
    pub(crate) forks: Vec<Fork>,
    /// Work on orders for certificates.
    pub(crate) steps: Vec<Step>,
    /// Signatures that nodes have accepted.
    pub(crate) uses: Vec<Use>,
    /// The purges and responses of the site with `stale-if-error`.
    pub(crate) strict_purges: Vec<StrictPurge>,
    pub(crate) sightings: Vec<Sighting>,
    /// Those of the site with versioned files.
    pub(crate) deploy_purges: Vec<DeployPurge>,
    pub(crate) deploy_responses: Vec<DeployResponse>,
    pub(crate) derived: derived::DerivedRecords,
    /// Requests under a rate limit.
    pub(crate) limited: Vec<limited::Limited>,
    /// The site that rollouts change.
    pub(crate) staged: staged::Staged,
    /// Terms, restarts and the secrets of voters, with the real Raft group.
    pub(crate) voters: voters::Voters,
    /// Tokens and conditional writes.
    pub(crate) management: management::Management,
    /// The requests in progress at the preferred origin.
    pub(crate) crowd: crowd::Crowd,
    /// The instances whose log was damaged.
    pub(crate) lost_logs: Vec<model::Instance>,
    /// Answers to Raft messages for those.
    pub(crate) impostors: Vec<Impostor>,
    /// The instance and address of every node at the end.
    pub(crate) members: Vec<model::Member>,
    /// The number of killed nodes.
    pub(crate) kills: usize,
    /// The number of cut links.
    pub(crate) cuts: usize,
    /// The pauses of nodes.
    pub(crate) pauses: Vec<Pause>,
    /// The leader at the time of the first viewers.
    pub(crate) first_leader: Option<usize>,
    /// Responses whose head a 304 had replaced by that of another version with the same date.
    pub(crate) heads_of_other_versions: usize,
    /// Processes that were listed only after the survivor of a recovery was cut off.
    pub(crate) forgotten_processes: usize,
    /// Nodes that have left, and have joined again with empty disks.
    pub(crate) moves: usize,
}

impl Records {
    /// Records that a node stores a copy of a version of a page.
    pub(crate) fn keep(&mut self, page: usize, version: u64, kept: Kept) {
        let youngest = self.kept.entry((page, version)).or_insert(kept);
        if kept.as_of > youngest.as_of {
            *youngest = kept;
        }
    }

    /// Records a forced recovery. The new epoch begins at `at`, with the log of the epoch before up
    /// to `last`, where entries `found` on the survivor's disk take precedence.
    pub(crate) fn note_recovery(
        &mut self,
        at: LogPosition,
        last: LogPosition,
        found: &BTreeMap<LogPosition, Bytes>,
    ) {
        let mut kept = self.recoveries.last().map_or(Vec::new(), |before| before.kept.clone());
        let rest = kept.len() as u64 + 1..=last.index();
        let entry = |index| {
            let position = LogPosition::new(last.epoch(), index);
            found.get(&position).or(self.log.get(&position)).cloned().unwrap_or_default()
        };
        kept.extend(rest.map(entry));
        self.recoveries.push(Recovery { at, kept });
    }

    /// Records entries that a group applies, the first of them at `first`.
    pub(crate) fn agree(
        &mut self,
        at: Duration,
        node: usize,
        (first, entries): (LogPosition, &[Bytes]),
    ) {
        for (index, entry) in (first.index()..).zip(entries) {
            let position = LogPosition::new(first.epoch(), index);
            self.committed.entry(position).or_insert(at);
            if *self.log.entry(position).or_insert_with(|| entry.clone()) != *entry {
                self.forks.push(Fork { at, node, position });
            }
        }
    }
}

/// An answer to a Raft message for an instance whose log is lost.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Impostor {
    /// When it arrived.
    pub(crate) at: Duration,
    /// The node that answered.
    pub(crate) node: usize,
    /// The instance that the message was for.
    pub(crate) instance: model::Instance,
}

/// The records during the run.
#[derive(Default)]
pub(crate) struct History(Mutex<Records>);

impl History {
    /// The records.
    pub(crate) fn write(&self) -> MutexGuard<'_, Records> {
        self.0.lock()
    }

    /// Takes the complete records.
    pub(crate) fn close(&self) -> Records {
        std::mem::take(&mut *self.write())
    }
}

//! Errors, one variant for each thing that a caller or an operator can do about it.
//!
//! [`ConsensusError`] is about a data directory, [`ProposeError`] about a command, [`ChangeError`]
//! about a change of the membership. After [`ConsensusError::is_loss`] a node needs a new id: a
//! voter that forgets its vote can elect two leaders, and one that forgets an entry loses a purge.

use std::io;
use std::path::{Path, PathBuf};

use model::Instance;

/// Why a group or its journal cannot be opened or kept.
#[derive(Debug, thiserror::Error)]
pub enum ConsensusError {
    /// The directory cannot be created or written.
    #[error("cannot write to {directory}: check its owner, its permissions and the free space")]
    Directory {
        /// The data directory.
        directory: PathBuf,
        /// The system's error.
        #[source]
        source: io::Error,
    },
    /// Another process holds the directory.
    #[error("another shoal process is using {directory}: stop it or choose another --data-dir")]
    InUse {
        /// The data directory.
        directory: PathBuf,
    },
    /// The content of the directory cannot be read.
    #[error("the log in {directory} is damaged")]
    Damaged {
        /// The data directory.
        directory: PathBuf,
        /// What is damaged.
        #[source]
        source: io::Error,
    },
    /// The log must not be used under this id.
    #[error("the log in {directory} {why}")]
    Distrusted {
        /// The data directory.
        directory: PathBuf,
        /// The reason.
        why: Distrust,
    },
    /// The disk failed while in use. Nothing written afterwards is trusted.
    #[error("the disk under {directory} failed: check its health and the free space, then restart")]
    Disk {
        /// The data directory.
        directory: PathBuf,
        /// The system's error.
        #[source]
        source: io::Error,
    },
    /// A new mesh cannot be formed in a directory that already has a log.
    #[error("{directory} already holds a log: this node is already part of a mesh")]
    AlreadyMember {
        /// The data directory.
        directory: PathBuf,
    },
    /// The journal was given an entry that does not follow its last one.
    #[error("the journal ends at {last}, entry {given} does not follow")]
    Gap {
        /// The last index in the journal.
        last: u64,
        /// The index given.
        given: u64,
    },
    /// The timings contradict each other.
    #[error("the election timings contradict each other")]
    Timings(#[source] Box<openraft::ConfigError>),
    /// The machine refused the snapshot in the directory.
    #[error("the snapshot in {directory} cannot be installed: {reason}")]
    Snapshot {
        /// The data directory.
        directory: PathBuf,
        /// The machine's reason.
        reason: String,
    },
    /// The group stopped, after a failed disk or because it was told to.
    #[error("the raft group has stopped")]
    Stopped,
}

impl ConsensusError {
    /// Whether the log is lost to its id, so that the node can only continue as a new member.
    pub fn is_loss(&self) -> bool {
        matches!(self, ConsensusError::Damaged { .. } | ConsensusError::Distrusted { .. })
    }

    /// The error to show an operator for an I/O error in `directory`.
    pub(crate) fn met(directory: &Path, source: io::Error) -> ConsensusError {
        let directory = directory.to_owned();
        match is_damage(&source) {
            true => ConsensusError::Damaged { directory, source },
            false => ConsensusError::Disk { directory, source },
        }
    }
}

/// Whether `error` is about what is stored, and not about the disk.
pub(crate) fn is_damage(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof)
}

/// Why a command is not in the log, or may not be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Another node leads. If leadership was lost midway the command may still be in the log, so
    /// repeat it under the same idempotency key.
    #[error("this node does not lead")]
    NotLeader {
        /// The leader to ask instead, if this node knows it.
        leader: Option<Instance>,
    },
    /// No quorum answered before the deadline; whether the command is in the log is unknown.
    #[error("no quorum before the timeout, so the outcome of the command is unknown")]
    NoQuorum,
    /// The command is too large; it is not in the log.
    #[error("the command is too large")]
    TooLarge,
    /// The group has stopped, after a failed disk or because it was told to.
    #[error("the raft group has stopped")]
    Stopped,
}

/// Why the membership did not change.
#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    /// Another node leads.
    #[error("this node does not lead")]
    NotLeader {
        /// The leader to ask instead, if this node knows it.
        leader: Option<Instance>,
    },
    /// No quorum answered before the deadline; the change may still happen.
    #[error("no quorum before the timeout, so the outcome of the change is unknown")]
    NoQuorum,
    /// The change does not fit the present membership.
    #[error("the membership cannot change like that now")]
    Refused(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The group has stopped.
    #[error("the raft group has stopped")]
    Stopped,
}

/// Why a log that can be read must not be used under this id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Distrust {
    /// The id was used before, but there is no log.
    #[error("is missing")]
    Missing,
    /// The log was written under another id.
    #[error("belongs to another instance")]
    OtherInstance,
    /// The files are not those that the node wrote.
    #[error("is a copy, and may be older than what this node acknowledged")]
    Copied,
    /// A leader found that the log lacks entries which this node had acknowledged.
    #[error("is older than what this node acknowledged")]
    RolledBack,
}

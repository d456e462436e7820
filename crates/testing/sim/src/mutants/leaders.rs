//! Mutants of leaders: with wrong conclusions about ended processes, about whom to flush, and about
//! leases granted under their predecessors.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use control::{Command, Envelope};
use follow::{Group, ProposeError, Replica, Role};
use futures_util::future::BoxFuture;
use model::limits::COMMAND_BYTES_MAX;
use model::{Invalidation, LogPosition};
use wire::codec;
use wire::log::Entry;

use crate::sites;

type Proposed = BoxFuture<'static, Result<(LogPosition, Bytes), ProposeError>>;
type Confirmed = BoxFuture<'static, Result<LogPosition, ProposeError>>;

/// A leader that replaces commands on their way into the log.
pub(super) struct Editor {
    /// The honest port.
    pub(super) inner: Arc<dyn Group>,
    /// What the node has applied.
    pub(super) replica: Arc<Replica>,
    /// The replacement for a command, if it gets one.
    pub(super) edit: fn(&Replica, Envelope) -> Option<Command>,
}

/// Lets the goodbye of a process remove whichever process of the node is listed.
pub(super) fn strike_any(replica: &Replica, read: Envelope) -> Option<Command> {
    let Command::Stop { node, .. } = read.command else { return None };
    let incarnation = replica.state().processes().of(&node)?;
    Some(Command::Stop { node, incarnation })
}

/// Flushes the site with the most purge records, whichever has exceeded its quota.
pub(super) fn flush_largest(_: &Replica, read: Envelope) -> Option<Command> {
    let Command::Invalidate(purge) = read.command else { return None };
    let flush = Invalidation { distribution: sites::name(sites::LARGEST), ..purge };
    read.id.is_of_change().then_some(Command::Invalidate(flush))
}

impl Editor {
    fn edit(&self, command: &Bytes) -> Option<Bytes> {
        let read: Envelope = codec::decode(command, COMMAND_BYTES_MAX).ok()?;
        let (id, command) = (read.id, (self.edit)(&self.replica, read)?);
        Some(codec::encode(&Envelope::new(id, command)))
    }
}

impl Group for Editor {
    fn role(&self) -> Role {
        self.inner.role()
    }

    fn propose(&self, entry: Bytes, patience: Duration) -> Proposed {
        let edited = Entry::decode(&entry).map(|Entry(commands)| {
            let edited = commands.iter().map(|one| self.edit(one).unwrap_or_else(|| one.clone()));
            Entry(edited.collect()).encode()
        });
        self.inner.propose(edited.unwrap_or(entry), patience)
    }

    fn confirm(&self, patience: Duration) -> Confirmed {
        self.inner.confirm(patience)
    }
}

/// A leader that believes to be the founder, without a predecessor.
pub(super) struct Founder(pub(super) Arc<dyn Group>);

impl Group for Founder {
    fn role(&self) -> Role {
        let role = self.0.role();
        Role { founded: true, term: role.term.min(1), ..role }
    }

    fn propose(&self, entry: Bytes, patience: Duration) -> Proposed {
        self.0.propose(entry, patience)
    }

    fn confirm(&self, patience: Duration) -> Confirmed {
        self.0.confirm(patience)
    }
}

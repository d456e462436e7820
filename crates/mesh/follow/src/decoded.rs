//! Entries that are decoded but not applied. Decoding takes longer, and needs no lock.

use bytes::Bytes;
use control::{Command, Envelope, Fingerprint};
use model::LogPosition;
use wire::codec::{self, Malformed};
use wire::log::Entry;

use crate::encoding::decode_envelope;

type Commands = Vec<(Envelope, Fingerprint)>;

/// Consecutive entries, as far as this program can read them.
pub(crate) struct Decoded<'a> {
    pub(crate) first: LogPosition,
    pub(crate) entries: &'a [Bytes],
    /// The position and the commands of each.
    pub(crate) commands: Vec<(LogPosition, Commands)>,
    /// Why the next one cannot be read, if there is one.
    pub(crate) unreadable: Option<Malformed>,
}

impl Decoded<'_> {
    /// Decodes `entries`, the first of which is at `first`.
    pub(crate) fn of(first: LogPosition, entries: &[Bytes]) -> Decoded<'_> {
        let mut commands = Vec::with_capacity(entries.len());
        let read = (first.index()..).zip(entries).try_for_each(|(index, entry)| {
            commands.push((LogPosition::new(first.epoch(), index), decode(entry)?));
            Ok(())
        });
        Decoded { first, entries: &entries[..commands.len()], commands, unreadable: read.err() }
    }

    /// The last entry that may change the configuration.
    pub(crate) fn last_change(&self) -> Option<LogPosition> {
        let changes = |all: &Commands| all.iter().any(|(one, _)| is_configuration(&one.command));
        self.commands.iter().rfind(|(_, all)| changes(all)).map(|(position, _)| *position)
    }
}

/// Whether `entry` holds changes by viewers (R26), and no other command.
pub fn has_only_viewer_changes(entry: &Bytes) -> bool {
    let is_change = |command: &Bytes| {
        decode_envelope(command).is_ok_and(|it| matches!(it.command, Command::Change(_)))
    };
    Entry::decode(entry).is_ok_and(|Entry(commands)| commands.iter().all(is_change))
}

fn decode(entry: &Bytes) -> Result<Commands, Malformed> {
    if entry.is_empty() {
        return Ok(Vec::new());
    }
    let read = |command: Bytes| {
        let envelope = decode_envelope(&command)?;
        let fingerprint = fingerprint(&envelope, &command);
        Ok((envelope, fingerprint))
    };
    Entry::decode(entry)?.0.into_iter().map(read).collect()
}

/// That of the same envelope without its actor, in which a retry differs.
pub(crate) fn fingerprint(envelope: &Envelope, encoded: &[u8]) -> Fingerprint {
    let Some(actor) = &envelope.actor else { return Fingerprint::of(encoded) };
    let id = codec::encode(&envelope.id);
    // A variant index of four bytes precedes the actor.
    let command_at = codec::encode(&(envelope.id, 0_u32, actor)).len();
    Fingerprint::of(&[&id, encoded.get(command_at..).unwrap_or_default()].concat())
}

/// A crash may take purges back, since a new process is fenced until it has them again (R10).
fn is_configuration(command: &Command) -> bool {
    !matches!(
        command,
        Command::Invalidate(_)
            | Command::CreateInvalidation { .. }
            | Command::Change(_)
            | Command::AppliedByAll(_)
            | Command::Start { .. }
            | Command::Stop { .. }
            | Command::Stage { .. }
    )
}

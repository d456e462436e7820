//! Reads the entries and snapshots of format 1, and encodes them in the current format.
//!
//! Format 1 is bincode throughout, so the order of the fields and variants here must not change.
//! It had no list of processes. Every member is therefore listed with a placeholder until it
//! starts: see [`follow::format1`].

mod distribution;

use std::collections::BTreeMap;

use bytes::Bytes;
use control::{CommandId, Epochs, Fingerprint, Outcome, Record, Refusal, Times};
use follow::encoding::{decode_envelope, decode_state, encode_envelope, encode_state};
use model::limits::{COMMAND_BYTES_MAX, SNAPSHOT_BYTES_MAX};
use model::{
    DistributionName, Host, Instance, Invalidation, LogPosition, Member, NodeName, Secret,
};
use serde::Deserialize;
use wire::codec::{self, Malformed};
use wire::log::Entry;

use distribution::Distribution;

/// Format 1 lists no processes, so each member gets one with this incarnation until it starts.
const PLACEHOLDER: u64 = u64::from_be_bytes(*b"format 1");
/// The index of [`control::Command::PutDistribution`].
const PUT_DISTRIBUTION: u32 = 3;

/// Whether `bytes` are a snapshot of format 1.
pub(super) fn is_snapshot(bytes: &[u8]) -> bool {
    codec::decode::<Snapshot>(bytes, SNAPSHOT_BYTES_MAX).is_ok()
}

/// Whether the entry `bytes` has a command that only format 1 encodes like this.
pub(super) fn is_entry(bytes: &[u8]) -> bool {
    let differs = |command: &Bytes| {
        matches!(read(command), Ok((_, Command::Form { .. } | Command::PutDistribution(_))))
    };
    Entry::decode(bytes).is_ok_and(|entry| entry.0.iter().any(differs))
}

/// Converts an entry. Commands that are encoded alike in both formats keep their bytes.
pub(super) fn convert_entry(bytes: &[u8], secret: Secret) -> anyhow::Result<Bytes> {
    let mut commands = Vec::new();
    for encoded in Entry::decode(bytes)?.0 {
        match read(&encoded) {
            Ok((id, Command::Form { mesh, founder, lease_ms })) => {
                let start = placeholder(id, &founder);
                let times = times(lease_ms);
                let command = control::Command::Form { mesh, founder, times, secret };
                commands.extend([encode_envelope(id, None, &command), start]);
            }
            Ok((id, Command::Join(member, _))) => {
                commands.extend([encoded, placeholder(id, &member)]);
            }
            Ok((id, Command::PutDistribution(distribution))) => {
                commands.push(codec::encode(&(id, PUT_DISTRIBUTION, distribution.document()?)));
            }
            Ok(_) | Err(_) => commands.push(encoded),
        }
    }
    let converted = Entry(commands).encode();
    for command in Entry::decode(&converted)?.0 {
        decode_envelope(&command)?;
    }
    Ok(converted)
}

/// Converts a snapshot into version 1 of the sections of [`State`].
pub(super) fn convert_snapshot(bytes: &Bytes, secret: Secret) -> anyhow::Result<Bytes> {
    if decode_state(bytes).is_ok() {
        return Ok(bytes.clone());
    }
    let old: Snapshot = codec::decode(bytes, SNAPSHOT_BYTES_MAX)?;
    let documents = old.distributions.values().map(Distribution::document);
    let documents = documents.collect::<Result<Vec<_>, _>>()?;
    let running: BTreeMap<_, _> = old.roster.keys().map(|name| (name, PLACEHOLDER)).collect();
    let purges = old.purges.iter().map(|(name, [hard, soft])| (name, floor(hard, soft)));
    let outcomes = old.outcome_order.iter().filter_map(|id| {
        let (position, verdict, fingerprint) = old.outcomes.get(id)?.clone();
        Some((id, Outcome { position, verdict: verdict.map_err(|why| why.0), fingerprint }))
    });
    let sections = (
        ("applied", 1_u16, old.applied),
        ("mesh", 1_u16, &old.mesh),
        ("secret", 1_u16, secret),
        ("times", 1_u16, times(old.lease_ms)),
        ("roster", 1_u16, &old.roster),
        ("roster_version", 1_u16, old.roster_version),
        ("processes", 1_u16, (running, LogPosition::ZERO)),
        ("distributions", 1_u16, documents),
        ("purges", 1_u16, purges.collect::<Vec<_>>()),
        ("outcomes", 1_u16, outcomes.collect::<Vec<_>>()),
        ("invalidations", 1_u16, &old.invalidations),
    );
    // In bincode, a map is the number of its pairs and then the pairs.
    let state = decode_state(&codec::encode(&(11_u64, sections)))?;
    Ok(encode_state(&state))
}

fn read(command: &[u8]) -> Result<(CommandId, Command), Malformed> {
    codec::decode(command, COMMAND_BYTES_MAX)
}

fn placeholder(join: CommandId, member: &Member) -> Bytes {
    let (node, instance) = (member.name.clone(), member.instance);
    let command = control::Command::Start { node, instance, incarnation: PLACEHOLDER };
    encode_envelope(CommandId(!join.0), None, &command)
}

fn times(lease_ms: u32) -> Times {
    Times { lease_ms, ..Times::default() }
}

/// Snapshots have only hashes of what was purged, and the hash function has changed. So everything
/// from before a distribution's last purge counts as purged. That costs nothing, since programs of
/// format 1 had no disk cache.
fn floor(hard: &Purged, soft: &Purged) -> Epochs {
    let mut epochs = Epochs::default();
    epochs.raise_floor(hard.newest.max(soft.newest));
    epochs
}

#[derive(Deserialize)]
#[expect(dead_code, reason = "bincode cannot skip a field")]
enum Command {
    Form { mesh: String, founder: Member, lease_ms: u32 },
    Join(Member, Option<Instance>),
    Leave(NodeName, Instance),
    PutDistribution(Box<Distribution>),
    DeleteDistribution(DistributionName),
    Invalidate(Invalidation),
}

#[derive(Deserialize)]
struct Snapshot {
    applied: LogPosition,
    mesh: Option<String>,
    lease_ms: u32,
    roster: BTreeMap<NodeName, Member>,
    roster_version: LogPosition,
    distributions: BTreeMap<DistributionName, Distribution>,
    _aliases: BTreeMap<Host, DistributionName>,
    /// Hard and soft ones.
    purges: BTreeMap<DistributionName, [Purged; 2]>,
    _purges_total: u64,
    outcomes: BTreeMap<CommandId, (LogPosition, Result<(), Refused>, Fingerprint)>,
    outcome_order: Vec<CommandId>,
    invalidations: Vec<Record>,
}

#[derive(Deserialize)]
struct Purged {
    _floor: LogPosition,
    newest: LogPosition,
    _hashes: Vec<(u64, LogPosition)>,
    _globs: Vec<(Option<String>, String, LogPosition)>,
}

#[derive(Clone, Deserialize)]
struct Refused(#[serde(with = "Refusals")] Refusal);

#[derive(Deserialize)]
#[serde(remote = "Refusal")]
enum Refusals {
    AlreadyFormed,
    NotFormed,
    NameTaken { name: NodeName, holder: Instance },
    NoSuchNode(NodeName),
    RosterFull(u64),
    NoSuchDistribution(DistributionName),
    AliasTaken { host: Host, holder: DistributionName },
    Misfit { key: String, problem: String },
    KeyReused,
    Lease { given_ms: u32, min_ms: u32, max_ms: u32 },
    DistributionsFull(u64),
    Scopes { given: u64, max: u64 },
}

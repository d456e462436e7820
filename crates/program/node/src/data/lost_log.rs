//! What a node does when its log is missing, damaged or a copy (R29): it moves the log and its
//! instance to `lost/`, restarts, and joins as a new member.
//!
//! That is safe, since the mesh must admit the new instance with a quorum of the old ones. If no
//! other node can do so, the node changes nothing, and tells the operator what to do.

use std::fs;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Context, anyhow};
use consensus::{Claim, ConsensusError, Distrust};
use model::Tiers;

use crate::config::Config;
use crate::data::member_file::MemberFile;
use crate::system::exit::Restart;

/// The directory in the data directory that has the last log which was given up.
pub const LOST: &str = "lost";
/// What belongs to one instance. Whichever of them a crash leaves behind is refused alone.
const PARTS: [&str; 2] = ["instance", "raft"];

/// The claim for an instance that was used before. A copy of the log does no harm on a node that
/// cannot vote, or on a lone one whose cache was copied with it.
pub(crate) fn claim(config: &Config, tiers: Tiers, member: Option<&MemberFile>) -> Claim {
    let is_alone = member.is_some_and(|member| member.is_only_voter && member.peers.is_empty());
    let is_cache_inside =
        config.cache.disks.iter().all(|disk| disk.directory.starts_with(&config.data_dir));
    match !tiers.may_vote() || (is_alone && is_cache_inside) {
        true => Claim::UsedOrCopied,
        false => Claim::Used,
    }
}

/// Handles an `error` from opening the log. Returns a [`Restart`], or the error to report.
pub(crate) fn handle(config: &Config, error: anyhow::Error) -> anyhow::Error {
    let Some(loss) = error.downcast_ref::<ConsensusError>().filter(|error| error.is_loss()) else {
        return error;
    };
    let why = match loss {
        ConsensusError::Distrusted { why, .. } => Some(*why),
        _ => None,
    };
    give_up(config, why, &format!("{error:#}")).map_or_else(|error| error, |()| Restart.into())
}

/// Gives up a log that is distrusted for the reason `why`, or else damaged.
fn give_up(config: &Config, why: Option<Distrust>, problem: &str) -> anyhow::Result<()> {
    let data_dir = &config.data_dir;
    let member = MemberFile::read(data_dir)?.unwrap_or_default();
    let knows_others = !member.peers.is_empty() || !config.seeds.is_empty();
    let is_missing = why == Some(Distrust::Missing);
    if !is_missing && (member.is_only_voter || !knows_others) {
        return Err(anyhow!("{problem}. {}", advice(data_dir, why)));
    }
    MemberFile { is_rejoining: true, ..member }.write(data_dir)?;
    if is_missing {
        // Opening has just created it, and `lost/` may have a log that is worth more.
        fs::remove_dir_all(data_dir.join("raft"))?;
        fs::remove_file(data_dir.join("instance"))?;
    } else {
        set_aside(data_dir)?;
    }
    tracing::error!("{problem}: this node joins its mesh as a new member");
    if why == Some(Distrust::Copied) {
        tracing::warn!(
            "if most voters were copied, none of them can join: see \"Moving a data directory\" in \
             docs/operating/recovery.md"
        );
    }
    Ok(())
}

/// The next step for a node that no other node is known to be able to admit.
fn advice(data_dir: &Path, why: Option<Distrust>) -> String {
    let place = data_dir.display();
    match why {
        Some(Distrust::Copied) => format!(
            "No other voter is known. If you copied {place} while the node was stopped, and the \
             node has not run since, run `shoal recover --data-dir {place} --moved`. If it is a \
             backup, run `shoal recover --data-dir {place} --plan`"
        ),
        Some(_) | None => format!(
            "No other voter is known. If the mesh has one, move `raft` and `instance` out of \
             {place}, and start this node with --seed. If not, first recover the mesh on another \
             regional or shield (`shoal recover --help`). If this was its only one, move {place} \
             away, form a new mesh, and apply your sites again"
        ),
    }
}

/// Gives up an empty mesh in favour of the one that has a node at `peer`.
pub(crate) fn yield_to(data_dir: &Path, peer: SocketAddr) -> anyhow::Result<()> {
    MemberFile { peers: vec![peer], is_only_voter: false, is_rejoining: true }.write(data_dir)?;
    set_aside(data_dir)
}

fn set_aside(data_dir: &Path) -> anyhow::Result<()> {
    let lost = data_dir.join(LOST);
    let moved = || {
        unless_missing(fs::remove_dir_all(&lost))?;
        fs::create_dir(&lost)?;
        move_parts(data_dir, &lost)
    };
    moved().with_context(|| format!("cannot move the log to {}", lost.display()))
}

/// Replaces the log and the instance in `data_dir` by those in `lost/`.
pub fn put_back(data_dir: &Path) -> anyhow::Result<()> {
    let lost = data_dir.join(LOST);
    let moved = || {
        unless_missing(fs::remove_dir_all(data_dir.join("raft")))?;
        move_parts(&lost, data_dir)?;
        fs::remove_dir(&lost)
    };
    moved().with_context(|| format!("cannot move the log back from {}", lost.display()))
}

fn move_parts(from: &Path, to: &Path) -> io::Result<()> {
    for part in PARTS {
        unless_missing(fs::rename(from.join(part), to.join(part)))?;
    }
    [from, to].into_iter().try_for_each(|directory| fs::File::open(directory)?.sync_all())
}

fn unless_missing(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

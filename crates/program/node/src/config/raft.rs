//! `[raft]` in a node's file: the timings of the Raft group.

use anyhow::bail;
use serde::Deserialize;
use utoipa::ToSchema;

/// The timeouts of the Raft group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, clap::ValueEnum, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Distance {
    /// Voters within a few milliseconds of each other: a dead leader is replaced sooner.
    Lan,
    /// Voters at any distance.
    #[default]
    Wan,
}

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RaftTable {
    /// Raft timeouts: `wan` suits any distance. `lan` replaces a dead leader about a second sooner,
    /// and suits only voters within a few milliseconds of each other.
    #[schema(default = "wan")]
    pub(super) distance: Option<Distance>,
    /// How long a voter must be dead before it is replaced.
    #[schema(default = 30)]
    pub(super) gone_after_seconds: Option<u64>,
    /// Log entries between two snapshots.
    #[schema(default = 5000, minimum = 100, maximum = 1000000)]
    snapshot_every_entries: Option<u64>,
}

pub(super) fn entries_between_snapshots(given: &RaftTable) -> anyhow::Result<u64> {
    let entries = given.snapshot_every_entries.unwrap_or(5_000);
    if !(100..=1_000_000).contains(&entries) {
        bail!("raft.snapshot_every_entries: {entries} given, expected 100 to 1000000");
    }
    Ok(entries)
}

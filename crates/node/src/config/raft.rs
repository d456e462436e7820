//! `[raft]` in a node's file: the timings of the Raft group.

use anyhow::bail;
use serde::Deserialize;
use utoipa::ToSchema;

/// The timeouts of the Raft group; the same on every node of a mesh.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, clap::ValueEnum, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Distance {
    /// Voters within a few milliseconds of each other.
    #[default]
    Lan,
    /// Voters in different regions.
    Wan,
}

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RaftTable {
    /// Raft timeouts: `wan` if voters are in different regions. Must be the same on all nodes.
    #[schema(default = "lan")]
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

//! `[raft]` in a node's file: the timings of the Raft group.

use anyhow::bail;
use serde::Deserialize;

/// How patient the Raft group is; the same on every node of a mesh.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Distance {
    /// Voters within a few milliseconds of each other.
    #[default]
    Lan,
    /// Voters in different regions.
    Wan,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RaftTable {
    pub(super) distance: Option<Distance>,
    pub(super) gone_after_seconds: Option<u64>,
    snapshot_every_entries: Option<u64>,
}

pub(super) fn entries_between_snapshots(given: &RaftTable) -> anyhow::Result<u64> {
    let entries = given.snapshot_every_entries.unwrap_or(5_000);
    if !(100..=1_000_000).contains(&entries) {
        bail!("raft.snapshot_every_entries: {entries} given, expected 100 to 1000000");
    }
    Ok(entries)
}

//! `[raft]` in a node's file: the timings of the Raft group.

use std::time::Duration;

use model::Bounded;
use model::misfit::Misfit;
use serde::Deserialize;
use utoipa::ToSchema;

use super::file::WaitSeconds;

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
    gone_after_seconds: Option<WaitSeconds>,
    /// Log entries between two snapshots.
    #[schema(default = 5000)]
    snapshot_every_entries: Option<Bounded<100, 1_000_000>>,
}

impl RaftTable {
    pub(super) fn gone_after(&self) -> Result<Duration, Misfit> {
        let given =
            self.gone_after_seconds.map_or(Ok(30), |it| it.checked("raft.gone_after_seconds"));
        given.map(Duration::from_secs)
    }

    pub(super) fn entries_between_snapshots(&self) -> Result<u64, Misfit> {
        self.snapshot_every_entries
            .map_or(Ok(5_000), |it| it.checked("raft.snapshot_every_entries"))
    }
}

//! Queries about rollouts and rehearsals.

use std::time::Duration;

use bytes::Bytes;
use model::evidence::Room;
use model::limits::{COMMAND_BYTES_MAX, FRAME_BYTES_MAX};
use model::rehearsal::{Findings, RehearsalId, RehearsedSample};
use model::rollout::{Comparison, Endings, RolloutId};
use model::{DistributionName, LogPosition};
use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

const LIMITS: Limits = Limits {
    request_bytes: 1024,
    response_bytes: FRAME_BYTES_MAX / 2,
    timeout: Duration::from_secs(2),
};

/// For queries that carry a batch or samples.
const SLOW: Limits = LIMITS.with_timeout(Duration::from_secs(8));

/// What the edge has counted in the present stages of running rollouts.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct GetWholeCounts;
query!("rollouts.whole_counts", GetWholeCounts => Vec<WholeCounts>, LIMITS);

/// [`StageCounts`], and what their encoding leaves out: the current version's, and the candidate's.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WholeCounts(StageCounts, [Endings; 2]);

impl From<StageCounts> for WholeCounts {
    fn from(counts: StageCounts) -> WholeCounts {
        let endings = [counts.comparison.current.endings, counts.comparison.candidate.endings];
        WholeCounts(counts, endings)
    }
}

impl From<WholeCounts> for StageCounts {
    fn from(WholeCounts(mut counts, endings): WholeCounts) -> StageCounts {
        [counts.comparison.current.endings, counts.comparison.candidate.endings] = endings;
        counts
    }
}

/// The counts of one distribution at one edge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StageCounts {
    /// The distribution.
    pub distribution: DistributionName,
    /// Its rollout, and the index of the stage.
    pub stage: (RolloutId, u32),
    /// Those of both versions.
    pub comparison: Comparison,
}

/// Has the edge begin a rehearsal. The response says why it cannot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StartRehearsal {
    /// Its name.
    pub id: RehearsalId,
    /// The changes, as an encoded batch.
    pub batch: Bytes,
    /// The position in the log against which they were checked.
    pub applied: LogPosition,
}
query!(
    "rehearsals.start",
    StartRehearsal => Result<(), String>,
    Limits { request_bytes: COMMAND_BYTES_MAX + 1024, ..SLOW }
);

/// What the edge has found so far, if it has the rehearsal. Asking keeps that going.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct GetFindings(pub RehearsalId);
query!("rehearsals.findings", GetFindings => Option<Findings>, LIMITS);

/// Ends a rehearsal.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct EndRehearsal {
    /// Its name.
    pub id: RehearsalId,
    /// About how many samples are wanted.
    pub samples_max: u32,
}
query!(
    "rehearsals.end",
    EndRehearsal => Option<(Findings, RehearsedSamples)>,
    SLOW
);

/// Requests of one edge for the forecast, sampled like [`model::evidence::Evidence`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RehearsedSamples {
    /// Of all URLs, one in `2^halvings` is in the sample.
    pub halvings: u32,
    /// The hashes of URLs that are in it in any case.
    pub popular: Vec<u64>,
    /// How much content the edge may keep.
    pub room: Room,
    /// Requests that looked in the cache, sampled or not.
    pub lookups: u64,
    /// Oldest first.
    pub samples: Vec<RehearsedSample>,
}

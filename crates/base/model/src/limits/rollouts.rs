//! Limits of rollouts and rehearsals.

use std::time::Duration;

/// Rollouts that run at the same time.
pub const ROLLOUTS_MAX: usize = 64;
/// Sites that one rollout may affect. Edges count requests for each.
pub const DISTRIBUTIONS_MAX: usize = 100;
/// Stages of a rollout before it is promoted.
pub const STAGES_MAX: usize = 8;
/// Ended rollouts that the mesh keeps for each site.
pub const ENDED_MAX: usize = 10;
/// How often the leader compares the versions of running rollouts.
pub const REVIEW_INTERVAL: Duration = Duration::from_secs(1);
/// Cache keys of a site that an edge tracks in a stage, to tell cold misses from others.
pub const TRACKED_KEYS_MAX: usize = 50_000;
/// The pause after an edge has repeated a candidate's failed request under the current version.
pub const PROBE_INTERVAL: Duration = Duration::from_millis(250);

/// Rehearsals that an edge runs at the same time.
pub const REHEARSALS_MAX: usize = 8;
/// Those of them that may concern the same site.
pub const SITE_REHEARSALS_MAX: usize = 2;
/// A rehearsal ends if nobody has asked for its report for this long.
pub const REHEARSAL_TIMEOUT: Duration = Duration::from_secs(15);
/// Requests in a second above which an edge rehearses only a sample.
pub const REHEARSED_PER_SECOND: u32 = 1_000;
/// Requests that wait to be rehearsed on an edge. Further ones are left out.
pub const REHEARSAL_QUEUE_MAX: usize = 4_096;
/// Groups of differences that an edge keeps. Further ones are only grouped by their kind.
pub const FINDINGS_MAX: usize = 256;
/// Example URLs of a group.
pub const EXAMPLES_MAX: usize = 3;
/// Cache keys whose content an edge remembers in a rehearsal, and requests for the forecast.
pub const REHEARSAL_SAMPLES_MAX: usize = 32_768;
/// Bytes of a body that a rehearsal hashes. Larger ones are compared by length and `ETag`.
pub const HASHED_BYTES_MAX: u64 = 256 * 1024;

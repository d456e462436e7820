//! The key `mesh.purge_records`.

use anyhow::Context;
use control::PurgeQuota;

/// The quota that applies from the `given` number of records on.
pub(super) fn quota(given: Option<usize>) -> anyhow::Result<PurgeQuota> {
    let Some(given) = given else { return Ok(PurgeQuota::default()) };
    let (min, max) = (PurgeQuota::THRESHOLD_MIN, PurgeQuota::THRESHOLD_MAX);
    PurgeQuota::new(given)
        .with_context(|| format!("mesh.purge_records: {given} given, expected {min} to {max}"))
}

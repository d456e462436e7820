//! The key `mesh.purge_records`.

use anyhow::Context;
use control::PurgeQuota;
use model::Bounded;

pub(super) type PurgeRecords =
    Bounded<{ PurgeQuota::THRESHOLD_MIN as u64 }, { PurgeQuota::THRESHOLD_MAX as u64 }>;

/// The quota that applies from the `given` number of records on.
pub(super) fn quota(given: Option<PurgeRecords>) -> anyhow::Result<PurgeQuota> {
    let Some(given) = given else { return Ok(PurgeQuota::default()) };
    let key = "mesh.purge_records";
    PurgeQuota::new(given.checked(key)?).context(key)
}

//! The times that a mesh is formed with: how long its nodes may serve cached copies without
//! confirmation. They never change, so every node knows how long to wait for an unreachable one
//! (R19).

use std::time::Duration;

use model::limits::{LEASE, LEASE_MAX, LEASE_MIN, RECHECK, RECHECK_MAX, RECHECK_MIN};
use serde::{Deserialize, Serialize};

use crate::refusal::Refusal;

/// How long nodes may serve cached copies without confirmation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Times {
    /// How long without news of the log, in milliseconds.
    pub lease_ms: u32,
    /// How long without a lease, after one validation by an origin or peer, in milliseconds.
    pub recheck_ms: u32,
}

impl Default for Times {
    fn default() -> Self {
        Times { lease_ms: millis(LEASE), recheck_ms: millis(RECHECK) }
    }
}

impl Times {
    /// How long a node may serve copies without news of the log.
    pub fn lease(self) -> Duration {
        Duration::from_millis(self.lease_ms.into())
    }

    /// How long a node without a lease may reuse a validation by an origin or peer (R25).
    pub fn recheck(self) -> Duration {
        Duration::from_millis(self.recheck_ms.into())
    }

    /// Whether a mesh may be formed with them.
    pub(crate) fn check(self) -> Result<(), Refusal> {
        let Times { lease_ms, recheck_ms } = self;
        let [min_ms, max_ms] = [LEASE_MIN, LEASE_MAX].map(millis);
        if !(min_ms..=max_ms).contains(&lease_ms) {
            return Err(Refusal::Lease { given_ms: lease_ms, min_ms, max_ms });
        }
        let (min_ms, max_ms) = (millis(RECHECK_MIN), millis(RECHECK_MAX).min(lease_ms));
        if !(min_ms..=max_ms).contains(&recheck_ms) {
            return Err(Refusal::Recheck { given_ms: recheck_ms, min_ms, max_ms });
        }
        Ok(())
    }
}

fn millis(time: Duration) -> u32 {
    u32::try_from(time.as_millis()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mesh_is_formed_with_times_within_bounds_and_a_recheck_no_longer_than_its_lease() {
        for (lease_ms, recheck_ms, fits) in [
            (999, 500, false),
            (1_000, 1_000, true),
            (1_000, 1_001, false),
            (60_000, 10_000, true),
            (60_000, 10_001, false),
            (60_001, 1_000, false),
            (10_000, 99, false),
            (10_000, 100, true),
        ] {
            let times = Times { lease_ms, recheck_ms };
            assert_eq!(times.check().is_ok(), fits, "{times:?}");
        }
    }
}

//! The numbers of rollouts, which distributions and their behaviors carry too.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::name::Invalid;

/// The number of a rollout, and of the version that it brings. Zero stands for a version that came
/// from no rollout.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RolloutId(pub u64);

impl fmt::Display for RolloutId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for RolloutId {
    type Err = Invalid;

    fn from_str(given: &str) -> Result<RolloutId, Invalid> {
        given.parse().map(RolloutId).map_err(|_| Invalid::new("rollout", given, "its number"))
    }
}

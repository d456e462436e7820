//! Requests by which the mesh finds out whether an origin works, without viewers.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::bounds;
use crate::url::Path;

/// A regular request to an origin. Few nodes send it, whatever the size of the mesh.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct HealthCheck {
    /// The path to request. A status from 200 to 399 means that the origin works.
    pub path: Path,
    /// Seconds between two requests.
    #[serde(default = "interval")]
    #[serde(deserialize_with = "bounds::CheckInterval::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::CheckInterval, default = interval))]
    pub interval_seconds: u32,
    /// Timeout for the response. By default, it is the interval, but from 2 to 10 seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "bounds::OriginTimeout::read_optional")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<bounds::OriginTimeout>))]
    pub timeout_seconds: Option<u32>,
}

impl HealthCheck {
    pub(super) fn of(path: Path) -> HealthCheck {
        HealthCheck { path, interval_seconds: interval(), timeout_seconds: None }
    }

    /// The timeout that applies.
    pub fn effective_timeout_seconds(&self) -> u32 {
        self.timeout_seconds.unwrap_or(self.interval_seconds.clamp(2, 10))
    }

    /// The time between two requests.
    pub fn interval(&self) -> Duration {
        Duration::from_secs(self.interval_seconds.into())
    }
}

fn interval() -> u32 {
    10
}

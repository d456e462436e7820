//! How long certificates are valid.

use std::time::{Duration, SystemTime};

pub(crate) const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The period in which a certificate is valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    /// The start; certificates are dated a little earlier, for nodes whose clocks are slow.
    pub from: SystemTime,
    /// How long it lasts.
    pub lasts: Duration,
}

impl Validity {
    /// For a node's certificate issued now: one year.
    pub fn of_node(now: SystemTime) -> Validity {
        Validity { from: now, lasts: 365 * DAY }
    }

    /// For an authority created now: ten years.
    pub fn of_authority(now: SystemTime) -> Validity {
        Validity { from: now, lasts: 3652 * DAY }
    }
}

//! Flags that take a duration ([`model::duration`]), or a level to wait for.

use std::time::Duration;

use clap::ValueEnum;
use model::limits::ADMIN_WAIT_MAX;
use model::{Level, duration};

/// How far a purge must have come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Wait {
    /// A majority of the voters has it on disk.
    Committed,
    /// Every live node has applied it.
    Applied,
    /// No node can serve the old content, even if it is disconnected or paused.
    Fenced,
}

impl From<Wait> for Level {
    fn from(wait: Wait) -> Level {
        match wait {
            Wait::Committed => Level::Committed,
            Wait::Applied => Level::Applied,
            Wait::Fenced => Level::Fenced,
        }
    }
}

/// Parses how long a node is asked to wait.
pub(crate) fn patience(given: &str) -> Result<Duration, String> {
    let patience = duration::parse(given).map_err(|invalid| invalid.to_string())?;
    match patience.is_zero() || patience > ADMIN_WAIT_MAX {
        true => Err(format!("{given:?}: expected 1ms to {}s", ADMIN_WAIT_MAX.as_secs())),
        false => Ok(patience),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_has_a_unit_or_is_in_seconds() {
        for (given, millis) in [
            ("30s", 30_000),
            ("500ms", 500),
            ("2m", 120_000),
            ("1m30s", 90_000),
            ("7", 7_000),
            ("1ms", 1),
        ] {
            assert_eq!(patience(given), Ok(Duration::from_millis(millis)), "{given}");
        }
    }

    #[test]
    fn what_is_no_time_is_told_what_would_be() {
        for bad in ["", "s", "-1s", "99999999999999999999", "é"] {
            assert!(patience(bad).unwrap_err().contains("such as 30s"), "{bad}");
        }
        for far in ["0", "0ms", "121s", "3m", "1w"] {
            assert!(patience(far).unwrap_err().contains("1ms to 120s"), "{far}");
        }
    }
}

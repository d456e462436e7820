//! How much of each node's memory and disks the cached content of one distribution may take.

use serde::{Deserialize, Serialize};

use crate::bounds;
use crate::misfit::Misfit;

/// Percent of memory that all minimums may reserve together. Mirrors may take an eighth, and new
/// objects need room.
pub const MEMORY_RESERVED_PERCENT_MAX: u8 = 80;
/// Percent of a disk that all minimums may reserve together. Reserved records are copied or skipped
/// when the log wraps around, which needs as much free space again.
pub const DISK_RESERVED_PERCENT_MAX: u8 = 50;

/// The share of each node's cache for one site, in percent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct CacheShare {
    /// Up to this share of memory, other sites do not evict its content. They use what it
    /// leaves free. The minimums of all sites may add up to 80.
    #[serde(deserialize_with = "bounds::ReservedMemory::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::ReservedMemory))]
    pub memory_min_percent: u8,
    /// At this share of memory, it evicts its own content.
    #[serde(deserialize_with = "bounds::PositivePercent::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::PositivePercent))]
    pub memory_max_percent: u8,
    /// Up to this share of each disk, other sites do not evict its content. The minimums of
    /// all sites may add up to 50.
    #[serde(deserialize_with = "bounds::ReservedDisk::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::ReservedDisk))]
    pub disk_min_percent: u8,
    /// At this share of a disk, it evicts its own content. With 0, nothing of it is written.
    #[serde(deserialize_with = "bounds::Percent::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::Percent))]
    pub disk_max_percent: u8,
}

/// A minimum and a maximum, in percent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Percentages {
    /// What others cannot evict.
    pub min: u8,
    /// What is not exceeded.
    pub max: u8,
}

impl Default for CacheShare {
    fn default() -> CacheShare {
        CacheShare {
            memory_min_percent: 0,
            memory_max_percent: 100,
            disk_min_percent: 0,
            disk_max_percent: 100,
        }
    }
}

impl CacheShare {
    /// Whether it neither reserves nor limits anything.
    pub fn is_default(&self) -> bool {
        *self == CacheShare::default()
    }

    /// The share of memory, unless that is the default.
    pub fn memory(&self) -> Option<Percentages> {
        Percentages::unless_default(self.memory_min_percent, self.memory_max_percent)
    }

    /// The share of each disk, unless that is the default.
    pub fn disk(&self) -> Option<Percentages> {
        Percentages::unless_default(self.disk_min_percent, self.disk_max_percent)
    }

    /// Checks the ranges, and that its minimums fit beside those of `others`.
    pub fn check_beside<'a>(
        &self,
        others: impl IntoIterator<Item = &'a CacheShare>,
    ) -> Result<(), Misfit> {
        let has_minimum = self.memory_min_percent > 0 || self.disk_min_percent > 0;
        let (mut memory, mut disk) = (0, 0);
        for other in others.into_iter().take_while(|_| has_minimum) {
            memory += u32::from(other.memory_min_percent);
            disk += u32::from(other.disk_min_percent);
        }
        // Responses are sent from memory, also those that come from a disk.
        if self.memory_max_percent == 0 {
            return Err(misfit("memory_max", "0 given, expected 1 to 100".to_owned()));
        }
        let own = Percentages { min: self.memory_min_percent, max: self.memory_max_percent };
        own.check("memory", memory, MEMORY_RESERVED_PERCENT_MAX)?;
        let own = Percentages { min: self.disk_min_percent, max: self.disk_max_percent };
        own.check("disk", disk, DISK_RESERVED_PERCENT_MAX)
    }
}

impl Percentages {
    /// The minimum of `bytes`.
    pub fn min_of(self, bytes: u64) -> u64 {
        (u128::from(bytes) * u128::from(self.min) / 100) as u64
    }

    /// The maximum of `bytes`; `None` if there is no limit.
    pub fn max_of(self, bytes: u64) -> Option<u64> {
        (self.max < 100).then(|| (u128::from(bytes) * u128::from(self.max) / 100) as u64)
    }

    fn unless_default(min: u8, max: u8) -> Option<Percentages> {
        ((min, max) != (0, 100)).then_some(Percentages { min, max })
    }

    fn check(self, store: &str, reserved: u32, reserved_max: u8) -> Result<(), Misfit> {
        let Percentages { min, max } = self;
        let left = u32::from(reserved_max).saturating_sub(reserved);
        let (bound, problem) = if max > 100 {
            ("max", format!("{max} given, expected at most 100"))
        } else if min > max {
            ("min", format!("{min} is more than {store}_max_percent, {max}"))
        } else if min > reserved_max {
            ("min", format!("{min} given, expected at most {reserved_max}"))
        } else if u32::from(min) > left {
            let problem = format!(
                "{min} given, expected at most {left}: other sites reserve {reserved}, and \
                 all together may reserve {reserved_max}"
            );
            ("min", problem)
        } else {
            return Ok(());
        };
        Err(misfit(&format!("{store}_{bound}"), problem))
    }
}

fn misfit(key: &str, problem: String) -> Misfit {
    Misfit { key: format!("cache_share.{key}_percent"), problem }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn share([memory_min, memory_max, disk_min, disk_max]: [u8; 4]) -> CacheShare {
        CacheShare {
            memory_min_percent: memory_min,
            memory_max_percent: memory_max,
            disk_min_percent: disk_min,
            disk_max_percent: disk_max,
        }
    }

    #[test]
    fn impossible_shares_name_their_key() {
        for good in [[0, 100, 0, 100], [80, 80, 50, 50], [1, 1, 0, 0]] {
            assert_eq!(share(good).check_beside([]), Ok(()), "{good:?}");
        }
        for (bad, expect) in [
            ([0, 0, 0, 100], "memory_max_percent: 0 given, expected 1 to 100"),
            ([0, 101, 0, 100], "memory_max_percent: 101 given, expected at most 100"),
            ([0, 100, 0, 101], "disk_max_percent: 101 given, expected at most 100"),
            ([11, 10, 0, 100], "memory_min_percent: 11 is more than memory_max_percent, 10"),
            ([0, 100, 1, 0], "disk_min_percent: 1 is more than disk_max_percent, 0"),
            ([81, 100, 0, 100], "memory_min_percent: 81 given, expected at most 80"),
            ([0, 100, 51, 100], "disk_min_percent: 51 given, expected at most 50"),
        ] {
            let said = share(bad).check_beside([]).unwrap_err().to_string();
            assert_eq!(said, format!("cache_share.{expect}"));
        }
    }

    #[test]
    fn minimums_must_fit_beside_those_of_others() {
        let others = [share([30, 100, 20, 100]); 2];
        assert_eq!(share([20, 100, 10, 100]).check_beside(&others), Ok(()));
        let memory = share([21, 100, 10, 100]).check_beside(&others).unwrap_err();
        assert!(memory.problem.starts_with("21 given, expected at most 20: other"), "{memory}");
        let disk = share([20, 100, 11, 100]).check_beside(&others).unwrap_err();
        assert_eq!(disk.key, "cache_share.disk_min_percent");
    }
}

//! How far this node's wall clock is from those of its peers.

use std::time::Duration;

/// A smaller difference is neither corrected nor reported. `Date` counts whole seconds.
const TOLERANCE_MS: u64 = 2_000;

/// One reading of a peer's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Reading {
    /// How far it is ahead of ours.
    offset_ms: i64,
    /// How wrong that may be.
    error_ms: u64,
}

/// The difference to most peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Skew {
    /// How far their clocks are ahead at most. A later time only makes copies older.
    pub(crate) offset_ms: i64,
    /// Whether they are a majority with this node counted. Of two clocks, either may be right.
    pub(crate) is_outvoted: bool,
}

impl Reading {
    /// That of a request which was sent at `sent` since 1970, and answered after `rtt`.
    pub(crate) fn of(sent: Duration, rtt: Duration, peer_unix_ms: u64) -> Reading {
        let own_ms = (sent + rtt / 2).as_millis() as i64;
        let offset_ms = i64::try_from(peer_unix_ms).unwrap_or(i64::MAX) - own_ms;
        Reading { offset_ms, error_ms: (rtt / 2).as_millis() as u64 + 1 }
    }

    fn agrees_with(self, other: Reading) -> bool {
        self.offset_ms.abs_diff(other.offset_ms) <= TOLERANCE_MS + self.error_ms + other.error_ms
    }
}

impl Skew {
    /// Set if most `readings` agree with each other, and not with this node's clock.
    pub(crate) fn of(readings: &[Reading]) -> Option<Skew> {
        let own = Reading { offset_ms: 0, error_ms: 0 };
        let differing = || readings.iter().copied().filter(|it| !it.agrees_with(own));
        let group_of = |one: Reading| Vec::from_iter(differing().filter(|it| it.agrees_with(one)));
        let group = differing().map(group_of).max_by_key(Vec::len)?;
        let latest = group.iter().map(|it| it.offset_ms.saturating_add_unsigned(it.error_ms)).max();
        let is_outvoted = 2 * group.len() > readings.len() + 1;
        (2 * group.len() > readings.len()).then_some(Skew { offset_ms: latest?, is_outvoted })
    }

    /// What the operator is told about the node `name`.
    pub(crate) fn describe(self, name: &model::NodeName) -> String {
        let seconds = (self.offset_ms.unsigned_abs() + 500) / 1_000;
        let side = if self.offset_ms < 0 { "ahead of" } else { "behind" };
        format!(
            "the clock of {name} is {seconds} s {side} the other nodes: synchronize it with NTP"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_is_corrected_only_by_a_majority_and_to_its_latest_time() {
        let skew = |offset_ms, is_outvoted| Some(Skew { offset_ms, is_outvoted });
        for (offsets, expected) in [
            (&[][..], None),
            (&[2_100, 2_100], None),
            (&[2_101, 2_101], skew(2_201, true)),
            (&[-120_000], skew(-119_900, false)),
            (&[0, 120_000], None),
            (&[-120_000, -119_000], skew(-118_900, true)),
            (&[-120_000, -60_000], None),
            (&[-120_000, -120_000, 0], skew(-119_900, false)),
            (&[-120_000, -120_000, -120_000, i64::MAX], skew(-119_900, true)),
        ] {
            let readings = offsets.iter().map(|it| Reading { offset_ms: *it, error_ms: 100 });
            assert_eq!(Skew::of(&Vec::from_iter(readings)), expected, "{offsets:?}");
        }
    }

    #[test]
    fn reading_is_of_the_middle_of_its_round_trip() {
        let reading = Reading::of(Duration::from_secs(10), Duration::from_millis(200), 7_100);
        assert_eq!(reading, Reading { offset_ms: -3_000, error_ms: 101 });
    }
}

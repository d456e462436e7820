//! Which region's shields stand before an origin that names none: those that reach it fastest.
//!
//! The mesh stores the choice in its log, since nodes that disagree would fetch everything twice.
//! So it should hardly ever change: another region must be much faster, and twice in a row.

use std::time::Duration;

use model::Region;

/// How much less than the present region another one must take: a quarter.
const FASTER: f64 = 0.75;
/// Regions that differ by less are equally near.
pub const NOTICEABLE: Duration = Duration::from_millis(10);
/// How often in a row another region must be much faster.
const IN_A_ROW: u32 = 2;

/// What the node that measures for an origin remembers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Nearest {
    rival: Option<(Region, u32)>,
}

/// Whether TCP handshakes that take these `times` from two places, which are `rtt` apart, cannot
/// have reached the same server. Then a proxy near each answers, as with anycast.
pub fn is_proxied(times: [Duration; 2], rtt: Duration) -> bool {
    times[0] + times[1] + NOTICEABLE < rtt / 2
}

/// Whether `time` is so much shorter than `present` that a change pays.
pub fn is_much_faster(time: Duration, present: Duration) -> bool {
    time.as_secs_f64() <= present.as_secs_f64() * FASTER && time + NOTICEABLE <= present
}

impl Nearest {
    /// Whether the next measurement may change the region.
    pub fn has_rival(&self) -> bool {
        self.rival.is_some()
    }

    /// Takes the time that a request to the origin took from each region that reaches it. Returns
    /// the region to use from now on, if it is another one than `present`.
    pub fn review(
        &mut self,
        present: Option<&Region>,
        measured: &[(Region, Duration)],
    ) -> Option<Region> {
        let (best, fastest) =
            measured.iter().min_by_key(|(region, took)| (*took, region.clone()))?;
        let Some(present) = present else { return Some(best.clone()) };
        let now = measured.iter().find(|(region, _)| region == present).map(|(_, took)| *took);
        let is_better = now.is_none_or(|now| is_much_faster(*fastest, now));
        if best == present || !is_better {
            self.rival = None;
            return None;
        }
        let before = self.rival.take().filter(|(rival, _)| rival == best);
        let times = before.map_or(0, |(_, times)| times) + 1;
        if times >= IN_A_ROW {
            return Some(best.clone());
        }
        self.rival = Some((best.clone(), times));
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn region(name: &str) -> Region {
        name.parse().unwrap()
    }

    #[test]
    fn handshakes_that_are_fast_from_distant_places_end_at_proxies() {
        for (times, rtt, expect) in
            [([1, 2], 90, true), ([1, 88], 90, false), ([30, 35], 90, false), ([0, 0], 15, false)]
        {
            let found = is_proxied(times.map(Duration::from_millis), Duration::from_millis(rtt));
            assert_eq!(found, expect, "{times:?} {rtt}");
        }
    }

    #[test]
    fn a_region_is_replaced_when_another_one_is_much_faster_twice() {
        let mut nearest = Nearest::default();
        let mut present = None;
        for (measured, expect) in [
            ("", ""),
            ("eu 20, us 90", "eu"),
            ("eu 20, us 17", "eu"),
            ("eu 4, us 1", "eu"),
            ("eu 90, us 20", "eu"),
            ("eu 20, us 90", "eu"),
            ("eu 90, us 20", "eu"),
            ("eu 90, ap 20", "eu"),
            ("eu 90, ap 20", "ap"),
            ("eu 20", "ap"),
            ("eu 20", "eu"),
        ] {
            let measured = measured.split(", ").filter_map(|one| one.split_once(' '));
            let measured = measured.map(|(name, millis)| {
                (region(name), Duration::from_millis(millis.parse().unwrap()))
            });
            let measured: Vec<_> = measured.collect();
            present = nearest.review(present.as_ref(), &measured).or(present);
            let name = present.as_ref().map_or("", Region::as_str);
            assert_eq!(name, expect, "{measured:?}");
        }
    }
}

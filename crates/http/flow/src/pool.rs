//! The choice of a member of a pool.
//!
//! Members that work come before backups, and those before members that fail: if all fail, one is
//! asked anyway. Among equals, the one with the fewest requests in progress for its weight is
//! chosen, and ties are broken by weight, as by nginx's `least_conn`. If the pool prefers near members,
//! those with a much longer [`Delay`] are no equals.

mod delay;

use std::time::Duration;

use crate::breaker::Admission;
use crate::nearest::is_much_faster;

pub use delay::Delay;

/// How long a member that passes its health checks again takes to reach its full weight.
const SLOW_START: Duration = Duration::from_secs(10);

/// What is known of one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Member {
    /// Stands for its id.
    pub mark: u64,
    /// Its weight.
    pub weight: u32,
    /// Whether it only gets requests while the others fail.
    pub is_backup: bool,
    /// Whether it only gets the viewers that it has already.
    pub is_drained: bool,
    /// What its breaker and its health checks say.
    pub admission: Admission,
    /// Whether it fails for everybody. Until then it keeps its viewers.
    pub is_down: bool,
    /// Its requests in progress.
    pub under_way: u32,
    /// How long ago it began to pass its health checks again, if it has failed any.
    pub recovered: Option<Duration>,
    /// What its distance and its load add to a request; zero unless the pool prefers near members.
    pub delay: Duration,
}

/// What a request brings to the choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Affinity {
    /// Nothing.
    None,
    /// The mark of its viewer's member, and a hash of the viewer. If that member fails, all nodes
    /// choose the same other one by the hash, among those that are near them.
    Member(u64, u64),
}

/// The index of the member to ask; `None` if there are none, or only drained ones.
pub fn choose(members: &[Member], affinity: Affinity, random: u64) -> Option<usize> {
    if let Affinity::Member(mark, _) = affinity
        && let Some(at) = members.iter().position(|it| it.mark == mark && it.takes_own_viewers())
    {
        return Some(at);
    }
    let open = members.iter().enumerate().filter(|(_, member)| !member.is_drained);
    // During its slow start, a near member keeps only a growing share of requests from far ones.
    let is_starting = |member: &Member| random % 100 >= member.started_percent();
    let ranked = open.clone().map(|(_, it)| (it.rank(), is_starting(it), it.delay));
    let (.., shortest) = ranked.min()?;
    let is_far = |member: &Member| is_much_faster(shortest, member.delay);
    let key = |member: &Member| match affinity {
        Affinity::None => (member.rank(), is_far(member), member.load(), member.draw(random)),
        Affinity::Member(_, viewer) => (member.rank(), is_far(member), 0, member.draw(viewer)),
    };
    open.min_by_key(|(_, member)| key(member)).map(|(at, _)| at)
}

/// Whether the member at `at` gets requests only from its own viewers, so that nobody else may get
/// its responses. A member that is still being probed does not make it so.
pub fn is_only_for_own_viewers(members: &[Member], at: usize) -> bool {
    let is_preferred = |other: &Member| {
        !other.is_drained && other.admission == Admission::Go && other.rank() < members[at].rank()
    };
    members[at].is_drained || members[at].is_backup && members.iter().any(is_preferred)
}

impl Member {
    fn takes_own_viewers(&self) -> bool {
        !self.is_down || !matches!(self.admission, Admission::Avoid(_))
    }

    fn rank(&self) -> u8 {
        match (self.admission, self.is_backup) {
            (Admission::Go | Admission::Probe, false) => 0,
            (Admission::Go | Admission::Probe, true) => 1,
            (Admission::Spare, _) => 2,
            (Admission::Avoid(fault), _) => 3 + u8::from(fault.is_about_connections()),
        }
    }

    /// In hundredths.
    fn present_weight(&self) -> u64 {
        u64::from(self.weight.max(1)) * self.started_percent().max(1)
    }

    fn started_percent(&self) -> u64 {
        let since = self.recovered.unwrap_or(SLOW_START).min(SLOW_START);
        (since.as_millis() * 100 / SLOW_START.as_millis()) as u64
    }

    fn load(&self) -> u64 {
        (u64::from(self.under_way) << 24) / self.present_weight()
    }

    /// The lowest of several wins in proportion to its weight (weighted rendezvous hashing).
    fn draw(&self, seed: u64) -> u64 {
        // The finalizer of SplitMix64.
        let mut bits = seed ^ self.mark;
        bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        let uniform = (((bits ^ (bits >> 31)) >> 12) as f64 + 0.5) / (1_u64 << 52) as f64;
        // Positive numbers have the order of their bits.
        (-uniform.ln() / self.present_weight() as f64).to_bits()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Fault;

    const DOWN: Admission = Admission::Avoid(Fault::Unreachable);

    fn pool<const N: usize>(weights: [u32; N]) -> [Member; N] {
        std::array::from_fn(|at| Member {
            mark: (at as u64 + 1) << 40,
            weight: weights[at],
            is_backup: false,
            is_drained: false,
            admission: Admission::Go,
            is_down: false,
            under_way: 0,
            recovered: None,
            delay: Duration::ZERO,
        })
    }

    /// The share of each member in percent, rounded to fives.
    fn shares<const N: usize>(members: &[Member; N]) -> [u32; N] {
        let mut counts = [0; N];
        (0..10_000).for_each(|seed| counts[choose(members, Affinity::None, seed).unwrap()] += 1);
        counts.map(|count| (count + 250) / 500 * 5)
    }

    #[test]
    fn idle_members_share_requests_by_weight() {
        assert_eq!(shares(&pool([1, 3, 6])), [10, 30, 60]);
    }

    #[test]
    fn member_with_the_fewest_requests_for_its_weight_is_chosen() {
        let mut members = pool([1, 4]);
        members[0].under_way = 1;
        members[1].under_way = 3;
        assert_eq!(shares(&members), [0, 100]);
        members[1].under_way = 5;
        assert_eq!(shares(&members), [100, 0]);
    }

    #[test]
    fn backup_gets_requests_only_while_the_others_fail() {
        let mut members = pool([1, 1, 1]);
        members[2].is_backup = true;
        assert_eq!(shares(&members), [50, 50, 0]);
        members[0].admission = DOWN;
        assert_eq!(shares(&members), [0, 100, 0]);
        members[1].admission = DOWN;
        assert_eq!(shares(&members), [0, 0, 100]);
        members[2].admission = DOWN;
        assert!(choose(&members, Affinity::None, 0).is_some());
    }

    #[test]
    fn recovered_member_returns_gradually() {
        let mut members = pool([1, 1]);
        for (millis, expected) in [(0, 0), (2_500, 20), (10_000, 50)] {
            members[0].recovered = Some(Duration::from_millis(millis));
            assert_eq!(shares(&members)[0], expected, "{millis} ms");
        }
    }

    #[test]
    fn near_member_gets_the_viewers_of_a_dead_one_and_returns_gradually() {
        let mut members = pool([1, 1, 1]);
        members[2].delay = Duration::from_millis(150);
        members[0].admission = DOWN;
        members[0].is_down = true;
        let moved = |viewer| choose(&members, Affinity::Member(members[0].mark, viewer), 0);
        assert!((0..99).all(|viewer| moved(viewer) == Some(1)));
        members[1].recovered = Some(Duration::from_secs(2));
        assert_eq!(shares(&members), [0, 30, 70]);
    }

    #[test]
    fn drained_member_keeps_its_viewers_until_it_fails() {
        let mut members = pool([1, 1, 1]);
        members[0].is_drained = true;
        assert_eq!(shares(&members), [0, 50, 50]);
        let own = Affinity::Member(members[0].mark, 7);
        assert_eq!(choose(&members, own, 0), Some(0));
        members[0].admission = DOWN;
        assert_eq!(choose(&members, own, 0), Some(0));
        members[0].is_down = true;
        let other = choose(&members, own, 0).unwrap();
        members[other].under_way = 100;
        assert!(other != 0 && (0..100).all(|seed| choose(&members, own, seed) == Some(other)));
    }
}

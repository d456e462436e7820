//! Which addresses of edges a domain has at a DNS provider.
//!
//! Resolvers keep each answer for its TTL, and providers limit writes. So an address leaves only
//! after failures that a restart does not explain, and returns later each time that it has left.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use model::Moment;
use model::limits::routing::DNS_ADDRESSES_MAX;

/// How long an address fails until it leaves. With an election before, the removal is sent in 30 s.
const FAILURE_TIME: Duration = Duration::from_secs(12);
/// Healthy time makes up for a quarter as much of failures, so an address that flaps leaves too.
const HEALTHY_PER_FAILED: u32 = 4;
/// How long a new address is healthy until it enters.
const ENTRY_TIME: Duration = Duration::from_secs(3);
/// The same after it has left for failures, the first time and at most.
const RETURN_TIME: Duration = Duration::from_secs(30);
const RETURN_TIME_MAX: Duration = Duration::from_secs(16 * 60);
/// After so long, it no longer counts that an address has left.
const MEMORY: Duration = Duration::from_secs(60 * 60);

/// What is known of one address. Of edges that share it, the greatest value counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AddressHealth {
    /// Its edge drains, or it may not be used for this domain.
    Excluded,
    /// Viewers of this domain would fail there.
    Failing,
    /// No probe has a result.
    Unknown,
    /// Viewers are served.
    Healthy,
}

/// The edges that could serve a domain, at one moment.
#[derive(Clone, Debug, Default)]
pub struct EdgeSurvey {
    /// Their addresses.
    pub addresses: BTreeMap<IpAddr, AddressHealth>,
    /// Those of them that alone are used, while one of these is.
    pub preferred: BTreeSet<IpAddr>,
    /// The number of edges that are in service.
    pub edges: usize,
    /// How many of these look dead.
    pub dead: usize,
}

/// Why the records of a domain stay as they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hold {
    /// Then the fault is more likely in the probes, and the rest could not take all viewers.
    MostEdgesDead {
        /// The edges that look dead.
        dead: usize,
        /// All edges in service.
        edges: usize,
    },
    /// The domain would have no address.
    NoHealthyAddress,
}

/// Chooses the addresses of one domain, and remembers their failures.
#[derive(Clone, Debug, Default)]
pub struct AddressSelector {
    histories: BTreeMap<IpAddr, History>,
    last: Option<Moment>,
}

#[derive(Clone, Copy, Debug, Default)]
struct History {
    failed: Duration,
    healthy_since: Option<Moment>,
    was_present: bool,
    /// When it last left for failures, and how long it must be healthy to return.
    left: Option<(Moment, Duration)>,
}

impl AddressSelector {
    /// The addresses that the domain should have at `now`, given the `present` ones.
    pub fn select(
        &mut self,
        now: Moment,
        present: &BTreeSet<IpAddr>,
        survey: &EdgeSurvey,
    ) -> Result<BTreeSet<IpAddr>, Hold> {
        let elapsed = self.last.replace(now).map_or(Duration::ZERO, |last| now.since(last));
        // No node may have told this one about the address yet.
        let health = |it: &IpAddr| *survey.addresses.get(it).unwrap_or(&AddressHealth::Failing);
        for address in present.iter().chain(survey.addresses.keys()) {
            self.histories.entry(*address).or_default();
        }
        self.histories.retain(|address, history| {
            history.observe(now, elapsed, health(address), present.contains(address));
            history.was_present || history.left.is_some() || survey.addresses.contains_key(address)
        });
        let EdgeSurvey { edges, dead, .. } = *survey;
        if dead * 2 > edges {
            // When the edges come back, they do so one by one.
            self.histories.values_mut().for_each(|it| it.failed = Duration::ZERO);
            return Err(Hold::MostEdgesDead { dead, edges });
        }
        let has_healthy = present.iter().any(|it| health(it) == AddressHealth::Healthy);
        let is_wanted = |(address, history): &(&IpAddr, &History)| match health(address) {
            AddressHealth::Excluded => false,
            AddressHealth::Failing => history.was_present && history.failed < FAILURE_TIME,
            AddressHealth::Unknown => history.was_present,
            AddressHealth::Healthy => {
                let needed = history.left.filter(|_| has_healthy).map_or(ENTRY_TIME, |it| it.1);
                history.was_present
                    || history.healthy_since.is_some_and(|since| now.since(since) >= needed)
            }
        };
        let mut wanted = Vec::from_iter(self.histories.iter().filter(is_wanted).map(|it| *it.0));
        if wanted.iter().any(|it| survey.preferred.contains(it)) {
            wanted.retain(|it| survey.preferred.contains(it));
        }
        // The domain must not be left with addresses that are about to leave too.
        let is_unchanged = wanted.iter().eq(present);
        let is_served = wanted.iter().any(|it| health(it) == AddressHealth::Healthy);
        let is_failing = wanted.iter().all(|it| health(it) == AddressHealth::Failing);
        if is_failing || !(is_served || is_unchanged) {
            return Err(Hold::NoHealthyAddress);
        }
        wanted.sort_by_key(|it| !present.contains(it));
        let (v4, v6): (Vec<_>, Vec<_>) = wanted.into_iter().partition(IpAddr::is_ipv4);
        Ok([v4, v6].into_iter().flat_map(|it| it.into_iter().take(DNS_ADDRESSES_MAX)).collect())
    }
}

impl History {
    fn observe(&mut self, now: Moment, elapsed: Duration, health: AddressHealth, is_present: bool) {
        self.left = self.left.filter(|(at, _)| now.since(*at) < MEMORY);
        if self.was_present && !is_present && self.failed >= FAILURE_TIME / 2 {
            let time = self.left.map_or(RETURN_TIME, |(_, last)| RETURN_TIME_MAX.min(2 * last));
            self.left = Some((now, time));
        }
        self.was_present = is_present;
        match health {
            AddressHealth::Healthy => {
                self.failed = self.failed.saturating_sub(elapsed / HEALTHY_PER_FAILED);
                self.healthy_since.get_or_insert(now);
            }
            AddressHealth::Failing if is_present => {
                self.failed = FAILURE_TIME.min(self.failed + elapsed);
                self.healthy_since = None;
            }
            AddressHealth::Failing | AddressHealth::Excluded => {
                self.failed = Duration::ZERO;
                self.healthy_since = None;
            }
            AddressHealth::Unknown => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::AddressHealth::{Excluded, Failing, Healthy, Unknown};
    use super::*;

    /// A domain whose provider writes at once. Each edge has one address.
    #[derive(Default)]
    struct Domain {
        selector: AddressSelector,
        present: BTreeSet<IpAddr>,
        preferred: BTreeSet<IpAddr>,
        seconds: u64,
        writes: usize,
    }

    fn address(edge: usize) -> IpAddr {
        IpAddr::from([192, 0, 2, edge as u8])
    }

    impl Domain {
        fn with_healthy(edges: usize) -> Domain {
            let mut domain = Domain::default();
            domain.run(5, &vec![Healthy; edges]);
            assert_eq!((domain.present.len(), domain.writes), (edges.min(DNS_ADDRESSES_MAX), 1));
            Domain { writes: 0, ..domain }
        }

        fn run(&mut self, seconds: u64, edges: &[AddressHealth]) -> Option<Hold> {
            let survey = EdgeSurvey {
                addresses: edges.iter().enumerate().map(|(at, it)| (address(at), *it)).collect(),
                preferred: self.preferred.clone(),
                edges: edges.iter().filter(|it| **it != Excluded).count(),
                dead: edges.iter().filter(|it| **it == Failing).count(),
            };
            let mut hold = None;
            for _ in 0..seconds {
                self.seconds += 1;
                let now = Moment::at(Duration::from_secs(self.seconds));
                let selected = self.selector.select(now, &self.present, &survey);
                hold = selected.as_ref().err().copied();
                if let Some(wanted) = selected.ok().filter(|it| *it != self.present) {
                    self.present = wanted;
                    self.writes += 1;
                }
            }
            hold
        }
    }

    #[test]
    fn a_dead_edge_leaves_after_12_s_and_returns_after_30() {
        let mut domain = Domain::with_healthy(3);
        domain.run(11, &[Failing, Healthy, Healthy]);
        assert_eq!(domain.writes, 0);
        domain.run(1, &[Failing, Healthy, Healthy]);
        assert!(!domain.present.contains(&address(0)));
        domain.run(30, &[Healthy; 3]);
        assert_eq!(domain.present.len(), 2);
        domain.run(1, &[Healthy; 3]);
        assert_eq!(domain.present.len(), 3);
    }

    #[test]
    fn others_stand_in_while_no_preferred_edge_is_healthy() {
        let mut domain = Domain { preferred: [address(0)].into(), ..Domain::default() };
        domain.run(5, &[Healthy; 3]);
        domain.run(11, &[Failing, Healthy, Healthy]);
        assert_eq!((&domain.present, domain.writes), (&domain.preferred, 1));
        domain.run(1, &[Failing, Healthy, Healthy]);
        assert_eq!(domain.present, [address(1), address(2)].into());
        domain.run(32, &[Healthy; 3]);
        assert_eq!((&domain.present, domain.writes), (&domain.preferred, 3));
    }

    #[test]
    fn restarts_write_nothing() {
        let mut domain = Domain::with_healthy(3);
        for _ in 0..20 {
            domain.run(8, &[Failing, Healthy, Healthy]);
            domain.run(60, &[Healthy; 3]);
        }
        assert_eq!(domain.writes, 0);
    }

    #[test]
    fn a_flapping_edge_leaves_and_causes_few_writes() {
        for (down, up) in [(5, 5), (15, 15), (15, 45), (20, 100)] {
            let mut domain = Domain::with_healthy(3);
            while domain.seconds < 3_000 {
                domain.run(up, &[Healthy; 3]);
                domain.run(down, &[Failing, Healthy, Healthy]);
            }
            assert!(domain.writes <= 5, "{down} s down, {up} s up: {}", domain.writes);
            assert_eq!(domain.present.len(), 2);
        }
    }

    #[test]
    fn a_drained_edge_leaves_at_once_unless_it_is_the_last() {
        let mut domain = Domain::with_healthy(2);
        domain.run(1, &[Excluded, Healthy]);
        assert_eq!(domain.present, [address(1)].into());
        assert_eq!(domain.run(60, &[Excluded, Excluded]), Some(Hold::NoHealthyAddress));
        domain.run(4, &[Healthy, Excluded]);
        assert_eq!(domain.present, [address(0)].into());
    }

    #[test]
    fn a_drain_does_not_leave_the_domain_to_a_failing_edge() {
        let mut domain = Domain::with_healthy(3);
        let hold = domain.run(5, &[Excluded, Failing, Unknown]);
        assert_eq!((hold, domain.writes), (Some(Hold::NoHealthyAddress), 0));
    }

    #[test]
    fn nothing_changes_while_most_edges_look_dead_or_right_after() {
        let mut domain = Domain::with_healthy(3);
        let hold = domain.run(600, &[Failing, Failing, Healthy]);
        assert_eq!(hold, Some(Hold::MostEdgesDead { dead: 2, edges: 3 }));
        domain.run(5, &[Failing, Healthy, Healthy]);
        domain.run(60, &[Healthy; 3]);
        assert_eq!(domain.writes, 0);
    }

    #[test]
    fn a_returning_edge_does_not_wait_if_no_other_is_healthy() {
        let mut domain = Domain::with_healthy(2);
        domain.run(20, &[Failing, Healthy]);
        domain.run(4, &[Healthy, Failing]);
        assert!(domain.present.contains(&address(0)));
    }

    #[test]
    fn addresses_beyond_the_limit_only_fill_gaps() {
        let mut domain = Domain::with_healthy(DNS_ADDRESSES_MAX + 2);
        let mut edges = vec![Healthy; DNS_ADDRESSES_MAX + 2];
        edges[0] = Excluded;
        domain.run(1, &edges);
        edges[0] = Healthy;
        domain.run(60, &edges);
        assert_eq!((domain.present.len(), domain.writes), (DNS_ADDRESSES_MAX, 1));
    }

    proptest! {
        #[test]
        fn every_write_has_a_healthy_address(
            steps in prop::collection::vec((1..20_u64, prop::array::uniform4(0..4_usize)), 1..40),
        ) {
            let mut domain = Domain::with_healthy(4);
            for (seconds, edges) in steps {
                let edges = edges.map(|it| [Excluded, Failing, Unknown, Healthy][it]);
                let writes = domain.writes;
                domain.run(seconds, &edges);
                let is_served = |at| edges[at] == Healthy && domain.present.contains(&address(at));
                prop_assert!(domain.writes == writes || (0..4).any(is_served));
            }
        }
    }
}

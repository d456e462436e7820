//! The way of passes and writes to one origin: direct, or through a *relay*, a shield near the origin.
//!
//! A direct request pays for its handshakes across the whole distance, unless a connection is open.
//! A relayed read crosses it once, on the mesh's connection. A write crosses it twice, since it cannot
//! be repeated: the relay first confirms that it lives. The origin's own time is never compared.

use std::collections::{BTreeMap, VecDeque};
use std::slice;
use std::time::Duration;

use model::{Moment, NodeName};

use crate::nearest::is_much_faster;

/// The measurements that must all find the relay much faster.
pub const MEASUREMENTS: usize = 3;
/// How often a node checks whether the relay is still the shield to use.
const REVIEW: Duration = Duration::from_secs(5);
/// How long a measurement holds, and how long one that has failed is not repeated.
const MEASURED_FOR: Duration = Duration::from_secs(5 * 60);
const RETRY_AFTER: Duration = Duration::from_secs(30);
/// The last relayed requests, whose median is the cost of the link. Fewer than half may be slow.
const LINK_SAMPLES: usize = 5;
/// The weight of the last request in the share of those that find a connection open.
const LAST_REQUEST_WEIGHT: f64 = 1.0 / 8.0;
/// For so long after a pause, requests count as needing a connection each, like a page's calls.
const BURST: Duration = Duration::from_secs(2);
/// What a relay may add to a request that would find a connection open: a twentieth, and this.
const TOLERATED: Duration = Duration::from_millis(5);
/// How long requests stay direct after a login that is bound to its connection, or a long response.
pub const DIRECT_FOR: Duration = Duration::from_secs(60 * 60);
/// A response is long from this size or time on. It gains little from a relay, would use up its
/// uplink, and may outlast its restart.
pub const LONG_BYTES: u64 = 1024 * 1024;
pub const LONG_TIME: Duration = Duration::from_secs(10);
/// The groups of paths with long responses that are remembered. With more, all stay direct.
const LONG_PATHS_MAX: usize = 64;

/// How long after a write steady traffic stays direct, so that the next one finds a connection open.
const WRITES_EXPECTED_FOR: Duration = Duration::from_secs(10 * 60);

/// How a request reaches the origin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Way {
    /// From this node.
    Direct,
    /// Through one of the origin's shields, however long that takes.
    AnyShield,
    /// Through this relay.
    Relay(NodeName),
    /// Through this relay, once it has confirmed that it lives.
    ConfirmedRelay(NodeName),
}

/// What decides the way of one request.
#[derive(Clone, Copy, Debug)]
pub struct PassedRequest<'a> {
    /// Whether it may be sent twice.
    pub is_read: bool,
    /// Whether the site names the origin's shields, or this node has no share of `requests_max`.
    /// Not so for a viewer whose login is bound to a connection.
    pub needs_shield: bool,
    /// Its group of paths; `None` if speed is no reason to relay it.
    pub paths: Option<u64>,
    /// The origin's `via`.
    pub via: &'a [NodeName],
}

/// The RTTs to the origin in one measurement.
#[derive(Clone, Copy, Debug)]
pub struct OriginRtts {
    /// From this node.
    pub direct: Duration,
    /// From the relay.
    pub relay: Duration,
}

/// What a new connection to the origin costs, and how long it stays open.
#[derive(Clone, Copy, Debug)]
pub struct Connections {
    /// The round trips before the first request, at this node.
    pub direct_handshakes: u32,
    /// The same at the relay.
    pub relay_handshakes: u32,
    /// Whether even the direct way leads through another node, which `via` names. Its bytes do not
    /// survive seconds without packets, so a relay is preferred unless it is slower.
    pub is_indirect: bool,
    /// The idle timeout.
    pub keepalive: Duration,
}

/// What one node knows of its ways to one origin.
#[derive(Debug, Default)]
pub struct Ways {
    review_at: Moment,
    /// The node that was last measured, and until when that holds.
    measured: Option<(NodeName, Moment)>,
    relay: Option<Relay>,
    last_request: Option<Moment>,
    /// When the last pause that would have closed all connections ended.
    resumed_at: Moment,
    /// The share of recent requests that came while a direct connection would have been open.
    warm_share: f64,
    writes_expected_until: Moment,
    direct_until: Moment,
    /// The same for groups of paths, by their hashes.
    long_paths: BTreeMap<u64, Moment>,
}

#[derive(Debug)]
struct Relay {
    node: NodeName,
    rtts: [OriginRtts; MEASUREMENTS],
    link_times: VecDeque<Duration>,
    is_chosen: bool,
}

impl OriginRtts {
    /// Whether a relay whose link takes `link` is worth using, if no connection is open.
    pub fn may_favor_relay(self, link: Duration, connections: Connections) -> bool {
        let [direct, relayed] = self.costs(link, connections, 1.0);
        is_much_faster(relayed, direct) || connections.is_indirect && is_no_slower(relayed, direct)
    }

    /// The mean times of a direct and of a relayed request, if `new_share` of them connect first.
    fn costs(self, link: Duration, connections: Connections, new_share: f64) -> [Duration; 2] {
        let cost = |rtt: Duration, handshakes| rtt.mul_f64(1.0 + f64::from(handshakes) * new_share);
        [
            cost(self.direct, connections.direct_handshakes),
            link + cost(self.relay, connections.relay_handshakes),
        ]
    }
}

impl Ways {
    /// Whether [`Ways::review`] is due. The next time is then set.
    pub fn take_review(&mut self, now: Moment) -> bool {
        let is_due = self.review_at <= now;
        if is_due {
            self.review_at = now.plus(REVIEW);
        }
        is_due
    }

    /// Takes the node that may relay now, if there is one. Returns whether to measure it.
    pub fn review(&mut self, now: Moment, candidate: Option<&NodeName>) -> bool {
        self.relay.take_if(|relay| Some(&relay.node) != candidate);
        self.measured.take_if(|(known, until)| Some(&*known) != candidate || *until <= now);
        let Some(node) = candidate else { return false };
        if self.measured.is_some() {
            return false;
        }
        self.measured = Some((node.clone(), now.plus(RETRY_AFTER)));
        true
    }

    /// Notes the RTT of the link to `node` and those to the origin; `None` if it is no faster.
    pub fn note_measured(
        &mut self,
        now: Moment,
        node: NodeName,
        result: Option<(Duration, [OriginRtts; MEASUREMENTS])>,
    ) {
        let Some((_, until)) = self.measured.as_mut().filter(|(known, _)| *known == node) else {
            return;
        };
        *until = now.plus(MEASURED_FOR);
        let is_chosen = self.relay.as_ref().is_some_and(|relay| relay.is_chosen);
        self.relay = result.map(|(link, rtts)| Relay {
            node,
            rtts,
            link_times: [link; LINK_SAMPLES].into(),
            is_chosen,
        });
    }

    /// Notes what a relayed request has taken beside the time of the origin.
    pub fn note_link_time(&mut self, time: Duration) {
        if let Some(relay) = &mut self.relay {
            relay.link_times.pop_front();
            relay.link_times.push_back(time);
        }
    }

    /// Notes that the relay is full or has failed. It is not used until it is measured again.
    pub fn note_failed(&mut self, now: Moment) {
        self.relay = None;
        self.measured = None;
        self.review_at = now.plus(REVIEW);
    }

    /// Notes a login that is bound to its connection. The next requests may need that one.
    pub fn note_login(&mut self, now: Moment) {
        self.direct_until = now.plus(DIRECT_FOR);
    }

    /// Notes that a response for this group of `paths` is a stream, or long.
    pub fn note_long(&mut self, now: Moment, paths: u64) {
        self.long_paths.retain(|_, until| now < *until);
        if self.long_paths.len() < LONG_PATHS_MAX {
            self.long_paths.insert(paths, now.plus(DIRECT_FOR));
        } else {
            self.direct_until = now.plus(DIRECT_FOR);
        }
    }

    /// Whether this group of `paths` has lately had such a response.
    fn is_long(&self, now: Moment, paths: u64) -> bool {
        self.long_paths.get(&paths).is_some_and(|until| now < *until)
    }

    /// Whether a relay may be faster.
    pub fn has_relay(&self) -> bool {
        self.relay.is_some()
    }

    /// The way of a `request` that is sent `now`.
    pub fn choose(&mut self, now: Moment, connections: Connections, request: PassedRequest) -> Way {
        self.note_request(now, connections, request.is_read);
        if request.is_read && request.needs_shield {
            return Way::AnyShield;
        }
        if now < self.direct_until {
            return Way::Direct;
        }
        let is_short = request.paths.is_some_and(|paths| !self.is_long(now, paths));
        let Some(relay) = &mut self.relay else { return Way::Direct };
        let link = relay.link_time();
        relay.reconsider(link, connections, self.warm_share);
        if !relay.is_chosen || !is_short {
            return Way::Direct;
        }
        // Without this node, the direct way would fail too.
        if request.via == slice::from_ref(&relay.node) {
            return Way::Relay(relay.node.clone());
        }
        // A relayed write would take twice as long as one on a connection that reads keep open.
        if self.warm_share > 0.5 && now < self.writes_expected_until {
            return Way::Direct;
        }
        if request.is_read {
            return Way::Relay(relay.node.clone());
        }
        match relay.rtts.iter().all(|rtts| rtts.may_favor_relay(link * 2, connections)) {
            true => Way::ConfirmedRelay(relay.node.clone()),
            false => Way::Direct,
        }
    }

    fn note_request(&mut self, now: Moment, connections: Connections, is_read: bool) {
        let pause = self.last_request.replace(now).map(|last| now.since(last));
        if pause.is_none_or(|pause| pause >= connections.keepalive) {
            self.resumed_at = now;
        }
        let is_warm = now.since(self.resumed_at) >= BURST;
        self.warm_share += (f64::from(is_warm) - self.warm_share) * LAST_REQUEST_WEIGHT;
        if !is_read {
            self.writes_expected_until = now.plus(WRITES_EXPECTED_FOR);
        }
    }
}

impl Relay {
    fn link_time(&self) -> Duration {
        let mut link_times = Vec::from(self.link_times.clone());
        link_times.sort();
        link_times[LINK_SAMPLES / 2]
    }

    /// `warm_share` is a guess, since an origin may close its connections sooner. So it only keeps
    /// requests from a relay that would cost them time.
    fn reconsider(&mut self, link: Duration, connections: Connections, warm_share: f64) {
        self.is_chosen = self.rtts.into_iter().all(|rtts| {
            let [direct, relayed] = rtts.costs(link, connections, 1.0 - warm_share);
            match self.is_chosen {
                true => !is_much_faster(direct, relayed),
                false => rtts.may_favor_relay(link, connections) && is_no_slower(relayed, direct),
            }
        });
    }
}

fn is_no_slower(relayed: Duration, direct: Duration) -> bool {
    relayed <= direct + direct / 20 + TOLERATED
}

#[cfg(test)]
mod tests {
    use super::*;

    const TLS: Connections = Connections {
        direct_handshakes: 2,
        relay_handshakes: 2,
        is_indirect: false,
        keepalive: Duration::from_secs(5),
    };

    const READ: PassedRequest =
        PassedRequest { is_read: true, needs_shield: false, paths: Some(0), via: &[] };
    const WRITE: PassedRequest = PassedRequest { is_read: false, ..READ };

    impl Ways {
        fn read(&mut self, now: Moment, connections: Connections) -> Option<NodeName> {
            match self.choose(now, connections, READ) {
                Way::Relay(node) => Some(node),
                Way::Direct => None,
                other => panic!("{other:?} for a read"),
            }
        }
    }

    fn ms(number: u64) -> Duration {
        Duration::from_millis(number)
    }

    fn at(seconds: u64) -> Moment {
        Moment::at(Duration::from_secs(seconds))
    }

    fn shield() -> NodeName {
        "s1".parse().unwrap()
    }

    fn measured(link: u64, direct: [u64; MEASUREMENTS], relay: u64) -> Ways {
        let mut ways = Ways::default();
        assert!(ways.review(at(0), Some(&shield())));
        let rtts = direct.map(|direct| OriginRtts { direct: ms(direct), relay: ms(relay) });
        ways.note_measured(at(0), shield(), Some((ms(link), rtts)));
        ways
    }

    #[test]
    fn relay_must_be_a_quarter_and_10_ms_faster_in_every_measurement() {
        for (link, direct, relay, is_relayed) in [
            (90, [90; 3], 1, true),
            (220, [100; 3], 1, true),
            (230, [100; 3], 1, false),
            (5, [5; 3], 0, true),
            (4, [4; 3], 0, false),
            (90, [90, 30, 90], 1, false),
            (10, [90; 3], 85, false),
        ] {
            let mut ways = measured(link, direct, relay);
            assert_eq!(ways.read(at(1), TLS).is_some(), is_relayed, "{link} {direct:?} {relay}");
        }
    }

    #[test]
    fn detour_is_left_once_requests_would_keep_a_connection_open() {
        let mut ways = measured(120, [70; 3], 1);
        assert!((1..20).all(|number| ways.read(at(6 * number), TLS).is_some()));
        let relayed = (200..250).filter(|second| ways.read(at(*second), TLS).is_some());
        assert!((2..20).contains(&relayed.count()));
    }

    #[test]
    fn relay_on_the_way_stays_under_steady_traffic_and_bursts() {
        let mut steady = measured(92, [90; 3], 1);
        assert!((1..200).all(|second| steady.read(at(second), TLS).is_some()));
        let mut bursts = measured(150, [90; 3], 1);
        assert!((0..200).all(|number| bursts.read(at(1 + number / 10 * 7), TLS).is_some()));
    }

    #[test]
    fn relay_replaces_a_connection_through_a_via_unless_it_is_slower() {
        let via = Connections { direct_handshakes: 0, is_indirect: true, ..TLS };
        let is_relayed = |link| measured(link, [90; 3], 0).read(at(1), via).is_some();
        assert!(is_relayed(91) && !is_relayed(110));
    }

    #[test]
    fn write_is_relayed_only_if_that_is_faster_with_the_confirmation() {
        let plain = Connections { direct_handshakes: 1, relay_handshakes: 1, ..TLS };
        let write = |connections| measured(90, [90; 3], 1).choose(at(1), connections, WRITE);
        assert_eq!(write(TLS), Way::ConfirmedRelay(shield()));
        assert_eq!(write(plain), Way::Direct);
    }

    #[test]
    fn write_needs_no_confirmation_from_the_only_node_of_its_via() {
        let connections = Connections { direct_handshakes: 0, is_indirect: true, ..TLS };
        let write = |via: &[NodeName]| {
            measured(90, [90; 3], 0).choose(at(1), connections, PassedRequest { via, ..WRITE })
        };
        assert_eq!(write(&[shield()]), Way::Relay(shield()));
        assert_eq!(write(&[shield(), "s2".parse().unwrap()]), Way::Direct);
    }

    #[test]
    fn steady_traffic_stays_direct_for_ten_minutes_after_a_write() {
        let mut ways = measured(90, [90; 3], 1);
        assert!((1..20).all(|second| ways.read(at(second), TLS).is_some()));
        assert_eq!(ways.choose(at(20), TLS, WRITE), Way::Direct);
        assert!((21..620).all(|second| ways.read(at(second), TLS).is_none()));
        assert!(ways.read(at(620), TLS).is_some());
    }

    #[test]
    fn read_that_needs_a_shield_takes_one_at_any_distance() {
        let way = |request| {
            Ways::default().choose(at(1), TLS, PassedRequest { needs_shield: true, ..request })
        };
        assert_eq!([way(READ), way(WRITE)], [Way::AnyShield, Way::Direct]);
    }

    #[test]
    fn paths_with_long_responses_stay_direct_for_an_hour() {
        let mut ways = measured(90, [90; 3], 1);
        ways.note_long(at(1), 7);
        assert!(
            ways.is_long(at(3_600), 7) && !ways.is_long(at(3_601), 7) && !ways.is_long(at(2), 8)
        );
        (100..200).for_each(|paths| ways.note_long(at(2), paths));
        assert_eq!(ways.read(at(10), TLS), None);
    }

    #[test]
    fn slow_link_is_left_until_the_next_measurement() {
        let mut ways = measured(90, [90; 3], 1);
        for (second, is_relayed) in [(10, true), (20, true), (30, true), (40, false)] {
            assert_eq!(ways.read(at(second), TLS).is_some(), is_relayed, "{second}");
            ways.note_link_time(ms(900));
        }
        assert!(!ways.review(at(299), Some(&shield())));
        assert!(ways.review(at(300), Some(&shield())));
    }

    #[test]
    fn relay_that_was_down_is_measured_again_at_once() {
        let mut ways = measured(90, [90; 3], 1);
        assert!(!ways.review(at(5), None));
        assert!(ways.review(at(10), Some(&shield())));
    }

    #[test]
    fn neither_large_responses_nor_the_logins_of_others_keep_a_read_from_a_named_shield() {
        let mut ways = Ways::default();
        (0..=LONG_PATHS_MAX as u64).for_each(|paths| ways.note_long(at(1), paths));
        ways.note_login(at(1));
        let request = PassedRequest { needs_shield: true, ..READ };
        assert_eq!(ways.choose(at(2), TLS, request), Way::AnyShield);
    }

    #[test]
    fn failure_login_and_another_shield_end_the_relaying() {
        let events: [fn(&mut Ways); 3] = [
            |ways| ways.note_failed(at(2)),
            |ways| ways.note_login(at(2)),
            |ways| assert!(ways.review(at(2), Some(&"s2".parse().unwrap()))),
        ];
        for event in events {
            let mut ways = measured(90, [90; 3], 1);
            assert_eq!(ways.read(at(1), TLS), Some(shield()));
            event(&mut ways);
            assert_eq!(ways.read(at(10), TLS), None);
        }
    }
}

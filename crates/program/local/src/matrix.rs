//! The simulated network between nodes: delay, loss and bandwidth of each direction, and which
//! connections are cut.
//!
//! It decides what happens to each packet. The relay before each process uses it, and so does the
//! testbed's link emulator, so faults are the same wherever a mesh runs. Each packet gets a random
//! delay of its own; the caller keeps packets in order ([`Pace`]).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::{NodeName, Region};
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use crate::bottleneck::{Bottleneck, Protocol, Queue};

/// The properties of one direction.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Shape {
    /// The delay of a packet.
    pub delay: Duration,
    /// The maximum additional delay, evenly distributed from zero.
    pub jitter: Duration,
    /// The share of packets that is lost, 0 to 1.
    pub loss: f64,
    /// The share of packets that overtake earlier ones, 0 to 1.
    pub reorder: f64,
    /// The bandwidth and its buffer; unlimited if `None`.
    pub bottleneck: Option<Bottleneck>,
}

impl Shape {
    /// A direction with this delay and no other fault.
    pub fn delay(delay: Duration) -> Shape {
        Shape { delay, ..Shape::default() }
    }

    /// Combines two shapes, as if packets passed one after the other.
    #[must_use]
    pub fn and(self, more: Shape) -> Shape {
        Shape {
            delay: self.delay + more.delay,
            jitter: self.jitter + more.jitter,
            loss: 1.0 - (1.0 - self.loss) * (1.0 - more.loss),
            reorder: self.reorder.max(more.reorder),
            bottleneck: self.bottleneck.into_iter().chain(more.bottleneck).min(),
        }
    }
}

/// One direction between two nodes. `None` is an address that belongs to no node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Way {
    /// The sender.
    pub from: Option<NodeName>,
    /// The receiver.
    pub to: Option<NodeName>,
}

/// One direction between two regions. All their hosts share its bottleneck, as do its clones.
#[derive(Clone, Debug)]
pub struct Link {
    /// Its properties.
    pub shape: Shape,
    queue: Arc<Mutex<Queue>>,
}

impl Link {
    /// A link with an empty queue.
    pub fn new(shape: Shape) -> Link {
        Link { shape, queue: Arc::default() }
    }

    /// The queue at its bottleneck.
    pub fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock()
    }
}

/// What the packets of one direction pass. It is valid until the matrix changes.
#[derive(Clone, Debug)]
pub struct Route {
    /// All delay and loss, and the bottleneck that only this pair has.
    shape: Shape,
    link: Option<Link>,
}

/// When a packet arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// The time.
    pub at: Instant,
    /// Whether that may be before earlier packets.
    pub overtakes: bool,
}

/// The cut connections, and the properties of all others.
#[derive(Clone, Debug, Default)]
pub struct Matrix {
    /// Nodes whose packets are all lost.
    pub mute: BTreeSet<NodeName>,
    /// Nodes that receive no packets.
    pub deaf: BTreeSet<NodeName>,
    /// Directed pairs whose packets are all lost.
    pub cut: BTreeSet<(NodeName, NodeName)>,
    /// The properties of some directed pairs.
    pub ways: BTreeMap<(NodeName, NodeName), Shape>,
    /// The region of each host.
    pub regions: BTreeMap<NodeName, Region>,
    /// The links between regions, for pairs that are not in `ways`.
    pub links: BTreeMap<(Region, Region), Link>,
    /// The properties of all other directed pairs.
    pub usual: Shape,
    /// Additional faults for all packets that a node sends or receives.
    pub burdens: BTreeMap<NodeName, Shape>,
}

impl Matrix {
    /// The properties of a direction, or `None` if it is cut.
    pub fn shape(&self, way: &Way) -> Option<Shape> {
        self.route(way).map(|route| route.shape)
    }

    /// The route of a direction, or `None` if it is cut.
    pub fn route(&self, way: &Way) -> Option<Route> {
        let Way { from, to } = way;
        let mute = from.as_ref().is_some_and(|from| self.mute.contains(from));
        let deaf = to.as_ref().is_some_and(|to| self.deaf.contains(to));
        let pair = from.clone().zip(to.clone());
        let cut = pair.as_ref().is_some_and(|pair| self.cut.contains(pair));
        if mute || deaf || cut {
            return None;
        }
        let own = pair.as_ref().and_then(|pair| self.ways.get(pair).copied());
        let link = pair.filter(|_| own.is_none()).and_then(|(from, to)| self.link(&from, &to));
        let shared = link.map(|link| Shape { bottleneck: None, ..link.shape });
        let burdens = [from, to].into_iter().flatten().filter_map(|end| self.burdens.get(end));
        let shape = burdens.fold(own.or(shared).unwrap_or(self.usual), |sum, more| sum.and(*more));
        Some(Route { shape, link: link.cloned() })
    }

    fn link(&self, from: &NodeName, to: &NodeName) -> Option<&Link> {
        self.links.get(&(self.regions.get(from)?.clone(), self.regions.get(to)?.clone()))
    }

    /// Removes all cuts and additional faults. The properties of the pairs stay.
    pub fn heal(&mut self) {
        self.mute.clear();
        self.deaf.clear();
        self.cut.clear();
        self.burdens.clear();
    }
}

/// Decides when the packets of one direction leave: in order, and within the bandwidth.
#[derive(Debug, Default)]
pub struct Pace {
    last: Option<Instant>,
    queue: Queue,
}

impl Pace {
    /// When a packet of `bytes` that was sent at `now` arrives, or `None` if it is lost.
    pub fn arrival(
        &mut self,
        now: Instant,
        route: &Route,
        protocol: Protocol,
        bytes: usize,
    ) -> Option<Arrival> {
        let shape = &route.shape;
        if shape.loss > 0.0 && rand::random_bool(shape.loss.min(1.0)) {
            return None;
        }
        let mut at = self.queue.pass(now, shape.bottleneck, protocol, bytes)?;
        if let Some(link) = &route.link {
            // The shared queue is entered now, so that a slow host does not hold up the others.
            at += link.queue().pass(now, link.shape.bottleneck, protocol, bytes)? - now;
        }
        at += shape.delay + shape.jitter.mul_f64(rand::random());
        let overtakes = shape.reorder > 0.0 && rand::random_bool(shape.reorder.min(1.0));
        if !overtakes {
            at = self.last.map_or(at, |last| last.max(at));
            self.last = Some(at);
        }
        Some(Arrival { at, overtakes })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);
    const NARROW: Option<Bottleneck> =
        Some(Bottleneck { bytes_per_second: 1_000, buffer: Duration::from_secs(1) });

    #[test]
    fn ways_and_burdens_add_up() {
        let [a, b] = ["a", "b"].map(|name| name.parse::<NodeName>().unwrap());
        let mut matrix = Matrix { usual: Shape::delay(MS), ..Matrix::default() };
        matrix.ways.insert((a.clone(), b.clone()), Shape::delay(10 * MS));
        let burden = Shape { loss: 0.5, bottleneck: NARROW, ..Shape::delay(5 * MS) };
        matrix.burdens.insert(b.clone(), burden);
        let there = matrix.shape(&Way { from: Some(a.clone()), to: Some(b.clone()) }).unwrap();
        let back = matrix.shape(&Way { from: Some(b), to: Some(a) }).unwrap();
        assert_eq!((there.delay, back.delay), (15 * MS, 6 * MS));
        assert_eq!((there.loss, back.bottleneck), (0.5, NARROW));
        matrix.heal();
        assert!(matrix.burdens.is_empty() && matrix.ways.len() == 1);
    }

    #[test]
    fn packets_keep_their_order_and_a_narrow_way_holds_them_up() {
        let now = Instant::now();
        let send = |pace: &mut Pace, shape| {
            let arrival = pace.arrival(now, &Route { shape, link: None }, Protocol::Udp, 100);
            arrival.map(|arrival| arrival.at - now)
        };
        let (quick, mut pace) = (Shape::delay(MS), Pace::default());
        let shapes = [Shape::delay(9 * MS), quick, Shape { reorder: 1.0, ..quick }];
        assert_eq!(shapes.map(|shape| send(&mut pace, shape)), [9 * MS, 9 * MS, MS].map(Some));
        let (narrow, mut pace) = (Shape { bottleneck: NARROW, ..quick }, Pace::default());
        assert_eq!(send(&mut pace, narrow), Some(101 * MS));
        assert_eq!(send(&mut pace, narrow), Some(201 * MS));
        assert_eq!(send(&mut pace, Shape { loss: 1.0, ..quick }), None);
    }

    #[test]
    fn hosts_of_two_regions_share_one_bottleneck_for_each_direction() {
        let mut matrix = Matrix::default();
        for (host, region) in [("a", "eu"), ("b", "eu"), ("c", "ap")] {
            matrix.regions.insert(host.parse().unwrap(), region.parse().unwrap());
        }
        for (from, to) in [("eu", "ap"), ("ap", "eu")] {
            let link = Link::new(Shape { bottleneck: NARROW, ..Shape::delay(MS) });
            matrix.links.insert((from.parse().unwrap(), to.parse().unwrap()), link);
        }
        let now = Instant::now();
        let takes = [("a", "c"), ("b", "c"), ("c", "a"), ("a", "b")].map(|(from, to)| {
            let route = matrix.route(&Way { from: from.parse().ok(), to: to.parse().ok() });
            Pace::default().arrival(now, &route.unwrap(), Protocol::Tcp, 100).unwrap().at - now
        });
        assert_eq!(takes, [101 * MS, 201 * MS, 101 * MS, Duration::ZERO]);
    }
}

//! The fleet: all edges, and which of them suits a viewer best.

use std::sync::Arc;

use model::{Network, PriceClass, Region};

use crate::routing::apart::Apart;
use crate::routing::edge::{Condition, Edge, EdgeId, Family, Terms};
use crate::routing::known::Row;
use crate::routing::place::Place;

/// The round trip time that is as bad as any longer one.
const SLOWEST_MS: f32 = 200.0;
/// The number of additional autonomous systems that is as bad as any larger one.
const HOPS_MAX: f32 = 6.0;
/// What being fenced costs, as a share of failed responses.
const FENCED: f32 = 0.5;
/// Estimates for edges without a place: in the region of the node that answers, and elsewhere.
const NEAR_MS: f32 = 20.0;
const FAR_MS: f32 = 100.0;
/// Another edge must be better by this much to take over a network at once.
const GAIN: f32 = 0.05;
/// A second edge is named if it is worse by no more than this: 10 ms.
const NEARLY: f32 = 0.02;
/// One answer in so many tries an edge that could be faster.
const TRIES_ONE_IN: u32 = 16;
/// By how much it could be faster at least.
const FASTER_MS: f32 = 3.0;

/// All edges, and what they are compared by.
#[derive(Clone, Debug)]
pub struct Fleet {
    /// The edges.
    pub edges: Vec<Edge>,
    /// How much each term counts.
    pub weights: Terms,
    /// The node that answers.
    pub here: Here,
    /// How far the edges are from each other.
    pub apart: Arc<Apart>,
}

/// Where the node is that answers: viewers of which nothing is known are taken to be near it.
#[derive(Clone, Debug)]
pub struct Here {
    /// Its region.
    pub region: Region,
    /// Its place.
    pub place: Option<Place>,
}

/// A viewer, as far as that matters for edges.
#[derive(Clone, Copy, Debug)]
pub struct Viewer<'a> {
    /// The network.
    pub network: Network,
    /// Where it is.
    pub place: Option<Place>,
    /// How far it is from some edges.
    pub known: &'a [Row],
}

/// An edge with what it costs to use it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Ranked {
    /// Its index in the fleet.
    pub edge: usize,
    /// The cost of each term, with its weight.
    pub costs: Terms,
    /// All of them together.
    pub total: f32,
    /// The round trip time.
    pub rtt_ms: f32,
    /// Whether that was measured.
    pub is_measured: bool,
}

/// The edges that a viewer is told.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Choice {
    /// The index of the first one.
    pub first: usize,
    /// Another one that is nearly as good.
    pub second: Option<usize>,
    /// Whether this answer tries what could be better.
    pub is_trial: bool,
}

impl Fleet {
    /// The edges that may be given to the viewer, the best first. Without an edge of the price
    /// class, it is others; there is always one, if any has an address.
    pub fn rank(&self, class: PriceClass, family: Family, viewer: Viewer<'_>) -> Vec<Ranked> {
        let candidates = self.candidates(class, family);
        let hops = |at: &usize| viewer.hops_to(self.edges[*at].id);
        // Compared only if all of them are known.
        let shortest = candidates.iter().map(hops).min().flatten();
        let judge = |at: usize| self.judge(at, viewer, shortest);
        let mut ranked: Vec<Ranked> = candidates.into_iter().map(judge).collect();
        ranked.sort_by(|one, other| {
            let by_name = || self.edges[one.edge].name.cmp(&self.edges[other.edge].name);
            one.total.total_cmp(&other.total).then_with(by_name)
        });
        ranked
    }

    /// Chooses among `ranked` edges. The one that the network was told `last` stays as long as none
    /// is much better.
    pub fn choose(
        &self,
        ranked: &[Ranked],
        viewer: Viewer<'_>,
        last: Option<EdgeId>,
        dice: u32,
    ) -> Option<Choice> {
        let best = ranked.first()?;
        let is_last = |one: &&Ranked| Some(self.edges[one.edge].id) == last;
        let kept = ranked.iter().find(is_last).filter(|kept| kept.total <= best.total + GAIN);
        let tried =
            dice.is_multiple_of(TRIES_ONE_IN).then(|| self.promising(ranked, viewer)).flatten();
        let first = tried.or(kept).unwrap_or(best);
        let is_near = |one: &&Ranked| one.edge != first.edge && one.total <= first.total + NEARLY;
        let second = ranked.iter().find(is_near).filter(|_| tried.is_none());
        let second = second.map(|one| one.edge);
        Some(Choice { first: first.edge, second, is_trial: tried.is_some() })
    }

    /// Whether some edge serves only a part of the networks for which it is the best.
    pub fn is_divided(&self) -> bool {
        self.edges.iter().any(|edge| crate::routing::busy::share_handed_over(edge.load) > 0.0)
    }

    fn candidates(&self, class: PriceClass, family: Family) -> Vec<usize> {
        let reachable = self.edges.iter().enumerate();
        let reachable = reachable.filter(|(_, edge)| edge.addresses_in(family).next().is_some());
        let reachable: Vec<(usize, &Edge)> = reachable.collect();
        let levels: [&dyn Fn(&Edge) -> bool; 4] = [
            &|edge| edge.takes_viewers() && edge.price_class <= class,
            &Edge::takes_viewers,
            &|edge| edge.condition != Condition::Dead,
            &|_| true,
        ];
        let those = |is_wanted: &dyn Fn(&Edge) -> bool| -> Vec<usize> {
            reachable.iter().filter(|(_, edge)| is_wanted(edge)).map(|(at, _)| *at).collect()
        };
        levels.into_iter().map(those).find(|found| !found.is_empty()).unwrap_or_default()
    }

    fn judge(&self, at: usize, viewer: Viewer<'_>, shortest: Option<u8>) -> Ranked {
        let edge = &self.edges[at];
        let measured = viewer.rtt_ms_to(edge.id);
        let rtt_ms = measured.unwrap_or_else(|| self.estimate(edge, viewer));
        let more = viewer.hops_to(edge.id).zip(shortest).map_or(0, |(hops, least)| hops - least);
        let fenced = if edge.condition == Condition::Fenced { FENCED } else { 0.0 };
        let terms = Terms {
            as_path: (f32::from(more) / HOPS_MAX).min(1.0),
            latency: (rtt_ms / SLOWEST_MS).min(1.0),
            capacity: if edge.hands_over(viewer.network) { 1.0 } else { 0.0 },
            health: edge.failing.max(fenced),
        };
        let costs = terms.weighted(self.weights);
        Ranked { edge: at, costs, total: costs.sum(), rtt_ms, is_measured: measured.is_some() }
    }

    /// How far `edge` probably is: by place, but no farther than through an edge that has measured
    /// its distance.
    fn estimate(&self, edge: &Edge, viewer: Viewer<'_>) -> f32 {
        let through = self.ways(edge, viewer).map(|(rtt, apart)| rtt + apart).reduce(f32::min);
        let is_near = edge.region == self.here.region;
        let by_region = if is_near { NEAR_MS } else { FAR_MS };
        let by_place = |viewer: Option<Place>| Some(viewer?.rtt_ms(edge.place?));
        match through {
            Some(most) => by_place(viewer.place).map_or(most, |rtt| rtt.min(most)),
            None => by_place(viewer.place.or(self.here.place)).unwrap_or(by_region),
        }
    }

    /// The round trip times of the viewer to other edges, each with that from there to `edge`.
    fn ways<'a>(
        &'a self,
        edge: &'a Edge,
        viewer: Viewer<'a>,
    ) -> impl Iterator<Item = (f32, f32)> + 'a {
        viewer
            .known
            .iter()
            .filter_map(|row| Some((row.distance.rtt_ms()?, self.apart.rtt_ms(row.edge, edge.id)?)))
    }

    /// The least that the round trip time to `edge` could be. If all ways were straight, it would
    /// be the difference between two others. Real ones take detours: simulated with those, half of
    /// the second largest difference leads nearly all viewers to their best edge.
    fn least(&self, edge: &Edge, viewer: Viewer<'_>) -> f32 {
        let differences = self.ways(edge, viewer).map(|(rtt, apart)| (rtt - apart).abs());
        let mut largest = [0.0_f32; 2];
        for (number, difference) in differences.enumerate() {
            let [first, second] = largest;
            largest = match number {
                0 => [difference; 2],
                1 => [first.max(difference), first.min(difference)],
                _ => [first.max(difference), second.max(first.min(difference))],
            };
        }
        largest[1] / 2.0
    }

    /// The edge that could be the fastest of all, if it could be much faster than the known ones.
    fn promising<'a>(&self, ranked: &'a [Ranked], viewer: Viewer<'_>) -> Option<&'a Ranked> {
        let known = ranked.iter().filter(|one| one.is_measured).map(|one| one.rtt_ms);
        let fastest = known.reduce(f32::min)?;
        let unknown = ranked.iter().filter(|one| !one.is_measured && one.costs.capacity == 0.0);
        let least = |one: &'a Ranked| (one, self.least(&self.edges[one.edge], viewer));
        let promising = unknown.map(least).min_by(|one, other| one.1.total_cmp(&other.1));
        promising.filter(|(_, least)| least + FASTER_MS < fastest).map(|(one, _)| one)
    }
}

impl Viewer<'_> {
    fn row(&self, edge: EdgeId) -> Option<&Row> {
        self.known.iter().find(|row| row.edge == edge)
    }

    fn rtt_ms_to(&self, edge: EdgeId) -> Option<f32> {
        self.row(edge)?.distance.rtt_ms()
    }

    fn hops_to(&self, edge: EdgeId) -> Option<u8> {
        self.row(edge).map(|row| row.distance.hops).filter(|hops| *hops > 0)
    }
}

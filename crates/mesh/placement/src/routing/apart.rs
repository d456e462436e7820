//! How far edges are from each other: from that and from one distance of a viewer follows between
//! which limits the others are.

use std::collections::BTreeMap;

use model::limits::routing::EDGES_APART_MAX;

use crate::routing::edge::{Edge, EdgeId};

/// The round trip times between edges, in milliseconds.
#[derive(Clone, Debug, Default)]
pub struct Apart {
    side: usize,
    /// Not a number where a distance is unknown.
    rtt_ms: Vec<f32>,
}

impl Apart {
    /// The `measured` times, and estimates by place for other edges.
    pub fn of(edges: &[Edge], measured: &BTreeMap<(EdgeId, EdgeId), f32>) -> Apart {
        let number = |edge: &Edge| usize::from(edge.id.0);
        let side = edges.iter().map(|edge| number(edge) + 1).max().unwrap_or_default();
        let side = side.min(EDGES_APART_MAX);
        let mut apart = Apart { side, rtt_ms: vec![f32::NAN; side * side] };
        for one in edges {
            for other in edges {
                let either = [(one.id, other.id), (other.id, one.id)];
                let measured = either.iter().find_map(|pair| measured.get(pair)).copied();
                let estimated = || Some(one.place?.rtt_ms(other.place?));
                if let Some(place) = apart.place(one.id, other.id) {
                    apart.rtt_ms[place] = measured.or_else(estimated).unwrap_or(f32::NAN);
                }
            }
        }
        apart
    }

    /// The time between two edges, if it is known.
    pub fn rtt_ms(&self, one: EdgeId, other: EdgeId) -> Option<f32> {
        self.place(one, other).map(|place| self.rtt_ms[place]).filter(|rtt| !rtt.is_nan())
    }

    fn place(&self, one: EdgeId, other: EdgeId) -> Option<usize> {
        let [one, other] = [one, other].map(|edge| usize::from(edge.0));
        (one < self.side && other < self.side).then_some(one * self.side + other)
    }
}

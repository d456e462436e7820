//! Simulates viewers who are led to edges by DNS answers, with the real decisions, for some hours.
//!
//! In the first hour edges die and come back. Then nothing happens any more, although the nearest
//! edge of most viewers is too small for all of them: the load must come to rest. Three promises
//! are checked, and each has a mutant that only changes what the name server knows.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use model::{Network, PriceClass};
use placement::routing::{
    Apart, Busy, Condition, Edge, EdgeId, Family, Fleet, Here, Last, Place, Terms, Viewer,
};

use crate::dice::Dice;

const EDGES: usize = 6;
const NETWORKS: usize = 1_200;
/// The step of the simulation: edges tell their load so often.
const STEP: Duration = Duration::from_secs(10);
/// Four hours, of which the first is restless, and the last must be calm.
const STEPS: usize = 1_440;
const RESTLESS: usize = STEPS / 4;
const CALM_FROM: usize = STEPS / 4 * 3;
/// How much the load of an edge may change in a calm hour.
const SWING_MAX: f32 = 0.15;
/// For how many steps resolvers keep an answer.
const KEPT: std::ops::RangeInclusive<usize> = 2..=6;

/// What is wrong with a name server on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Misled {
    /// A busy edge hands over all of its viewers at once.
    Abrupt,
    /// All edges seem to be in the lowest price class.
    Classless,
    /// Edges that do not answer are forgotten.
    Forgetful,
}

impl Misled {
    /// All of them.
    pub const ALL: [Misled; 3] = [Misled::Abrupt, Misled::Classless, Misled::Forgetful];
}

/// What a run has shown.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Guidance {
    /// Answers without an edge, though there are edges.
    pub empty: usize,
    /// Answers with an edge outside of the price class, while one inside served.
    pub dear: usize,
    /// The largest change of an edge's load in the calm hour.
    pub swing: f32,
    /// The highest load in that hour.
    pub highest: f32,
}

impl Guidance {
    /// Whether every promise was kept.
    pub fn is_good(&self) -> bool {
        self.empty == 0 && self.dear == 0 && self.swing <= SWING_MAX
    }
}

impl fmt::Display for Guidance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Guidance { empty, dear, swing, highest } = self;
        let [swing, highest] = [swing, highest].map(|share| share * 100.0);
        write!(
            f,
            "{empty} empty answers, {dear} outside of the price class; the load of an edge changed \
             by {swing:.0} % of its capacity in a calm hour, and was {highest:.0} % at most"
        )
    }
}

/// A network of viewers.
struct Crowd {
    network: Network,
    place: Option<Place>,
    class: PriceClass,
    demand: f32,
    edge: Option<usize>,
    asks_at: usize,
}

/// Simulates one seed.
pub fn guide(seed: u64, misled: Option<Misled>) -> Guidance {
    let mut dice = Dice::new(seed);
    let mut edges: Vec<Edge> = (0..EDGES).map(|at| edge(at, &mut dice)).collect();
    let crowds: Vec<Crowd> = (0..NETWORKS).map(|at| crowd(at, &mut dice)).collect();
    let capacity = crowds.iter().map(|crowd| crowd.demand).sum::<f32>() * 1.6 / EDGES as f32;
    let (mut crowds, mut busy) = (crowds, [Busy::default(); EDGES]);
    let (last, mut found) = (Last::default(), Guidance::default());
    let mut calm = [(f32::INFINITY, 0.0_f32); EDGES];
    for step in 0..STEPS {
        die(&mut edges, step, &mut dice);
        let fleet = known(&edges, misled);
        let minute = step as u64 * STEP.as_secs() / 60;
        for crowd in crowds.iter_mut().filter(|crowd| crowd.asks_at <= step) {
            crowd.asks_at = step + dice.within(KEPT);
            let (network, class) = (crowd.network, crowd.class);
            let viewer = Viewer { network, place: crowd.place, known: &[] };
            let ranked = fleet.rank(class, Family::V4, viewer);
            let told = last.told(network, class, minute);
            let choice = fleet.choose(&ranked, viewer, told, dice.roll() as u32);
            let Some(choice) = choice else {
                found.empty += 1;
                continue;
            };
            let chosen = fleet.edges[choice.first].id;
            last.tell(network, class, minute, chosen);
            let chosen = usize::from(chosen.0);
            let serves = |edge: &Edge| edge.takes_viewers() && edge.price_class <= class;
            found.dear += usize::from(!serves(&edges[chosen]) && edges.iter().any(serves));
            crowd.edge = Some(chosen);
        }
        for (at, edge) in edges.iter_mut().enumerate() {
            let here = crowds.iter().filter(|crowd| crowd.edge == Some(at));
            let load = here.map(|crowd| crowd.demand).sum::<f32>() / capacity;
            edge.load = busy[at].note(load, STEP);
            if step >= CALM_FROM {
                calm[at] = (calm[at].0.min(load), calm[at].1.max(load));
            }
        }
    }
    found.swing = calm.iter().map(|(least, most)| most - least).fold(0.0, f32::max);
    found.highest = calm.iter().map(|(_, most)| *most).fold(0.0, f32::max);
    found
}

fn edge(at: usize, dice: &mut Dice) -> Edge {
    let classes = [PriceClass::Class100, PriceClass::Class100, PriceClass::Class200];
    Edge {
        id: EdgeId(at as u16),
        name: format!("edge-{at}").parse().expect("a name written in our own code"),
        region: "eu".parse().expect("a name written in our own code"),
        place: Place::at(45.0, at as f32 * 12.0 + dice.below(6) as f32),
        price_class: classes[at % classes.len()],
        addresses: vec![[192, 0, 2, at as u8].into()],
        condition: Condition::Serving,
        load: 0.0,
        failing: 0.0,
    }
}

/// Half of all viewers are near the first edge.
fn crowd(at: usize, dice: &mut Dice) -> Crowd {
    let longitude = if dice.chance(50) { dice.below(5) } else { dice.below(70) };
    let class = if dice.chance(50) { PriceClass::Class100 } else { PriceClass::All };
    Crowd {
        network: Network::of(std::net::Ipv4Addr::from_bits((at as u32) << 8).into()),
        place: Place::at(48.0, longitude as f32),
        class,
        demand: 1.0 + dice.below(9) as f32,
        edge: None,
        asks_at: dice.within(KEPT),
    }
}

/// In the first hour, edges die and come back; once all of them are dead.
fn die(edges: &mut [Edge], step: usize, dice: &mut Dice) {
    let all = step == RESTLESS / 2;
    for edge in edges.iter_mut() {
        edge.condition = match edge.condition {
            _ if all => Condition::Dead,
            _ if step >= RESTLESS => Condition::Serving,
            Condition::Dead if dice.chance(5) => Condition::Serving,
            Condition::Serving if dice.chance(1) => Condition::Dead,
            same => same,
        };
    }
}

/// What the name server knows.
fn known(edges: &[Edge], misled: Option<Misled>) -> Fleet {
    let mut edges = edges.to_vec();
    match misled {
        None => {}
        Some(Misled::Abrupt) => {
            edges.iter_mut().for_each(|edge| edge.load = (edge.load / 0.75).floor());
        }
        Some(Misled::Classless) => {
            edges.iter_mut().for_each(|edge| edge.price_class = PriceClass::Class100);
        }
        Some(Misled::Forgetful) => edges.retain(|edge| edge.condition != Condition::Dead),
    }
    let here = Here { region: "eu".parse().expect("a name written in our own code"), place: None };
    let apart = Arc::new(Apart::of(&edges, &BTreeMap::new()));
    Fleet { edges, weights: Terms::WEIGHTS, here, apart }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn viewers_always_get_an_edge_of_their_class_and_the_load_comes_to_rest() {
        for seed in 1..=8 {
            let found = guide(seed, None);
            assert!(found.is_good() && found.highest < 1.05, "seed {seed}: {found}");
        }
    }

    #[test]
    fn a_misled_name_server_is_noticed() {
        for misled in Misled::ALL {
            let is_noticed = (1..=8).any(|seed| !guide(seed, Some(misled)).is_good());
            assert!(is_noticed, "{misled:?}");
        }
    }
}

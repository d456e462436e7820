use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use model::{Distance, Network, PriceClass};
use proptest::prelude::*;

use super::*;

const FAMILY: Family = Family::V4;

/// An edge at this longitude of the equator.
fn edge(number: u16, longitude: f32) -> Edge {
    Edge {
        id: EdgeId(number),
        name: format!("e{number}").parse().unwrap(),
        region: "eu".parse().unwrap(),
        place: Place::at(0.0, longitude),
        price_class: PriceClass::Class100,
        addresses: vec![[192, 0, 2, number as u8].into()],
        condition: Condition::Serving,
        load: 0.0,
        failing: 0.0,
    }
}

fn fleet(edges: Vec<Edge>) -> Fleet {
    let apart = Arc::new(Apart::of(&edges, &BTreeMap::new()));
    let here = Here { region: "eu".parse().unwrap(), place: None };
    Fleet { edges, weights: Terms::WEIGHTS, here, apart }
}

fn network(number: u32) -> Network {
    Network::of(std::net::Ipv4Addr::from_bits(number << 8).into())
}

/// A viewer at longitude 0.
fn viewer(known: &[Row]) -> Viewer<'_> {
    Viewer { network: network(1), place: Place::at(0.0, 0.0), known }
}

fn row(edge: u16, rtt_ms: f32, hops: u8) -> Row {
    Row { edge: EdgeId(edge), distance: Distance::of_ms(rtt_ms).through(hops) }
}

fn order(fleet: &Fleet, class: PriceClass, viewer: Viewer<'_>) -> Vec<usize> {
    fleet.rank(class, FAMILY, viewer).iter().map(|one| one.edge).collect()
}

#[test]
fn the_nearest_edge_that_may_serve_comes_first() {
    let mut all = fleet(vec![edge(0, 60.0), edge(1, 10.0), edge(2, 30.0)]);
    let class = PriceClass::Class100;
    assert_eq!(order(&all, class, viewer(&[])), [1, 2, 0]);
    all.edges[1].price_class = PriceClass::All;
    assert_eq!(order(&all, class, viewer(&[])), [2, 0]);
    assert_eq!(order(&all, PriceClass::All, viewer(&[])), [1, 2, 0]);
    all.edges[2].condition = Condition::Draining;
    all.edges[0].condition = Condition::Dead;
    assert_eq!(order(&all, class, viewer(&[])), [1], "rather a dear edge than a dead one");
    all.edges[1].condition = Condition::Dead;
    assert_eq!(order(&all, class, viewer(&[])), [2], "one that drains still answers");
    all.edges[2].condition = Condition::Dead;
    assert_eq!(order(&all, class, viewer(&[])).len(), 3, "an answer is never empty");
}

#[test]
fn a_measured_time_counts_more_than_a_place() {
    let all = fleet(vec![edge(0, 10.0), edge(1, 60.0)]);
    let known = [row(0, 120.0, 0), row(1, 20.0, 0)];
    let ranked = all.rank(PriceClass::All, FAMILY, viewer(&known));
    assert_eq!((ranked[0].edge, ranked[0].rtt_ms, ranked[0].is_measured), (1, 20.0, true));
    assert!((ranked[0].total - 0.04).abs() < 0.001 && ranked[0].costs.latency > 0.039);
}

#[test]
fn paths_are_compared_only_if_all_are_known() {
    let all = fleet(vec![edge(0, 0.0), edge(1, 0.0)]);
    let known = [row(0, 20.0, 5), row(1, 40.0, 2)];
    let ranked = all.rank(PriceClass::All, FAMILY, viewer(&known));
    assert_eq!(ranked[0].edge, 1);
    assert!((ranked[1].costs.as_path - 0.15).abs() < 0.001, "three more of six");
    let known = [row(0, 20.0, 5), row(1, 40.0, 0)];
    let ranked = all.rank(PriceClass::All, FAMILY, viewer(&known));
    assert_eq!((ranked[0].edge, ranked[0].costs.as_path), (0, 0.0));
}

#[test]
fn an_answer_changes_for_a_gain_and_names_a_second_edge_that_is_nearly_as_good() {
    let all = fleet(vec![edge(0, 0.0), edge(1, 0.0), edge(2, 0.0)]);
    let known = [row(0, 20.0, 0), row(1, 28.0, 0), row(2, 60.0, 0)];
    let ranked = all.rank(PriceClass::All, FAMILY, viewer(&known));
    let choose = |last: Option<u16>| {
        let choice = all.choose(&ranked, viewer(&known), last.map(EdgeId), 1).unwrap();
        (choice.first, choice.second)
    };
    assert_eq!(choose(None), (0, Some(1)));
    assert_eq!(choose(Some(1)), (1, Some(0)));
    assert_eq!(choose(Some(2)), (0, Some(1)));
    assert_eq!(choose(Some(9)), (0, Some(1)));
}

#[test]
fn a_busy_edge_hands_over_as_many_networks_as_it_is_busy() {
    let mut all = fleet(vec![edge(0, 0.0), edge(1, 10.0)]);
    let share = |all: &Fleet| {
        let first = |number| {
            let viewer = Viewer { network: network(number), ..viewer(&[]) };
            all.rank(PriceClass::All, FAMILY, viewer)[0].edge
        };
        (0..1_000).map(first).sum::<usize>()
    };
    assert!(share(&all) == 0 && !all.is_divided());
    all.edges[0].load = 0.85;
    assert!((450..550).contains(&share(&all)) && all.is_divided(), "{}", share(&all));
    all.edges[0].load = 1.0;
    assert_eq!(share(&all), 1_000);
}

/// Numbers that look random.
struct Dice(u64);

impl Dice {
    fn below(&mut self, limit: f32) -> f32 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963);
        (self.0 >> 40) as f32 / (1 << 24) as f32 * limit
    }
}

const EDGES: u16 = 20;
const NETWORKS: u32 = 600;

/// The times between a place and all edges: by cable, with a detour, which some ways lack.
fn times(dice: &mut Dice, from: Place, places: &[Place], access: f32) -> Vec<f32> {
    let detour = |dice: &mut Dice| 0.8 + dice.below(0.4) + dice.below(1.0).powi(4);
    places.iter().map(|place| from.rtt_ms(*place) * detour(dice) + access).collect()
}

/// How much longer than to their best edge the ways of viewers are after two hours in which the
/// fleet learned what it can, of which nothing is known at first but the distances between edges.
fn learn(seed: u64) -> Vec<f32> {
    let mut dice = Dice(seed);
    let mut place = || Place::at(dice.below(110.0) - 45.0, dice.below(360.0) - 180.0).unwrap();
    let places: Vec<Place> = (0..EDGES).map(|_| place()).collect();
    let viewers: Vec<Place> = (0..NETWORKS).map(|_| place()).collect();
    let edges: Vec<Edge> = (0..EDGES).map(|number| edge(number, 0.0)).collect();
    let mut measured = BTreeMap::new();
    for (one, from) in places.iter().enumerate() {
        let times = times(&mut dice, *from, &places, 0.0);
        for (other, time) in times.into_iter().enumerate() {
            measured.insert((EdgeId(one as u16), EdgeId(other as u16)), time);
        }
    }
    let mut all = fleet(edges);
    all.apart = Arc::new(Apart::of(&all.edges, &measured));
    let last = Last::default();
    let mut extra = Vec::new();
    for (number, from) in viewers.into_iter().enumerate() {
        let access = dice.below(20.0);
        let real = times(&mut dice, from, &places, access);
        let best = real.iter().copied().fold(f32::INFINITY, f32::min);
        let (mut known, network, class) = (Vec::new(), network(number as u32), PriceClass::All);
        let mut now = 0.0;
        for answer in 0..480 {
            let minute = answer / 4;
            let viewer = Viewer { network, place: None, known: &known };
            let ranked = all.rank(class, FAMILY, viewer);
            let told = last.told(network, class, minute);
            let choice = all.choose(&ranked, viewer, told, dice.below(1e6) as u32).unwrap();
            let id = all.edges[choice.first].id;
            if !choice.is_trial {
                last.tell(network, class, minute, id);
                now = real[choice.first] - best;
            }
            if !known.iter().any(|row: &Row| row.edge == id) {
                known.push(row(id.0, real[choice.first], 0));
            }
        }
        extra.push(now);
    }
    extra
}

#[test]
fn viewers_find_their_best_edge_although_nobody_knows_where_they_are() {
    for seed in 1..=5 {
        let extra = learn(seed);
        let near = extra.iter().filter(|extra| **extra <= 5.0).count() as f32 / extra.len() as f32;
        let mean = extra.iter().sum::<f32>() / extra.len() as f32;
        assert!(near >= 0.9 && mean <= 4.0, "seed {seed}: {near} within 5 ms, {mean} ms more");
    }
}

proptest! {
    #[test]
    fn there_is_always_an_answer_and_no_dear_edge_while_a_cheap_one_serves(
        kinds in proptest::collection::vec((0..4_u8, 0..3_u8, 0.0..2.0_f32, 0.0..1.0_f32), 1..12),
        number in any::<u32>(),
        told in any::<u16>(),
        dice in any::<u32>(),
    ) {
        let classes = [PriceClass::Class100, PriceClass::Class200, PriceClass::All];
        let class = |number: u8| classes[usize::from(number)];
        let conditions =
            [Condition::Serving, Condition::Fenced, Condition::Draining, Condition::Dead];
        let edges = kinds.iter().enumerate().map(|(at, (condition, price, load, failing))| Edge {
            condition: conditions[usize::from(*condition)],
            price_class: class(*price),
            load: *load,
            failing: *failing,
            ..edge(at as u16, f32::from(*price) * 30.0)
        });
        let all = fleet(edges.collect());
        let wanted = class(number as u8 % 3);
        let viewer = Viewer { network: network(number >> 8), place: None, known: &[] };
        let ranked = all.rank(wanted, FAMILY, viewer);
        let choice = all.choose(&ranked, viewer, Some(EdgeId(told)), dice).unwrap();
        let suits = |edge: &Edge| edge.takes_viewers() && edge.price_class <= wanted;
        let named = std::iter::once(choice.first).chain(choice.second);
        for at in named {
            prop_assert!(suits(&all.edges[at]) || !all.edges.iter().any(suits));
        }
        prop_assert!(ranked.is_sorted_by(|one, other| one.total <= other.total));
        let six = all.rank(wanted, Family::V6, viewer);
        prop_assert!(six.is_empty(), "no edge has such an address");
        let _: IpAddr = all.edges[choice.first].addresses[0];
    }
}

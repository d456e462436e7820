//! Which objects stay in memory: the share of hits of the memory store, beside LRU and the optimum
//! of Bélády, who knows the future, on the same requests.
//!
//! Budget: ten points over LRU where scans pass through a cache of 1 % of the objects.
//!
//! `cargo bench -p shoal --bench eviction`; it takes about half a minute.

#[path = "zipf.rs"]
mod zipf;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::CacheKey;
use storage::{Memory, Weigh};
use terminal::output::line;

use zipf::zipf;

const OBJECTS: u64 = 100_000;
const REQUESTS: usize = 600_000;
/// The first requests fill the caches, and do not count.
const WARM_UP: usize = 200_000;
const BYTES: u64 = 10_000;

struct Blob;

impl Weigh for Blob {
    fn weight(&self) -> u64 {
        BYTES
    }
}

fn main() {
    line("| requests | cache | shoal | LRU | optimum |\n|---|---|---|---|---|");
    for (name, trace) in traces() {
        for percent in [1, 10] {
            let room = OBJECTS as usize * percent / 100;
            let shares = [store(&trace, room), lru(&trace, room), optimum(&trace, room)];
            let [ours, lru, best] =
                shares.map(|hits| hits as f64 / (REQUESTS - WARM_UP) as f64 * 100.0);
            line(format!("| {name} | {percent} % | {ours:.1} % | {lru:.1} % | {best:.1} % |"));
        }
    }
}

fn traces() -> Vec<(String, Vec<u64>)> {
    let mut all = Vec::new();
    for exponent in [0.7, 0.9, 1.1] {
        all.push((format!("Zipf {exponent}"), zipf(OBJECTS, exponent, REQUESTS).collect()));
    }
    // Half of all requests are for things that nobody requests again for long.
    let scans = zipf(OBJECTS, 0.9, REQUESTS).enumerate().map(|(at, id)| match at / 1_000 % 2 {
        0 => id,
        _ => OBJECTS + at as u64 % (4 * OBJECTS),
    });
    all.push(("Zipf 0.9 with scans".into(), scans.collect()));
    let shifts = zipf(OBJECTS, 0.9, REQUESTS)
        .enumerate()
        .map(|(at, id)| (id + at as u64 / 50_000 * 997) % OBJECTS);
    all.push(("Zipf 0.9, new favourites".into(), shifts.collect()));
    let room = OBJECTS / 10;
    all.push((
        "a loop of twice the cache".into(),
        (0..REQUESTS as u64).map(|at| at % (2 * room)).collect(),
    ));
    all
}

/// Hits of the store that nodes have.
fn store(trace: &[u64], room: usize) -> usize {
    let empty = Memory::<Blob>::new(1 << 30, 1);
    empty.keep(CacheKey::of(&[b"one"]), Arc::new(Blob));
    let memory = Memory::new(empty.bytes() * room as u64, 1);
    let mut hits = 0;
    for (at, id) in trace.iter().enumerate() {
        let key = CacheKey::of(&[&id.to_le_bytes()]);
        match memory.find(&key) {
            Some(_) => hits += usize::from(at >= WARM_UP),
            None => memory.keep(key, Arc::new(Blob)),
        }
    }
    hits
}

/// Hits of a cache that evicts what was not requested for the longest time.
fn lru(trace: &[u64], room: usize) -> usize {
    let (mut last, mut order, mut hits) = (BTreeMap::new(), BTreeMap::new(), 0);
    for (at, id) in trace.iter().enumerate() {
        if let Some(before) = last.insert(*id, at) {
            order.remove(&before);
            hits += usize::from(at >= WARM_UP);
        }
        order.insert(at, *id);
        if order.len() > room
            && let Some((_, oldest)) = order.pop_first()
        {
            last.remove(&oldest);
        }
    }
    hits
}

/// Hits of a cache that evicts what will not be requested for the longest time.
fn optimum(trace: &[u64], room: usize) -> usize {
    let mut next = vec![usize::MAX; trace.len()];
    let mut seen = BTreeMap::new();
    for (at, id) in trace.iter().enumerate().rev() {
        next[at] = seen.insert(*id, at).unwrap_or(usize::MAX - at);
    }
    let (mut held, mut hits) = (BTreeSet::new(), 0);
    for (at, id) in trace.iter().enumerate() {
        if held.remove(&(at, *id)) {
            hits += usize::from(at >= WARM_UP);
        }
        held.insert((next[at], *id));
        if held.len() > room {
            held.pop_last();
        }
    }
    hits
}

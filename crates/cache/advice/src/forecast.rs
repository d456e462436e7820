//! The hit ratio under a rehearsed change: the same requests are replayed with the keys and
//! lifetimes of both versions.

use std::collections::{HashMap, HashSet};

use model::evidence::{Evidence, Outcome, Sample};
use model::rehearsal::RehearsedSample;

use crate::replay::Mesh;
use crate::trace::{Request, Trace};

/// What a change would do to caches.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Forecast {
    /// By how many percentage points of these requests hits would rise; negative if they fall.
    pub points: f64,
    /// Cached responses that were requested, and whose keys would change.
    pub refetched: u64,
}

/// Each edge comes with its sampling and one area, and with its requests.
pub fn foretell(edges: Vec<(Evidence, Vec<RehearsedSample>)>) -> Forecast {
    let mut candidates = HashMap::new();
    let nodes = edges.into_iter().enumerate().map(|(node, (evidence, rehearsed))| {
        let samples = rehearsed.into_iter().map(|RehearsedSample { current, key, shelf_life }| {
            candidates.insert((node, current.number), (key, shelf_life));
            current
        });
        Evidence { samples: samples.collect(), ..evidence }
    });
    let mut trace = Trace::of(nodes.collect());
    let mut mesh = Mesh::default();
    let before = mesh.replay(&trace, &[]).hits;
    let keeps_key = |it: &&Request| {
        candidates
            .get(&(it.node, it.seen.number))
            .is_some_and(|(key, _)| *it.seen.values == [(0, *key)])
    };
    let kept = trace.requests.iter().filter(keeps_key);
    let kept: HashSet<_> = kept.map(|it| (it.seen.stem, it.seen.values.clone())).collect();
    let (mut asked, mut moved, mut refetched) = (HashSet::new(), HashSet::new(), 0.0);
    for Request { node, weight, seen, .. } in &mut trace.requests {
        let Some((key, shelf_life)) = candidates.remove(&(*node, seen.number)) else { continue };
        let (old, values) = ((seen.stem, seen.values.clone()), [(0, key)].into());
        if is_cached(seen) && seen.values != values && moved.insert(old.clone()) {
            refetched += *weight;
        }
        // A real hit shows that the edge had one copy, not one for each of the candidate's keys.
        let is_heir = match kept.contains(&old) {
            true => seen.values == values,
            false => asked.insert((*node, old)),
        };
        let is_usable = u64::from(seen.age_ms)
            < u64::from(shelf_life.fresh_ms) + u64::from(shelf_life.stale_ms);
        let is_same = seen.values == values && seen.shelf_life == shelf_life;
        if seen.outcome == Outcome::Hit && !is_same && !(is_heir && is_usable) {
            seen.outcome = Outcome::Miss;
        }
        (seen.values, seen.shelf_life) = (values, shelf_life);
    }
    let after = mesh.replay(&trace, &[]).hits;
    let all: f64 =
        trace.requests.iter().map(|it| it.weight * f64::from(1 + it.seen.repeated)).sum();
    Forecast {
        points: 100.0 * (after - before) / all.max(1.0),
        refetched: refetched.round() as u64,
    }
}

fn is_cached(sample: &Sample) -> bool {
    sample.shelf_life.obstacle.is_none() && sample.shelf_life.fresh_ms > 0
}

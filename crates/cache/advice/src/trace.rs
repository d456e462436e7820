//! The trace: the remembered requests of all nodes in one order.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use model::evidence::{self, Area, Evidence, KeyPart, Outcome, Room, Sample};

/// Bytes that an object needs besides its body.
const OBJECT_BYTES: u64 = 600;

/// The remembered requests of all nodes.
pub(crate) struct Trace {
    /// Where their URLs are.
    pub(crate) areas: BTreeMap<u32, Area>,
    /// The parts of their keys.
    pub(crate) parts: BTreeMap<u32, KeyPart>,
    /// All of them, oldest first.
    pub(crate) requests: Vec<Request>,
    /// How much each node may keep of the URLs in the sample.
    pub(crate) rooms: Vec<Room>,
    /// All requests in the same time, remembered or not.
    pub(crate) total: f64,
    /// Those that an edge answered from its cache.
    pub(crate) hits: f64,
}

/// One remembered request.
pub(crate) struct Request {
    /// The index of the node that answered it.
    pub(crate) node: usize,
    /// How many requests it stands for.
    pub(crate) weight: f64,
    /// The room that its response takes in a cache as small as the sample.
    pub(crate) bytes: u64,
    /// What is remembered.
    pub(crate) seen: Sample,
}

impl Request {
    /// What the origin sent for it, and when, in milliseconds since 1970.
    pub(crate) fn fetched(&self) -> Option<(u64, u64)> {
        let Sample { at_ms, age_ms, content, outcome, .. } = self.seen;
        let content = content.filter(|_| outcome == Outcome::Miss)?;
        Some((at_ms.saturating_sub(age_ms.into()), content))
    }
}

impl Trace {
    /// Brings together what the nodes remember. All get the sampling of the node that remembers the
    /// fewest URLs.
    pub(crate) fn of(nodes: Vec<Evidence>) -> Trace {
        let halvings = nodes.iter().map(|node| node.halvings).max().unwrap_or_default();
        let most = nodes.iter().map(|node| node.samples.len()).sum();
        let (mut requests, mut total, mut hits) = (Vec::with_capacity(most), 0.0, 0.0);
        let (mut areas, mut parts, mut rooms) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
        for (at, mut node) in nodes.into_iter().enumerate() {
            areas.extend(mem::take(&mut node.areas));
            parts.extend(mem::take(&mut node.parts));
            rooms.push(Room {
                memory_bytes: node.room.memory_bytes >> halvings,
                disk_bytes: node.room.disk_bytes >> halvings,
            });
            let (all, answered) = weigh(at, node, halvings, &mut requests);
            (total, hits) = (total + all, hits + answered);
        }
        requests.sort_unstable_by_key(|request| (request.seen.at_ms, request.seen.number));
        Trace { areas, parts, requests, rooms, total, hits }
    }

    /// So many requests in percent of all.
    pub(crate) fn points(&self, requests: f64) -> f64 {
        100.0 * requests / self.total.max(1.0)
    }

    /// The areas in which requests were, and how many were in each.
    pub(crate) fn busy_areas(&self) -> Vec<(&Area, usize)> {
        let mut counts = BTreeMap::<u32, usize>::new();
        self.requests.iter().for_each(|one| *counts.entry(one.seen.area).or_default() += 1);
        let known = counts
            .into_iter()
            .filter_map(|(number, count)| self.areas.get(&number).map(|area| (area, count)));
        known.collect()
    }

    /// The numbers of the areas that `covers` accepts.
    pub(crate) fn areas_where(&self, covers: impl Fn(&Area) -> bool) -> BTreeSet<u32> {
        let all = self.areas.iter().filter(|(_, area)| covers(area));
        all.map(|(number, _)| *number).collect()
    }
}

/// The requests that a node had in one area, and those of them in the sample.
#[derive(Default)]
struct Stratum {
    all: Split,
    sampled: Split,
}

/// Numbers of hits and of other requests.
#[derive(Default)]
struct Split {
    hits: f64,
    others: f64,
}

impl Split {
    fn add(&mut self, sample: &Sample, times: f64) {
        self.hits += times * f64::from(sample.repeated);
        *(if is_hit(sample) { &mut self.hits } else { &mut self.others }) += times;
    }
}

impl Stratum {
    /// The one for the requests between these two.
    fn between(first: &Sample, last: &Sample) -> Stratum {
        // A node that has forgotten an area begins to count anew.
        let count = |of: fn(&Sample) -> u32| f64::from(of(last).saturating_sub(of(first)));
        let (hits, others) = (count(|one| one.before.hits), count(|one| one.before.others));
        let mut all = Split { hits, others };
        *(if is_hit(last) { &mut all.hits } else { &mut all.others }) += 1.0;
        Stratum { all, sampled: Split::default() }
    }

    /// How many hits a sampled hit stands for, or how many others another one.
    fn weight(&self, is_hit: bool) -> f64 {
        let Stratum { all, sampled } = self;
        let (all, sampled) =
            if is_hit { (all.hits, sampled.hits) } else { (all.others, sampled.others) };
        (all / sampled.max(1.0)).max(1.0)
    }
}

fn is_hit(sample: &Sample) -> bool {
    sample.outcome == Outcome::Hit
}

/// Adds the requests of a node with their weights to `out`. Returns how many it had, and its hits.
/// It is known how many hits and others there were in each area, so those in the sample stand for
/// all of them, whichever URLs happen to be in it.
fn weigh(at: usize, node: Evidence, halvings: u32, out: &mut Vec<Request>) -> (f64, f64) {
    let Evidence { popular, samples: mut kept, .. } = node;
    let is_popular = |sample: &Sample| popular.contains(&sample.stem);
    kept.retain(|one| evidence::is_sampled(one.stem, halvings) || is_popular(one));
    let mut ends = BTreeMap::<u32, (&Sample, &Sample)>::new();
    kept.iter().for_each(|one| ends.entry(one.area).or_insert((one, one)).1 = one);
    let strata =
        ends.into_iter().map(|(area, (first, last))| (area, Stratum::between(first, last)));
    let mut strata: BTreeMap<u32, Stratum> = strata.collect();
    let sum = |of: fn(&Stratum) -> f64| strata.values().map(of).sum::<f64>();
    let (total, hits) = (sum(|one| one.all.hits + one.all.others), sum(|one| one.all.hits));
    for sample in &kept {
        let stratum = strata.entry(sample.area).or_default();
        match is_popular(sample) {
            // It stands for itself.
            true => stratum.all.add(sample, -1.0),
            false => stratum.sampled.add(sample, 1.0),
        }
    }
    out.extend(kept.into_iter().map(|sample| {
        let bytes = u64::from(sample.bytes) + OBJECT_BYTES;
        let (weight, bytes) = match is_popular(&sample) {
            true => (1.0, bytes >> halvings),
            false => (strata[&sample.area].weight(is_hit(&sample)), bytes),
        };
        Request { node: at, weight, bytes, seen: sample }
    }));
    (total, hits)
}

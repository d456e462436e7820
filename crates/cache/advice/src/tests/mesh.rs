//! The caches of some nodes, which answer every request of a site.

use std::collections::HashMap;

use model::evidence::{self, Area, Counts, Evidence, KeyPart, Outcome, Sample, ShelfLife};

use super::{BYTES, DIRECTORIES, MS_BETWEEN, NODES, Site, Wish, hash};
use crate::Change;
use crate::replay::ON_THE_WAY_MS;
use crate::shelf::Shelf;

/// Some nodes, and what they remember.
pub(super) struct Mesh {
    site: Site,
    changes: Vec<Change>,
    caches: Vec<Shelf>,
    /// When the origin made what the tiers above have.
    above: HashMap<u64, u64>,
    /// What the nodes remember.
    pub(super) nodes: Vec<Evidence>,
    /// The requests of each node, by directory.
    pub(super) counts: [[Counts; 5]; NODES],
}

impl Mesh {
    /// Empty caches, for a site whose settings were changed.
    pub(super) fn new(site: Site, changes: Vec<Change>) -> Mesh {
        let (nodes, above) = (vec![Evidence::default(); NODES], HashMap::new());
        let counts = <[[Counts; 5]; NODES]>::default();
        let mut mesh = Mesh { site, changes, caches: Vec::new(), above, nodes, counts };
        mesh.caches.resize_with(NODES, Shelf::default);
        let room = mesh.room();
        mesh.caches.iter_mut().for_each(|cache| cache.clear(room));
        mesh
    }

    /// Bytes that a node can keep.
    pub(super) fn room(&self) -> u64 {
        let times = self.changes.iter().map(|change| match change {
            Change::Room { times, .. } => u64::from(*times),
            _ => 1,
        });
        self.site.room * times.product::<u64>() * (u64::from(BYTES) + 600)
    }

    /// Answers the request with this number.
    pub(super) fn answer(&mut self, at: usize, wish: &Wish) {
        let (now, node) = (10_000_000 + at as u64 * MS_BETWEEN, at % NODES);
        let area = Area {
            distribution: "shop".parse().unwrap(),
            pattern: None,
            directory: DIRECTORIES[wish.url % 5].into(),
        };
        let (key, life) = (self.key(wish, &area), self.shelf_life(wish, &area));
        let is_good = |made: &u64| now - made < life.fresh_ms.into() && life.obstacle.is_none();
        let known = self.caches[node].find(key).filter(is_good);
        let above = self.above.get(&key).copied().filter(is_good);
        let made = known.or(above).unwrap_or(now);
        if life.obstacle.is_none() {
            self.above.insert(key, made);
            self.caches[node].keep(key, made - ON_THE_WAY_MS, u64::from(BYTES) + 600);
        }
        self.remember((now, made), node, area, wish, known.is_some());
    }

    fn key(&self, wish: &Wish, area: &Area) -> u64 {
        let is_ignored = |part: &KeyPart| {
            self.changes.iter().any(|change| match change {
                Change::Ignore { scope, parts, cookies } => {
                    let is_cookie = matches!(part, KeyPart::Cookie(_));
                    scope.covers(area) && (parts.contains(part) || *cookies && is_cookie)
                }
                _ => false,
            })
        };
        let parts = self.site.parts(wish);
        let kept = parts.iter().filter(|(part, _)| !is_ignored(part));
        hash((wish.url, kept.collect::<Vec<_>>()))
    }

    fn shelf_life(&self, wish: &Wish, area: &Area) -> ShelfLife {
        let mut life = self.site.shelf_life(wish);
        for change in &self.changes {
            match change {
                Change::Share { scope, .. } if scope.covers(area) => life.obstacle = None,
                Change::Lifetime { scope, time, .. } if scope.covers(area) => {
                    life.fresh_ms = life.fresh_ms.max(evidence::milliseconds(*time));
                }
                _ => {}
            }
        }
        life
    }

    fn remember(
        &mut self,
        (now, made): (u64, u64),
        node: usize,
        area: Area,
        wish: &Wish,
        is_hit: bool,
    ) {
        let parts = self.site.parts(wish);
        let number: u32 = self.counts[node].iter().map(|one| one.hits + one.others).sum();
        let counts = &mut self.counts[node][wish.url % 5];
        let values = parts.iter().map(|(part, value)| (evidence::number(part), *value as u32));
        let sample = Sample {
            at_ms: now,
            number,
            before: *counts,
            stem: hash(wish.url),
            area: Area::number(&area.distribution, None, &area.directory),
            values: values.collect(),
            viewer: wish.session as u32 + 1,
            outcome: if is_hit { Outcome::Hit } else { Outcome::Miss },
            repeated: 0,
            content: (!is_hit).then(|| self.site.content(wish, made)),
            bytes: BYTES,
            age_ms: (now - made) as u32,
            shelf_life: self.site.shelf_life(wish),
        };
        *(if is_hit { &mut counts.hits } else { &mut counts.others }) += 1;
        let told = &mut self.nodes[node];
        let named = |(part, _): &(KeyPart, u64)| (evidence::number(part), part.clone());
        told.parts.extend(parts.iter().map(named));
        told.parts.sort_by_key(|(number, _)| *number);
        told.parts.dedup();
        if !told.areas.iter().any(|(_, known)| *known == area) {
            told.areas.push((sample.area, area));
        }
        told.samples.push(sample);
    }
}

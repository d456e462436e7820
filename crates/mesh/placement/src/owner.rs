//! The owners of a key: the members responsible for it at a tier.
//!
//! Each region has its own ring for the regional tier; all shields share one ring, since every
//! shield serves every region. A member has the same points on both rings. So if all nodes are in
//! one region and serve both tiers, the regional owner of a key is also its shield owner, which
//! saves a hop.
//!
//! The shields of each region also have a ring of their own, for origins that only use those of one
//! region. Liveness is only considered to find a region that has any shield left.

use std::collections::BTreeSet;
use std::ops::Bound;

use model::{CacheKey, Region, Tier};

use crate::seat::Seat;
use crate::view::View;
use crate::weighted::{Owners, WeightedRing};

/// The shields that ask an origin for all others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shields<'a> {
    /// All shields of the mesh share its content.
    All,
    /// Those of this region; while no owner there is alive, those of the next region that has one,
    /// in the order of names.
    Of(&'a Region),
    /// None: the regional owner asks the origin itself.
    Nobody,
}

impl View {
    /// The owner of `key` at `tier` for `region`, then its successors in ring order: distinct
    /// nodes, at most [`model::limits::OWNERS_MAX`]. Empty if no node serves the tier, and for
    /// [`Tier::Edge`], since viewers choose their edge.
    pub fn owners(&self, tier: Tier, region: &Region, key: &CacheKey) -> Owners {
        match tier {
            Tier::Edge => Owners::new(),
            Tier::Regional => {
                self.regional.get(region).map(|ring| ring.owners(key)).unwrap_or_default()
            }
            Tier::Shield => self.shield.owners(key),
        }
    }

    /// The owner of `key` among `shields`, then its successors.
    pub fn shield_owners(
        &self,
        shields: Shields<'_>,
        key: &CacheKey,
        alive: impl Fn(Seat) -> bool,
    ) -> Owners {
        let first = match shields {
            Shields::All => return self.shield.owners(key),
            Shields::Nobody => return Owners::new(),
            Shields::Of(region) => region,
        };
        let mut owners = self.shields_from(first).map(|(_, ring)| ring.owners(key));
        owners.find(|owners| owners.iter().any(|seat| alive(*seat))).unwrap_or_default()
    }

    /// The regionals and shields that may have owned one of `keys`, for a node in `region`: each
    /// once, the likeliest first. A member that joins or returns comes just before the previous
    /// owner, so this needs no history, which a new node would lack.
    pub fn previous_owners(&self, region: &Region, keys: &[CacheKey]) -> Vec<Seat> {
        let by_region = self.regional.iter().chain(&self.shields);
        let rings = by_region.map(|(it, ring)| (it != region, ring)).chain([(false, &self.shield)]);
        let mut ranked = Vec::new();
        for (is_elsewhere, ring) in rings {
            for owners in keys.iter().flat_map(|key| ring.past_owners(key)) {
                // On its own rings, the node that asks has the first place itself.
                ranked.extend((2 * usize::from(is_elsewhere)..).zip(owners));
            }
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        let mut seen = BTreeSet::new();
        ranked.into_iter().map(|(_, seat)| seat).filter(|seat| seen.insert(*seat)).collect()
    }

    /// The region whose shields are used for `region`: itself, or the next one that has any.
    pub fn shields_near(&self, region: &Region) -> Option<&Region> {
        self.shields_from(region).next().map(|(region, _)| region)
    }

    fn shields_from(&self, first: &Region) -> impl Iterator<Item = (&Region, &WeightedRing)> {
        let later = self.shields.range::<Region, _>((Bound::Included(first), Bound::Unbounded));
        let earlier = self.shields.range::<Region, _>((Bound::Unbounded, Bound::Excluded(first)));
        later.chain(earlier)
    }

    /// The regions that have shields, in the order of names.
    pub fn shield_regions(&self) -> impl Iterator<Item = &Region> {
        self.shields.keys()
    }
}

#[cfg(test)]
mod tests {
    use model::LogPosition;

    use super::*;
    use crate::view::tests::member;

    #[test]
    fn each_region_has_owners_of_its_own_and_all_share_the_shields() {
        let members = [
            member("a", "eu", "regional", 100),
            member("b", "eu", "regional", 100),
            member("c", "us", "regional,shield", 100),
            member("d", "us", "shield", 100),
            member("e", "us", "edge", 100),
        ];
        let view = View::build(LogPosition::ZERO, members);
        let key = CacheKey::of(&[b"/"]);
        let names = |tier, region: &str| {
            let owners = view.owners(tier, &region.parse().unwrap(), &key);
            let owners = owners.iter();
            let mut names: Vec<&str> =
                owners.map(|seat| view.member(*seat).name.as_str()).collect();
            names.sort_unstable();
            names.concat()
        };
        for (tier, region, expect) in [
            (Tier::Edge, "eu", ""),
            (Tier::Regional, "eu", "ab"),
            (Tier::Regional, "us", "c"),
            (Tier::Regional, "ap", ""),
            (Tier::Shield, "eu", "cd"),
            (Tier::Shield, "ap", "cd"),
        ] {
            assert_eq!(names(tier, region), expect, "{tier} in {region}");
        }
    }

    #[test]
    fn the_next_region_stands_in_for_one_without_a_living_shield() {
        let members = [("a", "ap"), ("b", "eu"), ("c", "eu"), ("d", "us")];
        let members = members.map(|(name, region)| member(name, region, "shield", 100));
        let view = View::build(LogPosition::ZERO, members);
        let key = CacheKey::of(&[b"/"]);
        for (region, dead, expect) in [
            ("eu", "", "bc"),
            ("eu", "b", "bc"),
            ("eu", "bc", "d"),
            ("eu", "bcd", "a"),
            ("eu", "abcd", ""),
            ("us", "d", "a"),
            ("mars", "", "d"),
        ] {
            let region = region.parse().unwrap();
            let name = |seat: Seat| view.member(seat).name.as_str();
            let alive = |seat| !dead.contains(name(seat));
            let owners = view.shield_owners(Shields::Of(&region), &key, alive);
            let mut names: Vec<&str> = owners.iter().map(|seat| name(*seat)).collect();
            names.sort_unstable();
            assert_eq!(names.concat(), expect, "{region} without {dead}");
        }
        assert!(view.shield_owners(Shields::Nobody, &key, |_| true).is_empty());
        assert_eq!(view.shield_owners(Shields::All, &key, |_| true).len(), 4);
    }

    #[test]
    fn where_the_same_nodes_serve_both_tiers_both_owners_are_one_node() {
        let all = ["a", "b", "c", "d", "e"].map(|name| member(name, "eu", "regional,shield", 100));
        let view = View::build(LogPosition::ZERO, all);
        let eu = "eu".parse().unwrap();
        for number in 0..100_u8 {
            let key = CacheKey::of(&[&[number]]);
            let regional = view.owners(Tier::Regional, &eu, &key);
            assert_eq!(regional, view.owners(Tier::Shield, &eu, &key));
        }
    }
}

//! The walk: the nodes that a request may be sent to, and the origin, in the order to try them.
//!
//! A node that is asked at one tier only asks higher tiers, and the origin last, so there are no
//! loops, whatever the views are. At each tier, the walk contains the first live owners in ring
//! order that come before this node itself. If this node is the first of them, the tier is skipped,
//! since this node then has that role for the key. The caller tries the next hop after a failure
//! and stops at the first answer. The caller also decides what counts as a failure.

use model::limits::TIER_ATTEMPTS_MAX;
use model::{CacheKey, Region, Tier};

use crate::owner::Shields;
use crate::seat::Seat;
use crate::view::View;

/// The most peers in a walk: the attempts at the two tiers that have owners.
const PEERS_MAX: usize = 2 * TIER_ATTEMPTS_MAX;

/// The next node to ask, or the origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hop {
    /// Another node.
    Peer {
        /// The node.
        seat: Seat,
        /// The tier in whose role it is asked; its own walk starts above that.
        tier: Tier,
    },
    /// The origin itself: always the last hop.
    Origin,
}

/// An iterator over the hops, which does not allocate.
#[derive(Clone, Debug)]
pub struct Walk {
    /// The peers, then [`Hop::Origin`] in all other places.
    hops: [Hop; PEERS_MAX + 1],
    peers: usize,
    taken: usize,
    rank: Tier,
}

/// The walk for `key` on the node `me` in `region`, which was asked at the tier `rank`. `me` is
/// `None` if the node is not in the view. Nodes that are not `able` to answer at a tier are
/// skipped, `me` too. The `shields` are those that the key's origin uses.
///
/// A peer occurs only once. If it failed as regional owner, it is not asked again as shield owner.
pub fn walk(
    view: &View,
    me: Option<Seat>,
    region: &Region,
    rank: Tier,
    key: &CacheKey,
    shields: Shields<'_>,
    able: impl Fn(Seat, Tier) -> bool,
) -> Walk {
    let mut walk = Walk { hops: [Hop::Origin; PEERS_MAX + 1], peers: 0, taken: 0, rank };
    for tier in Tier::ALL.into_iter().filter(|tier| *tier > rank) {
        let owners = match tier {
            Tier::Edge | Tier::Regional => view.owners(tier, region, key),
            Tier::Shield => view.shield_owners(shields, key, |seat| able(seat, tier)),
        };
        let owners = owners.iter().copied().filter(|seat| able(*seat, tier));
        if walk.peers == 0 && me.is_some() && owners.clone().next() == me {
            walk.rank = tier;
        }
        // No owner after this node is asked: if those before it failed, this node is the owner.
        let ahead = owners.take_while(|seat| Some(*seat) != me);
        for seat in ahead.take(TIER_ATTEMPTS_MAX) {
            walk.add(seat, tier);
        }
    }
    walk
}

impl Walk {
    /// The highest tier whose role this node has for the key, and at least the tier at which it was
    /// asked. All its requests for the key are collapsed at that tier.
    pub const fn rank(&self) -> Tier {
        self.rank
    }

    fn add(&mut self, seat: Seat, tier: Tier) {
        let names = |hop: &Hop| matches!(hop, Hop::Peer { seat: named, .. } if *named == seat);
        if !self.hops[..self.peers].iter().any(names) {
            self.hops[self.peers] = Hop::Peer { seat, tier };
            self.peers += 1;
        }
    }
}

impl Iterator for Walk {
    type Item = Hop;

    fn next(&mut self) -> Option<Hop> {
        let hop = self.hops[..=self.peers].get(self.taken).copied()?;
        self.taken += 1;
        Some(hop)
    }
}

#[cfg(test)]
mod tests {
    use model::LogPosition;
    use proptest::prelude::*;

    use super::*;
    use crate::view::tests::{any_members, member, shuffled};

    /// Four regionals in `eu`, three shields in `us`, and one edge in each.
    fn two_regions() -> View {
        let eu = ["r1", "r2", "r3", "r4"].map(|name| member(name, "eu", "regional", 100));
        let us = ["s1", "s2", "s3"].map(|name| member(name, "us", "shield", 100));
        let edges = [("e1", "eu"), ("e2", "us")].map(|(name, at)| member(name, at, "edge", 100));
        View::build(LogPosition::ZERO, eu.into_iter().chain(us).chain(edges))
    }

    fn key() -> CacheKey {
        CacheKey::of(&[b"/style.css"])
    }

    fn region(name: &str) -> Region {
        name.parse().unwrap()
    }

    /// The walk of the node `me` as text, with owners in the order of the key's rings: `R0` is the
    /// regional owner, `S1` the shield owner's first successor.
    fn steps(view: &View, me: Option<Seat>, from: &str, rank: Tier, dead: &[Seat]) -> String {
        let from = region(from);
        let rank_of = |tier, seat| {
            let owners = view.owners(tier, &from, &key());
            owners.iter().position(|owner| *owner == seat).unwrap()
        };
        let name = |hop| match hop {
            Hop::Peer { seat, tier: Tier::Regional } => {
                format!("R{}", rank_of(Tier::Regional, seat))
            }
            Hop::Peer { seat, tier } => format!("S{}", rank_of(tier, seat)),
            Hop::Origin => "origin".to_owned(),
        };
        let able = |seat, _| Some(seat) == me || !dead.contains(&seat);
        let hops = walk(view, me, &from, rank, &key(), Shields::All, able);
        hops.map(name).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_node_that_is_its_own_owner_acts_as_that_tier() {
        let both = ["a", "b", "c"].map(|name| member(name, "eu", "regional,shield", 100));
        let view = View::build(LogPosition::ZERO, both);
        let from = region("eu");
        let owner = view.owners(Tier::Shield, &from, &key())[0];
        let second = view.owners(Tier::Shield, &from, &key())[1];
        let rank = |me: Option<Seat>, rank, dead: &[Seat]| {
            let able = |seat, _| !dead.contains(&seat);
            walk(&view, me, &from, rank, &key(), Shields::All, able).rank()
        };
        for asked in Tier::ALL {
            assert_eq!(rank(Some(owner), asked, &[]), Tier::Shield, "asked as {asked}");
            assert_eq!(rank(Some(second), asked, &[owner]), Tier::Shield, "the owner is dead");
            assert_eq!(rank(Some(second), asked, &[]), asked, "another node owns it");
            assert_eq!(rank(None, asked, &[]), asked, "not in the view");
        }
    }

    #[test]
    fn a_walk_names_two_owners_a_tier_and_then_the_origin() {
        let view = two_regions();
        let edge = view.seat_of(&"e1".parse().unwrap());
        let regional = view.owners(Tier::Regional, &region("eu"), &key()).to_vec();
        let shield = view.owners(Tier::Shield, &region("eu"), &key()).to_vec();
        let all = [&regional[..], &shield[..]].concat();
        for (me, from, rank, dead, expect) in [
            (edge, "eu", Tier::Edge, &[][..], "R0 R1 S0 S1 origin"),
            (None, "eu", Tier::Edge, &[], "R0 R1 S0 S1 origin"),
            (edge, "eu", Tier::Regional, &[], "S0 S1 origin"),
            (edge, "eu", Tier::Shield, &[], "origin"),
            (edge, "us", Tier::Edge, &[], "S0 S1 origin"),
            (edge, "mars", Tier::Edge, &[], "S0 S1 origin"),
            (edge, "eu", Tier::Edge, &regional[..1], "R1 R2 S0 S1 origin"),
            (edge, "eu", Tier::Edge, &regional[1..3], "R0 R3 S0 S1 origin"),
            (edge, "eu", Tier::Edge, &regional[..], "S0 S1 origin"),
            (edge, "eu", Tier::Edge, &shield[..2], "R0 R1 S2 origin"),
            (edge, "eu", Tier::Edge, &shield[..], "R0 R1 origin"),
            (edge, "eu", Tier::Edge, &all[..], "origin"),
        ] {
            assert_eq!(steps(&view, me, from, rank, dead), expect, "{from} {rank} {dead:?}");
        }
    }

    #[test]
    fn a_node_never_asks_itself_or_owners_after_it() {
        let view = two_regions();
        let regional = view.owners(Tier::Regional, &region("eu"), &key()).to_vec();
        let shield = view.owners(Tier::Shield, &region("eu"), &key()).to_vec();
        for (me, rank, dead, expect) in [
            (regional[0], Tier::Edge, &[][..], "S0 S1 origin"),
            (regional[1], Tier::Edge, &[], "R0 S0 S1 origin"),
            (regional[2], Tier::Edge, &[], "R0 R1 S0 S1 origin"),
            (regional[1], Tier::Edge, &regional[..1], "S0 S1 origin"),
            (regional[2], Tier::Edge, &regional[..1], "R1 S0 S1 origin"),
            (regional[0], Tier::Edge, &regional[..1], "S0 S1 origin"),
            (shield[0], Tier::Regional, &[], "origin"),
            (shield[1], Tier::Regional, &[], "S0 origin"),
            (shield[1], Tier::Regional, &shield[..1], "origin"),
            (shield[2], Tier::Regional, &shield[..1], "S1 origin"),
        ] {
            let found = steps(&view, Some(me), "eu", rank, dead);
            assert_eq!(found, expect, "{me:?} {rank} {dead:?}");
        }
    }

    #[test]
    fn an_origin_may_use_the_shields_of_one_region_or_none() {
        let shields = [("s1", "us"), ("s2", "us"), ("s3", "eu"), ("r1", "eu")];
        let tiers = |name: &str| if name == "r1" { "regional" } else { "shield" };
        let members = shields.map(|(name, at)| member(name, at, tiers(name), 100));
        let view = View::build(LogPosition::ZERO, members);
        let (eu, us) = (region("eu"), region("us"));
        let asked = |me: Option<&str>, rank, shields, dead: &[&str]| {
            let me = me.and_then(|name| view.seat_of(&name.parse().unwrap()));
            let able = |seat, _| !dead.contains(&view.member(seat).name.as_str());
            let hops = walk(&view, me, &eu, rank, &key(), shields, able);
            let names = hops.filter_map(|hop| match hop {
                Hop::Peer { seat, .. } => Some(view.member(seat).name.to_string()),
                Hop::Origin => None,
            });
            let mut names: Vec<String> = names.collect();
            names.sort();
            names.join(" ")
        };
        for (me, rank, shields, dead, expect) in [
            (None, Tier::Edge, Shields::Of(&us), &[][..], "r1 s1 s2"),
            (None, Tier::Edge, Shields::Of(&eu), &[], "r1 s3"),
            (None, Tier::Edge, Shields::Of(&us), &["s1", "s2"], "r1 s3"),
            (None, Tier::Edge, Shields::Nobody, &[], "r1"),
            (Some("r1"), Tier::Regional, Shields::Nobody, &[], ""),
            (Some("s3"), Tier::Edge, Shields::Of(&us), &[], "r1 s1 s2"),
            (Some("s3"), Tier::Shield, Shields::Of(&us), &[], ""),
            (Some("s3"), Tier::Regional, Shields::Of(&us), &["s1", "s2"], ""),
        ] {
            assert_eq!(asked(me, rank, shields, dead), expect, "{me:?} {shields:?} {dead:?}");
        }
    }

    #[test]
    fn a_shield_that_may_not_ask_leaves_its_keys_to_the_next_one() {
        let view = two_regions();
        let shield = view.owners(Tier::Shield, &region("eu"), &key()).to_vec();
        let able = |seat, tier| tier != Tier::Shield || seat != shield[0];
        for (me, expect) in
            [(shield[0], &shield[1..3]), (shield[1], &[]), (shield[2], &shield[1..2])]
        {
            let from = region("us");
            let walk = walk(&view, Some(me), &from, Tier::Edge, &key(), Shields::All, able);
            let peers = walk.filter_map(|hop| match hop {
                Hop::Peer { seat, .. } => Some(seat),
                Hop::Origin => None,
            });
            assert_eq!(peers.collect::<Vec<Seat>>(), expect, "{me:?}");
        }
    }

    #[test]
    fn a_single_node_asks_the_origin() {
        let view = View::build(LogPosition::ZERO, [member("a", "eu", "edge,regional,shield", 100)]);
        assert_eq!(steps(&view, Some(Seat(0)), "eu", Tier::Edge, &[]), "origin");
    }

    #[test]
    fn a_peer_that_owns_both_tiers_is_asked_once() {
        let all = ["a", "b", "c"].map(|name| member(name, "eu", "regional,shield", 100));
        let edge = member("e", "eu", "edge", 100);
        let view = View::build(LogPosition::ZERO, all.into_iter().chain([edge]));
        let me = view.seat_of(&"e".parse().unwrap());
        assert_eq!(steps(&view, me, "eu", Tier::Edge, &[]), "R0 R1 origin");
        assert_eq!(steps(&view, me, "eu", Tier::Regional, &[]), "S0 S1 origin");
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(128))]

        #[test]
        fn a_walk_rises_to_the_origin_past_living_peers_only(
            members in any_members(),
            living in any::<[bool; 16]>(),
            me in proptest::option::of(0..16_u16),
            rank in proptest::sample::select(&Tier::ALL[..]),
            at in "eu|us|ap",
            shielding in proptest::option::of("eu|us|ap"),
            bytes in any::<[u8; 32]>(),
        ) {
            let view = View::build(LogPosition::ZERO, members);
            let me = me.map(Seat).filter(|seat| seat.index() < view.members().len());
            let (key, from) = (CacheKey::from_bytes(bytes), region(&at));
            let shielding = shielding.map(|name| region(&name));
            let shields = shielding.as_ref().map_or(Shields::All, Shields::Of);
            let able = |seat: Seat, _| living[seat.index()];
            let hops = walk(&view, me, &from, rank, &key, shields, able);
            let hops: Vec<Hop> = hops.collect();

            prop_assert_eq!(hops.last(), Some(&Hop::Origin));
            let mut reached = (rank, 0);
            let mut asked = Vec::new();
            for hop in &hops[..hops.len() - 1] {
                let Hop::Peer { seat, tier } = *hop else { panic!("the origin before a peer") };
                prop_assert!(tier > rank && tier >= reached.0);
                reached = if tier == reached.0 { (tier, reached.1 + 1) } else { (tier, 1) };
                prop_assert!(reached.1 <= TIER_ATTEMPTS_MAX);
                prop_assert!(living[seat.index()] && Some(seat) != me && !asked.contains(&seat));
                let member = view.member(seat);
                prop_assert!(member.tiers.contains(tier));
                prop_assert!(tier != Tier::Regional || member.region == from);
                asked.push(seat);
            }
        }

        #[test]
        fn nodes_with_the_same_roster_walk_the_same_way(
            (members, order) in shuffled(any_members()),
            bytes in any::<[u8; 32]>(),
        ) {
            let one = View::build(LogPosition::ZERO, members);
            let other = View::build(LogPosition::ZERO, order);
            let (key, from) = (CacheKey::from_bytes(bytes), region("eu"));
            prop_assert_eq!(one.members(), other.members());
            let hops = |view| walk(view, None, &from, Tier::Edge, &key, Shields::All, |_, _| true);
            prop_assert!(hops(&one).eq(hops(&other)));
        }
    }
}

//! Who finds out whether viewers reach an edge: three other nodes ask it each second, at the door
//! that viewers use.

use model::limits::routing::UNREACHED_MAX;
use model::{Member, NodeName};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The number of nodes that ask each edge.
const WATCHERS: usize = 3;
/// How often in a row a node must get no answer.
const IN_A_ROW: u32 = 2;

/// The members that ask `edge`, chosen among those that are `alive`: of other regions, if there are
/// enough. All nodes choose the same.
pub fn watchers<'a>(edge: &Member, alive: impl Iterator<Item = &'a Member>) -> Vec<&'a NodeName> {
    let seed = xxh3_64_with_seed(edge.name.as_str().as_bytes(), 0);
    let others = alive.filter(|other| other.name != edge.name);
    let rank = |other: &Member| {
        let hash = xxh3_64_with_seed(other.name.as_str().as_bytes(), seed);
        (other.region == edge.region, hash)
    };
    let mut others: Vec<_> = others.map(|other| (rank(other), &other.name)).collect();
    others.sort();
    others.into_iter().take(WATCHERS).map(|(_, name)| name).collect()
}

/// Whether most of its watchers do not reach an edge. Each says whether it does.
pub fn is_unreached(reached: impl Iterator<Item = bool>) -> bool {
    let (all, missed) =
        reached.fold((0, 0), |(all, missed), reached| (all + 1, missed + usize::from(!reached)));
    missed * 2 > all
}

/// What one node has seen of an edge.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sight {
    missed: u32,
}

impl Sight {
    /// Notes whether it answered.
    pub fn note(&mut self, has_answered: bool) {
        self.missed = if has_answered { 0 } else { self.missed + 1 };
    }

    /// Whether it has not answered several times in a row.
    pub fn is_unreached(self) -> bool {
        self.missed >= IN_A_ROW
    }

    /// The marks of these edges, as many as gossip has room for.
    pub fn marks<'a>(edges: impl Iterator<Item = &'a NodeName>) -> Vec<u32> {
        edges.map(Sight::mark).take(UNREACHED_MAX).collect()
    }

    /// The number that stands for an edge in gossip.
    pub fn mark(edge: &NodeName) -> u32 {
        xxh3_64_with_seed(edge.as_str().as_bytes(), 0) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::view::tests::member;

    #[test]
    fn an_edge_is_watched_from_other_regions_by_the_same_nodes() {
        let names = [("a", "eu"), ("b", "eu"), ("c", "us"), ("d", "us"), ("e", "ap"), ("f", "ap")];
        let members = names.map(|(name, region)| member(name, region, "edge", 100));
        let watched = |alive: &str| {
            let alive = members.iter().filter(|member| alive.contains(member.name.as_str()));
            let mut names: Vec<&str> =
                watchers(&members[0], alive).into_iter().map(NodeName::as_str).collect();
            names.sort_unstable();
            names.concat()
        };
        let all = watched("abcdef");
        assert!(all.len() == 3 && !all.contains(['a', 'b']), "{all}");
        assert_eq!([watched("abc"), watched("ab"), watched("a")], ["bc", "b", ""]);
    }

    #[test]
    fn most_watchers_must_have_missed_it_twice() {
        let mut sight = Sight::default();
        let states = [false, true, false, false, true].map(|answered| {
            sight.note(answered);
            sight.is_unreached()
        });
        assert_eq!(states, [false, false, false, true, false]);
        for (reached, expect) in [
            (&[][..], false),
            (&[false], true),
            (&[false, true], false),
            (&[false, false, true], true),
        ] {
            assert_eq!(is_unreached(reached.iter().copied()), expect, "{reached:?}");
        }
    }
}

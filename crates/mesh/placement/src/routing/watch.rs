//! Who finds out whether viewers reach an edge: three other nodes ask it each second, at the door
//! that viewers use.

use model::{Member, NodeName};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The number of nodes that ask each edge.
const WATCHERS: usize = 3;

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
    fn most_watchers_must_have_missed_it() {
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

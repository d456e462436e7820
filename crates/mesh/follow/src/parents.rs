//! Parents: which nodes this one may get the log from.
//!
//! The log flows from the leader to voters, to regionals and shields, and then to edges. So the
//! leader feeds a few nodes only, and each of these feeds its region. A parent always stands higher
//! in this order than its child, so there are no cycles.

use model::{NodeName, Tier};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::ports::{Peer, Role};

/// The level of a node in the log tree, from the leader down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Wave {
    Leader,
    Voter,
    Middle,
    Edge,
}

fn wave(peer: &Peer) -> Wave {
    // A node that is elected while it loses its vote leads without one, until it has a successor.
    if peer.leads.is_some() {
        Wave::Leader
    } else if peer.votes {
        Wave::Voter
    } else if peer.tiers.contains(Tier::Regional) || peer.tiers.contains(Tier::Shield) {
        Wave::Middle
    } else {
        Wave::Edge
    }
}

/// Possible parents, the best first. The leader has none. The seeds come last, and only if the
/// roster offers no parent or does not list this node.
pub(crate) fn choose(
    me: &NodeName,
    role: Role,
    peers: &[Peer],
    mut seeds: Vec<NodeName>,
) -> Vec<NodeName> {
    if role.leads {
        return Vec::new();
    }
    let own = peers.iter().find(|peer| peer.name == *me);
    let mut parents = from_roster(me, own, role, peers);
    if own.is_none() || parents.is_empty() {
        seeds.retain(|seed| !parents.contains(seed));
        parents.append(&mut seeds);
    }
    parents
}

fn from_roster(me: &NodeName, own: Option<&Peer>, role: Role, peers: &[Peer]) -> Vec<NodeName> {
    let own_wave = match own {
        _ if role.votes => Wave::Voter,
        Some(own) => wave(own),
        // The roster may be from before this node joined, and its seeds may be gone. The leader and
        // the voters are above it whatever its tiers are.
        None => Wave::Middle,
    };
    let leading = peers.iter().filter_map(|peer| peer.leads).max();
    let suits = |peer: &&Peer| {
        let wave = match wave(peer) {
            // A leader of an earlier term, which has not yet heard of the new one.
            Wave::Leader if peer.leads < leading => Wave::Voter,
            wave => wave,
        };
        peer.alive && peer.name != *me && wave < own_wave
    };
    let order = |peer: &&Peer| {
        let middle = own_wave == Wave::Edge && wave(peer) == Wave::Middle;
        let near = own.is_some_and(|own| peer.region == own.region);
        let seed = xxh3_64_with_seed(me.as_str().as_bytes(), 0);
        let lot = xxh3_64_with_seed(peer.name.as_str().as_bytes(), seed);
        (!(middle && near), !near, lot)
    };
    let mut found: Vec<&Peer> = peers.iter().filter(suits).collect();
    found.sort_by_key(order);
    found.into_iter().map(|peer| peer.name.clone()).collect()
}

/// Whether this node is above the edges in the log tree: a voter, regional or shield.
pub(crate) fn is_middle(me: &NodeName, role: Role, peers: &[Peer]) -> bool {
    let own = peers.iter().find(|peer| peer.name == *me);
    role.votes || own.is_some_and(|own| wave(own) < Wave::Edge)
}

/// The other nodes above the edges, if this node is one of them.
pub(crate) fn middle(me: &NodeName, role: Role, peers: &[Peer]) -> Vec<NodeName> {
    if !is_middle(me, role, peers) {
        return Vec::new();
    }
    let others = peers.iter().filter(|peer| peer.alive && peer.name != *me);
    others.filter(|peer| wave(peer) < Wave::Edge).map(|peer| peer.name.clone()).collect()
}

#[cfg(test)]
mod tests {
    use model::Instance;

    use super::*;

    fn peer(name: &str, region: &str, tiers: &str, raft: &str) -> Peer {
        Peer {
            name: name.parse().unwrap(),
            instance: Instance(0),
            region: region.parse().unwrap(),
            tiers: tiers.parse().unwrap(),
            alive: true,
            votes: raft != "-",
            leads: raft.strip_prefix("leads").map(|term| term.parse().unwrap()),
            protocol: None,
        }
    }

    fn mesh() -> Vec<Peer> {
        vec![
            peer("lead", "eu", "regional", "leads3"),
            peer("vote", "us", "regional", "votes"),
            peer("mid-eu", "eu", "regional", "-"),
            peer("mid-us", "us", "shield", "-"),
            peer("edge-eu", "eu", "edge", "-"),
            peer("edge-us", "us", "edge", "-"),
        ]
    }

    fn parents_of(me: &str, peers: &[Peer]) -> Vec<String> {
        let me = me.parse().unwrap();
        let own = peers.iter().find(|peer| peer.name == me).unwrap();
        let leads = own.leads == Some(3);
        let role = Role { votes: own.votes, leads, ..Role::default() };
        choose(&me, role, peers, Vec::new()).iter().map(NodeName::to_string).collect()
    }

    fn parents_with_seeds(me: &str, peers: &[Peer], seeds: &[&str]) -> Vec<String> {
        let seeds = seeds.iter().map(|seed| seed.parse().unwrap()).collect();
        let parents = choose(&me.parse().unwrap(), Role::default(), peers, seeds);
        parents.iter().map(NodeName::to_string).collect()
    }

    #[test]
    fn unlisted_node_follows_the_live_leader_and_voters_before_its_seeds() {
        let mut mesh = mesh();
        let mut parents = parents_with_seeds("new", &mesh, &["seed", "vote"]);
        parents[..2].sort();
        assert_eq!(parents, ["lead", "vote", "seed"]);
        mesh[1].alive = false;
        assert_eq!(parents_with_seeds("new", &mesh, &[]), ["lead"]);
        assert_eq!(parents_with_seeds("new", &[], &["seed"]), ["seed"]);
    }

    #[test]
    fn listed_node_follows_its_seeds_only_without_another_parent() {
        let mut mesh = mesh();
        assert_eq!(parents_with_seeds("mid-eu", &mesh, &["seed"]), ["lead", "vote"]);
        mesh[0].alive = false;
        mesh[1].alive = false;
        assert_eq!(parents_with_seeds("mid-eu", &mesh, &["seed"]), ["seed"]);
    }

    #[test]
    fn the_log_flows_in_waves() {
        let mesh = mesh();
        assert_eq!(parents_of("lead", &mesh), [""; 0]);
        assert_eq!(parents_of("vote", &mesh), ["lead"]);
        assert_eq!(parents_of("mid-eu", &mesh), ["lead", "vote"]);
        assert_eq!(parents_of("mid-us", &mesh), ["vote", "lead"]);
        assert_eq!(parents_of("edge-eu", &mesh)[..2], ["mid-eu", "lead"]);
        assert_eq!(parents_of("edge-us", &mesh)[..2], ["mid-us", "vote"]);
    }

    #[test]
    fn leader_without_a_vote_feeds_the_voters() {
        let mut mesh = mesh();
        mesh[0].votes = false;
        assert_eq!(parents_of("vote", &mesh), ["lead"]);
    }

    #[test]
    fn the_middle_tells_the_middle_and_edges_tell_nobody_across() {
        let mut mesh = mesh();
        mesh[3].alive = false;
        let across = |me: &str| {
            let middle = middle(&me.parse().unwrap(), Role::default(), &mesh);
            middle.iter().map(NodeName::to_string).collect::<Vec<_>>()
        };
        assert_eq!(across("mid-eu"), ["lead", "vote"]);
        assert_eq!(across("edge-eu"), [""; 0]);
    }

    #[test]
    fn the_dead_feed_nobody_and_their_children_go_on() {
        let mut mesh = mesh();
        mesh[2].alive = false;
        assert_eq!(parents_of("edge-eu", &mesh)[0], "lead");
    }

    #[test]
    fn a_leader_of_an_earlier_term_is_an_ordinary_voter() {
        let mut mesh = mesh();
        mesh[1].leads = Some(2);
        assert_eq!(parents_of("vote", &mesh), ["lead"]);
        assert_eq!(parents_of("lead", &mesh), [""; 0]);
    }

    #[test]
    fn nobody_follows_a_node_of_its_own_wave_or_below() {
        let mesh = mesh();
        for peer in &mesh {
            for parent in parents_of(peer.name.as_str(), &mesh) {
                let parent = mesh.iter().find(|p| p.name.as_str() == parent).unwrap();
                assert!(wave(parent) < wave(peer), "{} follows {}", peer.name, parent.name);
            }
        }
    }
}

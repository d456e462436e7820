//! Tells new machines their region, and moves this node to another.
//!
//! The leader lets one machine at a time begin a region. The next one then measures its RTT to that
//! too, so neighbours that join together share a region. A new leader has forgotten whose turn it
//! is, which at worst gives them one each.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use follow::nodes::Handlers;
use machine::Machine;
use model::{Member, Moment, NodeName, Region};
use parking_lot::Mutex;
use pki::relocation;
use placement::regions;
use wire::regions::{Locate, Location, RegionsDigest, Relocate};

use super::Sources;

/// Nodes that a new machine measures; each costs it 50 kB at most.
const MEASURED_MAX: usize = 64;
/// How long a machine that begins a region may take to enter the roster before the next one may.
const FOUNDING_TIMEOUT: Duration = Duration::from_secs(30);

/// The machine that was last told to begin a region, and when.
#[derive(Default)]
struct Founder(Option<(NodeName, Moment)>);

pub(super) fn register(handlers: &mut Handlers, node: &Arc<Sources>) {
    let shared = Arc::new((node.member.clone(), Mutex::new(Founder::default())));
    handlers.add(&shared, |shared, request: Locate| async move {
        let (adapters::Node { follow, gossip, .. }, founder) = &*shared;
        let mut founder = founder.lock();
        let state = follow.replica.state();
        let mut peers = follow.members.peers();
        peers.sort_by_key(|peer| !peer.alive);
        let roster: Vec<_> = peers.iter().filter_map(|peer| state.member(&peer.name)).collect();
        let mut location = founder.locate(request, &roster, Machine.now());
        if let Location::Measure(nodes, _) = &mut location {
            let facts = gossip.facts();
            let private = |it: &&Member| Some((it.region.clone(), facts.get(&it.name)?.0.private?));
            add_private(nodes, &Vec::from_iter(roster.iter().filter_map(private)));
        }
        Ok(location)
    });
    handlers.add(node, |node, Relocate(secret)| async move {
        let installed = relocation::install(&node.papers, &node.certifier, secret).await;
        Ok(installed.map_err(|refused| refused.0))
    });
}

/// A neighbour of a node behind a NAT may reach only its private address. One that two regions use
/// would not tell them apart.
fn add_private(nodes: &mut Vec<(Region, SocketAddr)>, private: &[(Region, SocketAddr)]) {
    let all = [nodes.as_slice(), private].concat();
    let is_distinct = |(region, address): &&(Region, SocketAddr)| {
        all.iter().all(|other| other.1 != *address || other.0 == *region)
    };
    nodes.extend(private.iter().filter(is_distinct).take(MEASURED_MAX - nodes.len()).cloned());
}

impl Founder {
    fn locate(&mut self, request: Locate, roster: &[&Member], now: Moment) -> Location {
        let Locate { name, far_from } = request;
        let is_listed = |name: &NodeName| roster.iter().any(|member| member.name == *name);
        let taken: BTreeSet<_> = roster.iter().map(|member| &member.region).collect();
        let digest = RegionsDigest::of(taken.iter().copied());
        if far_from != Some(digest) {
            let nodes = regions::interleave(roster.iter().copied(), |&member| &member.region);
            let nodes = nodes.iter().map(|member| (member.region.clone(), member.address));
            return Location::Measure(nodes.take(MEASURED_MAX).collect(), digest);
        }
        self.0.take_if(|(last, at)| is_listed(last) || now.since(*at) > FOUNDING_TIMEOUT);
        let (founder, _) = self.0.get_or_insert_with(|| (name.clone(), now));
        match *founder == name {
            true => Location::New(regions::new_name(&name, &taken)),
            false => Location::Wait,
        }
    }
}

#[cfg(test)]
mod tests {
    use model::{Instance, Tiers};

    use super::*;

    fn member(name: &str, region: &str) -> Member {
        Member {
            name: name.parse().unwrap(),
            instance: Instance(1),
            region: region.parse().unwrap(),
            tiers: Tiers::ALL,
            capacity: 100,
            address: ([127, 0, 0, 1], 1).into(),
        }
    }

    #[test]
    fn one_machine_at_a_time_begins_a_region() {
        let [a, c] = [member("a", "home"), member("c", "region-c")];
        let mut founder = Founder::default();
        let mut locate = |name: &str, roster: &[&Member], second| {
            let far_from = Some(RegionsDigest::of([&a.region]));
            let now = Moment::at(Duration::from_secs(second));
            founder.locate(Locate { name: name.parse().unwrap(), far_from }, roster, now)
        };
        for second in [0, 20] {
            assert_eq!(locate("b", &[&a], second), Location::New("region-b".parse().unwrap()));
        }
        assert_eq!(locate("c", &[&a], 30), Location::Wait);
        assert_eq!(locate("c", &[&a], 31), Location::New(c.region.clone()), "b has given up");
        assert_eq!(locate("d", &[&a], 32), Location::Wait);
        let again = locate("d", &[&a, &c], 33);
        assert!(matches!(again, Location::Measure(nodes, _) if nodes.len() == 2));
    }
}

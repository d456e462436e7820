//! Where members are reached: at the address in the roster, unless they have announced another.
//!
//! Only a quorum can change the roster, and voters that have all moved have none until they find
//! each other. So an address that a member gave on an authenticated connection counts until its
//! roster entry changes.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use control::State;
use model::limits::MEMBERS_MAX;
use model::{Instance, Member, NodeName};

/// The addresses that peers have announced.
#[derive(Clone, Debug, Default)]
pub struct Addresses {
    announced: BTreeMap<NodeName, Announced>,
}

#[derive(Clone, Copy, Debug)]
struct Announced {
    instance: Instance,
    address: SocketAddr,
    /// The peer's address in the roster at that time.
    listed: Option<SocketAddr>,
}

impl Addresses {
    /// Records that the `instance` of `name` is reached at `address`.
    pub fn note(
        &mut self,
        roster: &State,
        name: &NodeName,
        instance: Instance,
        address: SocketAddr,
    ) {
        let member = roster.member(name);
        if self.announced.len() >= MEMBERS_MAX {
            self.announced.retain(|name, _| roster.member(name).is_some());
        }
        let listed = member.map(|member| member.address);
        self.announced.insert(name.clone(), Announced { instance, address, listed });
    }

    /// The address of the node `name`.
    pub fn of(&self, roster: &State, name: &NodeName) -> Option<SocketAddr> {
        resolve(roster.member(name), self.announced.get(name))
    }
}

fn resolve(member: Option<&Member>, announced: Option<&Announced>) -> Option<SocketAddr> {
    let Some(member) = member else { return announced.map(|announced| announced.address) };
    let is_newer = |announced: &&Announced| {
        announced.instance == member.instance && announced.listed == Some(member.address)
    };
    Some(announced.filter(is_newer).map_or(member.address, |announced| announced.address))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(port: u16) -> SocketAddr {
        ([127, 0, 0, 1], port).into()
    }

    #[test]
    fn an_announced_address_counts_until_the_roster_changes() {
        let member = |instance, port| Member {
            name: "a".parse().unwrap(),
            instance: Instance(instance),
            region: "eu".parse().unwrap(),
            tiers: model::Tiers::ALL,
            capacity: 100,
            address: at(port),
        };
        let moved = Announced { instance: Instance(1), address: at(2), listed: Some(at(1)) };
        assert_eq!(resolve(Some(&member(1, 1)), None), Some(at(1)));
        assert_eq!(resolve(Some(&member(1, 1)), Some(&moved)), Some(at(2)));
        assert_eq!(resolve(Some(&member(1, 3)), Some(&moved)), Some(at(3)), "it moved again");
        assert_eq!(resolve(Some(&member(2, 1)), Some(&moved)), Some(at(1)), "another instance");
        assert_eq!(resolve(None, Some(&moved)), Some(at(2)));
    }
}

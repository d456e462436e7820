//! Which machine each name in the `NS` set of a delegated zone leads to.

use std::collections::BTreeSet;
use std::net::IpAddr;

use model::Region;

/// An edge whose name server can be reached.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NameServer {
    /// Its region, if that is known.
    pub region: Option<Region>,
    /// The addresses at which it answers.
    pub addresses: BTreeSet<IpAddr>,
}

/// The server for each name, given the `present` addresses of the names. A name keeps its server
/// unless another name has it too, and the others spread over machines and regions. Empty without
/// a server.
pub fn assign_names<'a>(
    present: &[BTreeSet<IpAddr>],
    servers: &'a [NameServer],
) -> Vec<&'a NameServer> {
    let is_at = |server: &NameServer, name: usize| !server.addresses.is_disjoint(&present[name]);
    let mut chosen = Vec::new();
    for name in 0..present.len() {
        let kept = servers.iter().find(|it| is_at(it, name));
        chosen.push(kept.filter(|it| !chosen.contains(&Some(*it))));
    }
    for name in 0..present.len() {
        let cost = |server: &&NameServer| {
            let others = || chosen.iter().flatten();
            let names = others().filter(|it| **it == *server).count();
            (names, !is_at(server, name), others().filter(|it| it.region == server.region).count())
        };
        chosen[name] = chosen[name].or_else(|| servers.iter().min_by_key(cost));
    }
    chosen.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each digit is a machine. 1 to 3 are in one region, and each other one has its own.
    fn assigned(present: &str, alive: &str) -> String {
        let addresses = |it: u8| BTreeSet::from([IpAddr::from([192, 0, 2, it])]);
        let servers = Vec::from_iter(alive.bytes().map(|it| NameServer {
            region: format!("r{}", it.max(b'3')).parse().ok(),
            addresses: addresses(it),
        }));
        let present = Vec::from_iter(present.bytes().map(addresses));
        let digit = |it: &NameServer| alive.chars().nth(servers.iter().position(|one| one == it)?);
        assign_names(&present, &servers).into_iter().flat_map(digit).collect()
    }

    #[test]
    fn names_spread_and_change_only_with_their_machines() {
        for (present, alive, expect) in [
            ("----", "12", "1212"),
            ("----", "123456", "1456"),
            ("1212", "124", "1242"),
            ("1241", "124", "1241"),
            ("1241", "24", "2244"),
            ("1234", "12345", "1234"),
            ("1234", "", ""),
        ] {
            assert_eq!(assigned(present, alive), expect, "{present} with {alive}");
            assert_eq!(assigned(expect, alive), expect, "{expect} is stable");
        }
    }
}

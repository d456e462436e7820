//! What names in the zone lead to.

use std::net::IpAddr;
use std::sync::Arc;

use control::State;
use dns::{Sites, Told, Wanted};
use dns_records::Mesh;
use model::{Certificate, Distribution, Host};
use placement::routing::Family;
use wire::gossip::Facts;

use crate::routing::guide::Guide;

const HTTPS_PORT: u16 = 443;

/// The names, for the name server.
pub(crate) struct Names {
    pub(crate) guide: Arc<Guide>,
    /// The number of name servers that the zone has.
    pub(crate) name_servers: usize,
}

impl Sites for Names {
    fn find(&self, name: &str, wanted: Wanted, viewer: IpAddr) -> Option<Told> {
        let state = self.guide.mesh.follow.replica.state();
        let host = Host::parse(name).ok()?;
        // What stands for every host is no reason to say that this one exists.
        let found = state.alias_for(&host).filter(|(alias, _)| alias.as_str() != "*");
        let Some((_, distribution)) = found else {
            return state.has_alias_below(name).then(Told::default);
        };
        match wanted {
            Wanted::Protocols => Some(self.https(&state, distribution, &host)),
            _ => Some(addresses(&self.guide, Some(distribution), wanted, viewer)),
        }
    }

    fn name_server(&self, number: usize) -> Vec<IpAddr> {
        self.guide.name_server(number, self.name_servers)
    }
}

/// The names in a delegated zone. Each one directly below it leads to edges, since a CNAME outlasts its
/// site.
pub(crate) struct DelegatedNames {
    pub(crate) guide: Arc<Guide>,
    pub(crate) zone: model::Zone,
}

impl Sites for DelegatedNames {
    fn find(&self, name: &str, wanted: Wanted, viewer: IpAddr) -> Option<Told> {
        let site = self.zone.distribution_at(&Host::parse(name).ok()?)?;
        let state = self.guide.mesh.follow.replica.state();
        Some(addresses(&self.guide, state.distribution(&site).map(Arc::as_ref), wanted, viewer))
    }

    /// Their names are in the parent zone.
    fn name_server(&self, _: usize) -> Vec<IpAddr> {
        Vec::new()
    }
}

fn addresses(guide: &Guide, site: Option<&Distribution>, wanted: Wanted, viewer: IpAddr) -> Told {
    let family = match wanted {
        Wanted::Ipv4 => Family::V4,
        Wanted::Ipv6 => Family::V6,
        Wanted::Protocols | Wanted::Nothing => return Told::default(),
    };
    let guided = guide.lead(viewer, site, family);
    let chosen = guided.choice.into_iter();
    let chosen = chosen.flat_map(|choice| std::iter::once(choice.first).chain(choice.second));
    let addresses = chosen.flat_map(|at| guided.fleet.edges[at].addresses_in(family));
    Told { addresses: addresses.collect(), scope: guided.scope, ..Told::default() }
}

impl Names {
    /// What the HTTPS record of `host` says. A browser that gets one never tries without TLS (RFC
    /// 9460 §9.5), so there is none unless it holds at every edge, and for every name that leads
    /// here.
    fn https(&self, state: &State, distribution: &Distribution, host: &Host) -> Told {
        let is_cname_target =
            state.zone().and_then(|zone| zone.host_of(&distribution.name)).as_ref() == Some(host);
        let aliases = if is_cname_target { distribution.aliases.as_slice() } else { &[] };
        let certificates = state.certificates().map(|(_, held)| &*held.certificate);
        let is_secured = distribution.viewer_certificate.is_some()
            && are_covered(aliases.iter().chain([host]).collect(), certificates);
        let facts = self.guide.mesh.facts();
        let alive = facts.values().filter(|(_, is_alive)| *is_alive).map(|(said, _)| said);
        let Some(port) = common_port(alive).filter(|_| is_secured) else { return Told::default() };
        let version = distribution.http_version.unwrap_or_default();
        let all = [("h3", version.has_http3()), ("h2", version.has_http2())];
        let protocols = all.into_iter().filter_map(|(name, is_on)| is_on.then_some(name)).collect();
        Told { protocols, port: Some(port).filter(|port| *port != HTTPS_PORT), ..Told::default() }
    }
}

fn are_covered<'a>(
    mut hosts: Vec<&Host>,
    mut certificates: impl Iterator<Item = &'a Certificate>,
) -> bool {
    certificates.any(|certificate| {
        hosts.retain(|host| !certificate.covers(host));
        hosts.is_empty()
    })
}

/// The port of HTTPS, if all edges among `nodes` have the same.
fn common_port<'a>(nodes: impl Iterator<Item = &'a Facts>) -> Option<u16> {
    let port = |edge: &Facts| edge.certificates.as_ref().and(edge.https_port.or(Some(HTTPS_PORT)));
    let mut ports = nodes.filter(|node| node.front.is_some()).map(port);
    let first = ports.next()?;
    first.filter(|_| ports.all(|port| port == first))
}

#[cfg(test)]
mod tests {
    use model::CertificateOrigin;
    use wire::gossip::{Delivery, Front};

    use super::*;

    #[test]
    fn the_https_record_needs_one_port_at_all_edges() {
        let plain = Facts { front: Some(Front::default()), ..Facts::default() };
        let older = Facts { certificates: Some(Delivery::default()), ..plain.clone() };
        let at = |port| Facts { https_port: Some(port), ..older.clone() };
        for (nodes, expect) in [
            ([at(8443), at(8443)], Some(8443)),
            ([at(8443), Facts::default()], Some(8443)),
            ([at(443), older.clone()], Some(443)),
            ([at(443), at(8443)], None),
            ([at(443), plain.clone()], None),
        ] {
            assert_eq!(common_port(nodes.iter()), expect, "{nodes:?}");
        }
    }

    #[test]
    fn the_https_record_needs_a_certificate_for_every_name() {
        let hosts = ["shop.cdn.example", "shop.example"].map(|name| Host::parse(name).unwrap());
        let certificates = hosts.clone().map(|host| Certificate {
            origin: CertificateOrigin::Ordered,
            hosts: vec![host],
            issued: 0,
            expires: 0,
            chain: Vec::new(),
        });
        assert!(are_covered(hosts.iter().collect(), certificates.iter()));
        assert!(!are_covered(hosts.iter().collect(), certificates[..1].iter()));
    }
}

//! The one judgement of an edge's address, for records at providers and for the mesh's name servers.

use std::net::IpAddr;
use std::sync::Arc;

use model::origin::is_public;
use model::{Host, Need, NodeName, PriceClass, Region};

use crate::routing::records::{AddressHealth, EdgeSurvey};

/// Sentences about addresses that are left out, in one survey.
const NOTES_MAX: usize = 8;

/// An edge as the log, gossip and probes have it.
#[derive(Clone, Debug)]
pub struct EdgeStatus {
    /// Its name.
    pub name: NodeName,
    /// Its region.
    pub region: Region,
    /// Whether gossip has it alive.
    pub is_alive: bool,
    /// Whether it is to get no new viewers.
    pub is_draining: bool,
    /// Whether it listens for HTTP at another port than viewers use. That may be forwarded.
    pub has_other_port: bool,
    /// The first price class that includes it.
    pub price_class: PriceClass,
    /// What it is expected to have, and lacks.
    pub lacks: Vec<Need>,
    /// Where viewers reach it.
    pub addresses: Vec<ProbedAddress>,
    /// The domains for which it has no certificate, sorted. `None` until it has answered.
    pub without_certificate: Option<Arc<[Host]>>,
    /// Whether it knew the present domains when it answered.
    pub knows_domains: bool,
}

/// An address, and what most of its probes have found. `None` without a result.
#[derive(Clone, Copy, Debug)]
pub struct ProbedAddress {
    /// The address.
    pub ip: IpAddr,
    /// The ports for viewers.
    pub web: Option<WebPorts>,
    /// Whether it answers for the delegated zone, over UDP and TCP.
    pub dns: Option<bool>,
}

/// Which ports for viewers answer.
#[derive(Clone, Copy, Debug)]
pub struct WebPorts {
    /// With Shoal's own response to the health request.
    pub http: bool,
    /// With a connection.
    pub https: bool,
}

/// What an address is to be used for.
#[derive(Clone, Copy, Debug)]
pub struct Demand<'a> {
    /// What must answer there.
    pub service: Service,
    /// The dearest edges that may be used.
    pub price_class: PriceClass,
    /// Whether it may be private.
    pub allows_private: bool,
    /// What its edge must have.
    pub needs: &'a [Need],
    /// The regions that are preferred, if any.
    pub regions: &'a [Region],
}

/// What must answer at an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Service {
    /// HTTP.
    Http,
    /// HTTP, and HTTPS with a certificate.
    Https,
    /// The name server of the delegated zone.
    Dns,
}

/// Why an address is not to be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EdgeFault {
    /// Its edge is drained.
    Drained,
    /// Its edge is too dear.
    OutOfClass,
    /// Its edge lacks a file.
    Lacks(Need),
    /// It is not public.
    Private,
    /// Gossip has its edge dead.
    Down,
    /// Its edge listens at another port, and 80 is not forwarded.
    NotAtPort80,
    /// Its edge has no certificate for the domain.
    NoCertificate,
    /// The service does not answer.
    Unreached(Service),
    /// No probe has a result yet.
    Unprobed,
}

impl Demand<'static> {
    /// That of no site in particular.
    pub const fn of(service: Service, allows_private: bool) -> Demand<'static> {
        Demand { service, price_class: PriceClass::All, allows_private, needs: &[], regions: &[] }
    }
}

impl EdgeStatus {
    /// Whether `address` meets `demand`. `has_certificate` is about the domain in question, and `None`
    /// while the edge may not know that.
    pub fn judge(
        &self,
        address: &ProbedAddress,
        demand: &Demand<'_>,
        has_certificate: Option<bool>,
    ) -> Result<(), EdgeFault> {
        let needs_tls = demand.service == Service::Https;
        Err(match (address.web, self.unmet(demand)) {
            _ if self.is_draining => EdgeFault::Drained,
            _ if self.price_class > demand.price_class => EdgeFault::OutOfClass,
            (_, Some(need)) => EdgeFault::Lacks(need),
            _ if !demand.allows_private && !is_public(address.ip) => EdgeFault::Private,
            _ if !self.is_alive => EdgeFault::Down,
            _ if demand.service == Service::Dns => match address.dns {
                Some(true) => return Ok(()),
                Some(false) => EdgeFault::Unreached(Service::Dns),
                None => EdgeFault::Unprobed,
            },
            (Some(WebPorts { http: false, .. }), _) if self.has_other_port => {
                EdgeFault::NotAtPort80
            }
            (Some(WebPorts { http: false, .. }), _) => EdgeFault::Unreached(Service::Http),
            _ if needs_tls && has_certificate == Some(false) => EdgeFault::NoCertificate,
            (Some(WebPorts { https: false, .. }), _) if needs_tls => {
                EdgeFault::Unreached(Service::Https)
            }
            (Some(_), _) if has_certificate.is_some() => return Ok(()),
            _ => EdgeFault::Unprobed,
        })
    }

    /// Whether it has a certificate for `host`, as of its last answer.
    pub fn has_certificate(&self, host: &Host) -> Option<bool> {
        Some(self.without_certificate.as_ref()?.binary_search(host).is_err())
    }

    fn unmet(&self, demand: &Demand<'_>) -> Option<Need> {
        self.lacks.iter().find(|it| demand.needs.contains(it)).copied()
    }
}

impl EdgeFault {
    /// What it means for records, which follow failures with a delay.
    pub fn health(self) -> AddressHealth {
        use EdgeFault::*;
        match self {
            Drained | OutOfClass | Lacks(_) | Private => AddressHealth::Excluded,
            Down | NotAtPort80 | NoCertificate | Unreached(_) => AddressHealth::Failing,
            Unprobed => AddressHealth::Unknown,
        }
    }

    /// What an operator should know of it.
    fn note(self) -> Option<&'static str> {
        Some(match self {
            EdgeFault::OutOfClass | EdgeFault::Unprobed => return None,
            EdgeFault::Drained => "is drained",
            EdgeFault::Lacks(Need::Countries) => "has no database of countries",
            EdgeFault::Lacks(_) => "has no key for the bucket",
            EdgeFault::Private => {
                "is private: set http.advertise on the node, or private_addresses"
            }
            EdgeFault::Down => "is down",
            EdgeFault::NotAtPort80 => "does not answer at port 80: start it with --http 80",
            EdgeFault::NoCertificate => "has no certificate yet",
            EdgeFault::Unreached(Service::Http) => "does not answer over HTTP",
            EdgeFault::Unreached(Service::Https) => {
                "does not answer at the HTTPS port that viewers use"
            }
            EdgeFault::Unreached(Service::Dns) => "does not answer at port 53 over UDP and TCP",
        })
    }
}

/// Judges all addresses, for the records of `host` if they are a site's. Also says why some cannot be
/// used.
pub fn survey(
    edges: &[EdgeStatus],
    mut demand: Demand<'_>,
    host: Option<&Host>,
) -> (EdgeSurvey, Vec<String>) {
    let has_certificate = |edge: &EdgeStatus| match host {
        Some(host) => edge.has_certificate(host).filter(|_| edge.knows_domains),
        None => Some(true),
    };
    // A certificate may also be in a node's file.
    if host.is_some() && edges.iter().any(|it| has_certificate(it) == Some(true)) {
        demand.service = Service::Https;
    }
    // If all lack something, no answer would be worse than their errors.
    if !edges.iter().any(|it| it.is_alive && !it.is_draining && it.unmet(&demand).is_none()) {
        demand.needs = &[];
    }
    let mut survey = EdgeSurvey::default();
    let mut notes = Vec::new();
    for edge in edges {
        let mut faults = Vec::new();
        for address in &edge.addresses {
            let fault = edge.judge(address, &demand, has_certificate(edge)).err();
            let health = fault.map_or(AddressHealth::Healthy, EdgeFault::health);
            let known = survey.addresses.entry(address.ip).or_insert(health);
            *known = health.max(*known);
            survey.preferred.extend(demand.regions.contains(&edge.region).then_some(address.ip));
            if let Some(note) = fault.and_then(EdgeFault::note).filter(|_| notes.len() < NOTES_MAX)
            {
                notes.push(format!("{} at {} {note}", edge.name, address.ip));
            }
            faults.extend((health != AddressHealth::Excluded).then_some(fault));
        }
        let all_have = |fault| !faults.is_empty() && faults.iter().all(|it| *it == Some(fault));
        // This node may never have heard of a dead edge's addresses.
        let is_unheard = edge.addresses.is_empty()
            && !edge.is_draining
            && edge.price_class <= demand.price_class
            && edge.unmet(&demand).is_none();
        if is_unheard || !(faults.is_empty() || all_have(EdgeFault::NotAtPort80)) {
            survey.edges += 1;
            survey.dead +=
                usize::from(!edge.is_alive || all_have(EdgeFault::Unreached(Service::Http)));
        }
    }
    let has_edge = |region: &&Region| edges.iter().any(|it| it.region == **region);
    let unknown = demand.regions.iter().filter(|it| !has_edge(it));
    notes.extend(unknown.map(|it| format!("dns_regions has {it}, and no edge is there")));
    (survey, notes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edge(ip: [u8; 4], http: bool, https: bool) -> EdgeStatus {
        let web = Some(WebPorts { http, https });
        EdgeStatus {
            name: "edge".parse().unwrap(),
            region: "eu".parse().unwrap(),
            is_alive: true,
            is_draining: false,
            has_other_port: false,
            price_class: PriceClass::Class100,
            lacks: Vec::new(),
            addresses: vec![ProbedAddress { ip: ip.into(), web, dns: Some(false) }],
            without_certificate: None,
            knows_domains: true,
        }
    }

    #[test]
    fn an_address_must_serve_what_it_is_used_for() {
        use Service::{Dns, Http, Https};
        let public = [9, 9, 9, 1];
        for (edge, service, has_certificate, expect) in [
            (edge(public, true, false), Http, Some(false), Ok(())),
            (edge(public, true, true), Https, Some(true), Ok(())),
            (edge(public, false, true), Https, Some(true), Err(EdgeFault::Unreached(Http))),
            (edge(public, true, false), Https, Some(true), Err(EdgeFault::Unreached(Https))),
            (edge(public, true, true), Https, Some(false), Err(EdgeFault::NoCertificate)),
            (edge(public, true, true), Http, None, Err(EdgeFault::Unprobed)),
            (edge(public, true, true), Dns, Some(true), Err(EdgeFault::Unreached(Dns))),
            (edge([10, 0, 0, 1], true, true), Http, Some(true), Err(EdgeFault::Private)),
        ] {
            let demand = Demand::of(service, false);
            assert_eq!(edge.judge(&edge.addresses[0], &demand, has_certificate), expect);
        }
    }

    #[test]
    fn a_closed_port_53_makes_no_edge_look_dead() {
        let edges = [edge([9, 9, 9, 1], true, true), edge([9, 9, 9, 2], false, true)];
        let dead = |service| survey(&edges, Demand::of(service, false), None).0.dead;
        assert_eq!([dead(Service::Dns), dead(Service::Http)], [0, 1]);
    }
}

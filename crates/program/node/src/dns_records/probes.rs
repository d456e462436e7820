//! Which addresses of edges viewers reach, and for which domains.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use control::State;
use edge::HEALTH_HOST;
use flow::is_public;
use follow::join_all;
use http::Method;
use http::header::CACHE_CONTROL;
use http_client::Call;
use membership::Gossip;
use model::dns_provider::DnsProvider;
use model::{CacheKey, Distribution, Host, Member, Need, NodeName, PriceClass, Tier};
use placement::routing::{AddressHealth, EdgeSurvey, is_unreached, watchers};
use ports::Members;
use tokio::time::timeout;
use wire::dns::{ProbeEdges, Probed};
use wire::gossip::Facts;

use super::DnsRecords;

const TIMEOUT: Duration = Duration::from_secs(2);
/// Records have no ports. So once any edge has one of these, viewers expect it of all.
const HTTP_PORT: u16 = 80;
const HTTPS_PORT: u16 = 443;
/// Sentences about addresses that are left out, for one domain.
const NOTES_MAX: usize = 8;

/// An edge as the log and gossip have it.
pub(super) struct Edge {
    name: NodeName,
    is_alive: bool,
    is_draining: bool,
    /// Whether it listens for HTTP at another port than viewers use. That may be forwarded.
    has_other_port: bool,
    price_class: PriceClass,
    addresses: Vec<IpAddr>,
    /// What it is expected to have, and lacks.
    lacks: Vec<Need>,
}

/// The results of the last round.
#[derive(Default)]
pub(super) struct Probes {
    /// Whether most probes got an answer from the ports for HTTP and HTTPS.
    reached: HashMap<(NodeName, IpAddr), [bool; 2]>,
    /// Of the edges that know the present domains.
    without_certificate: HashMap<NodeName, Vec<Host>>,
    /// Those domains.
    domains: Vec<Host>,
}

pub(super) fn edges(records: &DnsRecords, state: &State) -> Vec<Edge> {
    let facts = records.gossip.facts();
    let mesh = records.neighbours.mesh();
    let [http_port, _] = viewer_ports(&facts);
    let edge = |member: &Member| {
        let said = facts.get(&member.name).map(|(said, _)| said);
        let front = said.and_then(|it| it.front.as_ref());
        let own_port = said.and_then(|it| it.http).map(|it| it.port());
        Edge {
            name: member.name.clone(),
            is_alive: mesh.lives(&member.name),
            is_draining: state.draining_since(&member.name).is_some(),
            has_other_port: http_port.is_some() && own_port.is_some() && own_port != http_port,
            lacks: Vec::from_iter(
                said.iter()
                    .flat_map(|it| &it.lacks)
                    .copied()
                    .filter(|it| it.applies_to(member.tiers)),
            ),
            price_class: front.map_or(PriceClass::Class100, |it| it.price_class),
            addresses: front
                .iter()
                .flat_map(|it| &it.addresses)
                .map(IpAddr::to_canonical)
                .collect(),
        }
    };
    state.roster().filter(|it| it.tiers.contains(Tier::Edge)).map(edge).collect()
}

/// The ports for HTTP and HTTPS, each if any edge has the usual one.
fn viewer_ports(facts: &BTreeMap<NodeName, (Facts, bool)>) -> [Option<u16>; 2] {
    let edges = || facts.values().map(|(said, _)| said).filter(|it| it.front.is_some());
    [
        edges().filter_map(|it| Some(it.http?.port())).find(|it| *it == HTTP_PORT),
        edges().filter_map(|it| it.https_port).find(|it| *it == HTTPS_PORT),
    ]
}

/// The drained edges, without the addresses that an edge in service has too.
pub(super) fn drained(edges: &[Edge]) -> Vec<(&NodeName, Vec<IpAddr>)> {
    let is_in_service =
        |it: &IpAddr| edges.iter().any(|edge| !edge.is_draining && edge.addresses.contains(it));
    let own =
        |edge: &Edge| edge.addresses.iter().copied().filter(|it| !is_in_service(it)).collect();
    edges.iter().filter(|it| it.is_draining).map(|edge| (&edge.name, own(edge))).collect()
}

/// Has each address probed by the edge's watchers among the nodes of its family, or else by the
/// edge itself.
pub(super) async fn run(records: &DnsRecords) -> Probes {
    let state = records.state();
    let edges = edges(records, &state);
    let mesh = records.neighbours.mesh();
    let allows_private = state.dns_providers().any(|it| it.private_addresses);
    let has_family = |member: &Member, address: &IpAddr| {
        let own = edges.iter().filter(|it| it.name == member.name).flat_map(|it| &it.addresses);
        // A node with only private addresses may have no route to public ones.
        own.chain([&member.address.ip().to_canonical()])
            .any(|it| it.is_ipv4() == address.is_ipv4() && is_public(*it) == is_public(*address))
    };
    let mut targets = HashMap::<NodeName, ProbeEdges>::new();
    for edge in edges.iter().filter(|it| it.is_alive) {
        let Some(member) = state.member(&edge.name) else { continue };
        targets.entry(edge.name.clone()).or_default();
        for address in edge.addresses.iter().filter(|it| allows_private || is_public(**it)) {
            let able = state.roster().filter(|it| mesh.lives(&it.name) && has_family(it, address));
            let probers = Some(watchers(member, able)).filter(|it| !it.is_empty());
            for prober in probers.unwrap_or_else(|| vec![&edge.name]) {
                targets.entry(prober.clone()).or_default().0.push((edge.name.clone(), *address));
            }
        }
    }
    let targets = Vec::from_iter(targets);
    let responses =
        join_all(targets.iter().map(|(node, query)| records.nodes.ask(node, query))).await;
    let (domains, hash) = domains(&state);
    let mut probes = Probes { domains, ..Probes::default() };
    let mut results = HashMap::<_, Vec<[bool; 2]>>::new();
    for ((node, query), response) in targets.into_iter().zip(responses) {
        let Ok(Probed { reached, domains_hash, without_certificate }) = response else { continue };
        for (target, result) in query.0.into_iter().zip(reached) {
            results.entry(target).or_default().extend(result);
        }
        if domains_hash == hash {
            probes.without_certificate.insert(node, without_certificate);
        }
    }
    for (target, results) in results.into_iter().filter(|(_, it)| !it.is_empty()) {
        probes
            .reached
            .insert(target, [0, 1].map(|port| !is_unreached(results.iter().map(|it| it[port]))));
    }
    probes
}

/// Answers the leader. Only addresses that their edges publish are probed.
pub(crate) async fn answer(
    ProbeEdges(targets): ProbeEdges,
    gossip: &Gossip,
    state: &State,
    certificates: Option<&gateway::Certificates>,
) -> Probed {
    let facts = &gossip.facts();
    let [http_port, https_port] = viewer_ports(facts);
    let probe = |(edge, address): (NodeName, IpAddr)| async move {
        let (said, _) = facts.get(&edge)?;
        said.front.as_ref()?.addresses.iter().find(|it| it.to_canonical() == address)?;
        let http = is_edge_at(SocketAddr::new(address, http_port.unwrap_or(said.http?.port())));
        let https = async {
            let Some(port) =
                said.https_port.filter(|it| https_port.is_none_or(|usual| usual == *it))
            else {
                return false;
            };
            matches!(timeout(TIMEOUT, http_client::connect((address, port))).await, Ok(Ok(_)))
        };
        let (http, https) = tokio::join!(http, https);
        Some([http, https])
    };
    let (mut without_certificate, domains_hash) = domains(state);
    without_certificate.retain(|host| certificates.is_none_or(|it| !it.cover(host.as_str())));
    Probed {
        reached: join_all(targets.into_iter().map(probe)).await,
        domains_hash,
        without_certificate,
    }
}

/// Whether the health request gets an edge's answer, and not that of a web server on its machine.
async fn is_edge_at(address: SocketAddr) -> bool {
    let call = Call { method: Method::HEAD, ..Call::get(HEALTH_HOST, "/") };
    let answer = http_client::send(address, call, TIMEOUT).await;
    answer.is_ok_and(|it| {
        it.status.is_success() && it.headers.get(CACHE_CONTROL).is_some_and(|it| it == "no-store")
    })
}

/// The domains that have a provider, sorted, and their hash.
fn domains(state: &State) -> (Vec<Host>, u64) {
    let domains = model::sort::distinct(state.dns_domains().map(|(host, _)| host.clone()));
    let names = Vec::from_iter(domains.iter().map(|it| it.as_str().as_bytes()));
    let hash = CacheKey::of(&names).ring_point();
    (domains, hash)
}

impl Probes {
    /// The edges that could serve `host`, and why some of their addresses cannot.
    pub(super) fn survey(
        &self,
        edges: &[Edge],
        host: &Host,
        site: &Distribution,
        provider: &DnsProvider,
    ) -> (EdgeSurvey, Vec<String>) {
        let has_certificate = |edge: &Edge| {
            self.domains.binary_search(host).ok()?;
            Some(self.without_certificate.get(&edge.name)?.binary_search(host).is_err())
        };
        // A certificate may also be in a node's file.
        let needs_tls = site.viewer_certificate.is_some_and(|it| it.certificate.is_some())
            || edges.iter().any(|edge| has_certificate(edge) == Some(true));
        let is_allowed = |address: &IpAddr| provider.private_addresses || is_public(*address);
        let needs = Vec::from_iter(site.needs());
        let unmet = |edge: &Edge| edge.lacks.iter().find(|it| needs.contains(it)).copied();
        // If all lack something, no answer would be worse than their errors.
        let is_any_able =
            edges.iter().any(|it| it.is_alive && !it.is_draining && unmet(it).is_none());
        let (mut survey, mut notes) = (EdgeSurvey::default(), Vec::new());
        for edge in edges {
            let reached = |address: &IpAddr| self.reached.get(&(edge.name.clone(), *address));
            let is_in_class = edge.price_class <= site.price_class;
            let unmet = unmet(edge).filter(|_| is_any_able);
            for address in &edge.addresses {
                let (health, why) = match (reached(address), has_certificate(edge)) {
                    _ if edge.is_draining => (AddressHealth::Excluded, "is drained"),
                    _ if !is_in_class => (AddressHealth::Excluded, ""),
                    _ if unmet == Some(Need::Countries) => {
                        (AddressHealth::Excluded, "has no database of countries")
                    }
                    _ if unmet.is_some() => (AddressHealth::Excluded, "has no key for the bucket"),
                    _ if !is_allowed(address) => (
                        AddressHealth::Excluded,
                        "is private: set http.advertise on the node, or private_addresses",
                    ),
                    _ if !edge.is_alive => (AddressHealth::Failing, "is down"),
                    (Some([false, _]), _) if edge.has_other_port => (
                        AddressHealth::Failing,
                        "does not answer at port 80: start it with --http 80",
                    ),
                    (Some([false, _]), _) => (AddressHealth::Failing, "does not answer over HTTP"),
                    (_, Some(false)) if needs_tls => {
                        (AddressHealth::Failing, "has no certificate yet")
                    }
                    (Some([_, false]), _) if needs_tls => (
                        AddressHealth::Failing,
                        "does not answer at the HTTPS port that viewers use",
                    ),
                    (Some(_), Some(_)) => (AddressHealth::Healthy, ""),
                    (None, _) | (_, None) => (AddressHealth::Unknown, ""),
                };
                let known = survey.addresses.entry(*address).or_insert(health);
                *known = health.max(*known);
                if !why.is_empty() && notes.len() < NOTES_MAX {
                    notes.push(format!("{} at {address} {why}", edge.name));
                }
            }
            let mut allowed = edge.addresses.iter().filter(|it| is_allowed(it)).peekable();
            // This node may never have heard of a dead edge's addresses.
            if is_in_class
                && !edge.is_draining
                && unmet.is_none()
                && (edge.addresses.is_empty() || allowed.peek().is_some())
            {
                let is_unreached = allowed.peek().is_some()
                    && allowed.all(|it| matches!(reached(it), Some([false, _])));
                if !(is_unreached && edge.has_other_port) {
                    survey.edges += 1;
                    survey.dead += usize::from(!edge.is_alive || is_unreached);
                }
            }
        }
        (survey, notes)
    }
}

//! Which addresses of edges answer. The leader and each name server ask the same nodes to find out.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use control::State;
use futures_util::FutureExt;
use futures_util::future::{OptionFuture, join};
use model::origin::is_public;
use model::{CacheKey, Host, Member, NodeName, PriceClass, Tier};
use parking_lot::Mutex;
use placement::routing::{EdgeStatus, ProbedAddress, WebPorts, is_unreached, watchers};
use wire::dns::{ProbeEdges, ProbeNameServers};

use crate::Ports;
use crate::ports::AllFacts;
use crate::task::Task;

/// Records have no ports. So once any edge has one of these, viewers expect it of all.
const HTTP_PORT: u16 = 80;
const HTTPS_PORT: u16 = 443;

type Target = (NodeName, IpAddr);

/// The health of edges, as their probers have last told it.
pub struct Probes {
    ports: Ports,
    /// One for each prober, so that a dead one delays no other.
    queries: Mutex<BTreeMap<NodeName, Task>>,
    answers: Arc<Mutex<BTreeMap<NodeName, Answer>>>,
}

/// What one node has found.
struct Answer {
    web: Vec<(Target, Option<[bool; 2]>)>,
    dns: Vec<(Target, Option<bool>)>,
    domains_hash: u64,
    without_certificate: Arc<[Host]>,
}

impl Probes {
    pub(crate) fn new(ports: Ports) -> Probes {
        Probes { ports, queries: Mutex::default(), answers: Arc::default() }
    }

    /// All edges of the roster.
    pub fn edges(&self, state: &State) -> Vec<EdgeStatus> {
        let facts = self.ports.mesh.facts();
        let [http_port, _] = viewer_ports(&facts);
        let answers = self.answers.lock();
        let (_, domains_hash) = domains(state);
        let web = by_target(answers.values().flat_map(|it| &it.web));
        let dns = by_target(answers.values().flat_map(|it| &it.dns));
        let edge = |member: &Member| {
            let said = facts.get(&member.name).map(|(said, _)| said);
            let own_port = said.and_then(|it| it.http).map(|it| it.port());
            let lacks =
                said.iter().flat_map(|it| &it.lacks).filter(|it| it.applies_to(member.tiers));
            let answer = answers.get(&member.name);
            let probed = |ip| {
                let target = (member.name.clone(), ip);
                let web = web.get(&target).map(|all| {
                    let [http, https] =
                        [0, 1].map(|port| !is_unreached(all.iter().map(|it| it[port])));
                    WebPorts { http, https }
                });
                let dns = dns.get(&target).map(|all| !is_unreached(all.iter().copied()));
                ProbedAddress { ip, web, dns }
            };
            EdgeStatus {
                name: member.name.clone(),
                region: member.region.clone(),
                is_alive: is_alive(&facts, &member.name),
                is_draining: state.draining_since(&member.name).is_some(),
                has_other_port: http_port.is_some() && own_port.is_some() && own_port != http_port,
                price_class: said
                    .and_then(|it| it.front.as_ref())
                    .map_or(PriceClass::Class100, |it| it.price_class),
                lacks: lacks.copied().collect(),
                addresses: addresses(&facts, &member.name).map(probed).collect(),
                without_certificate: answer.map(|it| it.without_certificate.clone()),
                knows_domains: answer.is_some_and(|it| it.domains_hash == domains_hash),
            }
        };
        state.roster().filter(|it| it.tiers.contains(Tier::Edge)).map(edge).collect()
    }

    /// Asks each prober whose last query has ended. Only the leader needs to know about port 53.
    pub(crate) fn ask(&self, is_leader: bool) {
        let state = self.ports.mesh.state();
        let asks_for_zone = is_leader && state.delegation().is_some();
        let assigned = assign(&state, &self.ports.mesh.facts(), self.ports.mesh.is_name_server());
        let mut queries = self.queries.lock();
        queries.retain(|node, _| assigned.contains_key(node));
        self.answers.lock().retain(|node, _| assigned.contains_key(node));
        for (node, targets) in assigned {
            let query = || {
                let query = query(self.ports.clone(), node.clone(), targets.clone(), asks_for_zone);
                let answers = self.answers.clone();
                let node = node.clone();
                let store = move |answer| match answer {
                    Some(answer) => drop(answers.lock().insert(node, answer)),
                    None => drop(answers.lock().remove(&node)),
                };
                Some(query.map(store).boxed())
            };
            queries.entry(node.clone()).or_default().start(&*self.ports.host, &query);
        }
    }

    pub(crate) fn forget(&self) {
        self.queries.lock().clear();
        self.answers.lock().clear();
    }
}

async fn query(
    ports: Ports,
    node: NodeName,
    targets: Vec<Target>,
    asks_for_zone: bool,
) -> Option<Answer> {
    // That a node reaches its own port says nothing about its firewall. So that only keeps the last
    // name server listed.
    let state = ports.mesh.state();
    let counts = |(edge, address): &&Target| *edge != node || state.is_name_server(&[*address]);
    let others = ProbeNameServers(targets.iter().filter(counts).cloned().collect());
    let targets = ProbeEdges(targets);
    let dns = OptionFuture::from(asks_for_zone.then(|| ports.nodes.ask(&node, &others)));
    let (web, dns) = join(ports.nodes.ask(&node, &targets), dns).await;
    let web = web.ok()?;
    Some(Answer {
        web: targets.0.into_iter().zip(web.reached).collect(),
        dns: others.0.into_iter().zip(dns.into_iter().flatten().flatten()).collect(),
        domains_hash: web.domains_hash,
        without_certificate: web.without_certificate.into(),
    })
}

/// What each node probes. An address goes to the edge's watchers among the nodes of its kind, or else
/// to the edge itself. Every live edge is asked, for its certificates.
fn assign(
    state: &State,
    facts: &AllFacts,
    is_name_server: bool,
) -> BTreeMap<NodeName, Vec<Target>> {
    let allows_private = is_name_server || state.dns_providers().any(|it| it.private_addresses);
    // A node with only private addresses may have no route to public ones.
    let kind = |address: IpAddr| (address.is_ipv4(), is_public(address));
    let alive = state.roster().filter(|it| is_alive(facts, &it.name));
    let alive = Vec::from_iter(alive.map(|member| {
        let own = addresses(facts, &member.name).chain([member.address.ip().to_canonical()]);
        (member, Vec::from_iter(own.map(kind)))
    }));
    let mut assigned = BTreeMap::<NodeName, Vec<Target>>::new();
    for (edge, _) in alive.iter().filter(|(it, _)| it.tiers.contains(Tier::Edge)) {
        assigned.entry(edge.name.clone()).or_default();
        for address in addresses(facts, &edge.name).filter(|it| allows_private || is_public(*it)) {
            let able = alive.iter().filter(|(_, kinds)| kinds.contains(&kind(address)));
            let probers = Some(watchers(edge, able.map(|it| it.0))).filter(|it| !it.is_empty());
            for prober in probers.unwrap_or_else(|| vec![&edge.name]) {
                assigned.entry(prober.clone()).or_default().push((edge.name.clone(), address));
            }
        }
    }
    assigned
}

fn by_target<'a, T: Copy + 'a>(
    results: impl Iterator<Item = &'a (Target, Option<T>)>,
) -> BTreeMap<&'a Target, Vec<T>> {
    let mut all = BTreeMap::<_, Vec<T>>::new();
    for (target, result) in results {
        result.iter().for_each(|it| all.entry(target).or_default().push(*it));
    }
    all
}

fn is_alive(facts: &AllFacts, node: &NodeName) -> bool {
    facts.get(node).is_some_and(|(_, is_alive)| *is_alive)
}

fn addresses<'a>(facts: &'a AllFacts, node: &NodeName) -> impl Iterator<Item = IpAddr> + use<'a> {
    let front = facts.get(node).and_then(|(said, _)| said.front.as_ref());
    front.into_iter().flat_map(|it| &it.addresses).map(IpAddr::to_canonical)
}

/// The ports for HTTP and HTTPS, each if any edge has the usual one.
pub fn viewer_ports(facts: &AllFacts) -> [Option<u16>; 2] {
    let edges = || facts.values().map(|(said, _)| said).filter(|it| it.front.is_some());
    [
        edges().filter_map(|it| Some(it.http?.port())).find(|it| *it == HTTP_PORT),
        edges().filter_map(|it| it.https_port).find(|it| *it == HTTPS_PORT),
    ]
}

/// The domains that have a provider, sorted, and their hash.
pub fn domains(state: &State) -> (Vec<&Host>, u64) {
    let domains = model::sort::distinct(state.dns_domains().map(|(host, _)| host));
    let names = Vec::from_iter(domains.iter().map(|it| it.as_str().as_bytes()));
    let hash = CacheKey::of(&names).ring_point();
    (domains, hash)
}

/// The drained edges, without the addresses that an edge in service has too.
pub(crate) fn drained(edges: &[EdgeStatus]) -> Vec<(&NodeName, Vec<String>)> {
    let in_service = edges.iter().filter(|it| !it.is_draining).flat_map(|it| &it.addresses);
    let in_service = Vec::from_iter(in_service.map(|it| it.ip));
    let own = |edge: &EdgeStatus| {
        let own = edge.addresses.iter().filter(|it| !in_service.contains(&it.ip));
        own.map(|it| it.ip.to_string()).collect()
    };
    edges.iter().filter(|it| it.is_draining).map(|edge| (&edge.name, own(edge))).collect()
}

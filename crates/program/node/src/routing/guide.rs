//! Knows all edges, and where to send a viewer.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use control::State;
use dns_records::{Mesh, Probes};
use machine::Machine;
use model::origin::is_public;
use model::{Distribution, DistributionName, Member, Network, NodeName, PriceClass};
use parking_lot::{Mutex, MutexGuard};
use placement::routing::{
    Apart, Choice, Condition, Demand, Edge, EdgeFault, EdgeId, EdgeStatus, Family, Fleet, Here,
    Known, Last, Place, Ranked, Service, Viewer,
};
use ports::Countries;
use wire::gossip::Facts;
use wire::routing::{Route, Stop};

use crate::config::RoutingSettings;
use crate::routing::records::RecordsPort;
use crate::serving::countries::Atlas;

/// What the guide is made of.
pub(crate) struct Guide {
    pub(crate) me: Member,
    pub(crate) mesh: Arc<RecordsPort>,
    pub(crate) probes: Arc<Probes>,
    pub(crate) atlas: Arc<Atlas>,
    pub(crate) learned: Learned,
    pub(crate) last: Last,
}

/// What it has learned so far.
pub(crate) struct Learned {
    pub(crate) fleet: ArcSwap<Fleet>,
    pub(crate) known: ArcSwap<Known>,
    /// Each edge with the sites for which it lacks a certificate that another one has.
    health: ArcSwap<BTreeMap<NodeName, (EdgeStatus, BTreeSet<DistributionName>)>>,
    numbers: Mutex<Numbers>,
}

/// The numbers of edges, and how far these are from each other.
#[derive(Default)]
pub(super) struct Numbers {
    pub(super) edges: BTreeMap<NodeName, EdgeId>,
    pub(super) apart: BTreeMap<(EdgeId, EdgeId), f32>,
    /// Whether the distances in the fleet are older than these.
    pub(super) is_news: bool,
}

impl Numbers {
    /// The number of an edge: it gets the lowest free one.
    pub(super) fn of(&mut self, name: &NodeName) -> EdgeId {
        if let Some(id) = self.edges.get(name) {
            return *id;
        }
        let is_free = |id: &EdgeId| !self.edges.values().any(|taken| taken == id);
        let id = (0..u16::MAX).map(EdgeId).find(is_free).unwrap_or(EdgeId(u16::MAX));
        self.edges.insert(name.clone(), id);
        self.is_news = true;
        id
    }
}

/// The edges for one viewer, and the answer that follows.
pub(super) struct Guided {
    pub(super) fleet: Arc<Fleet>,
    pub(super) ranked: Vec<Ranked>,
    pub(super) choice: Option<Choice>,
    /// The number of leading bits of the viewer's address that it depends on.
    pub(super) scope: u8,
}

impl Learned {
    pub(crate) fn nothing(me: &Member, settings: &RoutingSettings) -> Learned {
        let place =
            settings.location.and_then(|[latitude, longitude]| Place::at(latitude, longitude));
        let here = Here { region: me.region.clone(), place };
        let fleet =
            Fleet { edges: Vec::new(), weights: settings.weights, here, apart: Arc::default() };
        Learned {
            fleet: ArcSwap::from_pointee(fleet),
            known: ArcSwap::default(),
            health: ArcSwap::default(),
            numbers: Mutex::default(),
        }
    }

    pub(super) fn numbers(&self) -> MutexGuard<'_, Numbers> {
        self.numbers.lock()
    }
}

impl Guide {
    /// Takes over what gossip and probes say of edges.
    pub(crate) fn refresh(&self) {
        let state = self.mesh.state();
        let facts = self.mesh.facts();
        let statuses = self.probes.edges(&state);
        let edges = statuses.iter().zip(usable_addresses(&state, &statuses));
        let edges = edges.filter_map(|(status, usable)| {
            self.edge(&state, status, &facts.get(&status.name)?.0, usable)
        });
        let mut edges = Vec::from_iter(edges);
        // An answer of the other family is better than that of a dead edge.
        if edges.iter().any(Edge::takes_viewers) {
            edges.iter_mut().filter(|it| !it.takes_viewers()).for_each(|it| it.addresses.clear());
        }
        let health = statuses.iter().map(|edge| {
            let is_elsewhere =
                |host: &&_| statuses.iter().any(|it| it.has_certificate(host) == Some(true));
            let hosts =
                edge.without_certificate.iter().flat_map(|it| it.iter()).filter(is_elsewhere);
            let sites = hosts.filter_map(|it| Some(state.with_alias(it.as_str())?.1.name.clone()));
            (edge.name.clone(), (edge.clone(), sites.collect()))
        });
        self.learned.health.store(Arc::new(health.collect()));
        let before = self.learned.fleet.load();
        if before.edges == edges && !self.learned.numbers().is_news {
            return;
        }
        let mut numbers = self.learned.numbers();
        let apart = match std::mem::take(&mut numbers.is_news) {
            true => Arc::new(Apart::of(&edges, &numbers.apart)),
            false => before.apart.clone(),
        };
        drop(numbers);
        let weights = before.weights;
        let region = state.member(&self.me.name).unwrap_or(&self.me).region.clone();
        let own_place = edges.iter().find(|it| it.name == self.me.name).and_then(|it| it.place);
        let here = Here { region, place: own_place.or(before.here.place) };
        self.learned.fleet.store(Arc::new(Fleet { edges, weights, here, apart }));
    }

    fn edge(
        &self,
        state: &State,
        status: &EdgeStatus,
        said: &Facts,
        usable: Vec<IpAddr>,
    ) -> Option<Edge> {
        let front = said.front.as_ref()?;
        let condition = match usable.is_empty() {
            true if status.is_alive && status.is_draining => Condition::Draining,
            true => Condition::Dead,
            false if said.lease.is_none_or(|age| age > state.lease()) => Condition::Fenced,
            false => Condition::Serving,
        };
        Some(Edge {
            id: self.learned.numbers().of(&status.name),
            name: status.name.clone(),
            region: status.region.clone(),
            place: front.place.and_then(Place::of_tenths),
            price_class: front.price_class,
            addresses: if usable.is_empty() { front.addresses.clone() } else { usable },
            condition,
            load: f32::from(said.strain.load) / 100.0,
            failing: f32::from(said.strain.failing) / 100.0,
        })
    }

    /// Leaves out the edges that cannot serve `site`, unless none can.
    fn retain_able(
        &self,
        ranked: &mut Vec<Ranked>,
        fleet: &Fleet,
        site: &Distribution,
        family: Family,
    ) {
        let health = self.learned.health.load();
        let needs = Vec::from_iter(site.needs());
        let service =
            if site.viewer_certificate.is_some() { Service::Https } else { Service::Http };
        let demand = Demand { needs: &needs, ..Demand::of(service, true) };
        let is_able = |it: &Ranked| {
            let edge = &fleet.edges[it.edge];
            let Some((status, without_certificate)) = health.get(&edge.name) else { return true };
            let has_certificate = Some(!without_certificate.contains(&site.name));
            let mut given = status
                .addresses
                .iter()
                .filter(|it| edge.addresses_in(family).any(|ip| ip == it.ip));
            given.all(|it| {
                matches!(
                    status.judge(it, &demand, has_certificate),
                    Ok(()) | Err(EdgeFault::Unprobed)
                )
            })
        };
        if (service == Service::Https || !needs.is_empty()) && ranked.iter().any(is_able) {
            ranked.retain(is_able);
        }
    }

    /// Finds the edges for a viewer of `site`, or of one that is gone.
    pub(super) fn lead(
        &self,
        viewer: IpAddr,
        site: Option<&Distribution>,
        family: Family,
    ) -> Guided {
        let class = site.map_or(PriceClass::All, |it| it.price_class);
        let (fleet, known) = (self.learned.fleet.load_full(), self.learned.known.load());
        let network = Network::of(viewer);
        let found = self.atlas.place(viewer);
        let about =
            Viewer { network, place: found.map(|(place, _)| place), known: known.of(network) };
        let mut ranked = fleet.rank(class, family, about);
        site.into_iter().for_each(|site| self.retain_able(&mut ranked, &fleet, site, family));
        let minute = Machine.now().since(model::Moment::START).as_secs() / 60;
        let last = self.last.told(network, class, minute);
        let choice = fleet.choose(&ranked, about, last, rand::random());
        if let Some(choice) = choice.filter(|choice| !choice.is_trial) {
            self.last.tell(network, class, minute, fleet.edges[choice.first].id);
        }
        // An answer for a network that the database lacks must not hold for all others.
        let is_unknown = found.is_none() && self.atlas.are_known();
        let is_own =
            is_unknown || fleet.is_divided() || choice.is_some_and(|choice| choice.is_trial);
        let scope = match is_own {
            true => network.length(),
            false => known.scope(network).max(found.map_or(0, |(_, length)| length)),
        };
        Guided { scope: scope.min(network.length()), fleet, ranked, choice }
    }

    /// The edges for a viewer, for people.
    pub(crate) fn explain(
        &self,
        viewer: IpAddr,
        distribution: &DistributionName,
    ) -> Result<Route, String> {
        self.refresh();
        let state = self.mesh.state();
        let found = state.distribution(distribution);
        let found = found.ok_or_else(|| format!("no site is called {distribution}"))?;
        let Distribution { price_class, .. } = **found;
        let family = if viewer.to_canonical().is_ipv4() { Family::V4 } else { Family::V6 };
        let mut guided = self.lead(viewer, Some(found), family);
        if guided.ranked.is_empty() && family == Family::V6 {
            guided = self.lead(viewer, Some(found), Family::V4);
        }
        let stop = |one: &Ranked| stop(&guided, one, price_class);
        Ok(Route {
            network: Network::of(viewer).to_string(),
            decided_by: self.me.name.to_string(),
            edges: guided.ranked.iter().map(stop).collect(),
        })
    }

    /// The addresses of the name server with this number. Nodes take turns, so that each of several
    /// names leads to another one, and all of them to nodes that live.
    pub(super) fn name_server(&self, number: usize, of: usize) -> Vec<IpAddr> {
        let facts = self.mesh.facts();
        let servers: Vec<_> =
            facts.values().filter(|(said, _)| !said.name_server.is_empty()).collect();
        let alive: Vec<_> = servers.iter().filter(|(_, is_alive)| *is_alive).copied().collect();
        let servers = if alive.is_empty() { servers } else { alive };
        let turns = of.min(servers.len()).max(1);
        let chosen = servers.iter().enumerate().filter(|(at, _)| at % turns == number % turns);
        chosen.flat_map(|(_, (said, _))| said.name_server.iter().copied()).collect()
    }
}

/// The addresses of each edge that are healthy, or not yet probed while none is known to be.
fn usable_addresses(state: &State, edges: &[EdgeStatus]) -> Vec<Vec<IpAddr>> {
    let mut all = edges.iter().flat_map(|it| &it.addresses);
    let allows_private =
        state.dns_providers().any(|it| it.private_addresses) || !all.any(|it| is_public(it.ip));
    let demand = Demand::of(Service::Http, allows_private);
    let with_verdict = |verdict| {
        let own = |edge: &EdgeStatus| {
            let own =
                edge.addresses.iter().filter(|it| edge.judge(it, &demand, Some(true)) == verdict);
            Vec::from_iter(own.map(|it| it.ip))
        };
        Vec::from_iter(edges.iter().map(own))
    };
    let healthy = with_verdict(Ok(()));
    if healthy.iter().all(Vec::is_empty) { with_verdict(Err(EdgeFault::Unprobed)) } else { healthy }
}

fn stop(guided: &Guided, one: &Ranked, class: PriceClass) -> Stop {
    let edge = &guided.fleet.edges[one.edge];
    let remark = match edge.condition {
        Condition::Dead => "does not answer",
        Condition::Draining => "drains",
        Condition::Serving | Condition::Fenced if edge.price_class > class => {
            "outside of the price class"
        }
        Condition::Fenced => "fenced",
        Condition::Serving if one.costs.capacity > 0.0 => "busy: hands this network over",
        Condition::Serving => "",
    };
    let choice = guided.choice;
    let is_told = choice.is_some_and(|it| it.first == one.edge || it.second == Some(one.edge));
    let costs = one.costs;
    Stop {
        name: edge.name.to_string(),
        region: edge.region.to_string(),
        is_told,
        rtt_ms: (one.rtt_ms, one.is_measured),
        costs: [costs.as_path, costs.latency, costs.capacity, costs.health],
        load: edge.load,
        remark: remark.to_owned(),
    }
}

/// How often gossip is looked at: a dead edge must not be named for long.
const LOOK: Duration = Duration::from_millis(250);

/// Keeps the guide up to date, for as long as the node runs.
pub(crate) async fn keep(guide: Arc<Guide>) {
    loop {
        guide.refresh();
        Machine.tick(LOOK).await;
    }
}

//! Knows all edges, and where to send a viewer.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use follow::Follow;
use machine::Machine;
use membership::{Gossip, Neighbours};
use model::{Distribution, DistributionName, Member, Network, NodeName, PriceClass, Tier};
use parking_lot::{Mutex, MutexGuard};
use placement::routing::{
    Apart, Choice, Condition, Edge, EdgeId, Family, Fleet, Here, Known, Last, Place, Ranked, Sight,
    Viewer, is_unreached, watchers,
};
use ports::{Members, Mesh};
use wire::gossip::Facts;
use wire::routing::{Route, Stop};

use crate::config::RoutingSettings;
use crate::serving::countries::Atlas;

/// What the guide is made of.
pub(crate) struct Guide {
    pub(crate) me: Member,
    pub(crate) follow: Arc<Follow>,
    pub(crate) gossip: Arc<Gossip>,
    pub(crate) neighbours: Arc<Neighbours>,
    pub(crate) atlas: Arc<Atlas>,
    pub(crate) learned: Learned,
    pub(crate) last: Last,
}

/// What it has learned so far.
pub(crate) struct Learned {
    pub(crate) fleet: ArcSwap<Fleet>,
    pub(crate) known: ArcSwap<Known>,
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
            numbers: Mutex::default(),
        }
    }

    pub(super) fn numbers(&self) -> MutexGuard<'_, Numbers> {
        self.numbers.lock()
    }
}

impl Guide {
    /// Takes over what gossip says of edges.
    pub(crate) fn refresh(&self) {
        let (heard, own, mesh) = (self.gossip.heard(), self.gossip.said(), self.neighbours.mesh());
        let said = |name: &NodeName| match *name == self.me.name {
            true => Some(&own),
            false => heard.get(name).map(|heard| &heard.facts),
        };
        let members = mesh.view.members().iter();
        let edges = members.filter(|member| member.tiers.contains(Tier::Edge));
        let edges = edges.filter_map(|member| {
            let facts = said(&member.name)?;
            let mut edge = self.edge(member, facts)?;
            let is_gone = !mesh.lives(&member.name) || is_cut_off(member, &mesh, said);
            if is_gone {
                edge.condition = Condition::Dead;
            }
            Some(edge)
        });
        let edges: Vec<Edge> = edges.collect();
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
        let region =
            self.follow.replica.state().member(&self.me.name).unwrap_or(&self.me).region.clone();
        let here = Here { region, place: before.here.place };
        self.learned.fleet.store(Arc::new(Fleet { edges, weights, here, apart }));
    }

    fn edge(&self, member: &Member, said: &Facts) -> Option<Edge> {
        let front = said.front.as_ref()?;
        let state = self.follow.replica.state();
        let is_fenced = said.lease.is_none_or(|age| age > state.lease());
        let condition = match (state.draining_since(&member.name), is_fenced) {
            (Some(_), _) => Condition::Draining,
            (None, true) => Condition::Fenced,
            (None, false) => Condition::Serving,
        };
        let degrees = |tenths: i16| f32::from(tenths) / 10.0;
        Some(Edge {
            id: self.learned.numbers().of(&member.name),
            name: member.name.clone(),
            region: member.region.clone(),
            place: front.place.and_then(|[north, east]| Place::at(degrees(north), degrees(east))),
            price_class: front.price_class,
            addresses: front.addresses.clone(),
            condition,
            load: f32::from(said.strain.load) / 100.0,
            failing: f32::from(said.strain.failing) / 100.0,
        })
    }

    /// Finds the edges for a viewer.
    pub(super) fn lead(&self, viewer: IpAddr, site: &Distribution, family: Family) -> Guided {
        let class = site.price_class;
        let (fleet, known) = (self.learned.fleet.load_full(), self.learned.known.load());
        let network = Network::of(viewer);
        let found = self.atlas.place(viewer);
        let about =
            Viewer { network, place: found.map(|(place, _)| place), known: known.of(network) };
        let mut ranked = fleet.rank(class, family, about);
        let needs = Vec::from_iter(site.needs());
        let mesh = self.neighbours.mesh();
        let is_able = |it: &Ranked| mesh.can_serve(&fleet.edges[it.edge].name, &needs);
        if ranked.iter().any(is_able) {
            ranked.retain(is_able);
        }
        let minute = Machine.now().since(model::Moment::START).as_secs() / 60;
        let last = self.last.told(network, class, minute);
        let choice = fleet.choose(&ranked, about, last, rand::random());
        if let Some(choice) = choice.filter(|choice| !choice.is_trial) {
            self.last.tell(network, class, minute, fleet.edges[choice.first].id);
        }
        let is_own = fleet.is_divided() || choice.is_some_and(|choice| choice.is_trial);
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
        let state = self.follow.replica.state();
        let found = state.distribution(distribution);
        let found = found.ok_or_else(|| format!("no site is called {distribution}"))?;
        let Distribution { price_class, .. } = **found;
        let family = if viewer.to_canonical().is_ipv4() { Family::V4 } else { Family::V6 };
        let mut guided = self.lead(viewer, found, family);
        if guided.ranked.is_empty() && family == Family::V6 {
            guided = self.lead(viewer, found, Family::V4);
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
        let facts = self.gossip.facts();
        let servers: Vec<_> =
            facts.values().filter(|(said, _)| !said.name_server.is_empty()).collect();
        let alive: Vec<_> = servers.iter().filter(|(_, is_alive)| *is_alive).copied().collect();
        let servers = if alive.is_empty() { servers } else { alive };
        let turns = of.min(servers.len()).max(1);
        let chosen = servers.iter().enumerate().filter(|(at, _)| at % turns == number % turns);
        chosen.flat_map(|(_, (said, _))| said.name_server.iter().copied()).collect()
    }
}

/// Whether most of the nodes that watch an edge say that viewers do not reach it.
fn is_cut_off<'a>(
    edge: &Member,
    mesh: &Mesh,
    said: impl Fn(&NodeName) -> Option<&'a Facts>,
) -> bool {
    let mark = Sight::mark(&edge.name);
    let alive = mesh.view.members().iter().filter(|member| mesh.lives(&member.name));
    let watchers = watchers(edge, alive);
    is_unreached(
        watchers
            .into_iter()
            .map(|name| said(name).is_none_or(|facts| !facts.unreached.contains(&mark))),
    )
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
        tokio::time::sleep(LOOK).await;
    }
}

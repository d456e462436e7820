//! The leader places the shields of origins that name none, and logs it, so that all nodes agree.
//!
//! While all shields are near each other, nothing is measured or logged. Once one is far, the
//! leader's region becomes the default, and an origin gets another if [`survey`] finds it nearer.

mod survey;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use control::shields::DEFAULT_KEY;
use follow::Follow;
use model::{Distribution, Member, NodeName, Origin, Region, Tier};
use placement::regions::NEAR;
use ports::Members;
use relay::Relay;
use tokio::sync::Semaphore;
use tokio_util::task::AbortOnDropHandle;
use wire::origins::{Endpoint, GetFallbacks};

use survey::{Subject, Surveyor};

const TICK: Duration = Duration::from_millis(250);
/// Round trips after which a shield is believed to be far. The first RTTs of a connection include
/// the time that a starting or busy node takes.
const FAR_ROUND_TRIPS: u32 = 12;
/// Ticks between two queries for the origins that nodes cannot connect to.
const FALLBACK_TICKS: u64 = 20;
/// Origins that are measured at once.
const SURVEYS_MAX: usize = 32;

/// Places shields whenever this node leads, until the future is dropped.
pub async fn keep(follow: Arc<Follow>, relay: Arc<Relay>) {
    let surveyor = Arc::new(Surveyor { follow, relay, turns: Semaphore::new(SURVEYS_MAX) });
    let mut leader = Leader::default();
    loop {
        surveyor.follow.host.tick(TICK).await;
        if !surveyor.follow.group.role().leads {
            leader = Leader::default();
            continue;
        }
        let has_default = leader.place_default(&surveyor).await;
        leader.observe(&surveyor.relay, has_default).await;
        leader.start_surveys(&surveyor, has_default);
    }
}

/// What a node remembers while it leads.
#[derive(Default)]
struct Leader {
    ticks: u64,
    /// The shields that have been alive, and where. A restart is no reason to measure.
    shields: BTreeMap<NodeName, Region>,
    /// The nodes that cannot connect to an origin.
    fallbacks: BTreeMap<NodeName, Vec<Endpoint>>,
    /// What `subjects` were made from.
    sites: Vec<Arc<Distribution>>,
    subjects: BTreeMap<String, Subject>,
    /// Each survey begins anew when the nodes that [`Leader::special_nodes`] lists change.
    surveys: HashMap<String, (Vec<NodeName>, AbortOnDropHandle<()>)>,
}

impl Leader {
    /// Logs the default region if that is due. Returns whether the mesh has a valid one.
    async fn place_default(&self, surveyor: &Surveyor) -> bool {
        let relay = &surveyor.relay;
        let view = relay.neighbours.mesh().view.clone();
        if view.shield_regions().nth(1).is_none() {
            return false;
        }
        let present = relay.replica.state().nearest(DEFAULT_KEY).cloned();
        if present.as_ref().is_some_and(|it| view.shields_near(it) == Some(it)) {
            return true;
        }
        if (present.is_some() || has_far_shield(relay).await)
            && let Some(region) = view.shields_near(&relay.member().region)
        {
            surveyor.place(DEFAULT_KEY.to_owned(), region.clone()).await;
        }
        false
    }

    /// Notes what has changed, and ends the surveys that are outdated by it.
    async fn observe(&mut self, relay: &Relay, has_default: bool) {
        let state = Arc::clone(&relay.replica.state());
        if !state.served_distributions().map(Arc::as_ptr).eq(self.sites.iter().map(Arc::as_ptr)) {
            self.sites = state.served_distributions().cloned().collect();
            let before = std::mem::replace(&mut self.subjects, Subject::all(&state));
            self.surveys.retain(|key, _| self.subjects.get(key) == before.get(key));
        }
        let mut shields = self.shields.clone();
        shields.retain(|name, _| state.member(name).is_some());
        shields.extend(live_shields(relay).into_iter().map(|it| (it.name, it.region)));
        if shields != self.shields {
            self.shields = shields;
            self.surveys.clear();
        }
        self.ticks += 1;
        if has_default && self.ticks.is_multiple_of(FALLBACK_TICKS) {
            for (node, response) in relay.nodes.ask_all(&GetFallbacks).await {
                let Ok(fallbacks) = response else { continue };
                self.fallbacks.insert(node, fallbacks.into_iter().map(|it| it.endpoint).collect());
            }
            self.fallbacks.retain(|node, all| !all.is_empty() && state.member(node).is_some());
        }
    }

    fn start_surveys(&mut self, surveyor: &Arc<Surveyor>, has_default: bool) {
        for (key, subject) in &self.subjects {
            if subject.origin.shield.is_none() && !has_default {
                self.surveys.remove(key);
                continue;
            }
            let nodes = self.special_nodes(&surveyor.relay, &subject.origin);
            if self.surveys.get(key).is_none_or(|(before, _)| *before != nodes) {
                let task = tokio::spawn(surveyor.clone().run(subject.clone()));
                self.surveys.insert(key.clone(), (nodes, AbortOnDropHandle::new(task)));
            }
        }
    }

    /// The nodes that hold a connector of `origin`, or that cannot connect to it.
    fn special_nodes(&self, relay: &Relay, origin: &Origin) -> Vec<NodeName> {
        if let Some(tunnel) = origin.tunnel() {
            let own = relay.connectors.rtt(tunnel).map(|_| relay.me.name.clone());
            return relay.holders(tunnel).into_iter().map(|it| it.name).chain(own).collect();
        }
        let unable = self.fallbacks.iter().filter(|(_, all)| all.iter().any(|it| it.is_of(origin)));
        unable.map(|(node, _)| node.clone()).collect()
    }
}

async fn has_far_shield(relay: &Relay) -> bool {
    let far_rtt = |node: &NodeName| relay.rtt_to(node).filter(|rtt| *rtt > NEAR);
    let far = live_shields(relay).into_iter().filter_map(|it| Some((far_rtt(&it.name)?, it.name)));
    let Some((_, node)) = far.min() else { return false };
    for _ in 0..FAR_ROUND_TRIPS {
        // Any query gives the connection another sample.
        if relay.nodes.ask(&node, &GetFallbacks).await.is_err() || far_rtt(&node).is_none() {
            return false;
        }
    }
    true
}

fn live_shields(relay: &Relay) -> Vec<Member> {
    let mesh = relay.neighbours.mesh();
    let shields = mesh.view.members().iter().filter(|it| it.tiers.contains(Tier::Shield));
    shields.filter(|it| mesh.lives(&it.name)).cloned().collect()
}

//! Measures how far one origin is from each region with shields, and logs the nearest two.
//!
//! TCP handshakes are timed, which an application does not see. Only with `shield = "auto"`, or if
//! proxies answer the handshakes, are requests timed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use control::shields::{nearest_key, standby_key};
use control::{Command, CommandId, State};
use flow::nearest::{Nearest, is_proxied};
use follow::Follow;
use follow::join_all;
use model::limits::SUBMIT;
use model::{DistributionName, Level, Member, NodeName, Origin, Region, Tier};
use ports::Members;
use relay::Relay;
use tokio::sync::Semaphore;
use wire::origins::{Endpoint, GetOriginRtt, TimeOrigin};
use wire::query::Query;

/// How often an origin is measured.
const INTERVAL: Duration = Duration::from_secs(5 * 60);
/// The first pause of a new survey that has no clear result. It grows up to [`INTERVAL`].
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The shortest pause if the present region does not reach the origin, which may be restarting.
const UNREACHED_PAUSE: Duration = Duration::from_secs(3);
/// The nodes of one region that are asked until one reaches the origin.
const ASKED_MAX: usize = 4;

/// An origin whose shields the mesh places.
#[derive(Clone, PartialEq)]
pub(super) struct Subject {
    site: DistributionName,
    pub(super) origin: Origin,
    /// The later members of its groups. Its shields fetch from them too.
    members: Vec<Origin>,
}

impl Subject {
    /// Those of all sites, by their keys in the log.
    pub(super) fn all(state: &State) -> BTreeMap<String, Subject> {
        let mut subjects = BTreeMap::new();
        let mut members = BTreeMap::new();
        for site in state.served_distributions() {
            let is_candidate =
                state.distribution(&site.name).is_none_or(|it| !Arc::ptr_eq(it, site));
            let is_placed = |origin: &&Origin| match origin.shield {
                None => origin.requests_max.is_none(),
                Some(_) => !is_candidate,
            };
            for origin in site.origins.iter().filter(is_placed) {
                let Some(key) = nearest_key(origin) else { continue };
                let is_first = site.behaviors().any(|(_, it)| site.origin_of(it) == Some(origin));
                let group = site.origin_groups.iter().find(|it| it.members.contains(&origin.id));
                let first =
                    group.and_then(|it| nearest_key(site.origin_called(it.members.first()?)?));
                let is_near_pool = site.prefer.is_some() && group.is_some_and(|it| it.is_pool());
                let has_own_shields = is_first || is_near_pool || origin.shield.is_some();
                match first.filter(|first| !has_own_shields && *first != key) {
                    Some(first) => drop(members.insert(key, (first, origin.clone()))),
                    None => {
                        let site = site.name.clone();
                        subjects.entry(key).or_insert(Subject {
                            site,
                            origin: origin.clone(),
                            members: Vec::new(),
                        });
                    }
                }
            }
        }
        members.retain(|key, _| !subjects.contains_key(key));
        for (first, member) in members.into_values() {
            subjects.entry(first).and_modify(|subject| subject.members.push(member));
        }
        subjects
    }
}

/// The live nodes that measure for each region that may be chosen.
type Candidates = BTreeMap<Region, Vec<NodeName>>;
/// The regions that have answered, and their time if they reach the origin.
type Times = BTreeMap<Region, Option<Duration>>;

/// What all surveys share.
pub(super) struct Surveyor {
    pub(super) follow: Arc<Follow>,
    pub(super) relay: Arc<Relay>,
    pub(super) turns: Semaphore,
}

impl Surveyor {
    /// Measures at once and until the result is clear, and from then on rarely. Never returns.
    pub(super) async fn run(self: Arc<Self>, subject: Subject) {
        let mut choices = <[Nearest; 2]>::default();
        let mut pause = FIRST_PAUSE;
        loop {
            let turn = self.turns.acquire().await;
            pause = pause.max(self.review(&subject, &mut choices).await);
            drop(turn);
            tokio::time::sleep(pause).await;
            pause = INTERVAL.min(pause * 3);
        }
    }

    /// Logs `region` under `key`. Returns whether that has worked.
    pub(super) async fn place(&self, key: String, region: Region) -> bool {
        tracing::info!(origin = key, %region, "placing shields");
        let id = CommandId(self.follow.host.dice());
        let command = Command::PlaceShields { server: key, region };
        follow::submit(&self.follow, id, command, Level::Committed, SUBMIT).await.is_ok()
    }

    /// Measures once, and logs what changes. Returns the shortest pause until the next time.
    async fn review(&self, subject: &Subject, [nearest, standby]: &mut [Nearest; 2]) -> Duration {
        let origin = &subject.origin;
        let candidates = self.candidates(origin);
        let times = self.measure(subject, &candidates).await;
        let reached = times.iter().filter_map(|(region, time)| Some((region.clone(), (*time)?)));
        let mut reached: Vec<_> = reached.collect();
        let mut is_clear = reached.len() == candidates.len();
        let present = self.present(origin).filter(|it| candidates.contains_key(it));
        // A region whose nodes are down keeps its origins: the standby fetches meanwhile.
        let is_down = present.as_ref().is_some_and(|it| !times.contains_key(it));
        let better = if is_down { None } else { nearest.review(present.as_ref(), &reached) };
        let Some(region) = better.or(present) else { return UNREACHED_PAUSE };
        let moved = [origin].into_iter().chain(&subject.members);
        let moved = moved.filter(|it| self.present(it).is_none_or(|it| it != region));
        for key in moved.filter_map(nearest_key).collect::<Vec<_>>() {
            is_clear &= self.place(key, region.clone()).await;
        }
        reached.retain(|(other, _)| *other != region);
        if candidates.len() > 1
            && !nearest.has_rival()
            && let Some(key) = standby_key(origin)
        {
            let present = self.relay.replica.state().nearest(&key).cloned();
            if let Some(second) =
                standby.review(present.filter(|it| *it != region).as_ref(), &reached)
            {
                is_clear &= self.place(key, second).await;
            }
        }
        match times.get(&region) {
            Some(None) => UNREACHED_PAUSE,
            _ if is_clear && !nearest.has_rival() && !standby.has_rival() => INTERVAL,
            _ => Duration::ZERO,
        }
    }

    /// The region that another one must be much nearer than.
    fn present(&self, origin: &Origin) -> Option<Region> {
        let state = self.relay.replica.state();
        match origin.shield {
            None => serve::shield_region(origin, &state, &*self.relay.neighbours),
            Some(_) => state.nearest(&nearest_key(origin)?).cloned(),
        }
    }

    /// The nodes of `via` that have shields in their region; without any, the shields.
    fn candidates(&self, origin: &Origin) -> Candidates {
        let mesh = self.relay.neighbours.mesh();
        let members = mesh.view.members().iter();
        let has_shields = |it: &Member| mesh.view.shields_near(&it.region) == Some(&it.region);
        let mut nodes: Vec<_> =
            members.clone().filter(|it| it.is_among(&origin.via) && has_shields(it)).collect();
        if nodes.is_empty() {
            nodes.extend(members.filter(|it| it.tiers.contains(Tier::Shield)));
        }
        if let Some(tunnel) = origin.tunnel() {
            let holders = self.relay.holders(tunnel);
            nodes.sort_by_key(|it| !holders.contains(it) && it.name != self.relay.me.name);
        }
        let mut candidates = Candidates::new();
        for node in nodes {
            let live = mesh.lives(&node.name).then(|| node.name.clone());
            candidates.entry(node.region.clone()).or_default().extend(live);
        }
        candidates
    }

    async fn measure(
        &self,
        Subject { site, origin, .. }: &Subject,
        candidates: &Candidates,
    ) -> Times {
        if candidates.len() == 1 {
            return candidates.keys().map(|only| (only.clone(), Some(Duration::ZERO))).collect();
        }
        if origin.shield.is_none() {
            let times = self.ask(candidates, &GetOriginRtt(Endpoint::of(origin))).await;
            if origin.is_relayed() || !self.are_proxied(candidates, &times) {
                return times;
            }
        }
        self.ask(candidates, &TimeOrigin { distribution: site.clone(), origin: origin.id.clone() })
            .await
    }

    async fn ask<Q: Query<Response = Option<Duration>>>(
        &self,
        candidates: &Candidates,
        query: &Q,
    ) -> Times {
        let regions = candidates.clone().into_iter().map(|(region, nodes)| async move {
            let mut answer = None;
            for node in nodes.iter().take(ASKED_MAX) {
                answer = self.relay.nodes.ask(node, query).await.ok().or(answer);
                if answer.flatten().is_some() {
                    break;
                }
            }
            Some((region, answer?))
        });
        join_all(regions).await.into_iter().flatten().collect()
    }

    /// Whether the handshakes of this region and of another one have ended at different servers.
    fn are_proxied(&self, candidates: &Candidates, times: &Times) -> bool {
        let here = self.relay.member().region;
        let time = |region| times.get(region).copied().flatten();
        let Some(own) = time(&here) else { return false };
        candidates.iter().any(|(region, nodes)| {
            let rtt = nodes.iter().filter_map(|node| self.relay.rtt_to(node)).min();
            time(region).zip(rtt).is_some_and(|(other, rtt)| is_proxied([own, other], rtt))
        })
    }
}

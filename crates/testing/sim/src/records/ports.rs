//! The ports of one leader: the log, the probers, and a provider whose writes are conditional.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use control::{Command, State};
use dns_records::{AllFacts, Error, Listing, Mesh, Provider, RecordSet, Replacement, Results};
use follow::nodes::Nodes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use model::dns::NameServerReport;
use model::dns_provider::DnsProvider;
use model::{LogPosition, NodeName};
use wire::codec;
use wire::dns::{ProbeEdges, Probed};
use wire::gossip::{Facts, Front};
use wire::query::{Query, QueryError, Request};

use super::RecordsMutant;
use super::world::{APEX, Edge, World};
use crate::executor::Owner;

/// How long gossip takes to notice a death, and a probe or a query to give up.
const DETECTION: Duration = Duration::from_secs(5);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a write takes to reach the name server.
const PROPAGATION: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub(super) struct Node {
    pub(super) world: Arc<World>,
    pub(super) term: u64,
}

impl Node {
    fn dead_for(&self, edge: &Edge) -> Option<Duration> {
        let since =
            edge.dead_since.filter(|_| self.world.mutant != Some(RecordsMutant::BlindProbes));
        since.map(|since| self.world.clock.now() - since)
    }

    fn is_up(&self, name: &NodeName) -> bool {
        self.world
            .lock()
            .edges
            .iter()
            .any(|it| it.member.name == *name && self.dead_for(it).is_none())
    }

    async fn travel(&self) {
        let time = self.world.lock().rng.millis(20..=400);
        self.world.clock.sleep(time).await;
    }

    fn fails(&self) -> bool {
        let mut inner = self.world.lock();
        self.world.clock.now() < inner.flaky_until && inner.rng.chance(50)
    }

    /// Writes all of `replacements` or none.
    fn write(&self, replacements: &[Replacement]) -> Result<(), Error> {
        let inner = &mut *self.world.lock();
        let is_current = |it: &Replacement| {
            inner.listed.get(&it.from.set.name).cloned().unwrap_or_default() == it.from.records()
        };
        if !replacements.iter().all(is_current) {
            return Err(Error::refused("the records have changed meanwhile"));
        }
        for Replacement { from, to, .. } in replacements {
            inner.listed.insert(from.set.name.clone(), to.clone());
            if self.world.mutant == Some(RecordsMutant::SplitWrites) {
                inner.served.remove(&from.set.name);
            }
        }
        let listed = inner.listed.clone();
        let world = self.world.clone();
        let propagated = world.clock.sleep(PROPAGATION).map(move |()| world.lock().served = listed);
        self.world.clock.spawn(Owner::WORLD, propagated);
        Ok(())
    }
}

impl Mesh for Node {
    fn state(&self) -> Arc<State> {
        self.world.lock().state.clone()
    }

    fn reach(&self, _: LogPosition) -> BoxFuture<'_, ()> {
        ready(()).boxed()
    }

    fn commit(&self, command: Command) -> BoxFuture<'_, Result<(), String>> {
        self.travel().map(|()| self.world.lock().apply(command)).boxed()
    }

    fn leads(&self) -> bool {
        self.world.lock().term == self.term
    }

    fn has_lease(&self) -> bool {
        true
    }

    fn is_name_server(&self) -> bool {
        false
    }

    fn facts(&self) -> AllFacts {
        let facts = |edge: &Edge| {
            let front = Some(Front { addresses: vec![edge.ip()], ..Front::default() });
            let is_alive = self.dead_for(edge).is_none_or(|it| it < DETECTION);
            (edge.member.name.clone(), (Facts { front, ..Facts::default() }, is_alive))
        };
        self.world.lock().edges.iter().map(facts).collect()
    }

    fn connect(&self, _: &DnsProvider) -> Result<Arc<dyn Provider>, Error> {
        Ok(Arc::new(self.clone()))
    }
}

impl Nodes for Node {
    fn members(&self) -> BTreeMap<NodeName, bool> {
        self.facts().into_iter().map(|(name, (_, is_alive))| (name, is_alive)).collect()
    }

    /// Both kinds of probes have the same encoding.
    fn call(&self, node: &NodeName, request: Request) -> BoxFuture<'_, Result<Bytes, QueryError>> {
        let is_up = self.is_up(node);
        Box::pin(async move {
            if !is_up {
                self.world.clock.sleep(request.limits.timeout).await;
                return Err(QueryError::Timeout);
            }
            let targets: Vec<(NodeName, IpAddr)> =
                codec::decode(&request.body, request.body.len())?;
            let reached = Vec::from_iter(targets.iter().map(|(edge, _)| Some(self.is_up(edge))));
            self.travel().await;
            if reached.contains(&Some(false)) {
                self.world.clock.sleep(PROBE_TIMEOUT).await;
            }
            if request.name != ProbeEdges::NAME {
                return Ok(codec::encode(&reached));
            }
            let state = self.state();
            let (domains, domains_hash) = dns_records::domains(&state);
            Ok(codec::encode(&Probed {
                reached: reached.into_iter().map(|it| it.map(|it| [it, false])).collect(),
                domains_hash,
                without_certificate: domains.into_iter().cloned().collect(),
            }))
        })
    }
}

impl Provider for Node {
    fn read<'a>(&'a self, sets: &'a [RecordSet]) -> Results<'a, Listing> {
        Box::pin(async move {
            self.travel().await;
            if self.fails() {
                return vec![Err(Error::Unanswered("lost".to_owned())); sets.len()];
            }
            let inner = self.world.lock();
            let listing = |set: &RecordSet| {
                let records = inner.listed.get(&set.name).into_iter().flatten();
                let found = records.map(|it| (it.clone(), String::new())).collect();
                Ok(Listing { found, ..Listing::empty(set.clone(), APEX.to_owned()) })
            };
            sets.iter().map(listing).collect()
        })
    }

    fn replace<'a>(&'a self, all: &'a [Replacement]) -> Results<'a, Option<String>> {
        Box::pin(async move {
            self.travel().await;
            if !self.fails() {
                return vec![self.write(all).map(|()| None); all.len()];
            }
            // The response is lost, and the request arrives late.
            let delay = self.world.lock().rng.millis(0..=8_000);
            let node = self.clone();
            let late = all.to_vec();
            let write = self.world.clock.sleep(delay).map(move |()| drop(node.write(&late)));
            self.world.clock.spawn(Owner::WORLD, write);
            vec![Err(Error::Unanswered("lost".to_owned())); all.len()]
        })
    }

    fn served<'a>(&'a self, sets: &'a [RecordSet]) -> Results<'a, Vec<NameServerReport>> {
        Box::pin(async move {
            self.travel().await;
            let inner = self.world.lock();
            let report = |set: &RecordSet| {
                let values =
                    inner.served.get(&set.name).into_iter().flatten().map(|it| it.value.clone());
                Ok(vec![NameServerReport {
                    server: "ns".to_owned(),
                    values: values.collect(),
                    error: None,
                }])
            };
            sets.iter().map(report).collect()
        })
    }

    fn has_propagated<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<bool, Error>> {
        ready(Ok(true)).boxed()
    }

    fn expire_zones(&self) {}
}

//! Problems that need no judgement: a lost quorum or lease, and what nodes report of themselves.

use std::collections::BTreeMap;

use control::State;
use model::NodeName;
use model::origin::ORIGIN_ID;
use wire::incidents::OwnProblems;
use wire::origins::Fallback;
use wire::report::NodeHealth;

use crate::ports::leader;
use crate::session::{Manager, Session};
use crate::view::Trouble;

/// The id of the problem that explains why nodes are down.
pub(crate) const QUORUM: &str = "quorum";

/// The nodes that have answered.
pub(super) type Healths<'a> = [(&'a NodeName, &'a NodeHealth)];

impl Manager {
    /// The part of this node's report that this layer knows.
    pub fn own_problems(&self) -> OwnProblems {
        let observed = self.0.observed();
        OwnProblems {
            problems: observed.failed_deliveries.clone(),
            used_tokens: observed.used_tokens.clone(),
            expiries: Vec::new(),
        }
    }
}

impl Session {
    /// Set while this node has no lease. An election is shorter than one.
    pub(super) fn lost_quorum(&self) -> Option<Trouble> {
        if self.log.leased_state().is_some() {
            return None;
        }
        let peers = self.members.peers();
        // A node that this process has never heard of may be a voter.
        let voters =
            peers.iter().filter(|it| it.tiers.may_vote() && (it.votes || it.protocol.is_none()));
        let (live, dead): (Vec<_>, Vec<_>) = voters.partition(|it| it.alive);
        let dead = Vec::from_iter(dead.iter().map(|it| it.name.as_str()));
        // A leader without a quorum goes on leading, but has no lease.
        let lease_of = |leader: &NodeName| self.process.facts().get(leader)?.0.lease;
        let has_quorum = |leader: &NodeName| {
            dead.len() < live.len() || lease_of(leader).is_some_and(|it| it <= self.state().lease())
        };
        let facts = self.process.facts();
        let has_fault =
            |name: &NodeName| facts.get(name).is_some_and(|it| it.0.log_fault.is_some());
        let faulty =
            Vec::from_iter(live.iter().filter(|it| has_fault(&it.name)).map(|it| it.name.as_str()));
        let cause = match dead.len() {
            _ if !faulty.is_empty() => {
                format!("the log waits for the disk of {}", faulty.join(", "))
            }
            _ if leader(&peers).is_some_and(|it| has_quorum(&it)) => {
                format!("node {} has no lease", self.me.name)
            }
            0 => "the mesh has no leader".to_owned(),
            _ => format!("the mesh has no quorum without {}", dead.join(", ")),
        };
        let mut others = peers.iter().filter(|it| it.name != self.me.name);
        let advice = match !dead.is_empty() && others.all(|it| it.protocol.is_none()) {
            true => {
                ". This node has heard of no other: if they have moved or were replaced, start it with --seed"
            }
            false => "",
        };
        Some(Trouble::new(
            QUORUM.into(),
            format!("{cause}: serving goes on, but purges and changes wait{advice}"),
        ))
    }

    /// The live nodes without a lease, while this one has its own.
    pub(super) fn lost_leases(&self) -> Vec<Trouble> {
        let Some(state) = self.log.leased_state() else { return Vec::new() };
        let lost = self.process.facts().into_iter().filter(|(name, (facts, is_alive))| {
            // Gossip is some seconds old, and a node that has just started has had no lease yet.
            let is_lost = facts.lease.is_some_and(|age| age > 2 * state.lease());
            *is_alive && is_lost && facts.log_fault.is_none() && state.member(name).is_some()
        });
        let trouble = |(name, _)| {
            let what = format!("node {name} has no lease: check its network to the voters");
            Trouble::new(format!("lease/{name}"), what)
        };
        lost.map(trouble).collect()
    }

    /// What expires soon, and what nodes report of themselves.
    pub(super) fn reported_problems(&self, nodes: &Healths<'_>) -> Vec<Trouble> {
        let mut all = OwnProblems::default();
        for OwnProblems { problems, expiries, used_tokens } in
            nodes.iter().map(|(_, it)| it.own.clone())
        {
            all.used_tokens.extend(used_tokens);
            all.problems.extend(problems);
            all.expiries.extend(expiries);
        }
        let reported = all.problems.into_iter().map(|(id, what)| Trouble::new(id, what));
        self.expiring(&all.used_tokens, all.expiries).into_iter().chain(reported).collect()
    }

    /// The live nodes that do not write their log.
    pub(super) fn log_faults(&self) -> Vec<Trouble> {
        let live = self.process.facts().into_iter().filter(|(_, (_, is_alive))| *is_alive);
        let trouble = |(name, (facts, _)): (NodeName, (wire::gossip::Facts, bool))| {
            let fault = facts.log_fault?;
            let what = format!("node {name} {}, since {fault}", fault.effect());
            Some(Trouble::new(format!("log/{name}"), what))
        };
        live.filter_map(trouble).collect()
    }
}

/// The issuers whose keys edges cannot fetch.
pub(super) fn key_errors(state: &State, nodes: &Healths<'_>) -> Vec<Trouble> {
    let rules = state.distributions().flat_map(|site| site.rules.iter());
    let is_needed = rules.filter_map(|rule| rule.jwt.as_ref()).any(|jwt| jwt.fetches_keys());
    let all = nodes.iter().flat_map(|(_, it)| &it.key_errors).filter(|_| is_needed);
    let by_url: BTreeMap<_, _> = all.map(|it| ((&it.site, &it.url), &it.cause)).collect();
    let troubles = by_url.into_iter().map(|((site, url), cause)| {
        let what = format!("the keys for tokens of {site} cannot be fetched from {url}: {cause}");
        Trouble::new(format!("jwks/{site}/{url}"), what).of_site(site)
    });
    troubles.collect()
}

/// The origins at which adaptive concurrency holds cache misses back.
pub(super) fn overloads(nodes: &Healths<'_>) -> Vec<Trouble> {
    let mut sums = BTreeMap::<_, (u64, u64)>::new();
    for one in nodes.iter().flat_map(|(_, it)| &it.overloads) {
        let (limit, waiting) = sums.entry((&one.distribution, &one.origin)).or_default();
        *limit += u64::from(one.limit);
        *waiting += u64::from(one.waiting);
    }
    let lines = sums.into_iter().map(|((site, id), (limit, waiting))| {
        let key = format!("origin-overload/{site}/{id}");
        let id = if id == ORIGIN_ID { String::new() } else { format!("{id} ") };
        let what = format!(
            "the origin {id}of {site} is overloaded: adaptive concurrency limits cache misses \
             to {limit} at once, and {waiting} wait"
        );
        Trouble::new(key, what).of_site(site)
    });
    lines.collect()
}

/// The nodes that cannot connect to an origin, although others can.
pub(super) fn fallbacks(state: &State, nodes: &Healths<'_>) -> Vec<Trouble> {
    let mut lines = BTreeMap::new();
    for (node, health) in nodes {
        for Fallback { endpoint, through } in &health.fallbacks {
            let mut sites = state.distributions();
            let Some(site) = sites.find(|it| it.origins.iter().any(|it| endpoint.is_of(it))) else {
                continue;
            };
            let line = format!(
                "node {node} cannot connect to the origin of {} ({}:{}), and goes through \
                 {through}: check the origin's firewall and the node's DNS",
                site.name, endpoint.domain_name, endpoint.port
            );
            let id = format!("origin-route/{node}/{}:{}", endpoint.domain_name, endpoint.port);
            lines.insert((endpoint, node), Trouble::new(id, line).of_site(site.name.as_str()));
        }
    }
    lines.into_values().collect()
}

/// The paths between two nodes that are broken, where one needs the other to reach an origin.
pub(super) fn detours(nodes: &Healths<'_>) -> Vec<Trouble> {
    let all = nodes.iter().flat_map(|(from, health)| {
        health.detours.iter().map(move |(to, through)| {
            let what = format!(
                "node {from} cannot reach {to}, and goes through {through} to the origins \
                 behind it: check the network and the firewalls between {from} and {to}"
            );
            Trouble::new(format!("path/{from}/{to}"), what)
        })
    });
    all.collect()
}

//! Problems that need no judgement: a lost quorum or lease, and what nodes report of themselves.

use std::collections::BTreeMap;

use model::NodeName;
use model::sort::CollectTree;
use wire::incidents::{GetNodeReport, NodeReport};
use wire::traffic::GetKeyErrors;

use crate::ports::leader;
use crate::session::{Manager, Session};
use crate::view::Trouble;

/// The id of the problem that explains why nodes are down.
pub(crate) const QUORUM: &str = "quorum";

impl Manager {
    /// The part of this node's report that this layer knows.
    pub fn node_report(&self) -> NodeReport {
        let observed = self.0.observed();
        NodeReport {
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
        let cause = match dead.len() {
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
            *is_alive && is_lost && state.member(name).is_some()
        });
        let trouble = |(name, _)| {
            let what = format!("node {name} has no lease: check its network to the voters");
            Trouble::new(format!("lease/{name}"), what)
        };
        lost.map(trouble).collect()
    }

    /// What expires soon, and what nodes report of themselves.
    pub(super) async fn reported_problems(&self) -> Vec<Trouble> {
        let mut all = NodeReport::default();
        for report in self.nodes.ask_all(&GetNodeReport).await.into_values().flatten() {
            all.used_tokens.extend(report.used_tokens);
            if !self.is_scoped() {
                all.problems.extend(report.problems);
                all.expiries.extend(report.expiries);
            }
        }
        let reported = all.problems.into_iter().map(|(id, what)| Trouble::new(id, what));
        self.expiring(&all.used_tokens, all.expiries).into_iter().chain(reported).collect()
    }

    /// The issuers whose keys edges cannot fetch. Only a mesh with such rules is asked.
    pub(super) async fn key_errors(&self) -> Vec<Trouble> {
        let state = self.state();
        let rules = state.distributions().flat_map(|site| site.rules.iter());
        if !rules.filter_map(|rule| rule.jwt.as_ref()).any(|jwt| jwt.fetches_keys()) {
            return Vec::new();
        }
        let all = self.nodes.ask_all(&GetKeyErrors).await.into_values().flatten().flatten();
        let own = all.filter(|error| self.token.covers(&error.site));
        let by_url: BTreeMap<_, _> = own.map(|it| ((it.site, it.url), it.cause)).collect_tree();
        let trouble = |((site, url), cause): ((String, String), String)| {
            let what =
                format!("the keys for tokens of {site} cannot be fetched from {url}: {cause}");
            Trouble::new(format!("jwks/{site}/{url}"), what).of_site(&site)
        };
        by_url.into_iter().map(trouble).collect()
    }

    /// The live nodes that do not write their log.
    pub(super) fn log_faults(&self) -> Vec<Trouble> {
        let live = self.process.facts().into_iter().filter(|(_, (_, is_alive))| *is_alive);
        let trouble = |(name, (facts, _)): (NodeName, (wire::gossip::Facts, bool))| {
            let what = format!("node {name} does not vote, since {}", facts.log_fault?);
            Some(Trouble::new(format!("log/{name}"), what))
        };
        live.filter_map(trouble).collect()
    }
}

//! The mesh as this node sees it: what nodes say of themselves in gossip, and what the log has.

use std::time::Duration;

use model::Member;
use wire::gossip::Facts;

use super::regions;
use crate::ports::{Readiness, leader};
use crate::session::Session;
use crate::view::{Canary, LogStatus, NodeRole, NodeStatus, Served, ServedByTier, Status};

impl Session {
    /// The mesh as this node sees it.
    pub fn status(&self) -> Status {
        let (state, peers, facts) = (self.state(), self.members.peers(), self.process.facts());
        let applied = state.applied();
        let head = facts.values().map(|(facts, _)| facts.applied).max().unwrap_or_default();
        let head = head.max(applied).max(self.log.head());
        let incompatible = self.process.incompatible_nodes();
        let nodes = peers.iter().filter_map(|peer| {
            let mut said = facts.get(&peer.name).map(|(said, _)| said.clone()).unwrap_or_default();
            if self.is_scoped() {
                (said.served, said.load) = Default::default();
            }
            let member = state.member(&peer.name)?;
            let node = describe(member, peer.alive, &said, head.index(), state.lease());
            let (draining, incompatible) =
                (state.draining_since(&peer.name).is_some(), incompatible.get(&peer.name).cloned());
            Some(NodeStatus { draining, incompatible, ..node })
        });
        let nodes: Vec<NodeStatus> = nodes.collect();
        let distances = regions::distances(&state, &peers, &facts);
        let (region_rtts, region_warnings) = regions::report(&state, &distances);
        let risks = [Status::quorum_warning(&nodes), regions::timing_warning(&distances, &facts)];
        let leader = leader(&peers).map(|name| name.to_string());
        let judged = nodes.iter().filter(|node| node.alive).map(|node| node.canary);
        let canary = judged.fold(Canary::default(), |all, one| Canary {
            samples: all.samples + one.samples,
            violations: all.violations + one.violations,
        });
        let alive = nodes.iter().filter(|node| node.alive);
        // `None` if any of the nodes does not report its protocol, since `None` is the minimum.
        let protocol = alive.map(|node| node.protocol).min().flatten();
        Status {
            has_new_keys: follow::has_new_key(&state),
            quorum_warning: risks
                .into_iter()
                .flatten()
                .reduce(|one, next| format!("{one}. {next}")),
            protocol,
            canary,
            lease_ms: u64::try_from(state.lease().as_millis()).unwrap_or(u64::MAX),
            mesh: state.mesh().map(str::to_owned),
            node: self.me.name.to_string(),
            ready: !matches!(self.process.readiness(), Readiness::Waiting(_)),
            leader,
            log: LogStatus {
                epoch: applied.epoch(),
                applied: applied.to_string(),
                head: head.to_string(),
                applied_index: applied.index(),
                head_index: head.index(),
            },
            nodes,
            region_rtts,
            region_warnings,
            distributions: state.distributions().count() as u64,
            dns_ttl_seconds: state.dns_ttl_seconds(),
        }
    }
}

fn describe(member: &Member, alive: bool, said: &Facts, head: u64, lease: Duration) -> NodeStatus {
    let applied = said.applied.index();
    let role = match (said.leads, said.votes) {
        (Some(_), _) if alive => NodeRole::Leader,
        (Some(_), _) | (None, true) => NodeRole::Voter,
        (None, false) => NodeRole::Follower,
    };
    let [edge, regional, shield] = said.served.map(|tier| Served::of(tier.requests, tier.hits));
    NodeStatus {
        name: member.name.to_string(),
        region: member.region.to_string(),
        tiers: member.tiers.into(),
        alive,
        role,
        address: member.address,
        http: said.http,
        admin: said.admin,
        applied,
        lag: head.saturating_sub(applied),
        load: said.load,
        served: ServedByTier { edge, regional, shield },
        lease_age_ms: said.lease.map(|age| u64::try_from(age.as_millis()).unwrap_or(u64::MAX)),
        fenced: said.lease.is_none_or(|age| age > lease),
        canary: said.canary,
        protocol: said.protocol,
        certificate_expires: said.certificate_expires,
        incompatible: None,
        draining: false,
        location: said
            .front
            .as_ref()
            .and_then(|it| it.place)
            .map(|it| it.map(|it| f64::from(it) / 10.0)),
        lacks: said.lacks.iter().map(ToString::to_string).collect(),
        log_fault: said.log_fault.map(|fault| fault.as_str().to_owned()),
    }
}

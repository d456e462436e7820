//! The mesh as one node sees it: the node itself, the log, and all nodes in the roster.
//!
//! People read this through the command line, and scripts read it too, so fields may be added but
//! never renamed. It has nothing that only the leader knows.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Canary, RegionRtt, RegionWarning};

/// The mesh as this node sees it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Status {
    /// The mesh's name, once it is formed.
    pub mesh: Option<String>,
    /// The node that answers.
    pub node: String,
    /// Whether viewers should be sent to this node.
    pub ready: bool,
    /// The leader of the Raft group, if there is one.
    pub leader: Option<String>,
    /// The position of the log.
    pub log: LogStatus,
    /// All nodes of the mesh, sorted by name.
    pub nodes: Vec<NodeStatus>,
    /// The RTT between each two regions, as far as it is measured.
    #[serde(default)]
    pub region_rtts: Vec<RegionRtt>,
    /// The regions whose nodes are far apart.
    #[serde(default)]
    pub region_warnings: Vec<RegionWarning>,
    /// How many sites there are.
    pub distributions: u64,
    /// How long a node may serve from its cache after it has lost contact with the mesh, in
    /// milliseconds.
    pub lease_ms: u64,
    /// The canary's results on all nodes that seem alive.
    pub canary: Canary,
    /// The newest protocol that all live nodes speak; null while that of one is not known.
    pub protocol: Option<u16>,
    /// Whether a key is stored that the last release cannot read, so that no node can return to it.
    #[serde(default)]
    pub has_new_keys: bool,
    /// How long resolvers may keep the addresses of edges, in seconds; null if no node answers DNS
    /// queries.
    #[serde(default)]
    pub dns_ttl_seconds: Option<u32>,
    /// Which node's failure or which setting would cost the quorum, and what to do about it; null
    /// if there is none, or no other node.
    #[serde(default)]
    pub quorum_warning: Option<String>,
}

impl Status {
    /// The warning for a mesh in which only `voter` votes.
    fn single_voter_warning(voter: &str) -> String {
        format!(
            "if {voter} fails, {WITHOUT_QUORUM}. With three regionals or shields, any one may fail"
        )
    }

    /// The note for a command after which `able` nodes may vote, if that leaves only the leader.
    pub fn single_voter_note(&self, able: usize) -> Option<String> {
        let voter = self.leader.as_ref().filter(|_| able < 3)?;
        Some(format!("Only one node will vote: {}", Status::single_voter_warning(voter)))
    }

    /// The value of `quorum_warning` for a mesh of `nodes`.
    pub(crate) fn quorum_warning(nodes: &[NodeStatus]) -> Option<String> {
        let voters = nodes.iter().filter(|node| node.role != NodeRole::Follower);
        let (working, failed): (Vec<_>, Vec<_>) =
            voters.partition(|node| node.alive && node.log_fault.is_none());
        let names = |nodes: &[&NodeStatus], word: &str| {
            nodes.iter().map(|node| node.name.as_str()).collect::<Vec<_>>().join(word)
        };
        match (&working[..], failed.len()) {
            ([voter], 0) if nodes.len() > 1 && voter.role == NodeRole::Leader => {
                Some(Status::single_voter_warning(&voter.name))
            }
            (_, count @ 1..) if (count + 1..=count + 2).contains(&working.len()) => Some(format!(
                "if {} fails too, {WITHOUT_QUORUM}. Bring {} back first",
                names(&working, " or "),
                names(&failed, " and ")
            )),
            _ => None,
        }
    }
}

const WITHOUT_QUORUM: &str =
    "purges and changes stop, and the other nodes check every cached copy with the origin";

/// The position of the log, as this node knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LogStatus {
    /// The position that this node has applied, as `epoch:index`.
    #[schema(examples("0:12"))]
    pub applied: String,
    /// The highest position that this node has heard of, as `epoch:index`.
    #[schema(examples("0:12"))]
    pub head: String,
    /// The epoch of the applied position: it rises when a mesh is recovered by force.
    pub epoch: u16,
    /// The index of the applied position.
    pub applied_index: u64,
    /// The highest index that this node has heard of.
    pub head_index: u64,
}

/// A node of the mesh, as gossip describes it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeStatus {
    /// Its name.
    pub name: String,
    /// Its region.
    pub region: String,
    /// Its tiers: `edge`, `regional`, `shield`.
    pub tiers: Vec<String>,
    /// Whether it seems alive.
    pub alive: bool,
    /// Its role in the Raft group.
    pub role: NodeRole,
    /// Its address for other nodes.
    #[schema(value_type = String)]
    pub address: SocketAddr,
    /// Its address for viewers.
    #[schema(value_type = Option<String>)]
    pub http: Option<SocketAddr>,
    /// Its address for operators.
    #[schema(value_type = Option<String>)]
    pub admin: Option<SocketAddr>,
    /// The log index that it has applied.
    pub applied: u64,
    /// How many log entries it is behind.
    pub lag: u64,
    /// Requests in flight, in coarse steps.
    pub load: u64,
    /// Requests it has answered since it started, by tier.
    pub served: ServedByTier,
    /// The age of its lease at the last report, in milliseconds; null if it has none.
    pub lease_age_ms: Option<u64>,
    /// Whether its lease has expired, so it checks with the origin before serving.
    pub fenced: bool,
    /// The canary's results on this node.
    pub canary: Canary,
    /// The newest protocol that it speaks; null until it is known.
    pub protocol: Option<u16>,
    /// Why it cannot connect, and the remedy, if it shares no protocol with the node that was asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incompatible: Option<String>,
    /// When its certificate expires, in seconds since 1970.
    pub certificate_expires: Option<u64>,
    /// What sites may need, and it does not have: `countries`, `node-key`, or `key-` and the
    /// beginning of the digest of a bucket's key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lacks: Vec<String>,
    /// The latitude and longitude of an edge: its `routing.location`, or else that of its address in
    /// the database of countries.
    #[serde(default)]
    #[schema(value_type = Option<Vec<f64>>, min_items = 2, max_items = 2)]
    pub location: Option<[f64; 2]>,
    /// Whether no new viewers are sent to it.
    #[serde(default)]
    pub draining: bool,
    /// Why it does not write its log, and so does not vote: `disk_full`, `disk_hangs`, `io_error` or
    /// `lost`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_fault: Option<String>,
}

/// A node's role in the Raft group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum NodeRole {
    /// It leads.
    Leader,
    /// It votes.
    Voter,
    /// It follows the log.
    Follower,
}

/// Requests answered, by the tier in which the node was asked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ServedByTier {
    /// By viewers.
    pub edge: Served,
    /// By edges of its region.
    pub regional: Served,
    /// By regional owners of the mesh.
    pub shield: Served,
}

/// Requests answered in one tier.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Served {
    /// All of them.
    pub requests: u64,
    /// Those answered from this node's cache.
    pub hits: u64,
    /// Hits per request; null before the first.
    pub hit_ratio: Option<f64>,
}

impl Served {
    /// The counts and their ratio.
    pub fn of(requests: u64, hits: u64) -> Served {
        let hit_ratio = (requests > 0).then(|| hits as f64 / requests as f64);
        Served { requests, hits, hit_ratio }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_requests_have_no_hit_ratio() {
        assert_eq!(Served::of(0, 0).hit_ratio, None);
        assert_eq!(Served::of(4, 3).hit_ratio, Some(0.75));
    }
}

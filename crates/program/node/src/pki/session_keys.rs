//! Keeps the keys for TLS session tickets the same on all edges.
//!
//! The first living edge, by name, draws a new key every few hours. Every other edge asks that one
//! each minute, and when nodes come or go, and takes over its keys, so nothing has to be delivered.
//! The first edge asks the second one, for the keys that were drawn before it started. If edges
//! disagree for a while about which one is the first, viewers make full handshakes instead of
//! resuming.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gateway::SessionKeys;
use membership::Neighbours;
use model::ticket_key::{TicketKey, TicketKeys};
use model::{NodeName, Tier};
use ports::Members;
use transport::{Links, Target};
use wire::hello::Kind;

use crate::system::host::Machine;

/// The longest pause between two questions.
const ASK_EVERY: Duration = Duration::from_secs(60);
/// The shortest one, after nodes have come or gone.
const ASK_SOON: Duration = Duration::from_secs(2);
/// How long an edge may take to answer.
const ANSWER: Duration = Duration::from_secs(5);

/// Follows the keys of the other edges until the future is dropped.
pub(crate) async fn keep(
    keys: Arc<SessionKeys>,
    links: Links,
    neighbours: Arc<Neighbours>,
    me: NodeName,
) {
    let mut changed = neighbours.changed();
    loop {
        let other = first_other_edge(&neighbours, &me);
        let is_first = other.as_ref().is_none_or(|other| me < *other);
        let theirs = match &other {
            Some(other) => ask(&links, other).await,
            None => TicketKeys::default(),
        };
        let mut known = match is_first || theirs.all().is_empty() {
            true => keys.known().with(theirs.all().iter().cloned()),
            false => theirs,
        };
        let now = Machine.since_1970().as_secs();
        if is_first && known.are_due(now) {
            known = known.with([TicketKey {
                drawn_at: now,
                name: rand::random(),
                secret: rand::random(),
            }]);
            tracing::debug!("new key for TLS session tickets");
        }
        keys.replace(known, now);
        tokio::time::sleep(ASK_SOON).await;
        // Both an error, when the node stops, and the end of the pause mean to ask again.
        let _ = tokio::time::timeout(ASK_EVERY, changed.changed()).await;
    }
}

/// The first living edge besides this node.
fn first_other_edge(neighbours: &Neighbours, me: &NodeName) -> Option<NodeName> {
    let mesh = neighbours.mesh();
    let members = mesh.view.members().iter();
    let edges = members.filter(|member| member.tiers.contains(Tier::Edge) && member.name != *me);
    edges.map(|member| &member.name).filter(|name| mesh.lives(name)).min().cloned()
}

/// The keys that `edge` knows; none if it does not answer.
async fn ask(links: &Links, edge: &NodeName) -> TicketKeys {
    let target = Target::Node(edge.clone());
    let answer = links.call(&target, Kind::Tickets, Bytes::new(), ANSWER).await;
    let keys =
        answer.map_err(anyhow::Error::from).and_then(|keys| Ok(wire::tickets::decode(&keys)?));
    keys.unwrap_or_else(|error| {
        tracing::debug!(%edge, %error, "no session keys from this edge");
        TicketKeys::default()
    })
}

//! Keeps the keys for TLS session tickets the same on all edges.
//!
//! The first living edge, by name, draws a new key every few hours. Every edge asks the first three
//! each minute, and when nodes come or go, and merges their keys. So nothing has to be delivered,
//! and any two can restart. If edges disagree for a while about which ones are the first, viewers
//! make full handshakes instead of resuming.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use follow::join_all;
use gateway::SessionKeys;
use machine::Machine;
use membership::Neighbours;
use model::limits::TICKET_KEY_EVERY;
use model::ticket_key::{TicketKey, TicketKeys};
use model::{NodeName, Tier};
use ports::Members;
use transport::{Links, Target};
use wire::hello::Kind;

/// The edges whose keys count.
const SOURCE_EDGES: usize = 3;
/// The longest pause between two questions.
const ASK_EVERY: Duration = Duration::from_secs(60);
/// The shortest one, after nodes have come or gone.
const ASK_SOON: Duration = Duration::from_secs(2);
/// How long an edge may take to answer.
const ANSWER: Duration = Duration::from_secs(5);

/// Follows the keys of the other edges until the future is dropped. An edge without HTTPS must do
/// so too, since it may be the first.
pub async fn keep(keys: Arc<SessionKeys>, links: Links, neighbours: Arc<Neighbours>, me: NodeName) {
    let mut changed = neighbours.changed();
    loop {
        let others = other_edges(&neighbours, &me);
        let rank = others.partition_point(|other| *other < me);
        let is_source = rank < SOURCE_EDGES;
        let asked = others.iter().take(SOURCE_EDGES - usize::from(is_source));
        let mut answers = join_all(asked.map(|edge| ask(&links, edge))).await;
        if is_source || answers.iter().all(|it| it.all().is_empty()) {
            answers.push(keys.known());
        }
        let mut known = merge(&answers);
        let now = Machine.since_1970().as_secs();
        if rank == 0 && known.are_due(now) {
            known = known.with([TicketKey {
                drawn_at: now,
                name: rand::random(),
                secret: rand::random(),
            }]);
            tracing::debug!("new key for TLS session tickets");
        }
        keys.replace(known, now);
        // A new process asks as soon as it sees another edge, which may be the next to restart.
        if !others.is_empty() {
            tokio::time::sleep(ASK_SOON).await;
        }
        // Both an error, when the node stops, and the end of the pause mean to ask again.
        let _ = tokio::time::timeout(ASK_EVERY, changed.changed()).await;
    }
}

/// Leaves out the keys that were drawn before one was due. An edge draws such a key at its start,
/// before it sees the others, and it would displace one that viewers' tickets need.
fn merge(answers: &[TicketKeys]) -> TicketKeys {
    let mut all = Vec::from_iter(answers.iter().flat_map(TicketKeys::all).cloned());
    all.sort();
    all.dedup_by(|later, kept| later.drawn_at - kept.drawn_at < TICKET_KEY_EVERY.as_secs());
    TicketKeys::default().with(all)
}

/// The living edges besides this node, by name.
fn other_edges(neighbours: &Neighbours, me: &NodeName) -> Vec<NodeName> {
    let mesh = neighbours.mesh();
    let members = mesh.view.members().iter();
    let edges = members.filter(|member| member.tiers.contains(Tier::Edge) && member.name != *me);
    let living = edges.map(|member| &member.name).filter(|name| mesh.lives(name));
    let mut names = Vec::from_iter(living.cloned());
    names.sort();
    names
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_of_a_restarted_edge_displaces_none_and_one_that_was_due_does() {
        let key = |hour: &u64| TicketKey { drawn_at: hour * 3_600, name: [0; 16], secret: [0; 32] };
        let keys = |hours: &[u64]| TicketKeys::default().with(hours.iter().map(key));
        for (drawn, expected) in [(6, [0, 6]), (11, [0, 6]), (12, [6, 12])] {
            assert_eq!(merge(&[keys(&[0, 6]), keys(&[drawn])]), keys(&expected));
            assert_eq!(merge(&[keys(&[drawn]), keys(&[0, 6])]), keys(&expected));
        }
    }
}

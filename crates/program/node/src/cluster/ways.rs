//! Keeps connections open to all nodes that a request may be sent to.
//!
//! When an owner dies, nodes turn to the next one. Connecting only then would cost three more round
//! trips, most of a second between continents.

use std::sync::Arc;
use std::time::Duration;

use follow::join_all;
use machine::Machine;
use membership::Neighbours;
use model::{Member, NodeName, Tier};
use ports::{Members, Mesh};
use transport::{Links, Target};

/// The pause between two checks for missing connections.
const EVERY: Duration = Duration::from_secs(2);
/// The number of connections kept open. In a mesh with more owners, the others are connected when
/// needed.
const WAYS_MAX: usize = 64;

/// Opens missing connections, for as long as the node runs.
pub(crate) async fn keep(links: Links, neighbours: Arc<Neighbours>, me: Member) {
    loop {
        let open = ways(&neighbours.mesh(), &me).into_iter().map(|name| {
            let links = links.clone();
            // A failure is reported elsewhere, and the next check tries again.
            async move { drop(links.prepare(&Target::Node(name)).await) }
        });
        join_all(open).await;
        Machine.tick(EVERY).await;
    }
}

/// The nodes that `me` may send a request to: the regionals of its region and all shields.
fn ways(mesh: &Mesh, me: &Member) -> Vec<NodeName> {
    let region = mesh.view.region_of(&me.name).unwrap_or(&me.region);
    let asked = |other: &&Member| {
        let is_regional = other.tiers.contains(Tier::Regional) && other.region == *region;
        other.name != me.name && (is_regional || other.tiers.contains(Tier::Shield))
    };
    let seat = |other: &&Member| mesh.view.seat_of(&other.name);
    let is_alive = |other: &&Member| seat(other).is_some_and(|seat| mesh.is_alive(seat));
    let others = mesh.view.members().iter().filter(asked).filter(is_alive);
    others.map(|other| other.name.clone()).take(WAYS_MAX).collect()
}

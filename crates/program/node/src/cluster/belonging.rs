//! Reacts to changes of the roster: closes connections to revoked nodes, and logs a warning if this
//! node was removed while it runs.

use std::sync::Arc;

use follow::Replica;
use model::Member;
use transport::Links;

/// Closes connections to nodes that may no longer have them, whenever the roster changes.
pub(crate) async fn review(links: Links, replica: Arc<Replica>) {
    let version = || replica.state().roster_version();
    let mut seen = version();
    loop {
        seen = replica.changed().until(|| Some(version()).filter(|now| *now != seen)).await;
        links.review();
    }
}

/// Waits until `me` is in the roster and then removed from it, and tells the operator.
pub(crate) async fn notice_removal(replica: &Replica, me: &Member) {
    let is_listed = || {
        let state = replica.state();
        state.member(&me.name).is_some_and(|listed| listed.instance == me.instance)
    };
    replica.changed().until(|| is_listed().then_some(())).await;
    replica.changed().until(|| (!is_listed()).then_some(())).await;
    tracing::warn!(
        "this node was removed from the mesh: it checks with the origin before serving, and joins \
         again when it is restarted"
    );
}

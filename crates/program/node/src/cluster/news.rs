//! Logs changes in the mesh for the operator: whether this node has a lease, who leads, and which
//! nodes are alive.
//!
//! Each change is one line, logged once it has lasted for a moment, so that brief changes are not
//! reported. Nothing is decided here.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use follow::{Follow, Members, Peer};
use machine::Machine;
use membership::Neighbours;
use model::{Moment, NodeName};

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How long a change must last before it is logged.
const HOLDS: Duration = Duration::from_secs(1);
/// How long there must be no leader, or no contact with a node, before that is logged: voters elect
/// another leader within seconds, and a starting node finds the others one by one.
const SILENCE: Duration = Duration::from_secs(6);

/// Logs changes for as long as the node runs.
pub(crate) async fn tell(follow: Arc<Follow>, neighbours: Arc<Neighbours>, me: NodeName) {
    let (mut lease, mut leads) = (News::new(false), News::new(None));
    let mut others: HashMap<NodeName, News<bool>> = HashMap::new();
    let mut had_lease = false;
    loop {
        Machine.tick(LOOK_EVERY).await;
        let (now, peers) = (Machine.now(), Members::peers(&*neighbours));
        let leader = manage::leader(&peers);
        let patience = if leader.is_none() { SILENCE } else { HOLDS };
        match leads.hear(leader.clone(), now, patience) {
            Some(Some(name)) => tracing::info!("{name} is the leader of the mesh"),
            Some(None) => tracing::warn!("the mesh has no leader: purges and changes have to wait"),
            None => {}
        }
        match lease.hear(follow.valid_until().is_some_and(|until| now < until), now, HOLDS) {
            Some(true) if had_lease => {
                tracing::info!("got a lease again: serving from the cache as before")
            }
            Some(true) => {
                tracing::info!("got a lease: serving from the cache");
                had_lease = true;
            }
            Some(false) => {
                let why = loss(leader.as_ref());
                tracing::warn!("{why}: checking with the origin before serving");
            }
            None => {}
        }
        others.retain(|name, _| peers.iter().any(|peer| peer.name == *name));
        for Peer { name, alive, .. } in peers.into_iter().filter(|peer| peer.name != me) {
            let news = others.entry(name.clone()).or_insert_with(|| News::new(true));
            match news.hear(alive, now, if alive { HOLDS } else { SILENCE }) {
                Some(true) => tracing::info!("{name} is back"),
                Some(false) => tracing::info!("no contact with {name}"),
                None => {}
            }
        }
    }
}

/// Logs which peers this node ejects, for as long as it runs.
pub(crate) async fn log_outliers(outliers: Arc<serve::Outliers>) {
    let mut logged = BTreeMap::new();
    loop {
        Machine.tick(HOLDS).await;
        let ejected: BTreeMap<_, _> = outliers.ejected().into_iter().collect();
        for (name, reason) in ejected.iter().filter(|(name, _)| !logged.contains_key(*name)) {
            tracing::warn!("{name} is slow ({reason}): other nodes take its keys");
        }
        for name in logged.keys().filter(|name| !ejected.contains_key(*name)) {
            tracing::warn!("{name} is no longer avoided");
        }
        logged = ejected;
    }
}

fn loss(leader: Option<&NodeName>) -> String {
    match leader {
        Some(leader) => format!("lease expired, no contact with the leader {leader}"),
        None => "lease expired, the mesh has no leader".to_owned(),
    }
}

/// What was last logged about something, and its present state.
struct News<T> {
    told: T,
    present: T,
    since: Moment,
}

impl<T: Clone + PartialEq> News<T> {
    fn new(known: T) -> News<T> {
        News { told: known.clone(), present: known, since: Moment::START }
    }

    /// Returns `present` if it should be logged: it differs from what was logged last, and has been
    /// so for `patience`.
    fn hear(&mut self, present: T, now: Moment, patience: Duration) -> Option<T> {
        if self.present != present {
            (self.present, self.since) = (present, now);
        }
        let is_news = self.present != self.told && now.since(self.since) >= patience;
        is_news.then(|| {
            self.told = self.present.clone();
            self.present.clone()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_told_once_and_only_if_it_holds() {
        let mut news = News::new(false);
        for (ms, present, expect) in [
            (0, true, None),
            (900, true, None),
            (1_000, true, Some(true)),
            (1_100, true, None),
            (1_200, false, None),
            (1_900, true, None),
            (2_300, false, None),
            (9_000, false, Some(false)),
        ] {
            let now = Moment::at(Duration::from_millis(ms));
            assert_eq!(news.hear(present, now, HOLDS), expect, "{ms}");
        }
    }
}

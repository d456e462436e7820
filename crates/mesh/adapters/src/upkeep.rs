//! Upkeep: the background tasks of every node.
//!
//! It follows the log, adjusts the set of voters while it leads, tracks which nodes are alive, and
//! publishes facts about itself by gossip.

use std::time::Duration;

use consensus::autopilot::Rules;
use follow::Members;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::Instance;
use wire::gossip::Facts;

use crate::{Node, flushes, outdated, succession, voters};

/// How often facts about this node are published.
const PUBLISH: Duration = Duration::from_millis(250);
/// Counters are published only every so many rounds, since every changed fact is sent to the whole
/// mesh.
const COUNTS_EVERY: u32 = 4;

/// The background tasks of `node`. `count` adds its counters to the published facts.
pub fn upkeep(
    node: &Node,
    rules: Rules,
    count: impl Fn(&mut Facts) + Send + 'static,
) -> [BoxFuture<'static, ()>; 8] {
    let Node { group, neighbours, follow, .. } = node.clone();
    let supervised = group.clone();
    [
        voters::look_after(node.clone(), rules).boxed(),
        async move { supervised.supervise().await }.boxed(),
        succession::watch(group.clone(), follow.replica.clone()).boxed(),
        outdated::watch(group, follow.replica.clone()).boxed(),
        flushes::log(follow.replica.clone()).boxed(),
        async move { follow::run(&follow).await }.boxed(),
        async move { neighbours.run().await }.boxed(),
        publish(node.clone(), count).boxed(),
    ]
}

/// Whether `instance` runs, and reports no fault of its log.
fn can_write(node: &Node, instance: Instance) -> bool {
    let peer = node.neighbours.peers().into_iter().find(|it| it.instance == instance && it.alive);
    peer.is_some_and(|peer| {
        node.gossip.heard().get(&peer.name).is_some_and(|it| it.facts.log_fault.is_none())
    })
}

async fn publish(node: Node, count: impl Fn(&mut Facts) + Send) {
    let Node { group, gossip, follow, .. } = &node;
    let mut facts = Facts::default();
    for round in 0..=u32::MAX {
        group.give_up_if_hung(|voter| can_write(&node, voter));
        let role = group.role();
        facts.applied = follow.replica.applied();
        facts.votes = role.voter;
        facts.log_fault = group.fault();
        facts.leads = role.leads.then_some(role.term);
        if round % COUNTS_EVERY == 0 {
            facts.lease = follow.lease_age();
            count(&mut facts);
            let heads = gossip.heard();
            let heads = heads.values().map(|heard| heard.facts.applied);
            follow.hear_of(heads.max().unwrap_or_default());
        }
        gossip.publish(&facts);
        follow.host.tick(PUBLISH).await;
    }
}

//! Whether viewers should be sent to this node.

use std::time::Duration;

use adapters::{outdated, succession};
use machine::Machine;
use manage::Readiness;
use storage::Condition;

use super::Backend;
use crate::config::FirstSite;
use crate::services::Services;

/// How long a node that has caught up waits for its first lease. Without one, viewers' requests
/// revalidate what its disks have.
const FIRST_LEASE: Duration = Duration::from_secs(5);

pub(super) fn of(node: &Backend) -> Readiness {
    let Services { follow, store, .. } = &*node.services;
    let waiting = |reason: &str| Readiness::Waiting(reason.to_owned());
    let state = follow.replica.state();
    if follow.replica.is_halted() {
        return waiting(outdated::ADVICE);
    }
    if succession::has_ended(&node.group, &follow.replica) {
        return waiting(succession::ADVICE);
    }
    if state.member(&node.me.name).is_none_or(|listed| listed.instance != node.me.instance) {
        return waiting("this node has not joined the mesh yet");
    }
    let fault =
        node.group.fault().map(|fault| format!("this node {}, since {fault}", fault.effect()));
    if fault.is_none() && !follow.is_caught_up() {
        return waiting("catching up with the log");
    }
    let waited = Machine.now().since(*node.caught_up_at.get_or_init(|| Machine.now()));
    if fault.is_none() && follow.valid_until().is_none() && waited < FIRST_LEASE {
        return waiting("waiting for its first lease");
    }
    if fault.is_none() && node.services.needs.is_starting() {
        return waiting("fetching the keys of buckets and the database of countries");
    }
    if node.first_site.is_pending() && state.distributions().next().is_none() {
        return waiting(FirstSite::REASON);
    }
    match (certificates(&node.services), fault) {
        (Readiness::Ready, None) => {}
        (Readiness::Ready | Readiness::Impaired(_), Some(fault)) => {
            return Readiness::Impaired(fault);
        }
        (certificates, _) => return certificates,
    }
    let resting = store.disks().into_iter().find_map(|disk| match disk.condition {
        Condition::Resting(reason) => Some((disk.directory, reason)),
        Condition::Loading | Condition::Ready => None,
    });
    resting.map_or(Readiness::Ready, |(directory, reason)| {
        let directory = directory.display();
        Readiness::Impaired(format!("the cache goes on without {directory}: {reason}"))
    })
}

/// Whether this node can serve the certificates of the mesh.
fn certificates(services: &Services) -> Readiness {
    let Services { certificate_wait, follow, vault, .. } = services;
    let delivery = services.delivery.load_full();
    if let Some(reason) = certificate_wait.reason(follow, vault, delivery.as_deref()) {
        return Readiness::Waiting(reason.to_owned());
    }
    match &delivery.unwrap_or_default().lacking[..] {
        [] => Readiness::Ready,
        [first, more @ ..] => Readiness::Impaired(format!(
            "it cannot serve the certificate {first}{}: see `shoal get certificates`",
            if more.is_empty() { "" } else { " and others" }
        )),
    }
}

//! Whether viewers should be sent to this node.

use adapters::{outdated, succession};
use admin::Readiness;
use storage::Condition;

use super::{AdminBackend, certificates};

pub(super) fn of(node: &AdminBackend) -> Readiness {
    let waiting = |reason: &str| Readiness::Waiting(reason.to_owned());
    let state = node.follow.replica.state();
    if node.follow.replica.is_halted() {
        return waiting(outdated::ADVICE);
    }
    if succession::has_ended(&node.group, &node.follow.replica) {
        return waiting(succession::ADVICE);
    }
    if state.member(&node.me.name).is_none_or(|listed| listed.instance != node.me.instance) {
        return waiting("this node has not joined the mesh yet");
    }
    let fault = node.group.fault().map(|fault| format!("this node does not vote, since {fault}"));
    if !node.follow.is_caught_up() {
        return waiting(fault.as_deref().unwrap_or("catching up with the log"));
    }
    match (certificates::readiness(node), fault) {
        (Readiness::Ready, None) => {}
        (Readiness::Ready | Readiness::Impaired(_), Some(fault)) => {
            return Readiness::Impaired(fault);
        }
        (certificates, _) => return certificates,
    }
    let resting = node.store.disks().into_iter().find_map(|disk| match disk.condition {
        Condition::Resting(reason) => Some((disk.directory, reason)),
        Condition::Loading | Condition::Ready => None,
    });
    resting.map_or(Readiness::Ready, |(directory, reason)| {
        let directory = directory.display();
        Readiness::Impaired(format!("the cache goes on without {directory}: {reason}"))
    })
}

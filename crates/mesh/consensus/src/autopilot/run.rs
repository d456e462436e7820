//! Runs the autopilot while this node leads: it reads the state of the group, decides on a change,
//! makes it, and starts again.
//!
//! It never waits for a learner to catch up, but checks the replication metrics in the next round.
//! openraft's own check is too lax: it calls a learner ready that lacks thousands of entries.

use std::sync::Arc;
use std::time::Duration;

use model::{Instance, Moment};

use super::{Candidate, Learner, Rules, Seats, Step, next_step};
use crate::error::ChangeError;
use crate::group::Group;

/// Time between two rounds.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// How long one change may take before the next round; it may still complete afterwards.
const CHANGE_DEADLINE: Duration = Duration::from_secs(10);

/// The nodes of the mesh, and which of them are alive.
pub trait Roster: Send + Sync + 'static {
    /// Every node in the roster, this one included; empty while the roster is unknown.
    fn candidates(&self) -> Vec<Candidate>;
    /// The name of the node with this Raft id, for logs.
    fn name(&self, instance: Instance) -> String {
        instance.to_string()
    }
}

/// Runs the autopilot until the future is dropped. `clock` must be the clock of the roster's
/// moments. `tick` waits between two rounds.
pub async fn run<F: Future>(
    group: Group,
    roster: Arc<dyn Roster>,
    rules: Rules,
    clock: impl Fn() -> Moment + Send,
    tick: impl Fn(Duration) -> F + Send,
) {
    let mut next_round = tick(Duration::ZERO);
    loop {
        next_round.await;
        next_round = tick(LOOK_EVERY);
        group.stop_heartbeats_if_alone();
        group.take_over().await;
        let Some(view) = look(&group, &*roster, rules) else { continue };
        let Some(step) = next_step(clock(), &view) else { continue };
        let said = describe(step, &*roster);
        match obey(&group, &view, step).await {
            Ok(()) => tracing::info!("{said}"),
            Err(error) => tracing::warn!(%error, "not yet: {said}"),
        }
    }
}

/// Describes a completed step for the log.
fn describe(step: Step, roster: &dyn Roster) -> String {
    match step {
        Step::Settle => "completed the change of voters that an earlier leader began".to_owned(),
        Step::TransferLeadership => "a voter that stays leads from now on".to_owned(),
        Step::AddLearner(peer) => format!("{} gets the log, and may vote later", roster.name(peer)),
        Step::Promote(peer) => format!("{} votes from now on", roster.name(peer)),
        Step::Swap { voter, learner } => {
            let [voter, learner] = [voter, learner].map(|peer| roster.name(peer));
            format!("{learner} votes in place of {voter}, to spread the voters over the regions")
        }
        Step::Remove(peer) => format!("{} no longer votes", roster.name(peer)),
    }
}

/// The state of the group, if this node leads and recently heard from a quorum.
fn look(group: &Group, roster: &dyn Roster, rules: Rules) -> Option<Seats> {
    let role = group.role();
    let candidates = roster.candidates();
    if !role.quorum_acked_recently || group.hands_over() || candidates.is_empty() {
        return None;
    }
    let learner = |instance| Learner { instance, matched: group.matched(instance) };
    Some(Seats {
        me: group.me(),
        voters: role.voters,
        learners: role.learners.into_iter().map(learner).collect(),
        joint: role.joint,
        membership_index: role.membership_index,
        committed: role.committed,
        candidates,
        rules,
    })
}

async fn obey(group: &Group, view: &Seats, step: Step) -> Result<(), ChangeError> {
    match step {
        Step::Settle => group.settle(CHANGE_DEADLINE).await,
        Step::TransferLeadership => {
            group.transfer_leadership(&view.successors(), CHANGE_DEADLINE).await.map(drop)
        }
        Step::AddLearner(peer) => group.add_learner(peer, CHANGE_DEADLINE).await,
        Step::Promote(peer) => group.promote(peer, CHANGE_DEADLINE).await,
        Step::Swap { voter, learner } => group.swap(voter, learner, CHANGE_DEADLINE).await,
        Step::Remove(peer) => group.remove(peer, CHANGE_DEADLINE).await,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use model::{Instance, Region};
    use parking_lot::RwLock;
    use tokio::time::Instant;

    use super::*;
    use crate::autopilot::Service;
    use crate::mesh::Links;

    /// Nodes in one region, with those that are dead and since when.
    struct Town {
        everybody: Vec<Instance>,
        dead: RwLock<BTreeSet<Instance>>,
        since: RwLock<Moment>,
    }

    impl Roster for Town {
        fn candidates(&self) -> Vec<Candidate> {
            let region: Region = "town".parse().unwrap();
            let dead = self.dead.read();
            let candidate = |instance: &Instance| Candidate {
                instance: *instance,
                region: region.clone(),
                may_vote: true,
                service: Service::Active,
                claims_vote: false,
                alive: !dead.contains(instance),
                since: *self.since.read(),
                tolerates_distance: true,
            };
            self.everybody.iter().map(candidate).collect()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_lone_founder_gets_more_voters_and_a_dead_voter_is_replaced() {
        let links = Links::default();
        let mut nodes = Vec::new();
        for number in 1..=4 {
            nodes.push(links.in_memory(number, &crate::MemoryDisk::default()).await);
        }
        nodes[0].group.bootstrap().await.unwrap();
        let start = Instant::now();
        let clock = move || Moment::at(start.elapsed());
        let roster = Arc::new(Town {
            everybody: nodes.iter().map(|node| node.me).collect(),
            dead: RwLock::default(),
            since: RwLock::new(Moment::START),
        });
        let rules = Rules { gone_after: Duration::from_secs(30), lag_max: 8 };
        let pilots: Vec<_> = nodes
            .iter()
            .map(|node| {
                tokio::spawn(run(
                    node.group.clone(),
                    roster.clone(),
                    rules,
                    clock,
                    tokio::time::sleep,
                ))
            })
            .collect();
        let three = |role: &crate::Role| role.voters.len() == 3 && !role.joint;
        let role = nodes[0].until("three voters", three).await;
        assert_eq!(role.voters, [Instance(1), Instance(2), Instance(3)]);

        let lost = nodes.remove(2);
        *roster.since.write() = clock();
        roster.dead.write().insert(lost.me);
        links.cut(lost.me);
        let early = clock().plus(rules.gone_after);
        let replaced = [Instance(1), Instance(2), Instance(4)];
        let mut changes = nodes[0].group.changes();
        let successor = changes.wait_for(|role| role.voters == replaced && !role.joint);
        tokio::time::timeout(rules.gone_after * 2, successor).await.unwrap().unwrap();
        assert!(clock() > early, "a voter was replaced too early");
        for pilot in pilots {
            pilot.abort();
        }
    }
}

//! The leader and the voters, as the nodes themselves report them.

use follow::Role;

use super::Stage;
use crate::network::Real;
use crate::scenario::{Profile, VOTERS};

impl Stage {
    /// The leader. If several nodes believe to lead, the one with the latest term.
    pub(crate) fn leader(&self) -> Option<usize> {
        let role = |node: usize| Some(self.process(node)?.group.role());
        let leads = |node: &usize| role(*node).is_some_and(|Role { leads, .. }| leads);
        let nodes = (0..self.disks.len()).filter(leads);
        nodes.max_by_key(|node| role(*node).map(|role| role.term))
    }

    /// The voters, according to the leader; none without a leader.
    pub(crate) fn voters(&self) -> Vec<usize> {
        let members = &self.setting.scenario.members;
        let leader = self.leader().and_then(|leader| self.process(leader));
        match (&self.fakes, leader.and_then(|process| process.real)) {
            (Some(_), _) => (0..VOTERS).collect(),
            (None, None) => Vec::new(),
            (None, Some(Real { raft, .. })) => {
                let voters = raft.group.role().voters;
                let votes = |node: &usize| voters.contains(&self.network.instance(*node));
                (0..members.len()).filter(votes).collect()
            }
        }
    }

    /// Whether every voter knows that the last change of voters is complete.
    pub(crate) fn voters_agree(&self) -> bool {
        let voters = self.voters();
        voters.iter().all(|voter| {
            let real = self.process(*voter).and_then(|process| process.real);
            let role = real.map(|real| real.raft.group.role());
            role.is_some_and(|role| !role.joint && role.voters.len() == voters.len())
        })
    }

    /// Whether the group has the number of voters that a mesh of this size should have.
    pub(crate) fn has_voters(&self) -> bool {
        let process = self.leader().and_then(|leader| self.process(leader));
        process.is_some_and(|process| match process.real {
            Some(Real { raft, .. }) => {
                let role = raft.group.role();
                let is_pair = self.setting.scenario.profile == Profile::HandOvers;
                (is_pair || role.voters.len() >= VOTERS) && !role.joint
            }
            None => true,
        })
    }
}

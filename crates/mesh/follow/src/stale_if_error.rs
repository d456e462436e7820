//! What `when_fenced = "stale-if-error"` needs besides leases (R23): the leader counts every member
//! for a purge, and a node never serves from a state older than one that it has acknowledged.

use std::time::Duration;

use control::{Command, CommandId, State};
use model::{Level, LogPosition, NodeName};

use crate::Follow;
use crate::submit::submit;

/// How often the leader checks how far all members have come, while anything waits for them.
const INTERVAL: Duration = Duration::from_secs(1);

impl Follow {
    /// Whether this node may serve copies by `state` while the origin fails: it is a member, and no
    /// process of it has acknowledged an entry that matters for this and that `state` lacks.
    pub fn may_serve_unproven(&self, state: &State) -> bool {
        let is_member = state.member(&self.name).is_some_and(|own| own.instance == self.instance);
        let stands = !self.replica.is_halted() && !self.replica.is_outranked();
        let floors = [self.listed_since.get().copied(), self.floor_at_start];
        is_member && stands && floors.into_iter().flatten().any(|floor| state.applied() >= floor)
    }

    /// The members, running or not, that keep the entry at `position` from being fenced.
    pub(crate) fn holdouts(&self, position: LogPosition) -> Vec<NodeName> {
        let Some(required) = self.replica.state().stale_if_error().required(position) else {
            return Vec::new();
        };
        let members = self.applied_by_members().into_iter();
        members.filter(|(_, applied)| *applied < required).map(|(name, _)| name).collect()
    }

    /// The last position that any process of each member has acknowledged.
    fn applied_by_members(&self) -> Vec<(NodeName, LogPosition)> {
        let below = self.lock();
        let applied = |name: &NodeName| match *name == self.name {
            true => self.replica.settled(),
            false => below.of(name).unwrap_or_default(),
        };
        self.replica.state().roster().map(|it| (it.name.clone(), applied(&it.name))).collect()
    }
}

/// Logs how far all members have come, whenever this node leads and something waits for that.
pub(crate) async fn report(node: &Follow) {
    let is_waiting = || node.replica.state().stale_if_error().is_waiting().then_some(());
    loop {
        node.replica.changed().until(is_waiting).await;
        node.host.sleep(INTERVAL).await;
        let applied = node.applied_by_members().into_iter().map(|(_, applied)| applied);
        let by_all = applied.min().unwrap_or_default();
        if node.group.role().leads && node.replica.state().stale_if_error().is_relieved_by(by_all) {
            let id = CommandId(node.host.dice());
            // If this fails, the next round tries again.
            drop(submit(node, id, Command::AppliedByAll(by_all), Level::Committed, INTERVAL).await);
        }
    }
}

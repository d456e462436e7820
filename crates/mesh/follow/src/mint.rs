//! Mint: the leader renews its own lease, from which all others are derived (R6).
//!
//! A round to a quorum begins every twentieth of a lease, without waiting for earlier rounds. So a
//! lost round delays nothing, and a new token is only as old as one round trip to a quorum. Before
//! the mesh is formed there are no tokens, so all tokens of a mesh have the same lifetime (R19).

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;

use crate::Follow;
use crate::run_while::run_while;

/// The number of rounds that begin in the length of a lease, and that may run at once.
const ROUNDS_PER_LEASE: u32 = 20;
/// How often a node checks whether it leads.
const LOOK: Duration = Duration::from_millis(50);

/// Renews the leader's lease whenever this node leads.
pub(crate) async fn preside(node: &Follow) {
    let mut rounds: FuturesUnordered<BoxFuture<'_, ()>> = FuturesUnordered::new();
    loop {
        let role = node.group.role();
        if !node.fence.preside(role, node.host.now()) || node.has_retired() {
            rounds.clear();
            node.host.sleep(LOOK).await;
            continue;
        }
        let lease = node.replica.state().lease();
        if rounds.len() < ROUNDS_PER_LEASE as usize {
            rounds.push(round(node, role.term, lease).boxed());
        }
        run_while(node.host.tick(lease / ROUNDS_PER_LEASE), &mut rounds).await;
        node.look_for_fenced();
    }
}

/// Runs one round to a quorum. The lease counts from the start of the round.
async fn round(node: &Follow, term: u64, patience: Duration) {
    let began = node.host.now();
    if let Ok(position) = node.group.confirm(patience).await {
        let state = node.replica.state();
        if state.mesh().is_some() && !node.has_retired() {
            node.fence.mint(term, position, began, state.lease());
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures_util::future::{pending, ready};
    use model::LogPosition;

    use super::*;
    use crate::tests::{Still, in_group};
    use crate::{Group, ProposeError, Role};

    /// A leader whose quorum answers at once.
    struct Leader;

    impl Group for Leader {
        fn role(&self) -> Role {
            Role { leads: true, term: 1, ..Role::default() }
        }

        fn propose(
            &self,
            _: Bytes,
            _: Duration,
        ) -> BoxFuture<'static, Result<(LogPosition, Bytes), ProposeError>> {
            pending().boxed()
        }

        fn confirm(&self, _: Duration) -> BoxFuture<'static, Result<LogPosition, ProposeError>> {
            ready(Ok(LogPosition::ZERO)).boxed()
        }
    }

    /// Such a token would have the default lifetime, which may be longer than the mesh's.
    #[test]
    fn no_token_is_minted_before_the_mesh_is_formed() {
        let node = in_group(Still { is_busy: false }, Leader);
        round(&node, 1, Duration::from_secs(1)).now_or_never().expect("the quorum has answered");
        assert_eq!(node.fence.valid_until(), None);
    }
}

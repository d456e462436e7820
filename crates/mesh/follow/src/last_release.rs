//! Keeps out of the log what a member of the last release cannot read: it would stop there.

use std::time::Duration;

use control::{Command, State};
use model::protocol::{self, NEWEST, OLDEST};
use model::resource::Kind;
use model::{Effect, Invalidation, Moment};

use crate::Follow;
use crate::error::SubmitError;
use crate::leader::RETRY;
use crate::ports::Peer;

/// How long gossip may take to tell the protocol of a node that has just started.
const GOSSIP_WAIT: Duration = Duration::from_secs(3);

/// Refuses a new setting until all members are known to read it.
pub(crate) async fn check(
    node: &Follow,
    command: &Command,
    deadline: Moment,
) -> Result<(), SubmitError> {
    let mut documents = command.given_changes().iter().filter_map(|it| it.document());
    let Some(key) = documents.find_map(protocol::new_key) else { return Ok(()) };
    // Then the way back is closed already, and a member that is off must not hold up changes.
    if has_new_key(&node.replica.state()) {
        return Ok(());
    }
    let deadline = deadline.min(node.host.now().plus(GOSSIP_WAIT));
    while let Some(member) = behind(&node.members.peers()) {
        if node.host.now() >= deadline {
            return Err(SubmitError::Unacceptable(format!(
                "all nodes must speak protocol {NEWEST} for the key {key}: start {member} with this \
                 version and without `mesh.protocol`, or remove it with `shoal delete node`"
            )));
        }
        node.host.sleep(RETRY).await;
    }
    Ok(())
}

/// Whether `state` has a key that the last release cannot read, so that no node can go back to it.
pub fn has_new_key(state: &State) -> bool {
    let kinds = [Kind::Distribution, Kind::CachePolicy, Kind::Countries, Kind::DnsProvider];
    let mut documents = kinds.into_iter().flat_map(|kind| state.documents(kind));
    state.has_dns_updates() || documents.any(|it| protocol::new_key(it).is_some())
}

/// The `purge` that goes with a change of settings, so that all `members` apply it. A hard one
/// must also hold at a node that goes back to the last release.
pub fn for_all_members(members: &[Peer], state: &State, purge: Invalidation) -> Invalidation {
    let may_go_back = || purge.effect == Effect::Hard && !has_new_key(state);
    if behind(members).is_some() || may_go_back() { purge.without_behaviors() } else { purge }
}

/// `peers` without life in those of the last release that have stopped at a new key of `state`. They
/// pass no entry on, and must not vote.
pub fn without_halted(mut peers: Vec<Peer>, state: &State) -> Vec<Peer> {
    let is_old = |peer: &Peer| peer.protocol.is_some_and(|it| !protocol::has::<8>(it));
    if peers.iter().any(is_old) && has_new_key(state) {
        peers.iter_mut().for_each(|peer| peer.alive &= !is_old(peer));
    }
    peers
}

/// A member that is not known to speak this release's protocol. One that is down counts too.
fn behind(members: &[Peer]) -> Option<String> {
    match members.iter().find(|it| !protocol::has::<8>(it.protocol.unwrap_or(OLDEST))) {
        Some(member) => Some(member.name.to_string()),
        // A node that has not received the log yet knows nothing about the others.
        None => members.is_empty().then(|| "every node".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use model::{Instance, Tiers};

    use super::*;

    #[test]
    fn member_is_behind_until_it_is_known_to_speak_the_newest_protocol() {
        let peer = |protocol| Peer {
            name: "a".parse().unwrap(),
            instance: Instance(1),
            region: "eu".parse().unwrap(),
            tiers: Tiers::ALL,
            alive: false,
            votes: false,
            leads: None,
            protocol,
        };
        for (protocol, expected) in
            [(Some(NEWEST), None), (Some(OLDEST), Some("a")), (None, Some("a"))]
        {
            assert_eq!(behind(&[peer(Some(NEWEST)), peer(protocol)]).as_deref(), expected);
        }
        assert!(behind(&[]).is_some());
    }
}

//! What `shoal retire` asks the nodes, after it has drained one.

use futures_util::future::join_all;
use tokio::sync::oneshot;
use wire::members::{Pending, VoteStatus};

use super::Stage;
use crate::mutants::Mutant;

impl Stage {
    /// Whether one round of the command through `asked` says that `node` can go.
    pub(crate) async fn can_go(&self, asked: usize, node: usize) -> bool {
        let Some(asked) = self.process(asked) else { return false };
        if self.mutant == Some(Mutant::KeptVote) {
            return true;
        }
        let name = self.setting.name(node);
        let mut peers = asked.follow.members.peers();
        peers.retain(|peer| peer.alive && (peer.votes || peer.name == *name));
        let responses = join_all(peers.into_iter().map(|peer| async move {
            let status = self.release_vote(self.network.place_of(&peer.name)?, node).await?;
            Some((peer.name, status))
        }));
        Pending::of(name, &Vec::from_iter(responses.await.into_iter().flatten())).is_none()
    }

    async fn release_vote(&self, at: usize, node: usize) -> Option<VoteStatus> {
        let process = self.process(at)?;
        let real = process.node()?;
        let secrets = [self.secret(at)];
        let name = self.setting.name(node).clone();
        let (sender, receiver) = oneshot::channel();
        self.setting.clock.spawn(process.owner, async move {
            sender.send(adapters::release_vote(&real, &secrets, &name).await).ok();
        });
        receiver.await.ok()
    }
}

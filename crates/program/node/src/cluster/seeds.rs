//! Seeds: the addresses through which a node finds its mesh, at first and after nodes have moved.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use follow::Follow;
use follow::join_all;
use machine::Machine;
use transport::{LinkError, Links, PeerIdentity, Target};
use wire::hello::Reason;

/// The pause between two rounds of connections.
const ROUND: Duration = Duration::from_secs(2);
/// The rounds from one attempt to the next, while only other members are missing.
const ROUNDS_WHILE_DEAD: u32 = 5;

/// The seeds of a node.
#[derive(Clone)]
pub(crate) struct Seeds {
    /// `HOST:PORT`, from the operator.
    pub(crate) configured: Vec<String>,
    /// Where members were when this node last had a log. Anybody may be there by now.
    pub(crate) remembered: Vec<SocketAddr>,
    /// The connections to peers.
    pub(crate) links: Links,
}

impl Seeds {
    /// Whether there is none.
    pub(crate) fn is_empty(&self) -> bool {
        self.configured.is_empty() && self.remembered.is_empty()
    }

    /// Who answers at each configured seed within `timeout`.
    pub(crate) async fn identify(
        &self,
        timeout: Duration,
    ) -> Vec<(SocketAddr, Result<PeerIdentity, LinkError>)> {
        let one = |seed| async move { (seed, self.identify_one(seed, timeout).await) };
        join_all(resolve(&self.configured).await.into_iter().map(one)).await
    }

    /// Connects to the seeds regularly, so that `follow` can join through them. Returns when one
    /// says that this node must not join as it is. Older seeds stop only a new node, and only
    /// if no other seed accepts it.
    pub(crate) async fn greet(&self, follow: &Follow, was_member: bool) -> anyhow::Error {
        let timeout = model::limits::HANDSHAKE;
        loop {
            let remembered = self.remembered.iter().map(|seed| async move {
                if let Ok(peer) = self.identify_one(*seed, timeout).await {
                    follow.add_seed(peer.name);
                }
            });
            let configured = resolve(&self.configured).await.into_iter().map(|seed| async move {
                let answer = self.identify_one(seed, timeout).await;
                (seed, answer.map(|peer| follow.add_seed(peer.name)))
            });
            let (answers, _) = tokio::join!(join_all(configured), join_all(remembered));
            let may_wait = was_member || answers.iter().any(|(_, answer)| answer.is_ok());
            for (seed, answer) in answers {
                let Err(error) = answer else { continue };
                if is_final(&error, may_wait) {
                    return error.into();
                }
                let error = anyhow::Error::new(error);
                tracing::warn!(%seed, "cannot join through this seed: {error:#}");
            }
            tokio::time::sleep(ROUND).await;
        }
    }

    /// Looks the seeds up and connects to them whenever this node has no lease: all addresses in
    /// the roster may be out of date, and a connection tells both ends the present ones. It does so
    /// less often while a member is dead, which may be the seed itself, and know no present address.
    pub(crate) async fn reconnect(self, follow: Arc<Follow>) {
        for round in (0..ROUNDS_WHILE_DEAD).cycle() {
            Machine.tick(ROUND).await;
            if follow.valid_until().is_none_or(|until| until < follow.host.now())
                || round == 0 && follow.members.peers().iter().any(|peer| !peer.alive)
            {
                self.identify(ROUND).await;
            }
        }
    }

    async fn identify_one(
        &self,
        seed: SocketAddr,
        timeout: Duration,
    ) -> Result<PeerIdentity, LinkError> {
        let answer = tokio::time::timeout(timeout, self.links.identify(&Target::Seed(seed))).await;
        answer.unwrap_or(Err(LinkError::Deadline))
    }
}

fn is_final(error: &LinkError, may_wait: bool) -> bool {
    matches!(error, LinkError::Unwelcome { reason, .. } if *reason != Reason::Protocol || !may_wait)
}

/// The addresses for `HOST:PORT`. Names that do not resolve are skipped.
pub(crate) async fn resolve(seeds: &[String]) -> Vec<SocketAddr> {
    let mut addresses = Vec::new();
    for seed in seeds {
        match tokio::net::lookup_host(seed).await {
            Ok(found) => addresses.extend(found),
            Err(error) => tracing::warn!(seed, %error, "cannot resolve this seed"),
        }
    }
    addresses
}

//! The dispatcher: passes messages from peers to the part of the node that handles them. While that
//! part is starting, peers are refused.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use consensus::Group;
use follow::nodes::Handlers;
use follow::{Follow, Replica};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use gateway::SessionKeys;
use membership::Gossip;
use model::{NodeName, Region, Tier};
use origins::Outbound;
use pki::certify::{Certifier, enrolment};
use relay::Relay;
use serve::World;
use tracing::Instrument;
use transport::tunnel::Applicant;
use transport::{Channel, JoinRequest, JoinResponse, JoinSecret, PeerIdentity, Refused, Service};
use wire::backup::ExportKeys;
use wire::codec;
use wire::enrol::{Enrolment, Issued, Short};
use wire::hello::Kind;
use wire::limits::LimitMessage;
use wire::origins::ReportLoad;
use wire::query::{Query, Request};
use wire::regions::{Locate, Location, RegionsDigest};

use crate::mesh::directory::Directory;
use crate::mesh::peer_drain::PeerDrain;
use crate::mesh::{commands, exchange, observation};

/// What peers may talk to.
pub(crate) struct Dispatcher {
    pub(crate) replica: Arc<Replica>,
    pub(crate) directory: Arc<Directory>,
    pub(crate) group: Group,
    /// Set once they run. They need the links, which need the dispatcher.
    pub(crate) parts: OnceLock<Arc<Parts>>,
    /// Set if this node is an edge, or has a port for HTTPS.
    pub(crate) session_keys: OnceLock<Arc<SessionKeys>>,
}

/// The services that answer peers.
pub(crate) struct Parts {
    pub(crate) follow: Arc<Follow>,
    pub(crate) gossip: Arc<Gossip>,
    pub(crate) world: Arc<World>,
    pub(crate) certifier: Arc<Certifier>,
    pub(crate) relay: Arc<Relay>,
    pub(crate) origins: Outbound,
    pub(crate) peer_drain: Arc<PeerDrain>,
    pub(crate) handlers: Handlers,
}

impl Dispatcher {
    pub(super) fn parts(&self) -> Result<&Arc<Parts>, Refused> {
        self.parts.get().ok_or_else(starting)
    }
}

/// Checks that a peer is in the roster with this data directory. Accepts every peer while this node
/// has no roster.
fn is_listed(replica: &Replica, from: &PeerIdentity) -> Result<(), Refused> {
    let state = replica.state();
    match state.member(&from.name) {
        Some(member) if member.instance == from.instance => Ok(()),
        Some(_) => Err(Refused(format!(
            "{} runs on another data directory than the one that the roster knows",
            from.name
        ))),
        None if state.mesh().is_none() => Ok(()),
        None => Err(Refused(format!("{} is not in the roster", from.name))),
    }
}

async fn query(parts: &Parts, from: &PeerIdentity, request: &Bytes) -> Result<Bytes, Refused> {
    let (name, body) = Request::decode(request).map_err(|error| Refused(error.to_string()))?;
    if name == ExportKeys::NAME && !from.tiers.may_vote() {
        return Err(Refused("only regionals and shields may ask for this".into()));
    }
    Ok(codec::encode(&parts.handlers.answer(name, body).await))
}

fn starting() -> Refused {
    Refused("this node is still starting".into())
}

impl Service for Dispatcher {
    fn admit(&self, from: &PeerIdentity, kind: Kind) -> Result<(), Refused> {
        match kind {
            // Or a node that joins would wait here, and not try its other seeds.
            Kind::Follow | Kind::Submit if self.replica.state().mesh().is_none() => Err(starting()),
            // Only a refusal tells the peer that its write may take another way.
            Kind::Relay if self.parts()?.peer_drain.is_stopping() => {
                Err(Refused("this node is stopping".into()))
            }
            Kind::Raft
            | Kind::Relay
            | Kind::Detour
            | Kind::Ask
            | Kind::Exchange
            | Kind::Dial
            | Kind::Transfer
            | Kind::Certify
            | Kind::Query => is_listed(&self.replica, from),
            // A node outside the roster must be able to follow the log and to submit its command to
            // join. Its other commands are refused once they are decoded.
            Kind::Gossip | Kind::Follow | Kind::Submit | Kind::Observe => Ok(()),
            Kind::Tickets if !from.tiers.contains(Tier::Edge) => {
                Err(Refused("only edges may know the keys of session tickets".into()))
            }
            Kind::Tickets => is_listed(&self.replica, from),
        }
    }

    fn call(
        &self,
        from: PeerIdentity,
        kind: Kind,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, Refused>> {
        let parts = self.parts().cloned();
        match kind {
            Kind::Raft => {
                let (group, of_peer) =
                    (self.group.clone(), tracing::info_span!("raft", peer = %from.name));
                async move { Ok(group.receive(from.instance, request).await) }
                    .instrument(of_peer)
                    .boxed()
            }
            Kind::Submit => {
                let accept = async move { commands::accept(&parts?.follow, from, request).await };
                offload::run(accept.boxed()).boxed()
            }
            Kind::Ask => async move { commands::answer(&parts?.follow, request).await }.boxed(),
            Kind::Observe => {
                async move { observation::answer(&parts?.relay.links, &from, &request).await }
                    .boxed()
            }
            Kind::Certify => async move { parts?.certifier.answer(from, request).await }.boxed(),
            Kind::Tickets => match self.session_keys.get() {
                Some(keys) => ready(Ok(wire::tickets::encode(&keys.known()))).boxed(),
                None => ready(Err(Refused("this node has no viewers with TLS".into()))).boxed(),
            },
            Kind::Query => {
                // Viewers wait for these, and they are many and small.
                let is_quick = Request::decode(&request)
                    .is_ok_and(|(name, _)| [LimitMessage::NAME, ReportLoad::NAME].contains(&name));
                let answer = async move { query(parts?.as_ref(), &from, &request).await }.boxed();
                if is_quick { answer } else { offload::run(answer).boxed() }
            }
            Kind::Gossip
            | Kind::Follow
            | Kind::Exchange
            | Kind::Dial
            | Kind::Transfer
            | Kind::Relay
            | Kind::Detour => async { Err(Refused("that is not a call".into())) }.boxed(),
        }
    }

    fn channel(&self, from: PeerIdentity, kind: Kind, channel: Channel) -> BoxFuture<'static, ()> {
        match self.parts.get() {
            Some(parts) if kind == Kind::Exchange => {
                let uptime = parts.gossip.now().since_start();
                let open = parts.peer_drain.responses.open();
                let answer = exchange::answer(parts.world.clone(), from.name, channel, uptime);
                answer.map(|()| drop(open)).boxed()
            }
            Some(parts) if kind == Kind::Transfer => {
                exchange::answer_transfer(parts.world.clone(), from.name, channel).map(drop).boxed()
            }
            Some(parts) if kind == Kind::Follow => {
                offload::run(commands::feed(parts.follow.clone(), from, channel).boxed()).boxed()
            }
            Some(parts) if kind == Kind::Dial => {
                let parts = parts.clone();
                let open = parts.peer_drain.connections.open();
                let answer =
                    async move { parts.relay.answer(&parts.origins, &from.name, channel).await };
                answer.map(|()| drop(open)).boxed()
            }
            Some(parts) if kind == Kind::Detour => {
                let relay = parts.relay.clone();
                let open = parts.peer_drain.connections.open();
                async move { relay.answer_detour(channel).await }.map(|()| drop(open)).boxed()
            }
            Some(parts) if kind == Kind::Relay => {
                let open = parts.peer_drain.requests.open();
                exchange::answer_relayed(parts.world.clone(), channel).map(|()| drop(open)).boxed()
            }
            Some(_) | None => async {}.boxed(),
        }
    }

    fn connector(&self, applicant: Applicant) -> BoxFuture<'static, ()> {
        let parts = self.parts().cloned();
        let serve = async move {
            match parts {
                Ok(parts) => parts.relay.connectors.serve(applicant).await,
                Err(Refused(reason)) => applicant.link.close(&reason),
            }
        };
        serve.boxed()
    }

    fn enrol(
        &self,
        request: Enrolment,
        name: Option<NodeName>,
        region: Option<Region>,
    ) -> BoxFuture<'static, Result<Issued, Refused>> {
        let parts = self.parts().cloned();
        async move { parts?.certifier.enrol(request, name, region).await }.boxed()
    }

    fn locate(
        &self,
        secret: Short,
        far_from: Option<RegionsDigest>,
    ) -> BoxFuture<'static, Result<Location, Refused>> {
        let parts = self.parts().cloned();
        Box::pin(async move {
            let certifier = &parts?.certifier;
            let name = certifier.still_invited(secret)?.name;
            certifier.locate(Locate { name, far_from }).await
        })
    }

    fn join_secret(&self) -> Result<JoinSecret, Refused> {
        match &self.parts()?.certifier.secret_enrolment {
            Some(enrolment) => enrolment.secret(),
            None => Err(Refused("it has no join secret: start it with --join-secret-file".into())),
        }
    }

    fn join(&self, request: JoinRequest) -> BoxFuture<'static, JoinResponse> {
        match self.parts() {
            Ok(parts) => enrolment::answer(parts.certifier.clone(), request).boxed(),
            Err(Refused(reason)) => ready(JoinResponse::Refused(reason)).boxed(),
        }
    }

    fn cast(&self, from: PeerIdentity, message: Bytes) {
        if let Some(parts) = self.parts.get() {
            parts.gossip.deliver(self.directory.learn(&from), message);
        }
    }
}

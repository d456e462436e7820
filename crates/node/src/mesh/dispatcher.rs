//! The dispatcher: passes messages from peers to the part of the node that handles them. While that
//! part is starting, peers are refused.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use consensus::Group;
use follow::{Follow, Replica};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use gateway::SessionKeys;
use membership::Gossip;
use model::{Instance, NodeName, Tier};
use serve::World;
use tracing::Instrument;
use transport::{Channel, JoinRequest, JoinResponse, JoinSecret, PeerIdentity, Refused, Service};
use wire::enrol::{Enrolment, Issued};
use wire::hello::Kind;

use crate::journal::Journal;
use crate::mesh::caches::Caches;
use crate::mesh::certify::Certifier;
use crate::mesh::directory::Directory;
use crate::mesh::origins::Observer;
use crate::mesh::routing::Routing;
use crate::mesh::{commands, enrolment, exchange, traffic};

/// The parts that peers may talk to. Each is added as soon as it runs.
pub(crate) struct Dispatcher {
    replica: Arc<Replica>,
    directory: Arc<Directory>,
    instance: Instance,
    group: OnceLock<Group>,
    follow: OnceLock<Arc<Follow>>,
    gossip: OnceLock<Arc<Gossip>>,
    world: OnceLock<Arc<World>>,
    certifier: OnceLock<Arc<Certifier>>,
    session_keys: OnceLock<Arc<SessionKeys>>,
    observer: OnceLock<Arc<Observer>>,
    caches: OnceLock<Arc<Caches>>,
    journal: OnceLock<Arc<Journal>>,
    routing: OnceLock<Routing>,
}

impl Dispatcher {
    /// A dispatcher without any part.
    pub(crate) fn new(
        replica: Arc<Replica>,
        directory: Arc<Directory>,
        instance: Instance,
    ) -> Dispatcher {
        Dispatcher {
            replica,
            directory,
            instance,
            group: OnceLock::new(),
            follow: OnceLock::new(),
            gossip: OnceLock::new(),
            world: OnceLock::new(),
            certifier: OnceLock::new(),
            session_keys: OnceLock::new(),
            observer: OnceLock::new(),
            caches: OnceLock::new(),
            journal: OnceLock::new(),
            routing: OnceLock::new(),
        }
    }

    /// Adds the Raft group.
    pub(crate) fn connect_group(&self, group: Group) {
        self.group.get_or_init(|| group);
    }

    /// Adds the part that takes commands and sends the log to children.
    pub(crate) fn connect_follow(&self, follow: Arc<Follow>) {
        self.follow.get_or_init(|| follow);
    }

    /// Adds gossip.
    pub(crate) fn connect_gossip(&self, gossip: Arc<Gossip>) {
        self.gossip.get_or_init(|| gossip);
    }

    /// Adds the part that answers requests for objects.
    pub(crate) fn connect_world(&self, world: Arc<World>) {
        self.world.get_or_init(|| world);
    }

    /// Adds the part that issues certificates.
    pub(crate) fn connect_certifier(&self, certifier: Arc<Certifier>) {
        self.certifier.get_or_init(|| certifier);
    }

    /// Adds the part that answers questions about origins.
    pub(crate) fn connect_observer(&self, observer: Arc<Observer>) {
        self.observer.get_or_init(|| observer);
    }

    /// Adds the part that answers questions about the cache.
    pub(crate) fn connect_caches(&self, caches: Arc<Caches>) {
        self.caches.get_or_init(|| caches);
    }

    /// Adds the part that answers questions about the requests of viewers.
    pub(crate) fn connect_journal(&self, journal: Arc<Journal>) {
        self.journal.get_or_init(|| journal);
    }

    /// Adds the part that knows how viewers find edges.
    pub(crate) fn connect_routing(&self, routing: Routing) {
        self.routing.get_or_init(|| routing);
    }

    /// Adds the keys of session tickets, if this node serves viewers over TLS.
    pub(crate) fn connect_session_keys(&self, keys: Arc<SessionKeys>) {
        self.session_keys.get_or_init(|| keys);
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

fn starting() -> Refused {
    Refused("this node is still starting".into())
}

impl Service for Dispatcher {
    fn admit(&self, from: &PeerIdentity, kind: Kind) -> Result<(), Refused> {
        let has_joined = || self.replica.state().roster().any(|me| me.instance == self.instance);
        match kind {
            // An older program sends by name, so it may mean the instance that this one replaces.
            Kind::Raft if from.introduction.is_none() && !has_joined() => Err(starting()),
            // Or a node that joins would wait here, and not try its other seeds.
            Kind::Follow | Kind::Submit if self.replica.state().mesh().is_none() => Err(starting()),
            Kind::Raft
            | Kind::Ask
            | Kind::Exchange
            | Kind::Certify
            | Kind::Origins
            | Kind::Caches
            | Kind::Traffic
            | Kind::Routing => is_listed(&self.replica, from),
            // A node outside the roster must be able to follow the log and to submit its command to
            // join. Its other commands are refused once they are decoded.
            Kind::Gossip | Kind::Follow | Kind::Submit => Ok(()),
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
        match kind {
            Kind::Raft => match self.group.get().cloned() {
                Some(group) => {
                    let of_peer = tracing::info_span!("raft", peer = %from.name);
                    async move { Ok(group.receive(from.instance, request).await) }
                        .instrument(of_peer)
                        .boxed()
                }
                None => async { Err(starting()) }.boxed(),
            },
            Kind::Submit => match self.follow.get().cloned() {
                Some(follow) => commands::accept(follow, from, request).boxed(),
                None => async { Err(starting()) }.boxed(),
            },
            Kind::Ask => match self.follow.get().cloned() {
                Some(follow) => commands::answer(follow, request).boxed(),
                None => async { Err(starting()) }.boxed(),
            },
            Kind::Certify => match self.certifier.get().cloned() {
                Some(certifier) => async move { certifier.answer(from, request).await }.boxed(),
                None => async { Err(starting()) }.boxed(),
            },
            Kind::Tickets => match self.session_keys.get() {
                Some(keys) => ready(Ok(wire::tickets::encode(&keys.known()))).boxed(),
                None => ready(Err(Refused("this node has no viewers with TLS".into()))).boxed(),
            },
            Kind::Origins => match self.observer.get().cloned() {
                Some(observer) => async move { observer.answer(&request).await }.boxed(),
                None => async { Err(starting()) }.boxed(),
            },
            Kind::Caches => match self.caches.get().cloned() {
                Some(caches) => async move { caches.answer(&request).await }.boxed(),
                None => async { Err(starting()) }.boxed(),
            },
            Kind::Traffic => match self.journal.get() {
                Some(journal) => ready(traffic::answer(journal, &request, from.protocol)).boxed(),
                None => ready(Err(starting())).boxed(),
            },
            Kind::Routing => match self.routing.get() {
                Some(routing) => ready(routing.answer(&request)).boxed(),
                None => ready(Err(starting())).boxed(),
            },
            Kind::Gossip | Kind::Follow | Kind::Exchange => {
                async { Err(Refused("that is not a call".into())) }.boxed()
            }
        }
    }

    fn channel(&self, from: PeerIdentity, kind: Kind, channel: Channel) -> BoxFuture<'static, ()> {
        match (kind, self.follow.get().cloned(), self.world.get().cloned()) {
            (Kind::Follow, Some(follow), _) => commands::feed(follow, from, channel).boxed(),
            (Kind::Exchange, _, Some(world)) => exchange::answer(world, channel).boxed(),
            (Kind::Follow | Kind::Exchange, _, _) => async {}.boxed(),
            (
                Kind::Raft
                | Kind::Submit
                | Kind::Gossip
                | Kind::Ask
                | Kind::Certify
                | Kind::Tickets
                | Kind::Origins
                | Kind::Caches
                | Kind::Traffic
                | Kind::Routing,
                ..,
            ) => async {}.boxed(),
        }
    }

    fn enrol(
        &self,
        request: Enrolment,
        name: Option<NodeName>,
    ) -> BoxFuture<'static, Result<Issued, Refused>> {
        match self.certifier.get().cloned() {
            Some(certifier) => async move { certifier.enrol(request, name).await }.boxed(),
            None => async { Err(starting()) }.boxed(),
        }
    }

    fn join_secret(&self) -> Result<JoinSecret, Refused> {
        match &self.certifier.get().ok_or_else(starting)?.secret_enrolment {
            Some(enrolment) => enrolment.secret(),
            None => Err(Refused("it has no join secret: start it with --join-secret-file".into())),
        }
    }

    fn join(&self, request: JoinRequest) -> BoxFuture<'static, JoinResponse> {
        match self.certifier.get().cloned() {
            Some(certifier) => enrolment::answer(certifier, request).boxed(),
            None => ready(JoinResponse::Refused(starting().0)).boxed(),
        }
    }

    fn cast(&self, from: PeerIdentity, message: Bytes) {
        if let Some(gossip) = self.gossip.get() {
            gossip.deliver(self.directory.learn(&from), message);
        }
    }
}

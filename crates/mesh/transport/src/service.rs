//! The ports that a node provides: where peers are, and how to handle their messages.
//!
//! A [`Service`] is asked whether to admit a stream before its content is read, and then gets the
//! content. Except for new machines and connectors, it never gets anything from a peer whose
//! certificate and hello were not checked.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::SystemTime;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::{NodeName, Region};
use wire::enrol::{Enrolment, Issued, Short};
use wire::hello::Kind;
use wire::introduction::Introduction;
use wire::regions::{Location, RegionsDigest};

use crate::channel::Channel;
use crate::error::Refused;
use crate::identity::PeerIdentity;
use crate::join::message::{JoinRequest, JoinResponse};
use crate::join::secret::JoinSecret;

const NO_ENROLMENT: &str = "this node takes no new machines";

/// Reads the wall clock.
pub type WallClock = Arc<dyn Fn() -> SystemTime + Send + Sync>;

/// Knows the addresses of peers, and which peers to accept.
pub trait Directory: Send + Sync + 'static {
    /// The address of a node, if any is known.
    fn address_of(&self, name: &NodeName) -> Option<SocketAddr>;

    /// The node that advertises `address`, and a private address at which it may be reached too.
    fn private_address(&self, address: SocketAddr) -> Option<(NodeName, SocketAddr)> {
        let _ = address;
        None
    }

    /// What this node says of itself after its hello.
    fn introduction(&self) -> Option<Introduction> {
        None
    }

    /// Records that the node with this name shares no protocol with this one, and the remedy.
    fn note_incompatible(&self, _: &NodeName, _: &str) {}

    /// Whether this node accepts a peer. It is called when a connection begins, and again whenever
    /// [`Links::review`](crate::Links::review) is called.
    fn welcomes(&self, peer: &PeerIdentity) -> Result<(), Refused> {
        let _ = peer;
        Ok(())
    }

    /// Called when an authenticated peer connects from an address.
    fn note(&self, peer: &PeerIdentity, from: SocketAddr) {
        let _ = (peer, from);
    }
}

/// Handles the messages of peers. Methods that do not return futures must not block.
pub trait Service: Send + Sync + 'static {
    /// Whether a peer may open a stream of this kind.
    fn admit(&self, from: &PeerIdentity, kind: Kind) -> Result<(), Refused>;

    /// Answers a call. The future is dropped when the caller gives up or is lost.
    fn call(
        &self,
        from: PeerIdentity,
        kind: Kind,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, Refused>>;

    /// Serves a channel. The future is dropped when the connection is lost.
    fn channel(&self, from: PeerIdentity, kind: Kind, channel: Channel) -> BoxFuture<'static, ()>;

    /// Issues a certificate to a new machine, which has none yet. Anybody can send such a request.
    /// With a `name`, a token for any other node must be refused. `region` only counts if the token
    /// names none.
    fn enrol(
        &self,
        request: Enrolment,
        name: Option<NodeName>,
        region: Option<Region>,
    ) -> BoxFuture<'static, Result<Issued, Refused>> {
        drop((request, name, region));
        async { Err(Refused(NO_ENROLMENT.into())) }.boxed()
    }

    /// Helps the holder of a token's `secret` to find its region. Anybody can send such a request.
    fn locate(
        &self,
        secret: Short,
        far_from: Option<RegionsDigest>,
    ) -> BoxFuture<'static, Result<Location, Refused>> {
        let _ = (secret, far_from);
        async { Err(Refused(NO_ENROLMENT.into())) }.boxed()
    }

    /// The present join secret.
    fn join_secret(&self) -> Result<JoinSecret, Refused> {
        Err(Refused(NO_ENROLMENT.into()))
    }

    /// Answers somebody who has proved to know it.
    fn join(&self, request: JoinRequest) -> BoxFuture<'static, JoinResponse> {
        drop(request);
        async { JoinResponse::Refused(NO_ENROLMENT.into()) }.boxed()
    }

    /// Serves a connector for as long as it is connected. Anybody can connect as one.
    fn connector(&self, applicant: crate::tunnel::Applicant) -> BoxFuture<'static, ()> {
        applicant.link.close("this node takes no connectors");
        async {}.boxed()
    }

    /// Handles one gossip message.
    fn cast(&self, from: PeerIdentity, message: Bytes);
}

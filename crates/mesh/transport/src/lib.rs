//! Authenticated QUIC connections between peers, over one UDP port. This crate does not know what
//! the messages mean.
//!
//! Every node has a certificate from the mesh's own authority with its name, region and tiers.
//! There are two connections to each peer, one for control messages and one for bodies, and a third to
//! one that relays requests. Each begins with a hello, and each stream with its kind. Incoming messages go to a [`Service`]. A machine
//! without a certificate can do nothing but ask for one ([`enrol()`]), or offer a [`tunnel`].
//! This crate never decides about caching, membership or the log.

pub mod error;

mod validity;
pub mod identity;

pub mod authority;
pub mod credentials;
pub mod sealing;
pub mod localhost;
mod files;
mod trust;
mod tls;

mod join;
pub mod service;

pub mod links;

mod presence;

mod greet;
mod enrol;
pub mod ping;

mod gossip;
mod pulse;
mod slot;

mod congestion;
mod window;
mod credit;

mod runtime;
mod socket;
mod dial;
mod inbound;
mod batch;

pub mod channel;
pub mod pipe;
pub mod tunnel;
mod code;

pub use authority::Authority;
pub use batch::spawn;
pub use channel::{Channel, Receiver, Sender};
pub use congestion::BbrFactory;
pub use credentials::{Credentials, NewKey};
pub use enrol::listener::JoinListener;
pub use enrol::{enrol, locate};
pub use error::{LinkError, Refused, TransportError};
pub use identity::{COMMON_NAME, Identity, PeerIdentity};
#[doc(hidden)]
pub use join::message::Request as EnrolmentRequest;
pub use join::message::{Applicant, JoinRequest, JoinResponse};
pub use join::secret::JoinSecret;
pub use links::{Links, Local, Target};
pub use localhost::Localhost;
pub use runtime::{Batching, take_peer_bytes};
pub use sealing::{NotOpened, SealingKey, has_signed, seal};
pub use service::{Directory, Service, WallClock};
pub use validity::Validity;

#[cfg(test)]
mod tests;

//! Gossip over the connections between nodes.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use model::Member;
use transport::{Directory as _, Links};

use crate::mesh::directory::Directory;

/// Carries gossip messages.
pub(crate) struct Datagrams(pub(crate) Links, pub(crate) Arc<Directory>);

impl membership::Datagrams for Datagrams {
    fn cast(&self, to: SocketAddr, message: Bytes) {
        self.0.cast(to, message);
    }

    fn address_of(&self, member: &Member) -> SocketAddr {
        self.1.address_of(&member.name).unwrap_or(member.address)
    }
}

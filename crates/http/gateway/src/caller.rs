//! The other end of a connection, as every HTTP version describes it in its requests.

use std::fmt;
use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use model::Viewer;
use ports::{Channel, Handshake, Scheme};

use crate::places::Seat;

/// Who is at the other end of a connection, and how it was made.
#[derive(Clone, Debug)]
pub(crate) struct Caller {
    /// Tells it from a later connection with the same address and port.
    id: Option<NonZeroU64>,
    pub(crate) address: SocketAddr,
    /// None without TLS.
    pub(crate) handshake: Option<Arc<Handshake>>,
    /// The version of TLS and its cipher.
    pub(crate) tls: Option<(&'static str, &'static str)>,
    pub(crate) seat: Arc<Seat>,
}

impl Caller {
    pub(crate) fn new(
        address: SocketAddr,
        handshake: Option<Handshake>,
        tls: Option<(&'static str, &'static str)>,
        seat: Arc<Seat>,
    ) -> Caller {
        static NEXT_ID: AtomicU64 = AtomicU64::new(1);
        let id = NonZeroU64::new(NEXT_ID.fetch_add(1, Relaxed));
        Caller { id, address, handshake: handshake.map(Arc::new), tls, seat }
    }

    pub(crate) fn viewer(&self) -> Viewer {
        Viewer::at(self.address.ip())
    }

    pub(crate) fn channel(&self) -> Channel {
        Channel { id: self.id, is_from_proxy: false, port: self.address.port(), tls: self.tls }
    }

    pub(crate) fn scheme(&self) -> Scheme {
        match self.handshake {
            Some(_) => Scheme::Https,
            None => Scheme::Http,
        }
    }
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.address, f)
    }
}

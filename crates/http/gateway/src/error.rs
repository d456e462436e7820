//! Errors at start: the address cannot be used.
//!
//! Later errors affect only one connection or one request: an origin's failure is a
//! `ports::OriginError`.

use std::io;
use std::net::SocketAddr;

/// Why a listener could not start.
#[derive(Debug, thiserror::Error)]
pub enum GatewayError {
    /// Another program listens on the address.
    #[error("{address} is already in use: stop what listens there or choose another address")]
    InUse {
        /// The address.
        address: SocketAddr,
    },
    /// The process lacks the permission.
    #[error("no permission to listen on {address}: ports below 1024 need CAP_NET_BIND_SERVICE")]
    Denied {
        /// The address.
        address: SocketAddr,
    },
    /// Anything else: the address is not this machine's, or the system has no more sockets.
    #[error("cannot listen on {address}: {source}")]
    Bind {
        /// The address.
        address: SocketAddr,
        /// The system's error.
        #[source]
        source: io::Error,
    },
}

impl GatewayError {
    pub(crate) fn bind(address: SocketAddr, source: io::Error) -> GatewayError {
        match source.kind() {
            io::ErrorKind::AddrInUse => GatewayError::InUse { address },
            io::ErrorKind::PermissionDenied => GatewayError::Denied { address },
            _ => GatewayError::Bind { address, source },
        }
    }
}

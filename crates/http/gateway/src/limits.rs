//! The limits and timeouts for viewers' connections.

use std::time::Duration;

use model::limits::{VIEWER_CONNECTIONS_MAX, VIEWER_DRAIN, VIEWER_HEAD, VIEWER_IDLE, VIEWER_STALL};

/// A listener's limits for viewers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Connections at once.
    pub connections: usize,
    /// Connections of one viewer at once; unless given, a tenth of all.
    pub connections_per_viewer: Option<usize>,
    /// Time to receive a request's head: for the first request since the connection was accepted,
    /// for later ones since their first byte.
    pub head: Duration,
    /// Time that a connection may stay open between requests.
    pub idle: Duration,
    /// How long a body may wait for its viewer before that must have read or sent enough of it.
    pub stall: Duration,
    /// Time for running responses to finish after shutdown began.
    pub drain: Duration,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            connections: VIEWER_CONNECTIONS_MAX,
            connections_per_viewer: None,
            head: VIEWER_HEAD,
            idle: VIEWER_IDLE,
            stall: VIEWER_STALL,
            drain: VIEWER_DRAIN,
        }
    }
}

//! What happened to the clients of rate limits.

use std::time::Duration;

/// One request under a rate limit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limited {
    pub(crate) at: Duration,
    /// The edge.
    pub(crate) node: usize,
    /// The index in the list of clients.
    pub(crate) client: usize,
    pub(crate) is_admitted: bool,
}

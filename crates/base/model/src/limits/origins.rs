//! Limits of origins and of what is counted about them.

use std::time::Duration;

/// Origins of one distribution (CloudFront's quota).
pub const ORIGINS_MAX: usize = 100;
/// Origins whose requests one node counts separately: each has six series in `/metrics`. It counts
/// the requests to all others together.
pub const ORIGINS_WATCHED_MAX: usize = 1_000;
/// Origin groups of one distribution (CloudFront's quota).
pub const ORIGIN_GROUPS_MAX: usize = 10;
/// Members of one pool: each request looks at all of them.
pub const POOL_MEMBERS_MAX: usize = 64;
/// The largest weight of a member.
pub const WEIGHT_MAX: u32 = 1_000;
/// Members that one request is sent to, one after another, so that one that makes servers crash
/// does not reach all of them.
pub const POOL_ATTEMPTS_MAX: usize = 3;
/// Nodes and regions in the `via` of one origin.
pub const VIA_MAX: usize = 16;
/// Hosts in the `follow_redirects` of one origin.
pub const REDIRECT_HOSTS_MAX: usize = 32;
/// Redirects that are followed in a row, including the origin's.
pub const REDIRECT_HOPS_MAX: usize = 4;
/// Custom headers of one origin (CloudFront's quota).
pub const ORIGIN_HEADERS_MAX: usize = 30;
/// Bytes of the CA certificates of one origin, in PEM. All nodes have them in memory.
pub const ORIGIN_ROOTS_BYTES_MAX: usize = 32 * 1024;
/// Bytes of all header names and values of a response: sign-in tokens, security policies and lists
/// of cache tags are far larger than anything in a request.
pub const RESPONSE_HEADER_BYTES_MAX: usize = 128 * 1024;
/// Headers of a response: as many lines of 128 bytes as fit.
pub const RESPONSE_FIELDS_MAX: usize = 1024;
/// Bytes of an idempotent request's body that are kept until its response begins, so that it can be
/// sent again if the origin had just closed the connection.
pub const REPLAY_BYTES_MAX: usize = 64 * 1024;
/// The largest `requests_max` of an origin.
pub const ORIGIN_REQUESTS_MAX: u32 = 1_000_000;
/// Requests in one node's queue for one origin: each takes a few kilobytes.
pub const ORIGIN_QUEUE_MAX: usize = 1_000;
/// Timeout in that queue. It is shorter than [`PEER_MARGIN`].
pub const ORIGIN_QUEUE: Duration = Duration::from_secs(4);
/// The same for cache misses while others have just timed out there: the wait would be in vain.
pub const ORIGIN_QUEUE_OVERLOADED: Duration = Duration::from_secs(1);
/// The `pages` that are stored with one site.
pub const STORED_PAGES_MAX: usize = 16;
/// Bytes of all of them together: every node has them in memory.
pub const STORED_PAGES_BYTES_MAX: usize = 128 * 1024;
/// Hosts of one site, each with a scheme and port, for which an edge prefetches its error pages.
pub const PAGE_HOSTS_MAX: usize = 16;
/// Default idle timeout of an event stream.
pub const STREAM_IDLE: Duration = Duration::from_secs(60 * 60);
/// The longest timeout of a stream or a long poll, in seconds.
pub const QUIET_SECONDS_MAX: u32 = 24 * 60 * 60;
/// What a peer may need beyond the origin's timeout, to queue a request and to report the timeout.
pub const PEER_MARGIN: Duration = Duration::from_secs(5);
/// Health checks that one node has in progress at once. Beyond it, they are sent later.
pub const CHECKS_MAX: usize = 64;
/// Failing origins that one node names in gossip, in 250 bytes.
pub const ORIGINS_FAILING_MAX: usize = 25;
/// Origins whose breakers and latencies one node remembers: each takes a kilobyte.
pub const STANDINGS_MAX: usize = 10_000;
/// IP addresses of one origin's name that are tried.
pub const ADDRESSES_MAX: usize = 16;
/// Names whose addresses one node remembers: each takes a kilobyte.
pub const NAMES_MAX: usize = 10_000;
/// Requests at once on one HTTP/2 connection to an origin, if it allows as many: servers allow 100
/// or 128 by default. Further ones get another connection.
pub const ORIGIN_STREAMS_MAX: usize = 100;
/// Bytes that an origin may send in each response over HTTP/2 before we read them: 5 MB/s at 50 ms.
/// A thousand viewers who read nothing make us hold a thousand times as many.
pub const ORIGIN_STREAM_WINDOW: u32 = 256 * 1024;
/// The same for all responses on a connection together, so that unread ones do not block others.
pub const ORIGIN_CONNECTION_WINDOW: u32 = ORIGIN_STREAM_WINDOW * ORIGIN_STREAMS_MAX as u32;
/// Settings for TLS with origins that one node keeps, with their sessions: a few kilobytes each.
pub const ORIGIN_TLS_SETTINGS_MAX: usize = 1_000;
/// Requests that wait for the head of one peer's response before only sites with few of them may
/// send more. With that reserve and the bodies from one origin, they fit [`super::STREAMS_MAX`].
pub const PEER_WAITERS_MAX: u64 = 2_560;
/// How long a viewer's connection must have waited for a response before it may be closed for a new
/// one, when none is idle: most origins that work have answered by then.
pub const VIEWER_WAIT_MIN: Duration = Duration::from_secs(2);
/// Waiters of a fetch that ended in a 5xx for each further fetch that they may start.
pub const WAITERS_PER_RETRY: usize = 10;
/// The origin requests that reloads cause for one object within [`RELOAD_WINDOW`]. Further reloads
/// share them.
pub const RELOADS_MAX: usize = 10;
/// The window in which reloads are counted.
pub const RELOAD_WINDOW: Duration = Duration::from_secs(1);
/// A reload gets the copy if the origin is silent for this long. A far or busy one takes a second or
/// two.
pub const RELOAD_TIMEOUT: Duration = Duration::from_secs(5);
/// Bytes of the largest segment that is prefetched: ten seconds at 25 Mbit/s.
pub const PREFETCH_BYTES_MAX: u64 = 32 * 1024 * 1024;
/// How long an edge remembers that it has prefetched a segment: longer than any segment plays.
pub const PREFETCH_MEMORY: Duration = Duration::from_secs(120);
/// Bytes of a body that is handled in one piece if it has arrived with its head. It no longer counts
/// as a fetch in progress while it waits for its viewer.
pub const WHOLE_BODY_BYTES_MAX: u64 = 16 * 1024;

//! Every limit in the program, with its unit and its reason. Each queue or buffer, and each loop
//! over input from peers and viewers, is bounded by one of these.

pub mod access;
pub mod esi;
pub mod functions;
mod liveness;
pub mod management;
pub mod orders;
pub mod origins;
pub mod output;
pub mod rollouts;
pub mod routing;
pub mod rules;
pub mod streams;
pub mod tunnels;
pub mod versioned;
pub mod images;
pub mod websockets;
pub mod secrets;

use std::time::Duration;

pub use liveness::*;

/// Bytes of a node, region or site name: one DNS label (RFC 1035 §2.3.4), so that a name
/// can be a host name.
pub const NAME_BYTES_MAX: usize = 63;
/// Bytes of a request target or purge path. nginx, Varnish and CloudFront all accept 8 KiB.
pub const URL_BYTES_MAX: usize = 8 * 1024;
/// Bytes of all header names and values of one request, as CloudFront counts them.
pub const HEADER_BYTES_MAX: usize = 32 * 1024;
/// Headers in one request.
pub const HEADER_FIELDS_MAX: usize = 128;
/// Bytes of a start line without its target: the longest method, spaces and version, and a reserve.
pub const START_LINE_BYTES: usize = 256;
/// Bytes of a header line besides its name and value: colon, line end, and a few spaces.
pub const FIELD_LINE_BYTES: usize = 8;
/// Bytes of the line before a chunk: 16 digits, and chunk extensions, which nobody uses.
pub const CHUNK_LINE_BYTES_MAX: usize = 256;
/// Bytes of all chunk extensions in one body, which cost their sender almost nothing
/// (CVE-2023-39326).
pub const CHUNK_EXTENSIONS_BYTES_MAX: usize = 16 * 1024;

/// Log lines that wait until standard error takes them; beyond it, lines are dropped and counted.
/// They need 1 MiB, or 64 MiB if all of them have the longest URL.
pub const LOG_LINES_MAX: usize = 8 * 1024;
/// Connections of viewers to one node at once, unless it is configured otherwise.
pub const VIEWER_CONNECTIONS_MAX: usize = 10_000;
/// File descriptors reserved for everything but viewers' connections: operators, peers, the log,
/// and the connections to one busy origin.
pub const FILES_RESERVED: usize = 2_048;
/// Timeout for a viewer to send the request line and headers.
pub const VIEWER_HEAD: Duration = Duration::from_secs(10);
/// Bytes of a viewer's TLS ClientHello, with all that comes before the ServerHello: browsers send 2
/// KB, and with a session ticket 3.
pub const CLIENT_HELLO_BYTES_MAX: usize = 16 * 1024;
/// Bytes of a PROXY protocol header: the addresses take 52, and load balancers add TLVs.
pub const PROXY_HEADER_BYTES_MAX: usize = 4 * 1024;
/// How long one key encrypts the session tickets of TLS; it decrypts them for as long again.
pub const TICKET_KEY_EVERY: Duration = Duration::from_secs(6 * 60 * 60);
/// How long a new ticket key only decrypts, until all edges have asked for it.
pub const TICKET_KEY_SPREAD: Duration = Duration::from_secs(2 * 60);
/// Bytes of an answer with ticket keys: two of 56 bytes, and a reserve.
pub const TICKET_KEYS_BYTES_MAX: usize = 256;
/// Idle timeout of a viewer's connection between requests.
pub const VIEWER_IDLE: Duration = Duration::from_secs(60);
/// Total time for which a viewer may read or send a body slower than [`PACE_BYTES_PER_SECOND_MIN`]
/// before it is disconnected.
pub const VIEWER_STALL: Duration = Duration::from_secs(60);
/// Bytes per second that a viewer must read or send of a body: half of Apache's minimum.
pub const PACE_BYTES_PER_SECOND_MIN: u64 = 256;
/// How long a node that stops waits for its responses to finish.
pub const VIEWER_DRAIN: Duration = Duration::from_secs(30);
/// How long a closing connection is still read, so that the viewer gets the response before a TCP
/// reset discards it (RFC 9112 §9.6).
pub const LINGER: Duration = Duration::from_secs(2);
/// Bytes of an unread request body that are skipped to keep the connection open.
pub const UNREAD_BODY_BYTES_MAX: u64 = 64 * 1024;
/// Bytes that are read from a viewer ahead of the request that is being answered.
pub const READ_AHEAD_BYTES_MAX: usize = 16 * 1024;
/// Interim responses that wait for their viewer; beyond it they are dropped, since they are only
/// hints.
pub const INTERIMS_MAX: usize = 8;
/// Interim responses that one tier passes to the next for one request.
pub const HINTS_MAX: usize = 32;

/// Requests with unsafe methods that wait for their origin, on one node. They continue when their
/// viewer leaves, so [`VIEWER_CONNECTIONS_MAX`] does not bound them.
pub const CHANGES_MAX: usize = 10_000;
/// Bytes of a countries file, which is kept in memory: DB-IP City Lite has 125 MB, and grows.
pub const COUNTRIES_BYTES_MAX: usize = 512 << 20;
/// Lines of a country table: tables in use have about a million, and each line costs at most 38
/// bytes of memory.
pub const COUNTRIES_LINES_MAX: usize = 2_000_000;

/// Sites in one mesh: each costs every node a few KiB.
pub const DISTRIBUTIONS_MAX: usize = 10_000;
/// Named policies of each kind in a mesh.
pub const POLICIES_MAX: usize = 1_000;
/// Alternate domain names of one distribution.
pub const ALIASES_MAX: usize = 1_000;
/// Cache behaviors of one distribution beside the default one (CloudFront's quota).
pub const BEHAVIORS_MAX: usize = 75;
/// Characters of a path pattern, as in CloudFront.
pub const PATTERN_CHARS_MAX: usize = 255;
/// Headers, cookies or query parameters in one list of a policy: CloudFront allows 10.
pub const POLICY_NAMES_MAX: usize = 100;
/// Bytes of the names in one such list together.
pub const POLICY_NAMES_BYTES_MAX: usize = 8 * 1024;
/// Bytes of the body of a fixed response: every node has all of them in memory.
pub const FIXED_BODY_BYTES_MAX: usize = 8 * 1024;
/// Bytes of the name of a cookie or a form's field in a site.
pub const NAME_PATTERN_BYTES_MAX: usize = 128;
/// Bytes of a header name in a policy (CloudFront's quota).
pub const FIELD_NAME_BYTES_MAX: usize = 256;
/// Bytes of a header value in a policy (CloudFront's quota).
pub const FIELD_VALUE_BYTES_MAX: usize = 1_783;
/// Bytes of a request's body unless a policy wants less: 64 GiB, as in CloudFront.
pub const REQUEST_BODY_BYTES_MAX: u64 = 64 * 1024 * 1024 * 1024;

/// Nodes in one roster: chitchat's digest stops fitting a message near 1,200.
pub const MEMBERS_MAX: usize = 800;
/// Names whose certificates can be revoked: each costs every node a hundred bytes.
pub const REVOCATIONS_MAX: usize = 10_000;
/// Default lifetime of a join token.
pub const INVITE: Duration = Duration::from_secs(60 * 60);
/// Longest lifetime of a join token.
pub const INVITE_MAX: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Invitations that are open at once: each costs every node two hundred bytes.
pub const INVITES_MAX: usize = 1_000;
/// Names for which the mesh remembers the date of their last certificate. Beyond it, the oldest
/// date of a former node is forgotten.
pub const ISSUED_MAX: usize = 10_000;
/// Paths, patterns, tags and hosts in one purge: a log entry stays below 1 MiB with ordinary paths.
pub const SCOPES_MAX: usize = 3_000;
/// Purge records of one site. Beyond it, everything cached for the site is
/// invalidated, and its records are dropped.
pub const EPOCHS_MAX: usize = 1_000_000;
/// Purge records of all sites together: 64 MiB at 16 bytes each.
pub const EPOCHS_TOTAL_MAX: usize = 4_000_000;
/// URLs and cache groups that viewers' unsafe requests invalidated, of all sites together:
/// 56 MiB at 28 bytes each.
pub const CHANGES_TOTAL_MAX: usize = 2_000_000;
/// How long a generation of the records in [`CHANGES_TOTAL_MAX`] should last. URLs that would fill
/// it sooner are recorded as their path or directory, if they have one in common.
pub const CHANGES_KEPT: Duration = Duration::from_secs(24 * 60 * 60);
/// Such paths and directories of one site on one edge: half of [`GLOBS_MAX`].
pub const CHANGES_PREFIXES_MAX: usize = 32;
/// URLs and cache groups that wait for the log in one batch: 1.3 MB of a command. Beyond it, the
/// site with the most is invalidated as a whole.
pub const CHANGES_QUEUED_MAX: usize = 16 * CHANGES_MAX;
/// The shortest time between two such batches of one edge.
pub const CHANGES_INTERVAL: Duration = Duration::from_millis(100);
/// The longest time between two batches with widened paths and directories.
pub const CHANGES_WIDENED_INTERVAL_MAX: Duration = Duration::from_secs(30);
/// How long a request waits until a change that covers it is applied on its edge. Then it goes to
/// the origin, past all caches.
pub const CHANGES_WAIT: Duration = Duration::from_secs(1);
/// Purged patterns with a `*` inside that one site records. Beyond it the oldest is widened
/// to its directory, so that a look-up stays cheap.
pub const GLOBS_MAX: usize = 64;
/// Depth to which purged directories are recorded exactly. A purge further down also covers the
/// rest of its ancestor at this depth. No site is that deep, and each depth may cost a look-up.
pub const DIRECTORIES_DEEP_MAX: usize = 64;
/// Stars in one pattern: each may be tried at every position of a path.
pub const GLOB_STARS_MAX: usize = 8;
/// Bytes of a tag, as Fastly and Cloudflare limit them.
pub const TAG_BYTES_MAX: usize = 1_024;
/// Tags of one response: each is looked up for every purge that the response was not yet checked
/// against.
pub const TAGS_MAX: usize = 1_000;
/// Invalidations that are recorded for listing them later.
pub const INVALIDATIONS_LISTED_MAX: usize = 1_000;
/// Commands in one log entry: they share one round of replication and one disk sync.
pub const COMMANDS_PER_ENTRY_MAX: usize = 1_024;
/// How long a node may serve cached copies without contact with the log, unless the mesh was formed
/// with another lease.
pub const LEASE: Duration = Duration::from_secs(10);
/// The shortest lease: every node renews its lease several times before it ends.
pub const LEASE_MIN: Duration = Duration::from_secs(1);
/// The longest lease: a purge waits a little longer than a lease for an unreachable node.
pub const LEASE_MAX: Duration = Duration::from_secs(60);
/// How long a node without a lease may reuse a validation by an origin or peer, unless the mesh was
/// formed with another time. A purge waits a little longer than that for a dead node.
pub const RECHECK: Duration = Duration::from_secs(1);
/// The shortest recheck: the validation has to arrive before it expires.
pub const RECHECK_MIN: Duration = Duration::from_millis(100);
/// The longest recheck; never longer than the lease.
pub const RECHECK_MAX: Duration = Duration::from_secs(10);
/// How long a process that cannot reach the log may assume that the log still lists it as running
/// (R25). A purge waits a little longer than that for a node that was deleted without being
/// stopped.
pub const UNHEARD_MAX: Duration = Duration::from_secs(24 * 60 * 60);
/// Leases that one node has granted and tracks, one for every process that follows it. Beyond it no
/// new process gets one.
pub const HOLDERS_MAX: usize = 4_096;
/// Outcomes of commands that are remembered, so that a command sent twice is applied once.
pub const OUTCOMES_MAX: usize = 16_384;

/// Bytes of one encoded command: [`SCOPES_MAX`] long paths, and a reserve.
pub const COMMAND_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Bytes of one encoded snapshot of the replicated state.
pub const SNAPSHOT_BYTES_MAX: usize = 512 * 1024 * 1024;
/// Bytes of one frame between peers; snapshots and bodies travel in several.
pub const FRAME_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Further URLs of one request by which purges cover its response. A rule, a function and an error
/// page each add up to three. Peers refuse a question with more.
pub const OTHER_URLS_MAX: usize = 9;
/// Bytes of one gossip message: chitchat's own ceiling is 65,507, plus the envelope.
pub const GOSSIP_BYTES_MAX: usize = 128 * 1024;
/// Bytes of one body chunk on its way between tasks or peers.
pub const CHUNK_BYTES_MAX: usize = 64 * 1024;

/// Bytes of the largest object that is cached in one piece. Larger ones need slices.
pub const OBJECT_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// Bytes of a block of a cached body. A viewer who stalls keeps one block in memory. The allocator
/// gives each of this size pages of its own, so nothing else stays with it.
pub const BLOCK_BYTES: usize = 32 * 1024;
/// Bytes of a body that is stored in one allocation with its headers: for larger ones, a separate
/// allocation costs next to nothing.
pub const PACKED_BODY_BYTES_MAX: u64 = 4 * 1024;
/// Bytes that a fill buffers for its slowest reader when the body is not cached: a thousand viewers
/// who read nothing make it hold a thousand times as many.
pub const FILL_WINDOW_BYTES: u64 = 128 * 1024;
/// Readers of one fill from which on waking them all takes about as long as [`CROWD_PAUSE`].
pub const CROWD_MIN: usize = 256;
/// How long that many readers wait for the start of a body after the headers.
pub const CROWD_PAUSE: Duration = Duration::from_millis(5);
/// Pieces of a body that are gathered meanwhile.
pub const CROWD_PIECES_MAX: usize = 32;
/// Concurrent fetches of one viewer address on one node, unless it is configured otherwise: an
/// eighth of an origin's default `connections_max`. Further fetches are queued.
pub const VIEWER_FETCHES_MAX: usize = 128;
/// Event streams, long polls and long downloads of one viewer address, in addition to its fetches.
/// Together, less than the half of an origin's connections that it may use by default.
pub const VIEWER_STREAMS_OPEN_MAX: usize = 256;
/// How long a request to an origin runs before it counts as a stream, not as a fetch.
pub const FETCH_TO_STREAM: Duration = Duration::from_secs(1);
/// How long a fetch waits for others of the same viewer address before the requests that wait for
/// it start over.
pub const VIEWER_TURN: Duration = Duration::from_secs(2);
/// Bytes that are fetched only for the cache, after all viewers left, per viewer address and
/// [`LEFTOVERS_WINDOW`]: a few pages, or one large file.
pub const LEFTOVERS_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// How long such bytes are counted against a viewer address.
pub const LEFTOVERS_WINDOW: Duration = Duration::from_secs(10);
/// Readers of one fill: beyond it a request fetches for itself.
pub const FILL_READERS_MAX: usize = 65_536;
/// Ranges in one `Range` header (RFC 9110 §14.2): video players and download tools ask for one or
/// two, PDF readers for a dozen. A header with more is ignored.
pub const RANGES_MAX: usize = 32;
/// Bytes that the head of one part of a `multipart/byteranges` takes, roughly: a smaller gap
/// between two ranges is cheaper to send than to leave out (RFC 9110 §15.3.7.2).
pub const PART_HEAD_BYTES: u64 = 80;
/// Bytes of a slice of a large object: the unit that is fetched and evicted.
pub const SLICE_BYTES: u64 = 1024 * 1024;
/// Bytes of the smallest object that is fetched in slices when all of it is requested: below, one
/// fetch is quicker than several.
pub const SLICED_BYTES_MIN: u64 = 8 * SLICE_BYTES;
/// Bytes of the largest object that is kept in slices: a million of them.
pub const SLICED_BYTES_MAX: u64 = 1_000_000 * SLICE_BYTES;
/// Slices fetched ahead of a reader: 8 MiB in flight, or 80 MB/s at 100 ms.
pub const SLICES_AHEAD_MAX: u64 = 8;
/// Slices fetched beyond the end of a range when the viewer seems to read the object in order.
pub const SLICES_BEYOND: u64 = 2;
/// Slices at the start of an unfinished download from which on its rest is fetched by ranges. With
/// fewer, the object is fetched anew as one response, which works with every origin.
pub const RESUMED_SLICES_MIN: u64 = 32;
/// Attempts to fetch one slice: a fetch can break, be purged, or return another version.
pub const SLICE_ATTEMPTS_MAX: usize = 4;
/// Bytes of the smallest response that is compressed at the edge, as CloudFront does: below, the
/// added headers cost more than compression saves.
pub const ENCODED_BYTES_MIN: u64 = 1_000;
/// Bytes of the largest response that is compressed at the edge, as CloudFront does.
pub const ENCODED_BYTES_MAX: u64 = 10_000_000;
/// Header names in one `Vary` (RFC 9111 §4.1).
pub const VARY_FIELDS_MAX: usize = 32;
/// Headers that `no-cache` and `private` of one response may name. Beyond it the directives apply
/// to the whole response, which is always safe.
pub const WITHHELD_FIELDS_MAX: usize = 32;
/// Times that one request may pass through this mesh (RFC 8586): a chain of sites, each the
/// origin of another, is rarely longer than two.
pub const CDN_LOOPS_MAX: usize = 4;

/// Owners remembered for each ring position: the owner and its successors.
pub const OWNERS_MAX: usize = 4;
/// Nodes of one tier that are tried before the request goes to the next tier.
pub const TIER_ATTEMPTS_MAX: usize = 2;
/// Times a request starts over because the response it waited for was purged meanwhile.
pub const RESTARTS_MAX: usize = 8;

/// How long a peer may take until the first byte of a response before the next owner is asked,
/// beyond the origin's own time.
pub const PEER_FIRST_BYTE: Duration = Duration::from_secs(35);
/// How long a node that is behind the asking node's log position waits to catch up before it
/// refuses.
pub const CATCH_UP: Duration = Duration::from_millis(500);
/// How long a URL counts as uncacheable after an uncacheable response (Varnish's hit-for-miss).
pub const HIT_FOR_MISS: Duration = Duration::from_secs(120);
/// How long a request waits for the fetch that shows whether its own headers change a response.
pub const COMPARISON_WAIT: Duration = Duration::from_secs(5);
/// How long a response to a request with a cookie waits to be compared, and how long its URL is not
/// compared again after a difference.
pub const COOKIE_COMPARISON_MEMORY: Duration = Duration::from_secs(600);
/// How long a request of a site with `freshness = "confirm"` waits for the voters: a few
/// round trips across the world.
pub const CONFIRM: Duration = Duration::from_secs(1);
/// Timeout for a command to reach the log. Then its outcome is unknown.
pub const SUBMIT: Duration = Duration::from_secs(10);
/// Default timeout of a purge: longer than a default lease takes to expire everywhere.
pub const PURGE_WAIT: Duration = Duration::from_secs(30);
/// How long a response to `POST` that may be stored waits until its invalidation is in the log.
/// Then it is sent without being stored.
pub const INVALIDATION_WAIT: Duration = Duration::from_secs(2);
/// Difference between a node's wall clock and a peer's above which a warning is logged:
/// certificates and `Date` arithmetic depend on the clock.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_secs(300);
/// Largest `capacity` of a member, where 100 is ordinary: ten ordinary nodes' share of the keys. A
/// ring's size is the sum of its members' capacities, so this bounds what a roster can cost every
/// node.
pub const CAPACITY_MAX: u32 = 1_000;

/// Bytes of a hello or its answer, without the length prefix: names are short.
pub const HELLO_BYTES_MAX: usize = 1024;
/// Bytes of the request of a new machine that has no certificate yet: a secret and a public key.
pub const ENROLMENT_BYTES_MAX: usize = 512;
/// Bytes of a message about certificates: one for a node, and those of a few CAs.
pub const CERTIFY_BYTES_MAX: usize = 64 * 1024;
/// Addresses in a join token: enough if some of these nodes are gone, and still one line.
pub const TOKEN_ADDRESSES_MAX: usize = 3;
/// New machines that may ask one node for a certificate at once, one from each address.
pub const ENROLMENTS_MAX: usize = 64;
/// Timeout for such an enrolment, including its commit.
pub const ENROLMENT: Duration = Duration::from_secs(15);
/// The shortest time until the same address may ask again.
pub const ENROLMENT_PAUSE: Duration = Duration::from_secs(1);
/// Bytes that a peer may send on a connection before its hello is accepted.
pub const GREETING_WINDOW_BYTES: u32 = 16 * 1024;
/// Bytes of a refusal's text between peers.
pub const REASON_BYTES_MAX: usize = 1024;
/// Bytes of the URI in a certificate that identifies its node: three names, the tiers, and a
/// reserve.
pub const IDENTITY_BYTES_MAX: usize = 512;
/// Streams that a peer may have open at once on one connection. Event streams and long polls keep
/// theirs for long.
pub const STREAMS_MAX: usize = 4096;
/// Unidirectional streams that a peer may have open at once: one gossip message each.
pub const CASTS_MAX: usize = 64;
/// Gossip messages that wait for one peer; beyond it they are dropped, since gossip repeats itself.
pub const CASTS_QUEUED_MAX: usize = 64;
/// Connections that peers may have open to one node: two from every member, and as many that are
/// still in their handshake.
pub const GUESTS_MAX: usize = 4096;
/// Connections that one node may open to peers: two for every member, and a reserve for members
/// whose address changed.
pub const LINKS_MAX: usize = 4096;
/// Connection failures that may wait for their reader.
pub const FAILURES_QUEUED_MAX: usize = 1024;
/// Bytes in flight on one stream, memory permitting: 330 Mbit/s at 200 ms. quinn closes a
/// connection if a stream has over 1,024 gaps, which heavy loss could cause in a larger window.
pub const STREAM_WINDOW_BYTES: u32 = 8 * 1024 * 1024;
/// Bytes in flight on one connection, in each direction.
pub const LINK_WINDOW_BYTES: u32 = 64 * 1024 * 1024;
/// Bytes that have arrived on one connection and are not read yet. Only large bodies have windows
/// of their own, so each of 256 other streams may leave a whole one unread.
pub const LINK_UNREAD_BYTES_MAX: u32 = 257 * STREAM_WINDOW_BYTES;
/// Timeout for a peer's TLS handshake and hello.
pub const HANDSHAKE: Duration = Duration::from_secs(5);
/// How often an idle connection sends a keep-alive.
pub const KEEP_ALIVE: Duration = Duration::from_millis(500);
/// How long a connection may be silent before it is closed; with [`KEEP_ALIVE`], a dead peer is
/// noticed within 2 s.
pub const SILENCE: Duration = Duration::from_millis(1500);
/// Backoff before an unreachable peer is dialled again; doubled after each failure.
pub const REDIAL_FIRST: Duration = Duration::from_millis(250);
/// The longest wait before an unreachable peer is dialled again.
pub const REDIAL_MAX: Duration = Duration::from_secs(1);
/// How long a node that stops waits until its peers have been told.
pub const FAREWELL: Duration = Duration::from_secs(1);
/// Objects of [`OBJECT_BYTES_MAX`] that fit into a shard of the memory store, where the budget
/// allows: storing one then evicts at most a quarter of the shard.
pub const OBJECTS_PER_SHARD_MIN: u64 = 4;
/// The longest timeout that a request to the admin API may ask for.
pub const ADMIN_WAIT_MAX: Duration = Duration::from_secs(120);
/// Connections at once to one node's admin API: operators, probes and scrapers are few.
pub const ADMIN_CONNECTIONS_MAX: usize = 128;
/// Admin requests other than probes that may be answered at once, so that connections stay free for
/// probes.
pub const ADMIN_ANSWERS_MAX: usize = 96;
/// How long a connection to the admin API may be silent. The time that the node takes to answer
/// does not count.
pub const ADMIN_SILENCE: Duration = Duration::from_secs(150);
/// How long a node that stops waits for the admin answers that are under way.
pub const ADMIN_DRAIN: Duration = Duration::from_secs(5);
/// Characters of an idempotency key that a caller chose.
pub const IDEMPOTENCY_KEY_CHARS_MAX: usize = 64;
/// Bytes of the shortest admin token: 16 letters and digits drawn at random are 95 bits.
pub const TOKEN_BYTES_MIN: usize = 16;
/// Bytes of the longest admin token: it travels in a header of every request.
pub const TOKEN_BYTES_MAX: usize = 1024;
/// Gossip messages that wait to be read; beyond it they are dropped, since gossip repeats itself.
pub const GOSSIP_QUEUED_MAX: usize = 256;
/// Compressed blocks in one gossip message; each inflates to 64 KiB at most. Honest blocks hold 16
/// KiB, and the facts of 2,000 nodes fit into half as many.
pub const GOSSIP_BLOCKS_MAX: usize = 64;

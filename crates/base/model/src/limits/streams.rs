//! Limits for viewers who use HTTP/2 or HTTP/3, with many streams on one connection, beside those
//! that all viewers have.

use std::time::Duration;

use crate::limits::{HEADER_BYTES_MAX, HEADER_FIELDS_MAX, URL_BYTES_MAX};

/// Bytes that h2 may buffer for all streams of a connection together before the socket takes them.
pub const OUTFLOW_BYTES_MAX: u64 = 128 * 1024;
/// Concurrent HTTP/2 or HTTP/3 streams on one connection: browsers use about a hundred, and each
/// may hold a body.
pub const VIEWER_STREAMS_MAX: u32 = 128;
/// Bytes of an upload that a viewer may send over HTTP/2 before we read them: the protocol's
/// default.
pub const VIEWER_WINDOW: u32 = 64 * 1024;
/// The same for a large upload that is being read: 10 MB/s at 100 ms.
pub const VIEWER_UPLOAD_WINDOW: u32 = 1024 * 1024;
/// The same for all streams of a connection together, so that an unread stream does not block
/// others.
pub const VIEWER_CONNECTION_WINDOW: u32 = 4 * VIEWER_WINDOW;
/// Streams that a viewer reset before they were accepted, and resets that it provoked: beyond
/// either limit the connection is closed (CVE-2023-44487, CVE-2025-8671).
pub const VIEWER_RESETS_MAX: usize = 64;
/// Paths that one HTTP/2 connection remembers because h2 gets an alias for them: one for each
/// stream, and as many as fit into HPACK's dynamic table.
pub const VIEWER_ALIASES_MAX: usize = 256;
/// Bytes of these paths together: eight of the longest.
pub const VIEWER_ALIASES_BYTES_MAX: usize = 8 * URL_BYTES_MAX;
/// How long we wait before we reset the stream of a response that broke: a reset drops all that has
/// not left yet, even the headers, and the viewer should see how far the response came.
pub const RESET_DELAY: Duration = Duration::from_millis(100);

/// Bytes of the headers of one request in HTTP/3, as it measures them (RFC 9114 §4.2.2): 32 more
/// for each. They cannot take more when they are compressed either.
pub const FIELD_SECTION_BYTES_MAX: usize =
    URL_BYTES_MAX + HEADER_BYTES_MAX + 1024 + 32 * HEADER_FIELDS_MAX;
/// Bytes of a frame on a viewer's control stream that we keep: a few settings, or one priority.
pub const CONTROL_FRAME_BYTES_MAX: usize = 1024;
/// Streams for control that a viewer may have open at once: three are in use, and there may be more
/// of unknown types.
pub const VIEWER_CONTROL_STREAMS_MAX: u32 = 8;
/// Bytes of an upload that a viewer may send over QUIC before we read them: 6 MB/s at 20 ms. Unlike
/// in HTTP/2, it cannot grow later.
pub const VIEWER_QUIC_WINDOW: u32 = 128 * 1024;
/// The same for all streams of a connection together, so that an unread stream does not block
/// others.
pub const VIEWER_QUIC_CONNECTION_WINDOW: u32 = 4 * VIEWER_QUIC_WINDOW;
/// Bytes that QUIC may hold for a viewer until it has acknowledged them, at first.
pub const VIEWER_SEND_WINDOW_MIN: u64 = 128 * 1024;
/// The same for a viewer whose network carries as much: 80 MB/s at 100 ms.
pub const VIEWER_SEND_WINDOW_MAX: u64 = 8 * 1024 * 1024;
/// Bytes of an HTTP/3 response that nobody watches until the viewer has it, so that a purge cannot
/// hold it back: 512 KiB on all streams of a connection together.
pub const UNWATCHED_BYTES_MAX: u64 = 4 * 1024;
/// Bytes of an HTTP/3 upload that are read and discarded after an early response.
pub const DISCARDED_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// How long that may take: nginx's `lingering_time`.
pub const DISCARD_TIMEOUT: Duration = Duration::from_secs(30);
/// How long such an upload may pause: nginx's `lingering_timeout`.
pub const DISCARD_IDLE: Duration = Duration::from_secs(5);
/// HTTP/3 requests of one connection that were work for nothing, because they were malformed or
/// cancelled before their response. Whoever leaves a page cancels a hundred at once.
pub const VIEWER_WASTED_MAX: u32 = 512;
/// How many such requests are forgotten per second.
pub const VIEWER_WASTED_PER_SECOND: u32 = 64;
/// QUIC handshakes of viewers at once before each viewer must first show that its address is not
/// forged. That costs it a round trip.
pub const VIEWER_HANDSHAKES_FREE: usize = 64;
/// QUIC handshakes of viewers at once; beyond it their packets are dropped, and sent again later.
pub const VIEWER_HANDSHAKES_MAX: usize = 1024;
/// How long a QUIC connection is silent before the viewer is pinged.
pub const VIEWER_PING: Duration = Duration::from_secs(20);
/// How long a viewer's QUIC connection may be silent before it is closed.
pub const VIEWER_SILENCE: Duration = Duration::from_secs(30);
/// Bytes that the kernel may buffer for all QUIC connections in each direction: 30 ms at 1 Gbit/s.
pub const VIEWER_UDP_BUFFER_BYTES: usize = 4 * 1024 * 1024;

//! Limits for WebSockets, which may stay open as long as their viewers like. How many there may be
//! follows from the connections and files that a node has.

use std::time::Duration;

/// Idle timeout of a WebSocket, as in CloudFront.
pub const IDLE: Duration = Duration::from_secs(10 * 60);
/// The idle timeout of a WebSocket that one side has closed.
pub const GOODBYE: Duration = Duration::from_secs(60);
/// Bytes that are moved at once in one direction of a WebSocket. No more are read before they have
/// left, so this is what one with a viewer who does not read costs the node.
pub const PIECE_BYTES: usize = 16 * 1024;
/// WebSockets that one viewer address may have at least, however few connections a node accepts: a
/// company behind one address.
pub const PER_VIEWER_MIN: usize = 100;

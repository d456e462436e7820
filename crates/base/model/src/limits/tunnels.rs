//! Limits of tunnels, and of connections that one node makes for another.

use std::time::Duration;

/// How long a connector's connection may be silent. After 15 s without packets, QUIC's back-off can
/// delay the next one as long again.
pub const TUNNEL_IDLE: Duration = Duration::from_secs(32);
/// How long the connection for relayed requests may be silent: 5 s without packets, QUIC's back-off
/// after them, and a margin.
pub const RELAY_IDLE: Duration = Duration::from_secs(12);
/// Tunnels whose connectors one node holds: it names them in gossip, in 240 bytes.
pub const TUNNELS_HELD_MAX: usize = 40;
/// Connectors of one tunnel that one node holds.
pub const CONNECTORS_MAX: usize = 16;
/// Nodes that one connector connects to: with three, two are left while one restarts.
pub const UPLINKS: usize = 3;
/// Nodes that a connector is told of.
pub const TUNNEL_NODES_MAX: usize = 16;
/// Bytes of a message to or from a connector, and of a request for a connection.
pub const TUNNEL_MESSAGE_BYTES_MAX: usize = 4 * 1024;
/// Bytes that one connector may have sent, and the node has not read: 512 stalled downloads.
pub const TUNNEL_UNREAD_BYTES_MAX: u32 = 256 * 1024 * 1024;
/// The same for each upload at a connector: 20 MB/s at 100 ms.
pub const TUNNEL_UPLOAD_WINDOW_BYTES: u32 = 2 * 1024 * 1024;
/// Connections to origins that one node has through one other node: half of
/// [`super::STREAMS_MAX`], so that WebSockets leave streams for cache misses.
pub const RELAYED_MAX: u64 = 2_048;

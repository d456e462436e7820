//! Timeouts after which a peer counts as unreachable.

use std::time::Duration;

/// How long a peer may take to accept a stream before it counts as unreachable, on a link without
/// delay.
pub const ADMISSION_MIN: Duration = Duration::from_millis(700);
/// That timeout in RTTs, where these are longer: one lost packet is sent again within it.
pub const ADMISSION_ROUND_TRIPS: u32 = 6;
/// How long a node may wait with accepting a stream, so that this travels with the answer.
pub const ADMISSION_DELAY: Duration = Duration::from_millis(50);
/// How often a connection is checked for liveness while streams on it wait.
pub const PULSE_TICK: Duration = Duration::from_millis(50);
/// How long a connection is silent before its peer is pinged.
pub const PULSE_AFTER: Duration = Duration::from_millis(150);
/// How long a connection is silent before waiting requests go to another peer; a round trip is
/// added.
pub const PULSE_PATIENCE: Duration = Duration::from_millis(400);
/// Bytes of such pings that a peer buffers, since nobody reads them.
pub const PULSE_BYTES_MAX: usize = 64;
/// How long a request waits for a connection to a peer before it goes to the next one. Dialling
/// continues.
pub const CONNECT_PATIENCE: Duration = Duration::from_secs(1);

//! Notices when the packets of a tunnel's connection stop, long before it times out.

use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use model::limits::KEEP_ALIVE;
use model::test_switches::scaled;
use quinn::Connection;

const TICK: Duration = Duration::from_millis(100);
/// How late a keep-alive may be, beyond the RTT.
const MARGIN: Duration = Duration::from_millis(200);

/// Whether a connection is silent.
#[derive(Default)]
pub(super) struct Line(AtomicBool);

impl Line {
    /// Counts ticks and not time, so that a pause of this process is no silence.
    pub(super) async fn watch(&self, connection: &Connection) -> Infallible {
        let mut packets = 0;
        let mut quiet = Duration::ZERO;
        loop {
            tokio::time::sleep(TICK).await;
            let before = std::mem::replace(&mut packets, connection.stats().udp_rx.datagrams);
            quiet = if packets == before { quiet + TICK } else { Duration::ZERO };
            let is_silent = quiet >= KEEP_ALIVE + scaled(MARGIN) + connection.rtt();
            self.0.store(is_silent, Ordering::Relaxed);
        }
    }

    pub(super) fn is_silent(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

//! Drains connections for a process that takes the listening sockets over.
//!
//! While nobody accepts, new viewers wait in the kernel's backlog, so one long download must not
//! keep that up for the whole drain timeout. Accepting only pauses briefly. If responses are still
//! running then, it resumes until these have finished, and pauses again.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::places::Places;
use crate::shutdown::Shutdown;

/// A connection that has been idle for less than this may have a request on its way.
pub(crate) const IDLE_GRACE: Duration = Duration::from_secs(1);
/// How long the connections get to close that are left after [`drain`].
pub(crate) const CLOSE_TIMEOUT: Duration = Duration::from_millis(500);
/// The longest pause in accepting. Idle connections outlast their grace within it.
const PAUSE_MAX: Duration = Duration::from_millis(1_250);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Returns once no connection is in use, or soon after `drain_timeout`. Connections are accepted
/// while a future from `accept` is polled.
pub(crate) async fn drain<F: Future>(
    accept: impl Fn() -> F,
    places: &Places,
    shutdown: &Shutdown,
    drain_timeout: Duration,
) {
    let deadline = Instant::now() + drain_timeout;
    while timeout(PAUSE_MAX, close_all(places, shutdown)).await.is_err() {
        if Instant::now() >= deadline {
            return;
        }
        tokio::select! {
            biased;
            _ = accept() => {}
            _ = timeout_at(deadline, running_responses(places)) => {}
        }
    }
}

/// Asks all connections to end, and waits until none is in use.
async fn close_all(places: &Places, shutdown: &Shutdown) {
    loop {
        // Again and again, since it does not reach connections that are still in their handshake.
        shutdown.part();
        if places.seats().iter().all(|seat| seat.idle_for().is_some_and(|idle| idle > IDLE_GRACE)) {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Waits for the responses that are running now.
async fn running_responses(places: &Places) {
    let mut running = places.seats();
    loop {
        running.retain(|seat| seat.is_busy());
        if running.is_empty() {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
}

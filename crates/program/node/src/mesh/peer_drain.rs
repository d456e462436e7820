//! Lets what a node does for other nodes end before it stops: the responses that it sends them,
//! their relayed requests, and their connections to origins.
//!
//! They hold new requests for such origins meanwhile. One long download must not keep that up, so
//! a pause is short. If connections are left then, it ends until these have, and begins again.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use relay::Relay;
use tokio::time::{Instant, sleep, timeout_at};
use wire::members::{PAUSE_TIMEOUT, PauseRelay};

/// The notices of the last pause, each of which waits for [`PAUSE_TIMEOUT`]. Peers hold a request for
/// 20 s, and the restart takes some of these.
const NOTICES_MAX: u32 = 3;
const POLL: Duration = Duration::from_millis(20);

/// What this node does for others.
#[derive(Default)]
pub(crate) struct PeerDrain {
    /// Its responses from the cache.
    pub(crate) responses: Arc<Streams>,
    /// The connections to origins of those peers that can pause.
    pub(crate) connections: Arc<Streams>,
    /// The passes and writes that it relays.
    pub(crate) requests: Arc<Streams>,
    is_paused: AtomicBool,
    is_stopping: AtomicBool,
}

/// Open streams, numbered in the order of their beginning.
#[derive(Default)]
pub(crate) struct Streams(Mutex<(u64, BTreeSet<u64>)>);

/// Counts as open until it is dropped.
pub(crate) struct OpenStream(Arc<Streams>, u64);

impl PeerDrain {
    pub(crate) fn is_paused(&self) -> bool {
        self.is_paused.load(Ordering::Acquire)
    }

    /// Refuses further relayed requests, which then go direct.
    pub(crate) fn begin_stop(&self) {
        self.is_stopping.store(true, Ordering::Release);
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Acquire)
    }

    /// Returns once peers hold their requests and have no connections left, or at `deadline`.
    pub(crate) async fn close_connections(
        &self,
        relay: &Relay,
        will_return: bool,
        deadline: Instant,
    ) {
        let last_pause = deadline.checked_sub(2 * PAUSE_TIMEOUT).unwrap_or(deadline);
        if Instant::now() + PAUSE_TIMEOUT < last_pause {
            if self.notify(relay, will_return).await {
                return;
            }
            self.resume();
            drop(timeout_at(last_pause, self.connections.present_ended()).await);
        }
        self.pause(relay, will_return, deadline).await;
    }

    /// The same with only one pause, which may last a little beyond `deadline`.
    pub(crate) async fn pause(&self, relay: &Relay, will_return: bool, deadline: Instant) {
        for _ in 0..NOTICES_MAX {
            if self.notify(relay, will_return).await || Instant::now() + PAUSE_TIMEOUT > deadline {
                return;
            }
        }
    }

    /// Has peers hold their requests. Returns whether their connections have ended in time.
    async fn notify(&self, relay: &Relay, will_return: bool) -> bool {
        let has_relayed = self.connections.has_had_any() || self.requests.has_had_any();
        if !has_relayed && !relay.is_in_a_via() {
            return true;
        }
        self.is_paused.store(true, Ordering::Release);
        let notice = PauseRelay { node: relay.me.name.clone(), will_return };
        relay.nodes.ask_all(&notice).await.into_values().flatten().all(|has_ended| has_ended)
    }

    /// Lets peers send their requests again.
    pub(crate) fn resume(&self) {
        self.is_paused.store(false, Ordering::Release);
    }
}

impl Streams {
    pub(crate) fn open(self: &Arc<Self>) -> OpenStream {
        let (last, open) = &mut *self.0.lock();
        *last += 1;
        open.insert(*last);
        OpenStream(self.clone(), *last)
    }

    /// Waits for the end of those that are open now.
    pub(crate) async fn present_ended(&self) {
        let last = self.0.lock().0;
        while self.0.lock().1.first().is_some_and(|first| *first <= last) {
            sleep(POLL).await;
        }
    }

    fn has_had_any(&self) -> bool {
        self.0.lock().0 > 0
    }
}

impl Drop for OpenStream {
    fn drop(&mut self) {
        self.0.0.lock().1.remove(&self.1);
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn later_streams_do_not_prolong_the_wait() {
        let streams = Arc::<Streams>::default();
        let first = streams.open();
        let mut ended = pin!(streams.present_ended());
        assert!(timeout(POLL * 9, &mut ended).await.is_err());
        let _second = streams.open();
        drop(first);
        assert!(timeout(POLL * 9, ended).await.is_ok());
    }
}

//! The runtime for quinn's tasks: tokio, but a task that was woken lets all others run first.
//!
//! tokio runs the task next that was woken last. So quinn would send a datagram for each message at
//! once, and a datagram costs far more than what is in it. This way, the messages of all requests
//! that are ready leave together. Nothing waits for a timer: an idle node sends at once.

mod coalescing;

use std::io;
use std::net::UdpSocket;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use futures_util::{pending, poll};
use quinn::{AsyncTimer, AsyncUdpSocket, Runtime, TokioRuntime};
use tokio::task::yield_now;

use coalescing::CoalescingSocket;

/// An answer passes through several tasks, so a woken one waits for up to so many turns.
const TURNS_MAX: usize = 3;
/// It waits for no further turn after so long, or a busy node would send large bodies slowly.
const DELAY_MAX: Duration = Duration::from_micros(200);
/// So many bytes in one poll fill most of their datagrams.
const BULK_BYTES_MIN: usize = 8_000;

static PEER_BYTES: AtomicU64 = AtomicU64::new(0);

/// The bytes of UDP payload that this process has sent to other nodes since the last call.
pub fn take_peer_bytes() -> u64 {
    PEER_BYTES.swap(0, Ordering::Relaxed)
}

/// The runtime, and which of its tasks yield first. Each turn costs a system call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Batching {
    /// All but those that last sent much: between nodes, one connection carries the bodies of many viewers.
    UnlessBulk,
    /// Those that last sent little. The others fill their datagrams anyway, or only receive.
    SmallWrites,
}

impl Runtime for Batching {
    fn spawn(&self, mut task: BoxFuture<'static, ()>) {
        let batching = *self;
        // quinn ends its tasks when their connection or endpoint is dropped.
        tokio::spawn(async move {
            let mut gives_way = batching == Batching::UnlessBulk;
            loop {
                let mut state = poll!(task.as_mut());
                // quinn yields after twenty datagrams.
                if state.is_pending() && coalescing::is_half_full() {
                    state = poll!(task.as_mut());
                }
                if let bytes @ 1.. = coalescing::take_sent_bytes() {
                    gives_way = bytes < BULK_BYTES_MIN;
                    if batching == Batching::UnlessBulk {
                        PEER_BYTES.fetch_add(bytes as u64, Ordering::Relaxed);
                    }
                }
                match coalescing::flush() {
                    // This wait may use up a wake-up of the task, so it is polled again.
                    Some(blocked) => Box::pin(blocked.send()).await,
                    None if state.is_pending() => pending!(),
                    None => {}
                }
                if state.is_ready() {
                    return;
                }
                if gives_way {
                    give_way().await;
                }
            }
        });
    }

    fn new_timer(&self, due: Instant) -> Pin<Box<dyn AsyncTimer>> {
        TokioRuntime.new_timer(due)
    }

    fn wrap_udp_socket(&self, socket: UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        Ok(Arc::new(CoalescingSocket(TokioRuntime.wrap_udp_socket(socket)?)))
    }

    fn now(&self) -> Instant {
        TokioRuntime.now()
    }
}

async fn give_way() {
    let due = TokioRuntime.now() + DELAY_MAX;
    for _ in 0..TURNS_MAX {
        yield_now().await;
        if TokioRuntime.now() >= due {
            return;
        }
    }
}

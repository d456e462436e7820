//! The waker that h2 gets for a connection. It is muted while the connection's own task answers a
//! request: h2 is polled right after that, and a task that wakes itself also wakes another thread.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::{Context, Wake, Waker};

use futures_util::task::AtomicWaker;

/// Wakes the task of a connection.
pub(crate) struct Alarm {
    shared: Arc<Shared>,
    waker: Waker,
}

#[derive(Default)]
struct Shared {
    is_muted: AtomicBool,
    task: AtomicWaker,
}

impl Alarm {
    pub(crate) fn new() -> Alarm {
        let shared = Arc::new(Shared::default());
        Alarm { waker: Arc::clone(&shared).into(), shared }
    }

    /// Wakes nobody until the next [`Alarm::set`], which must come before the task waits.
    pub(crate) fn mute(&self) {
        self.shared.is_muted.store(true, SeqCst);
    }

    /// The context in which to poll h2.
    pub(crate) fn set(&self, cx: &Context<'_>) -> Context<'_> {
        self.shared.task.register(cx.waker());
        self.shared.is_muted.store(false, SeqCst);
        Context::from_waker(&self.waker)
    }
}

impl Wake for Shared {
    fn wake(self: Arc<Self>) {
        if !self.is_muted.load(SeqCst) {
            self.task.wake();
        }
    }
}

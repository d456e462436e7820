//! A waker for futures that wake each other within one task. A task that wakes itself is queued
//! again and also wakes another thread; with this, it only loops.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::{Context, Wake, Waker};

use futures_util::task::AtomicWaker;

/// Wakes a task, unless that is running and will look by itself.
pub(crate) struct Alarm {
    shared: Arc<Shared>,
    waker: Waker,
}

#[derive(Default)]
struct Shared {
    is_muted: AtomicBool,
    has_rung: AtomicBool,
    task: AtomicWaker,
}

impl Default for Alarm {
    fn default() -> Alarm {
        let shared = Arc::new(Shared::default());
        Alarm { waker: Arc::clone(&shared).into(), shared }
    }
}

impl Alarm {
    /// Wakes nobody until the next [`Alarm::set`], which must come before the task waits.
    pub(crate) fn mute(&self) {
        self.shared.is_muted.store(true, SeqCst);
    }

    /// Lets it wake the task of `cx` again.
    pub(crate) fn set(&self, cx: &Context<'_>) {
        self.shared.task.register(cx.waker());
        self.shared.is_muted.store(false, SeqCst);
    }

    /// Whether it was woken since the last call. After [`Alarm::set`], this tells what was missed.
    pub(crate) fn has_rung(&self) -> bool {
        self.shared.has_rung.load(SeqCst) && self.shared.has_rung.swap(false, SeqCst)
    }

    /// Makes the next [`Alarm::has_rung`] true, without waking anybody.
    pub(crate) fn ring(&self) {
        self.shared.has_rung.store(true, SeqCst);
    }

    /// The context in which to poll what it watches.
    pub(crate) fn context(&self) -> Context<'_> {
        Context::from_waker(&self.waker)
    }
}

impl Wake for Shared {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.has_rung.store(true, SeqCst);
        if !self.is_muted.load(SeqCst) {
            self.task.wake();
        }
    }
}

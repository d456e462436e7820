//! The runtime on which a command runs.

use std::io;
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};

/// How long a thread for blocking work may be idle. tokio wakes idle threads in turn, so each task
/// within this time keeps one alive, and an idle leader runs about 50 tasks a second. With tokio's
/// default of 10 s, a node would keep all threads of its largest burst.
const THREAD_IDLE_TIMEOUT: Duration = Duration::from_millis(100);

pub(super) fn build() -> io::Result<Runtime> {
    Builder::new_multi_thread().thread_keep_alive(THREAD_IDLE_TIMEOUT).enable_all().build()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::sync::{Arc, Barrier};
    use std::time::Instant;

    use super::*;

    thread_local!(static HELD: Cell<Option<Arc<Barrier>>> = const { Cell::new(None) });

    #[test]
    fn threads_of_a_burst_end_while_periodic_work_goes_on() {
        const BURST: usize = 40;
        let runtime = build().unwrap();
        let barrier = Arc::new(Barrier::new(BURST + 1));
        for _ in 0..BURST {
            let barrier = barrier.clone();
            runtime.spawn_blocking(move || {
                HELD.set(Some(barrier.clone()));
                barrier.wait();
            });
        }
        barrier.wait();
        let (began, threads) = (Instant::now(), || Arc::strong_count(&barrier) - 1);
        while threads() > 8 {
            assert!(began.elapsed() < Duration::from_secs(30), "{} threads are left", threads());
            runtime.spawn_blocking(|| ());
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

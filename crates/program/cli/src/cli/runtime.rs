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

/// If the system refuses a new thread, as at `TasksMax`, tokio queues blocking work for a thread
/// that it has, and panics if it has none. So a task always holds one. It queues itself again
/// instead of looping, so that this thread can take other work.
#[expect(clippy::disallowed_methods, reason = "it sleeps on a thread for blocking work")]
pub(super) fn keep_one_thread() {
    tokio::task::spawn_blocking(|| {
        std::thread::sleep(THREAD_IDLE_TIMEOUT / 2);
        keep_one_thread();
    });
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "these tests sleep outside the runtime")]
mod tests {
    use std::cell::Cell;
    use std::sync::{Arc, Barrier};
    use std::time::Instant;

    use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};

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
        let began = Instant::now();
        let threads = || Arc::strong_count(&barrier) - 1;
        while threads() > 8 {
            assert!(began.elapsed() < Duration::from_secs(30), "{} threads are left", threads());
            runtime.spawn_blocking(|| ());
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    #[test]
    fn blocking_work_is_done_while_the_system_refuses_threads() {
        let runtime = build().unwrap();
        runtime.block_on(async { keep_one_thread() });
        std::thread::sleep(THREAD_IDLE_TIMEOUT * 3);
        let calls = [libc::SYS_clone, libc::SYS_clone3].map(|call| (call, Vec::new()));
        let refuse = SeccompAction::Errno(libc::EAGAIN as u32);
        let arch = std::env::consts::ARCH.try_into().unwrap();
        let filter = SeccompFilter::new(calls.into(), SeccompAction::Allow, refuse, arch).unwrap();
        let refused = std::thread::spawn(move || {
            seccompiler::apply_filter(&BpfProgram::try_from(filter).unwrap()).unwrap();
            assert!(std::thread::Builder::new().spawn(|| ()).is_err());
            let tasks = [1, 2, 3].map(|number| runtime.spawn_blocking(move || number));
            tasks.map(|task| runtime.block_on(task).unwrap())
        });
        assert_eq!(refused.join().unwrap(), [1, 2, 3]);
    }
}

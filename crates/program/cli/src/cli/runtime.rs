//! The runtime on which a command runs.

use std::num::NonZero;
use std::thread;
use std::time::Duration;

use anyhow::Context;
use parking_lot::RwLock;
use tokio::runtime::{Builder, Runtime};

/// How long a thread for blocking work may be idle. tokio wakes idle threads in turn, so each task
/// within this time keeps one alive, and an idle leader runs about 50 tasks a second. With tokio's
/// default of 10 s, a node would keep all threads of its largest burst.
const THREAD_IDLE_TIMEOUT: Duration = Duration::from_millis(100);

/// How long [`keep_one_thread`] holds its thread at a time, and how long while the system refuses others.
const HOLD: Duration = Duration::from_secs(1);
const HOLD_AT_LIMIT: Duration = Duration::from_millis(50);

/// What a node needs beside its workers: for the log, disks, folders, logs, functions and management.
const NODE_THREADS: usize = 24;

pub(super) fn build(is_node: bool) -> anyhow::Result<Runtime> {
    let workers = thread::available_parallelism().map_or(1, NonZero::get);
    check_task_limit(workers + if is_node { NODE_THREADS } else { 2 })?;
    Ok(Builder::new_multi_thread().thread_keep_alive(THREAD_IDLE_TIMEOUT).enable_all().build()?)
}

/// Fails unless so many `threads` can run at once. Several limits apply, so it tries.
fn check_task_limit(threads: usize) -> anyhow::Result<()> {
    let gate = RwLock::new(());
    let started = thread::scope(|scope| {
        let _closed = gate.write();
        (0..threads).try_for_each(|_| {
            thread::Builder::new().spawn_scoped(scope, || drop(gate.read())).map(drop)
        })
    });
    started.with_context(|| {
        format!(
            "cannot start {threads} threads: raise the limit on tasks, which is TasksMax in systemd, \
             --pids-limit in Docker, or `ulimit -u`"
        )
    })
}

/// If the system refuses a new thread, as at `TasksMax`, tokio queues blocking work for a thread
/// that it has, and panics if it has none. So a task always holds one. It queues itself again
/// instead of looping, so that this thread can take other work, which is only urgent at that limit.
#[expect(clippy::disallowed_methods, reason = "it sleeps on a thread for blocking work")]
pub(super) fn keep_one_thread() {
    tokio::task::spawn_blocking(|| {
        let is_at_limit = thread::Builder::new().spawn(|| ()).is_err();
        thread::sleep(if is_at_limit { HOLD_AT_LIMIT } else { HOLD });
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
        let runtime = build(false).unwrap();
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
        let runtime = build(false).unwrap();
        runtime.block_on(async { keep_one_thread() });
        std::thread::sleep(THREAD_IDLE_TIMEOUT * 3);
        let calls = [libc::SYS_clone, libc::SYS_clone3].map(|call| (call, Vec::new()));
        let refuse = SeccompAction::Errno(libc::EAGAIN as u32);
        let arch = std::env::consts::ARCH.try_into().unwrap();
        let filter = SeccompFilter::new(calls.into(), SeccompAction::Allow, refuse, arch).unwrap();
        let refused = std::thread::spawn(move || {
            seccompiler::apply_filter(&BpfProgram::try_from(filter).unwrap()).unwrap();
            let error = build(true).unwrap_err().to_string();
            assert!(error.contains("raise the limit on tasks"), "{error}");
            let tasks = [1, 2, 3].map(|number| runtime.spawn_blocking(move || number));
            tasks.map(|task| runtime.block_on(task).unwrap())
        });
        assert_eq!(refused.join().unwrap(), [1, 2, 3]);
    }
}

//! Threads of its own for something that can hang, such as a disk.
//!
//! A call holds its thread until it returns, also after its caller has given up. So a disk that hangs
//! takes all threads of its pool, and none of any other.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;
use std::{io, thread};

use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot};

use crate::{Output, Task};

/// How long a thread may be idle.
const IDLE_TIMEOUT: Duration = Duration::from_millis(100);

type Call = Box<dyn FnOnce() + Send>;

/// A bounded number of threads, which start when they are needed. If the system refuses the first
/// one, a call borrows one of the runtime.
#[derive(Debug)]
pub struct Pool {
    name: &'static str,
    permits: Arc<Semaphore>,
    threads_max: usize,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    calls: VecDeque<Call>,
    threads: usize,
    idle: usize,
    /// Threads that stay while they are idle.
    kept: usize,
}

impl Pool {
    /// A pool whose threads have this `name`.
    pub fn new(name: &'static str, threads_max: usize) -> Pool {
        let permits = Arc::new(Semaphore::new(threads_max));
        Pool { name, permits, threads_max, shared: Arc::default() }
    }

    /// The same, whose first thread stays. It then never takes one of the runtime.
    pub fn keeping_one(self) -> Pool {
        self.shared.state.lock().kept = 1;
        self
    }

    /// Calls `work` as soon as a thread is free. Fails if it panics.
    pub async fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let output = self.call_boxed(Box::new(move || -> Output { Box::new(work()) })).await?;
        Ok(*output.downcast::<T>().expect("it is what `work` has returned"))
    }

    /// Like [`run`](crate::run), on these threads.
    pub async fn run<T: Send + 'static>(&self, task: Task<T>) -> io::Result<T> {
        crate::poll_on(task, |poll| self.call(poll)).await
    }

    async fn call_boxed(&self, work: Box<dyn FnOnce() -> Output + Send>) -> io::Result<Output> {
        let permit = self.permits.clone().acquire_owned().await.map_err(io::Error::other)?;
        let (sender, output) = oneshot::channel();
        let runtime = Handle::current();
        self.submit(Box::new(move || {
            let _held = (permit, runtime.enter());
            // The caller may have given up.
            _ = sender.send(work());
        }));
        output.await.map_err(|_| io::Error::other("a blocking call has panicked"))
    }

    fn submit(&self, call: Call) {
        let mut state = self.shared.state.lock();
        if state.idle <= state.calls.len() && state.threads < self.threads_max {
            let shared = self.shared.clone();
            match thread::Builder::new().name(self.name.into()).spawn(move || shared.work()) {
                Ok(_) => state.threads += 1,
                Err(_) if state.threads == 0 => return drop(crate::spawn_blocking(call)),
                Err(_) => {}
            }
        }
        state.calls.push_back(call);
        drop(state);
        self.shared.changed.notify_one();
    }
}

impl Drop for Pool {
    fn drop(&mut self) {
        self.shared.state.lock().kept = 0;
        self.shared.changed.notify_all();
    }
}

impl Shared {
    fn work(&self) {
        let mut state = self.state.lock();
        let mut has_timed_out = false;
        loop {
            if let Some(call) = state.calls.pop_front() {
                MutexGuard::unlocked(&mut state, || _ = catch_unwind(AssertUnwindSafe(call)));
                has_timed_out = false;
            } else if has_timed_out && state.threads > state.kept {
                state.threads -= 1;
                return;
            } else {
                state.idle += 1;
                match state.threads > state.kept {
                    true => {
                        has_timed_out = self.changed.wait_for(&mut state, IDLE_TIMEOUT).timed_out()
                    }
                    false => self.changed.wait(&mut state),
                }
                state.idle -= 1;
            }
        }
    }
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} threads", self.state.lock().threads)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use tokio::time::{sleep, timeout};

    use super::*;

    fn threads(pool: &Pool) -> usize {
        pool.shared.state.lock().threads
    }

    #[tokio::test]
    async fn calls_that_hang_keep_their_threads_and_take_no_others() {
        let (hung, other) = (Pool::new("hung", 3), Pool::new("other", 3));
        let disk = Arc::new(Barrier::new(4));
        for _ in 0..50 {
            let disk = disk.clone();
            let call = hung.call(move || _ = disk.wait());
            assert!(timeout(Duration::from_millis(2), call).await.is_err());
        }
        assert_eq!(threads(&hung), 3);
        assert_eq!(other.call(|| 7).await.unwrap(), 7);
        disk.wait();
        // None of the calls that had no thread is made, or it would hang again.
        while threads(&hung) > 0 || hung.permits.available_permits() < 3 {
            sleep(IDLE_TIMEOUT).await;
        }
        assert_eq!(hung.call(|| 8).await.unwrap(), 8);
    }

    #[tokio::test]
    async fn a_panic_fails_only_its_call() {
        let pool = Pool::new("test", 1);
        assert!(pool.call(|| panic!("on purpose")).await.is_err());
        assert_eq!(pool.call(|| 1).await.unwrap(), 1);
    }

    #[tokio::test]
    async fn a_kept_thread_ends_with_the_pool() {
        let pool = Pool::new("test", 1).keeping_one();
        pool.call(|| ()).await.unwrap();
        sleep(IDLE_TIMEOUT * 2).await;
        assert_eq!(threads(&pool), 1);
        let shared = Arc::downgrade(&pool.shared);
        drop(pool);
        while shared.strong_count() > 0 {
            sleep(Duration::from_millis(5)).await;
        }
    }
}

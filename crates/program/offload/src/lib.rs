//! Runs a future that may compute for long off the runtime's workers.
//!
//! A worker that computes holds up the tasks in its queue, and often all timers and sockets: those
//! of viewers, heartbeats and leases. `block_in_place` would move the worker to another thread each
//! time, and with it every cache that is kept per thread. What can hang gets a [`Pool`] instead.

mod pool;

use std::any::Any;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use tokio::sync::Notify;
use tokio::task::{JoinError, JoinHandle};

pub use pool::Pool;

/// A future that can be moved to another thread.
pub type Task<T> = Pin<Box<dyn Future<Output = T> + Send>>;

type Output = Box<dyn Any + Send>;

struct Woken(Notify);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

/// Polls `task` on a thread for blocking work. It holds no thread while it waits, and dropping the
/// result cancels it as usual.
pub async fn run<T: Send + 'static>(task: Task<T>) -> T {
    match poll_on(task, spawn_blocking).await {
        Ok(output) => output,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down.
        Err(_) => std::future::pending().await,
    }
}

/// One poll of a task, which returns the task unless it has ended.
type Step<T> = Box<dyn FnOnce() -> Result<T, Task<T>> + Send>;

/// Has `call` make each poll of `task`.
async fn poll_on<T: 'static, E, F: Future<Output = Result<Result<T, Task<T>>, E>>>(
    mut task: Task<T>,
    call: impl Fn(Step<T>) -> F,
) -> Result<T, E> {
    let woken = Arc::new(Woken(Notify::new()));
    loop {
        let waker = Waker::from(woken.clone());
        let poll = move || match task.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(output) => Ok(output),
            Poll::Pending => Err(task),
        };
        task = match call(Box::new(poll)).await? {
            Ok(output) => return Ok(output),
            Err(pending) => pending,
        };
        woken.0.notified().await;
    }
}

/// Like [`tokio::task::spawn_blocking`], which compiles a task for each closure. All callers of this
/// one share a single task type. `work` starts at once, and goes on if the result is dropped.
pub fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = Result<T, JoinError>> + Send {
    let task = spawn_boxed(Box::new(move || -> Output { Box::new(work()) }));
    async move { Ok(*task.await?.downcast::<T>().expect("it is what `work` has returned")) }
}

fn spawn_boxed(work: Box<dyn FnOnce() -> Output + Send>) -> JoinHandle<Output> {
    tokio::task::spawn_blocking(work)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use tokio::sync::oneshot;

    #[tokio::test]
    async fn the_only_worker_goes_on_while_a_task_blocks() {
        let (release, released) = mpsc::channel();
        let (block, blocked) = oneshot::channel();
        let task = super::run(Box::pin(async move {
            tokio::time::sleep(std::time::Duration::from_millis(1)).await;
            block.send(()).unwrap();
            released.recv().unwrap()
        }));
        let other = async {
            blocked.await.unwrap();
            release.send(7).unwrap();
        };
        assert_eq!(tokio::join!(task, other).0, 7);
    }

    #[tokio::test]
    async fn blocking_work_starts_before_it_is_awaited() {
        let (start, started) = oneshot::channel();
        let work = super::spawn_blocking(move || start.send(()).map(|()| 7));
        started.await.unwrap();
        assert_eq!(work.await.unwrap(), Ok(7));
    }

    #[tokio::test]
    async fn a_panic_of_blocking_work_is_an_error() {
        let work = super::spawn_blocking::<()>(|| panic!("expected"));
        assert!(work.await.unwrap_err().is_panic());
    }
}

//! A batch: one task for streams that arrive together, and for the fetches that they begin.
//!
//! Such streams mostly go the same way at the same time. As tasks of their own, each would wake
//! another thread, and have its memory moved to another processor. A batch is small, so the streams
//! of a busy connection still use all threads.
//!
//! Its jobs remain independent: each is polled when it is woken, a panic ends only its own job, and
//! what a stream has begun with [`spawn`] goes on if the batch is dropped.

use std::cell::RefCell;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::SeqCst};
use std::task::{Context, Poll, Wake, Waker};

use futures_util::future::{BoxFuture, CatchUnwind};
use futures_util::stream::FuturesUnordered;
use futures_util::task::AtomicWaker;
use futures_util::{FutureExt, StreamExt};
use tokio::runtime::Handle;
use tracing::debug;

/// How often the jobs of a batch may wake each other before other tasks have their turn.
const ROUNDS_MAX: usize = 8;

type Jobs<F> = FuturesUnordered<CatchUnwind<AssertUnwindSafe<F>>>;

thread_local! {
    /// What the batch that runs on this thread has just begun; `None` outside of batches.
    static BEGUN: RefCell<Option<Vec<BoxFuture<'static, ()>>>> = const { RefCell::new(None) };
}

/// Runs `job` to its end: in the caller's batch if it is in one, or else as a task of its own.
pub fn spawn(job: impl Future<Output = ()> + Send + 'static) {
    let alone = BEGUN.with_borrow_mut(|begun| match begun {
        Some(begun) => {
            begun.push(job.boxed());
            None
        }
        None => Some(job),
    });
    drop(alone.map(tokio::spawn));
}

/// Ready when all of its jobs have ended.
pub(crate) struct Batch<F> {
    streams: Jobs<F>,
    spawned: Jobs<BoxFuture<'static, ()>>,
    bell: Arc<Bell>,
}

/// Wakes the task of a batch, unless that is running: tokio would wake another thread for it.
#[derive(Default)]
struct Bell {
    state: AtomicU8,
    task: AtomicWaker,
}

impl Bell {
    const ASLEEP: u8 = 0;
    const RUNNING: u8 = 1;
    const RUNG: u8 = 2;
}

impl Wake for Bell {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.state.swap(Bell::RUNG, SeqCst) == Bell::ASLEEP {
            self.task.wake();
        }
    }
}

impl<F: Future<Output = ()>> FromIterator<F> for Batch<F> {
    fn from_iter<I: IntoIterator<Item = F>>(streams: I) -> Batch<F> {
        let streams = streams.into_iter().map(isolated).collect();
        Batch { streams, spawned: Jobs::new(), bell: Arc::default() }
    }
}

impl<F: Future<Output = ()>> Future for Batch<F> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<()> {
        self.bell.task.register(task.waker());
        let bell = Waker::from(Arc::clone(&self.bell));
        for _ in 0..ROUNDS_MAX {
            self.bell.state.store(Bell::RUNNING, SeqCst);
            self.round(&mut Context::from_waker(&bell));
            if self.streams.is_empty() && self.spawned.is_empty() {
                return Poll::Ready(());
            }
            if self.bell.state.swap(Bell::ASLEEP, SeqCst) == Bell::RUNNING {
                return Poll::Pending;
            }
        }
        task.waker().wake_by_ref();
        Poll::Pending
    }
}

impl<F: Future<Output = ()>> Batch<F> {
    /// Polls the jobs that were woken.
    fn round(&mut self, context: &mut Context<'_>) {
        BEGUN.set(Some(Vec::new()));
        advance(&mut self.spawned, context);
        advance(&mut self.streams, context);
        for job in BEGUN.take().into_iter().flatten() {
            self.spawned.push(isolated(job));
            context.waker().wake_by_ref();
        }
    }
}

impl<F> Drop for Batch<F> {
    fn drop(&mut self) {
        if !self.spawned.is_empty()
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(std::mem::take(&mut self.spawned).map(note_panic).collect::<()>());
        }
    }
}

fn isolated<F: Future>(job: F) -> CatchUnwind<AssertUnwindSafe<F>> {
    AssertUnwindSafe(job).catch_unwind()
}

fn advance<F: Future<Output = ()>>(jobs: &mut Jobs<F>, context: &mut Context<'_>) {
    while let Poll::Ready(Some(ended)) = jobs.poll_next_unpin(context) {
        note_panic(ended);
    }
}

fn note_panic(ended: std::thread::Result<()>) {
    if ended.is_err() {
        debug!("the work for a peer's stream panicked");
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, poll_fn};

    use tokio::sync::oneshot;
    use tokio::task::{self, yield_now};

    use super::*;

    fn start<const N: usize>(streams: [BoxFuture<'static, ()>; N]) -> task::JoinHandle<()> {
        tokio::spawn(Batch::from_iter(streams))
    }

    /// A job that waits for `go`, and then says in which task it runs.
    fn telling(go: oneshot::Receiver<()>) -> (BoxFuture<'static, ()>, oneshot::Receiver<task::Id>) {
        let (tell, told) = oneshot::channel();
        (go.map(|_| tell.send(task::id()).unwrap()).boxed(), told)
    }

    #[tokio::test]
    async fn what_a_stream_begins_runs_in_its_batch_which_waits_for_it() {
        let (go, gone) = oneshot::channel();
        let (fetch, told) = telling(gone);
        let batch = start([async { spawn(async { spawn(fetch) }.boxed()) }.boxed()]);
        yield_now().await;
        assert!(!batch.is_finished());
        go.send(()).unwrap();
        assert_eq!(told.await.unwrap(), batch.id());
        batch.await.unwrap();

        let (fetch, told) = telling(oneshot::channel().1);
        spawn(fetch);
        told.await.expect("outside of a batch, it has a task of its own");
    }

    #[tokio::test]
    async fn a_fetch_outlives_its_batch_and_a_stream_does_not() {
        let ((go, gone), (held, released)) = (oneshot::channel(), oneshot::channel::<()>());
        let (fetch, told) = telling(gone);
        let stream = async move {
            let _held = held;
            spawn(fetch);
            pending::<()>().await;
        };
        let batch = start([stream.boxed()]);
        yield_now().await;
        batch.abort();
        released.await.unwrap_err();
        go.send(()).unwrap();
        assert_ne!(told.await.unwrap(), batch.id());
    }

    #[tokio::test]
    async fn jobs_that_panic_wait_or_never_rest_hold_up_nobody() {
        let restless = poll_fn(|context| {
            context.waker().wake_by_ref();
            Poll::Pending
        });
        let (go, gone) = oneshot::channel();
        let (last, told) = telling(gone);
        let failing = async {
            spawn(async { panic!("a fetch") }.boxed());
            panic!("a stream");
        };
        let batch = start([failing.boxed(), pending().boxed(), restless.boxed(), last]);
        yield_now().await;
        go.send(()).unwrap();
        assert_eq!(told.await.unwrap(), batch.id());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn no_wake_from_another_thread_is_lost() {
        let (ask, asked) = std::sync::mpsc::channel::<oneshot::Sender<()>>();
        std::thread::spawn(move || asked.into_iter().for_each(|answer| answer.send(()).unwrap()));
        let stream = |ask: std::sync::mpsc::Sender<_>| async move {
            for _ in 0..5_000 {
                let (answer, answered) = oneshot::channel();
                ask.send(answer).unwrap();
                answered.await.unwrap();
            }
        };
        start([stream(ask.clone()).boxed(), stream(ask).boxed()]).await.unwrap();
    }
}

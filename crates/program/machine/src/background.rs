//! One thread for computations that no viewer waits for. It rests as long as it has worked, so it
//! takes at most half of one core.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::LazyLock;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;

use model::limits::versioned::DELTA_JOBS_MAX;
use tokio::time::Instant;

type Job = Box<dyn FnOnce() + Send>;

static JOBS: LazyLock<SyncSender<Job>> = LazyLock::new(|| {
    let (sender, jobs) = sync_channel(DELTA_JOBS_MAX as usize);
    drop(thread::Builder::new().name("deltas".into()).spawn(move || work(jobs)));
    sender
});

/// Queues `job`. It is dropped if the queue is full, or there is no thread.
pub(super) fn run(job: Job) {
    drop(JOBS.try_send(job));
}

fn work(jobs: Receiver<Job>) {
    for job in jobs {
        let began = Instant::now();
        // The hook has logged a panic.
        drop(catch_unwind(AssertUnwindSafe(job)));
        thread::park_timeout(began.elapsed());
    }
}

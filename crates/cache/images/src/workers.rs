//! Divides a node's memory for images between the originals that wait and the workers.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use model::image::{ImageFailure, Transform};
use model::limits::images::{FILE_BYTES_MAX, QUEUE_BYTES_MAX, QUEUE_TIMEOUT, WORKER_MEMORY_BYTES};
use ports::{ImageClient, ImageJob};
use tokio::time::{Instant, timeout_at};

use crate::estimate::{self, Estimate};
use crate::process::{Launcher, RunError};
use crate::queue::{Capacity, FairQueue, Permit};
use crate::worker::Task;

const WORKERS_MAX: usize = 8;
/// What a small original counts for, which limits their number.
const ORIGINAL_BYTES_MIN: u64 = 256 * 1024;
/// Reading a header takes about as long as so many pixels do.
const INSPECTION_COST: u64 = 500_000;

/// The workers of a node: half as many as it has CPUs, and one for what no viewer waits for.
#[derive(Clone)]
pub struct Workers {
    originals: FairQueue,
    workers: FairQueue,
    launcher: Arc<Launcher>,
}

struct Job {
    node: Workers,
    client: ImageClient,
    /// Until when it waits in the queues.
    deadline: Instant,
    bytes_max: u64,
    memory: Permit,
    inspected: Option<(Vec<Bytes>, Transform, Estimate)>,
}

impl Workers {
    /// Originals and workers together take at most `memory_bytes`.
    pub fn new(memory_bytes: u64) -> Workers {
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        let bytes = QUEUE_BYTES_MAX.min(memory_bytes / 3);
        // An original waits for a worker, so one site could otherwise fill this for seconds.
        let originals = Capacity { bytes, site_bytes: bytes * 2 / 3, jobs: [usize::MAX; 2] };
        let bytes = memory_bytes - bytes;
        let workers =
            Capacity { bytes, site_bytes: bytes, jobs: [(cpus / 2).clamp(1, WORKERS_MAX), 1] };
        Workers {
            originals: FairQueue::new(originals),
            workers: FairQueue::new(workers),
            launcher: Arc::default(),
        }
    }
}

impl ports::ImageProcessor for Workers {
    fn admit(
        &self,
        client: ImageClient,
        bytes: Option<u64>,
    ) -> BoxFuture<'_, Result<Box<dyn ImageJob>, ImageFailure>> {
        Box::pin(async move {
            let share = self.originals.bytes_max(&client);
            let bytes_max = bytes.unwrap_or(FILE_BYTES_MAX.min(share / 2)).max(ORIGINAL_BYTES_MIN);
            if bytes_max > FILE_BYTES_MAX.min(share) {
                return Err(ImageFailure::TooLarge);
            }
            let deadline = Instant::now() + QUEUE_TIMEOUT;
            let memory =
                timeout_at(deadline, self.originals.acquire(&client, bytes_max, bytes_max));
            let memory = memory.await.ok().flatten().ok_or(ImageFailure::Overload)?;
            let node = self.clone();
            Ok(Box::new(Job { node, client, deadline, bytes_max, memory, inspected: None }) as _)
        })
    }
}

impl ImageJob for Job {
    fn bytes_max(&self) -> u64 {
        self.bytes_max
    }

    fn inspect(
        &mut self,
        original: Vec<Bytes>,
        transform: Transform,
    ) -> BoxFuture<'_, Result<String, ImageFailure>> {
        Box::pin(async move {
            let bytes = original.iter().map(|piece| piece.len() as u64).sum();
            self.memory.shrink_to(ORIGINAL_BYTES_MIN.max(bytes));
            let memory = estimate::of_inspection(bytes).min(self.memory_max());
            let line =
                self.work(Task::Inspect, &original, transform, memory, INSPECTION_COST).await?;
            let estimate = Estimate::parse(&line).ok_or(ImageFailure::Damaged)?;
            if estimate.needed_bytes > self.memory_max() {
                return Err(ImageFailure::TooLarge);
            }
            let result = estimate.result.clone();
            self.inspected = Some((original, transform, estimate));
            Ok(result)
        })
    }

    fn run(&mut self) -> BoxFuture<'_, Result<Bytes, ImageFailure>> {
        Box::pin(async move {
            let (original, transform, estimate) =
                self.inspected.as_ref().ok_or(ImageFailure::Unchanged)?;
            let memory = estimate.wanted_bytes.min(self.memory_max());
            self.work(Task::Convert, original, *transform, memory, estimate.cost).await
        })
    }
}

impl Job {
    fn memory_max(&self) -> u64 {
        WORKER_MEMORY_BYTES.min(self.node.workers.bytes_max(&self.client))
    }

    /// If the estimate of its `memory` was too low, the worker runs again with all that one may have.
    async fn work(
        &self,
        task: Task,
        original: &[Bytes],
        transform: Transform,
        mut memory: u64,
        cost: u64,
    ) -> Result<Bytes, ImageFailure> {
        loop {
            let turn =
                timeout_at(self.deadline, self.node.workers.acquire(&self.client, memory, cost));
            let _worker = turn.await.ok().flatten().ok_or(ImageFailure::Overload)?;
            match self.node.launcher.run(task, original, transform, memory).await {
                Ok(output) => return Ok(output),
                Err(RunError::OutOfMemory) if memory < self.memory_max() => {
                    memory = self.memory_max()
                }
                Err(RunError::OutOfMemory) => return Err(ImageFailure::TooLarge),
                Err(RunError::Failed(failure)) => return Err(failure),
            }
        }
    }
}

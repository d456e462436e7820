//! The clock, randomness and tasks of the process, for `serve` and `follow`.

mod background;
pub mod precedence;
mod tick;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use control::CommandId;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::Moment;
use rustix::time::{ClockId, clock_gettime};

/// The machine that the process runs on.
#[derive(Clone, Copy, Debug, Default)]
pub struct Machine;

impl Machine {
    /// Time since boot, including time asleep: a lease must not outlive a suspended laptop.
    pub fn now(self) -> Moment {
        let time = clock_gettime(ClockId::Boottime);
        let seconds = Duration::from_secs(u64::try_from(time.tv_sec).unwrap_or_default());
        let rest = Duration::from_nanos(u64::try_from(time.tv_nsec).unwrap_or_default());
        Moment::at(seconds + rest)
    }

    /// The wall clock.
    #[expect(clippy::disallowed_methods, reason = "this is the port that the others ask")]
    pub fn wall(self) -> SystemTime {
        SystemTime::now()
    }

    /// Time since 1970, by the wall clock.
    pub fn since_1970(self) -> Duration {
        self.wall().duration_since(UNIX_EPOCH).unwrap_or_default()
    }

    /// Waits between the rounds of a loop that polls. A multiple of 250 ms ends on a tick that all
    /// such loops share, up to 250 ms early.
    pub fn tick(self, interval: Duration) -> BoxFuture<'static, ()> {
        tokio::time::sleep_until(tick::deadline(interval)).boxed()
    }

    /// A new id for a command.
    pub fn new_id(self) -> CommandId {
        CommandId::drawn(rand::random(), self.since_1970())
    }
}

impl ports::Host for Machine {
    fn now(&self) -> Moment {
        Machine::now(*self)
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        tokio::time::sleep(time).boxed()
    }

    fn tick(&self, interval: Duration) -> BoxFuture<'static, ()> {
        Machine::tick(*self, interval)
    }

    fn dice(&self) -> u128 {
        rand::random()
    }

    fn compute(&self, job: Box<dyn FnOnce() + Send>) {
        background::run(job);
    }

    fn wall(&self) -> SystemTime {
        Machine::wall(*self)
    }

    fn corrected_wall(&self) -> SystemTime {
        http_core::clock::now()
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        // Nobody waits for a fetch: it ends with its body, its timeouts, or the process.
        transport::spawn(precedence::give_way(|| Machine.now()).then(|()| task));
    }

    fn is_serving_hits(&self) -> bool {
        precedence::is_serving_hits(Machine::now(*self))
    }
}

impl follow::Host for Machine {
    fn now(&self) -> Moment {
        Machine::now(*self)
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        tokio::time::sleep(time).boxed()
    }

    fn tick(&self, interval: Duration) -> BoxFuture<'static, ()> {
        Machine::tick(*self, interval)
    }

    fn dice(&self) -> u128 {
        rand::random()
    }

    fn is_busy(&self) -> bool {
        precedence::is_busy(Machine::now(*self))
    }

    fn offload(&self, task: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        offload::run(task).boxed()
    }
}

/// A time as a number, for logs, answers and atomics.
pub fn microseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

//! The threads on which functions run, apart from those that answer viewers.
//!
//! They start with the first call. A call that could not be stopped in time, since it was in the
//! middle of long operations, has its function rest: it gets a hundredth of a thread at most, and
//! from then on never more than one thread. If the result of a call can only be the same as before,
//! it is not run again.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use control::functions::Function;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use model::limits::functions::{READY_MAX, THREADS_MAX, TIME_MAX, WAIT_MAX, WAITING_MAX};
use model::{DefinitionName, LogPosition};
use parking_lot::{Condvar, Mutex};
use policy::function::Flaw;
use ports::{FunctionCall, FunctionFault};
use rustix::process::setpriority_process;
use tokio::sync::oneshot;

use crate::call::{Done, Failure};
use crate::memory::Memory;
use crate::script::Script;

/// From so many waiting calls on, those that have waited too long are refused.
const BACKLOG_MIN: usize = 16;
/// How much the threads yield to others.
const NICENESS: i32 = 10;
/// Between two log lines about the same function.
const QUIET: Duration = Duration::from_secs(10);
/// Calls that needed so much longer than allowed make their function rest.
const OVERLONG: Duration = TIME_MAX.saturating_mul(10);
/// Failures in a row after which a function is said to fail.
const SCORE_FAILING: u8 = 5;
/// How long it rests, in multiples of what it took.
const REST: u32 = 100;

/// Runs the functions of sites.
#[derive(Default)]
pub struct Engine {
    shared: Arc<Shared>,
    started: OnceLock<()>,
}

/// What became of the calls of one function on this node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    /// All calls.
    pub calls: u64,
    /// Those without a valid result.
    pub failures: u64,
    /// The processor time of all calls.
    pub time: Duration,
}

#[derive(Default)]
struct Shared {
    waiting: Mutex<Waiting>,
    arrived: Condvar,
    records: Mutex<BTreeMap<DefinitionName, Record>>,
    memory: Memory,
}

#[derive(Default)]
struct Waiting {
    jobs: VecDeque<Job>,
    is_over: bool,
}

#[derive(Default)]
struct Record {
    counts: Counts,
    /// Grows with failures, and falls with successes.
    score: u8,
    /// Since when it fails again and again, in seconds since 1970.
    failing_since: Option<u64>,
    /// The date of the last call, in seconds since 1970.
    date: u64,
    logged: Option<Instant>,
    rests_until: Option<Instant>,
    /// The version that was once called for far too long.
    overlong: Option<LogPosition>,
    /// Calls that run now.
    running: u32,
}

struct Job {
    call: FunctionCall,
    since: Instant,
    answer: oneshot::Sender<Result<String, FunctionFault>>,
}

impl Drop for Engine {
    fn drop(&mut self) {
        self.shared.waiting.lock().is_over = true;
        self.shared.arrived.notify_all();
    }
}

impl ports::Functions for Engine {
    fn call(&self, call: FunctionCall) -> BoxFuture<'static, Result<String, FunctionFault>> {
        if let Some(known) = self.shared.memory.find(&call) {
            self.shared.note(&call.function, |record| {
                record.counts.calls += 1;
                record.succeed();
            });
            return ready(Ok(known)).boxed();
        }
        self.started.get_or_init(|| start(&self.shared));
        let since = now();
        if self.shared.rests(&call.function, since) {
            return ready(Err(FunctionFault::Busy)).boxed();
        }
        let (answer, answered) = oneshot::channel();
        let mut waiting = self.shared.waiting.lock();
        if waiting.jobs.len() >= WAITING_MAX {
            return ready(Err(FunctionFault::Busy)).boxed();
        }
        waiting.jobs.push_back(Job { call, since, answer });
        drop(waiting);
        self.shared.arrived.notify_one();
        async move { answered.await.unwrap_or(Err(FunctionFault::Failed)) }.boxed()
    }

    fn refused(&self, function: &Function, flaw: &Flaw) {
        self.shared.note(function, |record| {
            record.counts.failures += 1;
            // The call itself counted as a success.
            record.fail(2);
        });
        self.shared.warn(function, flaw);
    }
}

impl Engine {
    /// The functions that fail again and again, and since when, in seconds since 1970.
    pub fn failing(&self) -> Vec<(String, u64)> {
        let records = self.shared.records.lock();
        let failing = |(name, record): (&DefinitionName, &Record)| {
            Some((name.to_string(), record.failing_since?))
        };
        records.iter().filter_map(failing).collect()
    }

    /// Whether the result of `call` is known without running the function.
    #[cfg(test)]
    pub(crate) fn remembers(&self, call: &FunctionCall) -> bool {
        self.shared.memory.find(call).is_some()
    }

    /// What became of the calls of each function.
    pub fn counts(&self) -> BTreeMap<DefinitionName, Counts> {
        let records = self.shared.records.lock();
        records.iter().map(|(name, record)| (name.clone(), record.counts)).collect()
    }
}

impl Record {
    fn fail(&mut self, weight: u8) {
        self.score = (self.score + weight).min(2 * SCORE_FAILING);
        if self.score >= SCORE_FAILING {
            self.failing_since.get_or_insert(self.date);
        }
    }

    fn succeed(&mut self) {
        self.score = self.score.saturating_sub(1);
        if self.score == 0 {
            self.failing_since = None;
        }
    }
}

fn start(shared: &Arc<Shared>) {
    let threads = thread::available_parallelism().map_or(1, usize::from).clamp(2, THREADS_MAX);
    for _ in 0..threads {
        let shared = shared.clone();
        let named = thread::Builder::new().name("function".into());
        let work = move || {
            // Who wants what is cached comes first. If this fails, functions run all the same.
            _ = setpriority_process(None, NICENESS);
            shared.work();
        };
        if let Err(error) = named.spawn(work) {
            tracing::error!(%error, "cannot start a thread for functions");
        }
    }
}

impl Shared {
    /// Answers calls until the engine is dropped. Functions that were called last stay ready.
    fn work(&self) {
        let mut scripts: Vec<(Arc<Function>, Result<Script, Failure>)> = Vec::new();
        while let Some(Job { call, since, answer }) = self.next() {
            if answer.is_closed() {
                continue;
            }
            // Without a backlog, the thread has only waited for a CPU, and refusing helps nobody.
            let is_late = now().duration_since(since) > WAIT_MAX
                && self.waiting.lock().jobs.len() >= BACKLOG_MIN;
            if is_late || !self.enter(&call.function) {
                _ = answer.send(Err(FunctionFault::Busy));
                continue;
            }
            let at = scripts.iter().position(|(known, _)| Arc::ptr_eq(known, &call.function));
            let script = match at.map(|at| scripts.remove(at)) {
                Some((_, script)) => script,
                None => Script::new(&call.function.code),
            };
            let done = match &script {
                Ok(script) => script.run(&call),
                Err(failure) => Done::refused(failure.clone()),
            };
            self.account(&call, &done);
            self.memory.keep(&call, &done);
            // Code that cannot be compiled never can.
            let is_ready = |script: &Script| script.prepare_after(&done);
            if script.as_ref().map_or(true, is_ready) {
                scripts.truncate(READY_MAX - 1);
                scripts.insert(0, (call.function, script));
            }
            _ = answer.send(done.result.map_err(|_| FunctionFault::Failed));
        }
    }

    fn next(&self) -> Option<Job> {
        let mut waiting = self.waiting.lock();
        loop {
            if waiting.is_over {
                return None;
            }
            if let Some(job) = waiting.jobs.pop_front() {
                return Some(job);
            }
            self.arrived.wait(&mut waiting);
        }
    }

    fn rests(&self, function: &Function, now: Instant) -> bool {
        let records = self.records.lock();
        let until = records.get(&function.name).and_then(|record| record.rests_until);
        until.is_some_and(|until| now < until)
    }

    /// Notes that a call begins. Returns whether it may.
    fn enter(&self, function: &Function) -> bool {
        let mut records = self.records.lock();
        let record = records.entry(function.name.clone()).or_default();
        let may = record.running == 0 || record.overlong != Some(function.version);
        record.running += u32::from(may);
        may
    }

    fn account(&self, FunctionCall { function, date, .. }: &FunctionCall, done: &Done) {
        self.note(function, |record| {
            record.date = date.as_secs();
            record.running -= 1;
            record.counts.calls += 1;
            record.counts.failures += u64::from(done.result.is_err());
            record.counts.time += done.time;
            match done.result.is_ok() {
                true => record.succeed(),
                false => record.fail(1),
            }
            if done.time > OVERLONG {
                record.rests_until = Some(now() + done.time * REST);
                record.overlong = Some(function.version);
            }
        });
        for line in &done.lines {
            tracing::debug!(function = %function.name, "{line}");
        }
        if let Err(failure) = &done.result {
            self.warn(function, failure);
        }
    }

    fn note(&self, function: &Function, how: impl FnOnce(&mut Record)) {
        how(self.records.lock().entry(function.name.clone()).or_default());
    }

    fn warn(&self, function: &Function, what: &dyn std::fmt::Display) {
        let now = now();
        self.note(function, |record| {
            if record.logged.is_none_or(|logged| now.duration_since(logged) > QUIET) {
                record.logged = Some(now);
                tracing::warn!(function = %function.name, "a function failed: {what}");
            }
        });
    }
}

#[expect(clippy::disallowed_methods, reason = "it measures only its own queue")]
fn now() -> Instant {
    Instant::now()
}

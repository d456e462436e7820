//! The thread that merges the shards and writes access logs, and those that compress them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread::{self, JoinHandle, Thread};
use std::time::Duration;

use model::Moment;
use model::evidence::Room;
use parking_lot::Mutex;
use ports::Account;
use ports::account::Source;

use crate::directory::Directory;
use crate::history::History;
use crate::load::Load;
use crate::samples::Samples;
use crate::shard::Shards;
use crate::traffic::Traffic;
use crate::writer::{Sink, Writer};

/// How often the shards are merged. Each time costs about as much as counting twenty requests.
const ROUND: Duration = Duration::from_millis(50);
/// Rounds until lines are in their file.
const ROUNDS_TO_FLUSH: u32 = 20;
/// Rounds without requests after which there is only one for each flush, until the next request.
const ROUNDS_TO_IDLE: u32 = 20;
/// How often the directory's size is checked.
const TIDY: Duration = Duration::from_secs(60);
/// One file is compressed at a time for so many CPUs.
const PROCESSORS_PER_PACKER: u32 = 8;

/// How access logs are kept.
pub struct Options {
    /// The name of this edge.
    pub edge: String,
    /// Where files are. Without it, lines go to the standard output.
    pub directory: Option<Directory>,
    /// Takes what is sent elsewhere.
    pub sink: Box<dyn Sink>,
    /// Keeps traffic and failed requests on disk.
    pub history: Option<Arc<History>>,
    /// How much content the node may keep.
    pub room: Room,
    /// The same instant on the clock of accounts, and since 1970.
    pub now: fn() -> (Moment, Duration),
}

/// Keeps access logs.
pub struct Keeper {
    shared: Arc<Shared>,
    writer: Thread,
    thread: Mutex<Option<JoinHandle<()>>>,
}

struct Shared {
    shards: Shards,
    traffic: Traffic,
    samples: Samples,
    history: Option<Arc<History>>,
    lost_by_shards: AtomicU64,
    lost_by_disk: AtomicU64,
    /// Whether the next request must wake the thread that merges.
    is_idle: AtomicBool,
    is_over: AtomicBool,
}

impl Keeper {
    /// Starts the threads.
    pub fn start(options: Options) -> io::Result<Keeper> {
        let Options { edge, directory, sink, history, room, now } = options;
        let (complete, files) = mpsc::channel();
        if let Some(directory) = directory.clone() {
            // Before new ones are written.
            let earlier = directory.unpacked();
            earlier.into_iter().for_each(|path| drop(complete.send(path)));
            let pack = move || pack(&directory, &files);
            thread::Builder::new().name("log-packer".into()).spawn(pack)?;
        }
        let shared = Arc::new(Shared {
            // A few requests end on other threads than the workers.
            shards: Shards::new(2 * processors() as usize, &edge, now()),
            traffic: Traffic::default(),
            samples: Samples::with(room),
            history,
            lost_by_shards: AtomicU64::new(0),
            lost_by_disk: AtomicU64::new(0),
            is_idle: AtomicBool::new(false),
            is_over: AtomicBool::new(false),
        });
        let writer = Writer::new(directory, sink, complete);
        let theirs = shared.clone();
        let write = move || theirs.write(writer, now);
        let thread = thread::Builder::new().name("access-log".into()).spawn(write)?;
        Ok(Keeper { shared, writer: thread.thread().clone(), thread: Mutex::new(Some(thread)) })
    }

    /// Counts a request, and has it written down if its distribution has a log. It waits for no disk.
    pub fn record(&self, account: Box<Account>) {
        let is_counted = account.viewer.is_some() || account.source != Source::Here;
        if is_counted || account.trace.is_some() {
            self.shared.shards.own().add(account, self.shared.traffic.is_watched());
            if self.shared.is_idle.load(Relaxed) && self.shared.is_idle.swap(false, Relaxed) {
                self.writer.unpark();
            }
        }
    }

    /// The last hour in figures.
    pub fn traffic(&self) -> &Traffic {
        &self.shared.traffic
    }

    /// Some of the last requests, for advice on settings.
    pub fn samples(&self) -> &Samples {
        &self.shared.samples
    }

    /// Requests that access logs lack since the start: those that came too fast, and those that the disk
    /// refused.
    pub fn lost(&self) -> [u64; 2] {
        [&self.shared.lost_by_shards, &self.shared.lost_by_disk].map(|count| count.load(Relaxed))
    }

    /// Writes down what there is, and ends.
    pub fn close(&self) {
        self.shared.is_over.store(true, Relaxed);
        let thread = self.thread.lock().take();
        if let Some(thread) = thread {
            thread.thread().unpark();
            drop(thread.join());
        }
    }
}

impl Shared {
    fn write(&self, mut writer: Writer, now: fn() -> (Moment, Duration)) {
        let (mut rounds, mut load, mut before) = (0, Load::default(), now().0);
        let mut empty_rounds = 0;
        loop {
            // Before the shards are locked: a request is either in this round, or sees the flag.
            self.is_idle.store(empty_rounds == ROUNDS_TO_IDLE, Relaxed);
            empty_rounds += 1;
            let is_over = self.is_over.load(Relaxed);
            let (moment, wall) = now();
            for (sums, logged) in self.shards.take((moment, wall)) {
                if !sums.sites.is_empty() {
                    empty_rounds = 0;
                }
                self.traffic.add(&sums);
                self.samples.add(&sums);
                self.history.iter().for_each(|history| history.add(&sums));
                self.lost_by_shards.fetch_add(logged.lost, Relaxed);
                writer.add(&sums, logged);
            }
            let pause_rounds = if empty_rounds > ROUNDS_TO_IDLE { ROUNDS_TO_FLUSH } else { 1 };
            empty_rounds = empty_rounds.min(ROUNDS_TO_IDLE);
            rounds += pause_rounds;
            if rounds >= ROUNDS_TO_FLUSH || writer.is_full() || is_over {
                rounds = 0;
                self.flush(&mut writer, wall);
                let had = moment.since(before) * processors();
                self.traffic.load(wall, load.needed(), had);
                before = moment;
                self.history.iter().for_each(|history| history.end_second(wall));
            }
            if is_over {
                return;
            }
            thread::park_timeout(ROUND * pause_rounds);
        }
    }

    fn flush(&self, writer: &mut Writer, now: Duration) {
        if let Err((lines, error)) = writer.flush(now) {
            // Once for each disk that fills up, not each second.
            if self.lost_by_disk.fetch_add(lines, Relaxed) == 0 {
                tracing::warn!(%error, "access logs are incomplete: free some space");
            }
        }
    }
}

/// Those that the process may use.
fn processors() -> u32 {
    thread::available_parallelism().map_or(1, |count| count.get() as u32)
}

/// Compresses files that are complete, and deletes the oldest, until nothing is written any more.
fn pack(directory: &Directory, files: &Receiver<PathBuf>) {
    loop {
        match files.recv_timeout(TIDY) {
            Ok(file) => thread::scope(|scope| {
                let helpers = (processors() / PROCESSORS_PER_PACKER).saturating_sub(1);
                for other in files.try_iter().take(helpers as usize) {
                    scope.spawn(move || pack_file(directory, &other));
                }
                pack_file(directory, &file);
            }),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        directory.make_room();
    }
}

fn pack_file(directory: &Directory, file: &Path) {
    if let Err(error) = directory.pack(file) {
        tracing::warn!(file = %file.display(), %error, "this log is not compressed");
    }
}

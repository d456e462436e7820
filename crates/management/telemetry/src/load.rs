//! How much of the machine's processors this process needs.
//!
//! The system knows for each thread how long it ran, and how long it had to wait for a processor.
//! Both together are what the process needs, also in a container that may use little.

use std::collections::HashMap;
use std::fs;
use std::time::Duration;

const THREADS: &str = "/proc/self/task";

/// What the threads needed so far, by id.
#[derive(Default)]
pub(crate) struct Load(HashMap<String, u64>);

impl Load {
    /// The time that all threads needed since the last call; none if the system does not tell.
    pub(crate) fn needed(&mut self) -> Duration {
        let threads = fs::read_dir(THREADS).into_iter().flatten().flatten();
        let now: HashMap<String, u64> = threads.filter_map(|thread| needed(&thread)).collect();
        let before = std::mem::replace(&mut self.0, now);
        let since = |(id, now): (&String, &u64)| {
            now.saturating_sub(before.get(id).copied().unwrap_or_default())
        };
        Duration::from_nanos(self.0.iter().map(since).sum())
    }
}

/// The id of a thread, and its time on processors and in their queues.
fn needed(thread: &fs::DirEntry) -> Option<(String, u64)> {
    let text = fs::read_to_string(thread.path().join("schedstat")).ok()?;
    let mut times = text.split_whitespace().map_while(|time| time.parse::<u64>().ok());
    let sum = times.next()? + times.next()?;
    Some((thread.file_name().into_string().ok()?, sum))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_is_noticed() {
        let mut load = Load::default();
        load.needed();
        let mut sum = 0_u64;
        while load.needed() < Duration::from_millis(1) {
            sum = std::hint::black_box((0..100_000_u64).fold(sum, u64::wrapping_add));
        }
    }
}

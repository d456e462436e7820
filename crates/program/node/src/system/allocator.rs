//! When freed memory goes back to the system, and when memory is short.
//!
//! The allocator holds freed memory for about ten seconds, since large bodies come in bursts, and a
//! new page costs more than the copy into it. But a node that has more memory than it should gives it
//! back within a second. If that is not enough, paused viewers are disconnected.

use std::path::{Path, PathBuf};
use std::time::Duration;

use allocator::give_back;
use machine::Machine;
use model::transit;
use offload::spawn_blocking;

/// How often the node looks at its memory, and how often for ten seconds after the budget for
/// transfers was used up.
const PAUSE: Duration = Duration::from_secs(1);
const SHORT_PAUSE: Duration = Duration::from_millis(50);
const STATUS: &str = "/proc/self/status";

/// What the node plans with.
pub(crate) struct MemoryPlan {
    pub(crate) cache_bytes: u64,
    /// For [bytes in transit](transit).
    pub(crate) transit_bytes: u64,
    /// What it may hold before it disconnects paused viewers.
    pub(crate) held_bytes_max: u64,
    /// The statistics of the cgroup that limits it.
    pub(crate) cgroup_stat: Option<PathBuf>,
}

/// Gives freed memory back whenever the process has grown by more than its cache may take, and tells
/// [`transit`] whether memory is short.
pub(crate) async fn watch(plan: MemoryPlan) {
    transit::set_budget(usize::try_from(plan.transit_bytes).unwrap_or(usize::MAX));
    let bound = resident_bytes() + plan.cache_bytes;
    let mut can_give_back = true;
    let mut shedding = Shedding::default();
    loop {
        let is_watched = shedding.is_watched(transit::is_used_up());
        Machine.tick(if is_watched { SHORT_PAUSE } else { PAUSE }).await;
        let is_short = || is_watched && held_bytes(&plan) > plan.held_bytes_max;
        if can_give_back
            && (!is_watched && resident_bytes() > bound || is_short())
            && let Ok(Err(error)) = spawn_blocking(give_back).await
        {
            tracing::warn!(%error, "freed memory cannot be given back early");
            can_give_back = false;
        }
        transit::set_pause_max(shedding.pause_max(is_short()));
    }
}

/// Decides which paused viewers are disconnected: first those that have paused longest.
#[derive(Default)]
struct Shedding {
    /// The checks for which memory is still watched closely.
    checks_left: u32,
    /// How far the allowed pause has been lowered, in steps of 7 %.
    steps: i32,
    has_warned: bool,
}

impl Shedding {
    const CHECKS: u32 = 200;
    const PAUSE_MAX: Duration = Duration::from_secs(6);
    /// They lead to one second.
    const STEPS_MAX: i32 = 25;

    fn is_watched(&mut self, is_used_up: bool) -> bool {
        self.checks_left =
            if is_used_up { Self::CHECKS } else { self.checks_left.saturating_sub(1) };
        self.has_warned &= self.checks_left > 0;
        self.checks_left > 0
    }

    fn pause_max(&mut self, is_short: bool) -> Option<Duration> {
        self.steps = (self.steps + if is_short { 1 } else { -1 }).clamp(0, Self::STEPS_MAX);
        if is_short && !std::mem::replace(&mut self.has_warned, true) {
            tracing::warn!(
                "memory is short, so paused viewers are disconnected: give this node more, or lower \
                 cache.memory_mib"
            );
        }
        is_short.then(|| Self::PAUSE_MAX.mul_f64(0.93_f64.powi(self.steps)))
    }
}

fn resident_bytes() -> u64 {
    sum(Path::new(STATUS), &["VmRSS:"]) * 1024
}

/// What the kernel cannot take back from the node. cgroup v2 also counts its sockets.
fn held_bytes(plan: &MemoryPlan) -> u64 {
    let sockets = plan.cgroup_stat.as_ref().map_or(0, |file| sum(file, &["sock"]));
    sum(Path::new(STATUS), &["RssAnon:", "RssShmem:"]) * 1024 + sockets
}

/// The sum of the numbers that follow `names` in the lines of `file`.
fn sum(file: &Path, names: &[&str]) -> u64 {
    let value = |line: &str| {
        let mut words = line.split_whitespace();
        words.next().filter(|name| names.contains(name))?;
        words.next()?.parse::<u64>().ok()
    };
    std::fs::read_to_string(file).unwrap_or_default().lines().filter_map(value).sum()
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;
    use std::process::Command;

    use super::*;

    const ALONE: &str = "TEST_RUNS_ALONE";

    #[global_allocator]
    static ALLOCATOR: allocator::Jemalloc = allocator::Jemalloc;

    #[test]
    fn the_longer_memory_is_short_the_shorter_is_the_allowed_pause() {
        let mut shedding = Shedding::default();
        let pauses = Vec::from_iter((0..40).map(|_| shedding.pause_max(true).unwrap().as_millis()));
        assert!(pauses[0] > 5_000 && pauses.is_sorted_by(|a, b| a >= b), "{pauses:?}");
        assert!((900..1_100).contains(&pauses[39]), "{pauses:?}");
        assert_eq!(shedding.pause_max(false), None);
    }

    #[test]
    fn freed_memory_goes_back_at_once_and_later_as_slowly_as_before() {
        // RSS counts the memory of all tests that run at the same time, so this one runs alone.
        if std::env::var_os(ALONE).is_none() {
            let mut alone = Command::new(std::env::current_exe().unwrap());
            let output = alone.arg("freed_memory_goes_back").env(ALONE, "1").output().unwrap();
            let text = String::from_utf8_lossy(&output.stdout);
            return assert!(text.contains(" 1 passed"), "{text}");
        }
        // That thread would give memory back too, or make `give_back` skip the arena.
        tikv_jemalloc_ctl::background_thread::write(false).unwrap();
        let blocks = black_box(vec![vec![1_u8; 64 * 1024]; 8 * 1024]);
        let full = (resident_bytes() >> 20) as f64;
        // 256 MiB are freed, in gaps: the allocator may give large areas back by itself.
        let _others: Vec<_> = blocks.into_iter().step_by(2).collect();
        give_back().unwrap();
        let left = (resident_bytes() >> 20) as f64;
        assert!(left < full - 128.0, "{left} MiB of {full}");
        assert_eq!(allocator::replace_decay_ms(0, 0), Ok(10_000));
    }
}

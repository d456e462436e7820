//! When freed memory goes back to the system.
//!
//! The allocator holds it for about ten seconds, since large bodies come in bursts, and a new page
//! costs more than the copy into it. But a node that has more memory than it should gives it back
//! within a second.

use std::time::Duration;

use allocator::give_back;
use offload::spawn_blocking;

/// How often the node looks at its memory.
const PAUSE: Duration = Duration::from_secs(1);

/// Gives freed memory back whenever the process has grown by more than `budget_bytes`.
pub(crate) async fn watch(budget_bytes: u64) {
    let bound_mib = resident_mib().unwrap_or_default() + (budget_bytes >> 20) as f64;
    loop {
        tokio::time::sleep(PAUSE).await;
        if resident_mib().is_none_or(|mib| mib > bound_mib)
            && let Ok(Err(error)) = spawn_blocking(give_back).await
        {
            return tracing::warn!(%error, "freed memory cannot be given back early");
        }
    }
}

fn resident_mib() -> Option<f64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    Some(line.split_whitespace().next()?.parse::<f64>().ok()? / 1024.0)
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
        let full = resident_mib().unwrap();
        // 256 MiB are freed, in gaps: the allocator may give large areas back by itself.
        let _others: Vec<_> = blocks.into_iter().step_by(2).collect();
        give_back().unwrap();
        let left = resident_mib().unwrap();
        assert!(left < full - 128.0, "{left} MiB of {full}");
        assert_eq!(allocator::replace_decay_ms(0, 0), Ok(10_000));
    }
}

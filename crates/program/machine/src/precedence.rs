//! Precedence: on a busy thread, hits go first.
//!
//! A fetch costs as much as several hits, and its viewer waits for the next tier anyway. So before
//! it begins, it lets other tasks run for a few turns, as long as they answer hits. An entry of the
//! log costs as much as dozens, so a leader that [`is_busy`] makes fewer of them.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use model::Moment;
use tokio::task::yield_now;

use crate::microseconds;

/// A thread is busy with hits if the last one ended at most so long ago.
const BUSY: Duration = Duration::from_micros(200);
/// A fetch begins after so many turns, or in its first turn after so long.
const TURNS_MAX: u32 = 16;
const DELAY_MAX: Duration = Duration::from_millis(10);
/// Once a thread has been busy for a series of so many hits, the process is busy for so long.
const SERIES: u32 = 64;
const BUSY_FOR: Duration = Duration::from_millis(50);

/// Until which microsecond the process is busy.
static BUSY_UNTIL: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static LAST_HIT: Cell<Moment> = const { Cell::new(Moment::START) };
    /// When the current series began, and its hits so far.
    static CURRENT: Cell<(Moment, u32)> = const { Cell::new((Moment::START, 0)) };
}

/// Notes that this thread has answered a hit.
pub fn note_hit(ended: Moment) {
    LAST_HIT.set(ended);
    let (began, before) = CURRENT.get();
    if before + 1 < SERIES {
        return CURRENT.set((began, before + 1));
    }
    CURRENT.set((ended, 0));
    if ended.since(began) <= SERIES * BUSY {
        BUSY_UNTIL.store(microseconds(ended.plus(BUSY_FOR).since_start()), Relaxed);
    }
}

/// Whether any thread has lately been busy with hits.
pub(super) fn is_busy(now: Moment) -> bool {
    microseconds(now.since_start()) < BUSY_UNTIL.load(Relaxed)
}

/// Whether this thread has just answered a hit.
pub(super) fn is_serving_hits(now: Moment) -> bool {
    now.since(LAST_HIT.get()) <= BUSY
}

/// Lets hits go first.
pub(super) async fn give_way(clock: impl Fn() -> Moment) {
    let began = clock();
    let mut now = began;
    for _ in 0..TURNS_MAX {
        if !is_serving_hits(now) || now.since(began) >= DELAY_MAX {
            return;
        }
        yield_now().await;
        now = clock();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_many_hits_in_a_short_time_make_the_process_busy_and_not_for_long() {
        let mut now = Moment::at(Duration::from_secs(1));
        for (gap, hits, expect) in
            [(2 * BUSY, 9 * SERIES, false), (BUSY, SERIES - 1, false), (BUSY, 1, true)]
        {
            for _ in 0..hits {
                now = now.plus(gap);
                note_hit(now);
            }
            assert_eq!(is_busy(now), expect, "{gap:?} {hits}");
        }
        assert!(!is_busy(now.plus(BUSY_FOR)));
    }

    #[tokio::test]
    async fn a_fetch_waits_only_while_there_are_hits_and_not_for_long() {
        let (short, long) = (2 * BUSY, DELAY_MAX / 2);
        for (turn, hits, expect) in
            [(short, 0, 0), (short, 3, 3), (short, 99, TURNS_MAX), (long, 99, 2)]
        {
            let turns = Cell::new(0);
            let clock = || {
                turns.set(turns.get() + 1);
                note_hit(Moment::at(turn * turns.get().min(hits)));
                Moment::at(turn * turns.get())
            };
            give_way(clock).await;
            assert_eq!(turns.get() - 1, expect, "{turn:?} {hits}");
        }
    }
}

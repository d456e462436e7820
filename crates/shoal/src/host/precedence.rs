//! Precedence: on a busy thread, hits go first.
//!
//! A fetch costs as much as several hits, and its viewer waits for the next tier anyway. So before
//! it begins, it lets other tasks run for a few turns, as long as they answer hits.

use std::cell::Cell;
use std::time::Duration;

use model::Moment;
use tokio::task::yield_now;

/// A thread is busy with hits if the last one ended at most so long ago.
const BUSY: Duration = Duration::from_micros(200);
/// A fetch begins after so many turns, or in its first turn after so long.
const TURNS_MAX: u32 = 16;
const DELAY_MAX: Duration = Duration::from_millis(10);

thread_local! {
    static LAST_HIT: Cell<Moment> = const { Cell::new(Moment::START) };
}

/// Notes that this thread has answered a hit.
pub(crate) fn note_hit(ended: Moment) {
    LAST_HIT.set(ended);
}

/// Lets hits go first.
pub(super) async fn give_way(clock: impl Fn() -> Moment) {
    let began = clock();
    let mut now = began;
    for _ in 0..TURNS_MAX {
        if now.since(LAST_HIT.get()) > BUSY || now.since(began) >= DELAY_MAX {
            return;
        }
        yield_now().await;
        now = clock();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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

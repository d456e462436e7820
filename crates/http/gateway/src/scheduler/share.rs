//! The minimum share of less urgent responses. Without it, nothing would be read from their origins
//! while a video or a gallery loads, and those would close the connection at their send timeout.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::{Listed, QUANTUM};

/// The time from when a response is first passed over until it gets a share. Most pages have loaded
/// by then.
const DELAY: Duration = Duration::from_secs(10);
/// Bytes that are sent by urgency, for each byte of the share.
const RATIO: i64 = 3;

/// That of one connection.
#[derive(Default)]
pub(super) struct MinimumShare {
    /// The stream that now goes first, whatever its urgency.
    pub(super) turn: Option<u64>,
    last_turn: u64,
    /// Bytes sent by urgency, less [`RATIO`] times those of the share.
    balance: i64,
}

impl MinimumShare {
    /// Counts the `bytes` that `sender` has sent, and begins or ends a turn.
    pub(super) fn charge(&mut self, sender: u64, bytes: u64, listed: &mut BTreeMap<u64, Listed>) {
        if self.turn == Some(sender) {
            self.balance -= RATIO * bytes as i64;
            self.turn.take_if(|_| self.balance <= 0);
            return;
        }
        self.balance += bytes as i64;
        if self.balance >= RATIO * QUANTUM as i64 {
            self.turn = self.next_below(listed[&sender].urgency(), listed);
            match self.turn {
                Some(stream) => self.last_turn = stream,
                None => self.balance = 0,
            }
        }
    }

    /// Notes which responses wait behind `urgency`, and returns the next one in their round robin.
    fn next_below(&self, urgency: u8, listed: &mut BTreeMap<u64, Listed>) -> Option<u64> {
        let now = Instant::now();
        let waiting = listed.iter_mut().filter(|(_, it)| it.is_ready && it.urgency() > urgency);
        let due = waiting.filter_map(|(stream, it)| {
            (now - *it.passed_over_at.get_or_insert(now) >= DELAY).then_some(*stream)
        });
        due.min_by_key(|stream| (*stream <= self.last_turn, *stream))
    }
}

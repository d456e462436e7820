//! Passes interim responses (RFC 9110 §15.2) from `serve` to the connection, which writes them.
//!
//! `serve` may keep its end for longer than the exchange lasts. The connection then uses a new pair
//! for the next exchange, so that a late hint never reaches the wrong request.

use std::sync::Arc;
use std::task::Waker;

use futures_util::task::AtomicWaker;
use http::{HeaderMap, StatusCode};
use model::limits::INTERIMS_MAX;
use parking_lot::{Mutex, MutexGuard};
use ports::Interim;

/// The connection's end, with the one for `serve`.
pub struct Interims {
    shared: Arc<Shared>,
    teller: Interim,
}

#[derive(Default)]
struct Shared {
    waiting: Mutex<Vec<(StatusCode, HeaderMap)>>,
    connection: AtomicWaker,
}

impl Default for Interims {
    fn default() -> Interims {
        let shared = Arc::new(Shared::default());
        let told = Arc::clone(&shared);
        Interims { shared, teller: Arc::new(move |status, headers| told.tell(status, headers)) }
    }
}

impl Interims {
    /// The end for `serve`, for one exchange.
    pub fn teller(&mut self) -> Interim {
        match Arc::get_mut(&mut self.teller) {
            Some(_) => self.shared.waiting().clear(),
            None => *self = Interims::default(),
        }
        Arc::clone(&self.teller)
    }

    /// The new interim responses; `waker` is woken when there are more.
    pub fn take(&self, waker: &Waker) -> Vec<(StatusCode, HeaderMap)> {
        self.shared.connection.register(waker);
        std::mem::take(&mut *self.shared.waiting())
    }
}

impl Shared {
    fn waiting(&self) -> MutexGuard<'_, Vec<(StatusCode, HeaderMap)>> {
        self.waiting.lock()
    }

    /// Queues an interim response. A `100` is dropped, since we send it ourselves, and a `101`,
    /// since there are no upgrades.
    fn tell(&self, status: StatusCode, headers: HeaderMap) {
        let is_ours = [StatusCode::CONTINUE, StatusCode::SWITCHING_PROTOCOLS].contains(&status);
        if is_ours || !status.is_informational() {
            return;
        }
        let mut waiting = self.waiting();
        if waiting.len() < INTERIMS_MAX {
            waiting.push((status, headers));
            drop(waiting);
            self.connection.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_hint_never_reaches_the_next_request() {
        let mut interims = Interims::default();
        let first = interims.teller();
        let hints = StatusCode::EARLY_HINTS;
        first(hints, HeaderMap::new());
        assert_eq!(interims.take(Waker::noop()).len(), 1);
        let second = interims.teller();
        first(hints, HeaderMap::new());
        assert!(interims.take(Waker::noop()).is_empty());
        second(hints, HeaderMap::new());
        assert_eq!(interims.take(Waker::noop()).len(), 1);
        second(hints, HeaderMap::new());
        drop((first, second));
        drop(interims.teller());
        assert!(interims.take(Waker::noop()).is_empty());
    }

    #[test]
    fn only_hints_are_queued_and_not_too_many() {
        let mut interims = Interims::default();
        let teller = interims.teller();
        for code in [100, 101, 200] {
            teller(StatusCode::from_u16(code).unwrap(), HeaderMap::new());
        }
        assert!(interims.take(Waker::noop()).is_empty());
        for _ in 0..=INTERIMS_MAX {
            teller(StatusCode::EARLY_HINTS, HeaderMap::new());
        }
        assert_eq!(interims.take(Waker::noop()).len(), INTERIMS_MAX);
    }
}

//! Limits the number of viewers' connections, in total and per viewer, and closes idle ones to make
//! room for new ones.
//!
//! The connection that has been idle the longest is closed; if one viewer has too many, one of its
//! own. A connection is idle while no request on it is being answered, even if a head arrives
//! slowly. If none is idle, one is closed that has [long waited](waiting) for a response.
//! Otherwise a new one has to wait, or is refused if its viewer has too many.
//!
//! Connections of trusted proxies count towards the total, but not towards any viewer's limit.

pub(crate) mod waiting;

use std::collections::BTreeMap;
use std::ops::RangeBounds;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed};
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use model::Subscriber;
use parking_lot::{Mutex, MutexGuard};
use tokio::task::AbortHandle;
use tokio::time::{self, Instant};

use crate::limits::Limits;
use crate::places::waiting::{Stalled, Waiting};

/// The smallest default limit of connections per viewer: a few browsers behind one address.
const EACH_MIN: usize = 100;
/// How long a new connection waits before it tries again, when all others are busy.
const LOOK_AGAIN: Duration = Duration::from_millis(50);
/// How many of the longest idle connections one search collects.
const FOUND_AT_ONCE: usize = 64;

/// The connections of all viewers.
pub(crate) struct Places {
    in_all: usize,
    each: AtomicUsize,
    began: Instant,
    taken: Mutex<Taken>,
}

/// The viewer of a connection, and its running number.
type Number = (Option<Subscriber>, u64);

#[derive(Default)]
struct Taken {
    seats: BTreeMap<Number, Arc<Seat>>,
    next: u64,
    /// The connections that were idle the longest at the last search, the longest idle one last.
    /// Connections that became idle later have been idle for a shorter time, so these are closed
    /// first if they are still idle.
    idlest: Vec<(u64, Number)>,
}

impl Places {
    pub(crate) fn new(limits: Limits) -> Arc<Places> {
        let places = Arc::new(Places {
            in_all: limits.connections.max(1),
            each: AtomicUsize::default(),
            began: Instant::now(),
            taken: Mutex::default(),
        });
        places.set_viewer_limit(limits);
        places
    }

    /// Takes the number of connections per viewer from `limits`.
    pub(crate) fn set_viewer_limit(&self, limits: Limits) {
        let each = limits.connections_per_viewer.unwrap_or(EACH_MIN.max(self.in_all / 10));
        self.each.store(each.max(1), Relaxed);
    }

    /// The connections that are open now.
    pub(crate) fn seats(&self) -> Vec<Arc<Seat>> {
        self.taken().seats.values().cloned().collect()
    }

    /// A place for a connection of `viewer`; none if it has too many. Waits while all connections
    /// are busy.
    pub(crate) async fn find(self: &Arc<Self>, viewer: Option<Subscriber>) -> Option<Place> {
        loop {
            {
                let mut taken = self.taken();
                if viewer.is_some() && !taken.has_room_for(viewer, self.each.load(Relaxed)) {
                    return None;
                }
                if taken.seats.len() < self.in_all || taken.make_room() || taken.end_stalled(..) {
                    let number = (viewer, taken.next);
                    taken.next += 1;
                    let seat = Arc::new(Seat::new(self.began));
                    taken.seats.insert(number, Arc::clone(&seat));
                    return Some(Place { places: Arc::clone(self), number, seat });
                }
            }
            time::sleep(LOOK_AGAIN).await;
        }
    }

    /// Closes the connection that has been idle the longest.
    pub(crate) fn make_room(&self) {
        self.taken().make_room();
    }

    fn taken(&self) -> MutexGuard<'_, Taken> {
        self.taken.lock()
    }
}

impl Taken {
    /// Makes room for one more connection of `viewer`, which may have `each` of them. Returns
    /// whether there is room.
    fn has_room_for(&mut self, viewer: Option<Subscriber>, each: usize) -> bool {
        let (mut count, mut idlest) = (0, None);
        for (number, seat) in self.seats.range((viewer, 0)..=(viewer, u64::MAX)) {
            count += 1;
            let resting = seat.resting_since().map(|since| (since, *number));
            idlest = idlest.into_iter().chain(resting).min();
        }
        count < each
            || idlest.is_some_and(|(since, number)| self.end(since, number))
            || self.end_stalled((viewer, 0)..=(viewer, u64::MAX))
    }

    /// Closes a connection `among` these that has long waited for a response. Returns whether there
    /// was one.
    fn end_stalled(&mut self, among: impl RangeBounds<Number>) -> bool {
        let mut seats = self.seats.range(among).peekable();
        let Some(now) = seats.peek().map(|(_, seat)| seat.now()) else { return false };
        let stalled = seats.filter_map(|(number, seat)| {
            let (stalled, doing) = seat.stalled(now)?;
            Some((stalled, (doing, *number)))
        });
        waiting::to_close(stalled).is_some_and(|(doing, number)| self.end(doing, number))
    }

    /// Closes the connection that has been idle the longest. Returns whether there was an idle one.
    fn make_room(&mut self) -> bool {
        loop {
            while let Some((since, number)) = self.idlest.pop() {
                if self.end(since, number) {
                    return true;
                }
            }
            let resting = |(number, seat): (&Number, &Arc<Seat>)| {
                seat.resting_since().map(|since| (since, *number))
            };
            self.idlest = self.seats.iter().filter_map(resting).collect();
            if self.idlest.is_empty() {
                return false;
            }
            self.idlest.sort_unstable();
            self.idlest.truncate(FOUND_AT_ONCE);
            self.idlest.reverse();
        }
    }

    /// Closes a connection, unless its activity is no longer `doing`.
    fn end(&mut self, doing: u64, number: Number) -> bool {
        let has_left = self.seats.get(&number).is_some_and(|seat| seat.leave(doing));
        if has_left {
            self.seats.remove(&number);
        }
        has_left
    }
}

/// A connection's place.
pub(crate) struct Place {
    places: Arc<Places>,
    number: Number,
    seat: Arc<Seat>,
}

impl Place {
    /// A guard to hold while a request on the connection is answered; none if the connection was
    /// closed to make room for another.
    pub(crate) fn busy(&self) -> Option<Busy> {
        self.seat.work().then(|| Busy(Arc::clone(&self.seat)))
    }

    /// For how long no request on the connection has been answered; none if one is.
    pub(crate) fn idle_for(&self) -> Option<Duration> {
        self.seat.idle_for()
    }

    /// Counts the connection for `viewer` from now on, whose proxy has taken the place. Returns
    /// false if the viewer has too many.
    pub(crate) fn pass_to(&mut self, viewer: Option<Subscriber>) -> bool {
        let mut taken = self.places.taken();
        if viewer.is_some() && !taken.has_room_for(viewer, self.places.each.load(Relaxed)) {
            return false;
        }
        // It is gone if the connection was just closed to make room for another.
        let Some(seat) = taken.seats.remove(&self.number) else { return false };
        self.number.0 = viewer;
        taken.seats.insert(self.number, seat);
        true
    }

    pub(crate) fn seat(&self) -> Arc<Seat> {
        Arc::clone(&self.seat)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.places.taken().seats.remove(&self.number);
    }
}

/// A request is being answered.
pub(crate) struct Busy(Arc<Seat>);

impl Drop for Busy {
    fn drop(&mut self) {
        self.0.rest();
    }
}

/// The activity of one connection in one number: how many requests it is answering, or since when
/// it has been idle, in microseconds after `began`.
#[derive(Debug)]
pub(crate) struct Seat {
    pub(crate) waiting: Waiting,
    doing: AtomicU64,
    began: Instant,
    task: OnceLock<AbortHandle>,
}

/// The connection was closed.
const GONE: u64 = 0;
const RESTS: u64 = 1 << 63;

impl Seat {
    fn new(began: Instant) -> Seat {
        let waiting = Waiting::default();
        let seat = Seat { waiting, doing: AtomicU64::new(1), began, task: OnceLock::new() };
        seat.rest();
        seat
    }

    /// Sets the task to abort when the place is needed.
    pub(crate) fn hold(&self, task: AbortHandle) {
        // Cannot fail: each place gets one task.
        let _ = self.task.set(task);
    }

    /// The microseconds since `began`.
    pub(crate) fn now(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Whether a request is being answered.
    pub(crate) fn is_busy(&self) -> bool {
        let doing = self.doing.load(Acquire);
        doing != GONE && doing & RESTS == 0
    }

    /// For how long no request has been answered; none if one is.
    pub(crate) fn idle_for(&self) -> Option<Duration> {
        let since = Duration::from_micros(self.resting_since()? & !RESTS);
        Some(self.began.elapsed().saturating_sub(since))
    }

    /// Whether it has long waited for all its responses, with its activity.
    fn stalled(&self, now: u64) -> Option<(Stalled, u64)> {
        let doing = self.doing.load(Acquire);
        Some((self.waiting.stalled(doing, now)?, doing))
    }

    fn resting_since(&self) -> Option<u64> {
        Some(self.doing.load(Acquire)).filter(|doing| doing & RESTS != 0)
    }

    /// Records the start of a response; returns false if the connection was closed.
    fn work(&self) -> bool {
        let begin = |doing| match doing {
            GONE => None,
            doing if doing & RESTS != 0 => Some(1),
            answers => Some(answers + 1),
        };
        self.doing.try_update(AcqRel, Acquire, begin).is_ok()
    }

    /// Records the end of a response.
    fn rest(&self) {
        let end = |answers| match answers {
            GONE => None,
            1 => Some(RESTS | self.now()),
            answers => Some(answers - 1),
        };
        let _ = self.doing.try_update(AcqRel, Acquire, end);
    }

    /// Closes the connection if its activity is still `doing`.
    fn leave(&self, doing: u64) -> bool {
        let has_left = self.doing.compare_exchange(doing, GONE, AcqRel, Acquire).is_ok();
        if has_left && let Some(task) = self.task.get() {
            task.abort();
        }
        has_left
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use model::Viewer;
    use model::limits::origins::VIEWER_WAIT_MIN;

    use super::*;
    use crate::places::waiting::ResponseFuture;

    fn subscriber(last: u8) -> Option<Subscriber> {
        Some(Viewer::at([192, 0, 2, last].into()).subscriber())
    }

    fn places(connections: usize, each: usize) -> Arc<Places> {
        let connections_per_viewer = Some(each);
        Places::new(Limits { connections, connections_per_viewer, ..Limits::default() })
    }

    /// Takes a place if there is one at once.
    fn take(places: &Arc<Places>, viewer: Option<Subscriber>) -> Option<Place> {
        places.find(viewer).now_or_never().flatten()
    }

    fn is_gone(place: &Place) -> bool {
        place.busy().is_none()
    }

    #[tokio::test(start_paused = true)]
    async fn the_longest_idle_connection_is_closed_for_a_new_one() {
        let places = places(3, 3);
        let mut seated = Vec::new();
        for viewer in 1..=3 {
            seated.push(take(&places, subscriber(viewer)).unwrap());
            time::advance(Duration::from_secs(1)).await;
        }
        // The first is the oldest, but was busy most recently.
        drop(seated[0].busy());
        time::advance(Duration::from_secs(1)).await;
        let busy = seated[2].busy();
        let newcomers = [4, 5].map(|viewer| take(&places, subscriber(viewer)).unwrap());
        let gone: Vec<bool> = seated.iter().map(is_gone).collect();
        assert_eq!(gone, [true, true, false]);
        let _all_busy = newcomers.each_ref().map(Place::busy);
        assert!(take(&places, subscriber(6)).is_none(), "all connections are busy");
        drop(busy);
        assert!(take(&places, subscriber(6)).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn one_viewer_takes_no_more_than_its_share_and_a_proxy_may() {
        let places = places(100, 2);
        let others = take(&places, subscriber(1)).unwrap();
        time::advance(Duration::from_secs(1)).await;
        let first = take(&places, subscriber(2)).unwrap();
        let second = take(&places, subscriber(2)).unwrap();
        let busy = second.busy();
        let third = take(&places, subscriber(2)).unwrap();
        assert!(is_gone(&first) && !is_gone(&others), "its own idle connection was closed");
        let _busy = (busy, third.busy());
        assert!(take(&places, subscriber(2)).is_none());
        let proxied: Vec<_> = (0..50).map(|_| take(&places, None).unwrap()).collect();
        assert!(!proxied.iter().any(is_gone));
    }

    #[tokio::test(start_paused = true)]
    async fn a_proxys_connection_counts_for_the_viewer_that_it_names() {
        let places = places(100, 2);
        let mut proxied: Vec<_> = (0..4).map(|_| take(&places, None).unwrap()).collect();
        let _busy: Vec<_> = proxied.iter().map(Place::busy).collect();
        let found: Vec<bool> =
            proxied.iter_mut().map(|place| place.pass_to(subscriber(1))).collect();
        assert_eq!(found, [true, true, false, false]);
        assert!(take(&places, subscriber(1)).is_none());
        drop(proxied.remove(0));
        assert!(take(&places, subscriber(1)).is_some());
    }

    /// A connection of `viewer` whose request waits for `host`.
    fn stall(places: &Arc<Places>, viewer: u8, host: u32) -> (Place, Option<Busy>, ResponseFuture) {
        let place = take(places, subscriber(viewer)).unwrap();
        let never = std::future::pending().boxed().right_future();
        let (busy, mut response) =
            (place.busy(), ResponseFuture::new(never, &place.seat(), Some(host)));
        assert!((&mut response).now_or_never().is_none());
        (place, busy, response)
    }

    #[tokio::test(start_paused = true)]
    async fn longest_waiter_for_the_host_with_most_waiters_is_closed() {
        for (in_all, each, newcomer) in [(4, 9, 2), (9, 4, 1)] {
            let places = places(in_all, each);
            let mut all = Vec::new();
            for host in [7, 8, 8, 8] {
                all.push(stall(&places, 1, host));
                time::advance(Duration::from_millis(1)).await;
            }
            let _download = all[1].0.busy();
            time::advance(VIEWER_WAIT_MIN - Duration::from_millis(5)).await;
            assert!(take(&places, subscriber(newcomer)).is_none());
            time::advance(Duration::from_millis(5)).await;
            assert!(take(&places, subscriber(newcomer)).is_some());
            let gone: Vec<bool> = all.iter().map(|(place, ..)| is_gone(place)).collect();
            assert_eq!(gone, [false, false, true, false]);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_place_is_free_once_its_connection_has_ended() {
        let places = places(1, 1);
        let first = take(&places, subscriber(1)).unwrap();
        let busy = first.busy();
        let (second, ()) = tokio::join!(places.find(subscriber(2)), async {
            time::sleep(Duration::from_secs(5)).await;
            drop((busy, first));
        });
        assert!(second.is_some());
    }
}

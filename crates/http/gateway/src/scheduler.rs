//! Decides which response of an HTTP/2 or HTTP/3 connection sends next (RFC 9218 §10).
//!
//! The most urgent one goes first. Of one urgency, incremental responses take turns, and all others
//! together have one such turn, in the order of their streams. Only a response that has bytes and
//! may send them is *ready*, so one that waits for its origin or its viewer holds up no other.
//!
//! Most responses find the connection free. They are never listed.

mod download;
mod share;

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Wake, Waker};

use http::{HeaderMap, HeaderName, HeaderValue};
use model::fields::Common;
use model::limits::streams::VIEWER_STREAMS_MAX;
use parking_lot::{Mutex, MutexGuard};
use serve::Headers;
use tokio::time::Instant;

use crate::priority::{Priority, URGENCIES, Update, has_prefix};
use share::MinimumShare;

static PRIORITY: HeaderName = HeaderName::from_static("priority");
const CONTENT_TYPE: Common = Common::named("content-type");
/// Bytes of one turn.
const QUANTUM: u64 = 32 * 1024;
/// The same for images, and for what is not incremental. Most then arrive whole, one after another,
/// instead of all at the end.
const LARGE_QUANTUM: u64 = 256 * 1024;
/// So few bytes go first if a response begins or resumes with them: a 304, an event, or the pong of
/// a WebSocket (RFC 9218 §11).
const MESSAGE_BYTES: usize = 1_200;

/// The scheduler of one connection.
#[derive(Default)]
pub(crate) struct Scheduler {
    has_ready: AtomicBool,
    /// Whether any request had a priority. Then one without has the default of RFC 9218.
    has_signals: AtomicBool,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The responses that have had to wait, by stream.
    listed: BTreeMap<u64, Listed>,
    /// Those of other streams, the oldest first.
    updates: VecDeque<(u64, Update)>,
    /// For each urgency, that of the responses that are not incremental.
    sequential: [Round; URGENCIES],
    last_round: u64,
    share: MinimumShare,
}

struct Listed {
    priority: Priority,
    round: Round,
    is_image: bool,
    is_download: bool,
    is_ready: bool,
    has_message: bool,
    /// When it was first seen to wait for a more urgent one.
    passed_over_at: Option<Instant>,
    task: Waker,
}

/// The place of a turn in the round robin, and the bytes that it has had.
#[derive(Clone, Copy, Default)]
struct Round {
    number: u64,
    bytes: u64,
    /// What an image has until the end of this turn: see [`State::update`].
    inherited_urgency: Option<u8>,
}

/// One response, as its scheduler knows it.
pub(crate) struct Scheduled {
    scheduler: Arc<Scheduler>,
    stream: u64,
    field: Option<HeaderValue>,
    content_type: Option<HeaderValue>,
    sent_bytes: u64,
    is_download: bool,
    is_listed: bool,
    /// Whether it has sent nothing since it last had no bytes.
    was_idle: bool,
    has_message: bool,
    unblock: Option<Arc<Unblock>>,
}

/// Makes a response ready.
struct Unblock {
    scheduler: Weak<Scheduler>,
    stream: u64,
    was_woken: AtomicBool,
}

impl Scheduler {
    /// The `Priority` of a `request`.
    pub(crate) fn field_of(&self, request: &HeaderMap) -> Option<HeaderValue> {
        let field = request.get(&PRIORITY)?;
        if !self.has_signals.load(SeqCst) {
            self.has_signals.store(true, SeqCst);
        }
        Some(field.clone())
    }

    /// Schedules the `response` on `stream`, whose request had that `field`.
    pub(crate) fn add(
        self: &Arc<Self>,
        stream: u64,
        field: Option<HeaderValue>,
        response: &Headers,
    ) -> Scheduled {
        let content_type = response.get(CONTENT_TYPE);
        Scheduled {
            scheduler: self.clone(),
            stream,
            is_download: field.as_ref().is_some_and(|it| download::is_clicked(it, response)),
            field,
            content_type,
            sent_bytes: 0,
            is_listed: false,
            was_idle: true,
            has_message: false,
            unblock: None,
        }
    }

    /// Changes the priority of a `stream`, which need not have a response yet, or even a request.
    pub(crate) fn update(&self, stream: u64, update: Update) {
        if matches!(update, Update::Weight(_)) && !self.has_signals.load(SeqCst) {
            return;
        }
        let mut state = self.state.lock();
        if state.update(stream, update) {
            return self.wake_first_of(state);
        }
        state.updates.retain(|(known, _)| *known != stream);
        state.updates.push_back((stream, update));
        if state.updates.len() > VIEWER_STREAMS_MAX as usize {
            state.updates.pop_front();
        }
    }

    /// Whether any response waits for its turn.
    pub(crate) fn has_ready(&self) -> bool {
        self.has_ready.load(SeqCst)
    }

    /// Wakes the response that sends next, since the connection has room again.
    pub(crate) fn wake_first(&self) {
        if self.has_ready.load(SeqCst) {
            self.wake_first_of(self.state.lock());
        }
    }

    fn wake_first_of(&self, state: MutexGuard<'_, State>) {
        let task = state.first().map(|stream| state.listed[&stream].task.clone());
        self.has_ready.store(task.is_some(), SeqCst);
        drop(state);
        task.into_iter().for_each(Waker::wake);
    }

    fn set_ready(&self, stream: u64, is_ready: bool) {
        let mut state = self.state.lock();
        if let Some(listed) = state.listed.get_mut(&stream).filter(|it| it.is_ready != is_ready) {
            listed.is_ready = is_ready;
            self.wake_first_of(state);
        }
    }
}

impl Listed {
    fn urgency(&self) -> u8 {
        self.round.inherited_urgency.unwrap_or(self.priority.urgency)
    }
}

impl State {
    /// Returns whether `stream` is listed.
    ///
    /// Chromium raises only some of the visible images. An earlier one that has begun is most likely
    /// visible too, so it ends its turn first: half an image is no contentful paint.
    fn update(&mut self, stream: u64, update: Update) -> bool {
        let Some(listed) = self.listed.get_mut(&stream) else { return false };
        if listed.is_download {
            listed.priority = download::demoted(update.apply(listed.priority));
            return true;
        }
        let old = listed.priority;
        let new = update.apply(old);
        listed.priority = new;
        listed.round.inherited_urgency.take_if(|_| new != old);
        if listed.is_image && new.urgency < old.urgency {
            for (_, earlier) in self.listed.range_mut(..stream) {
                if earlier.is_image && earlier.round.bytes > 0 && earlier.priority == old {
                    earlier.round.inherited_urgency = Some(new.urgency);
                }
            }
        }
        true
    }

    fn first(&self) -> Option<u64> {
        let rank = |it: &Listed| match it.priority.is_incremental {
            true => (it.urgency(), it.round.number),
            false => (it.urgency(), self.sequential[usize::from(it.urgency())].number),
        };
        let ready = self.listed.iter().filter(|(_, it)| it.is_ready);
        let key = |stream, it: &Listed| (!it.has_message, self.share.turn != stream, rank(it));
        ready.min_by_key(|(stream, it)| key(Some(**stream), it)).map(|(stream, _)| *stream)
    }
}

impl Scheduled {
    /// Says that the response has `bytes`, and waits until it is the first one and the connection
    /// `has_room`. It stays ready until [`Scheduled::pause`].
    #[inline]
    pub(crate) fn poll_turn(&mut self, bytes: usize, has_room: bool, cx: &Context<'_>) -> Poll<()> {
        self.has_message = self.was_idle && bytes <= MESSAGE_BYTES;
        let is_free = has_room && !self.is_listed && !self.scheduler.has_ready.load(SeqCst);
        if is_free || self.enqueue(cx) && has_room { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Lets the others send while it has no bytes.
    pub(crate) fn idle(&mut self) {
        self.was_idle = true;
        self.pause();
    }

    /// The same while it may not send them.
    #[inline]
    pub(crate) fn pause(&self) {
        if self.is_listed {
            self.scheduler.set_ready(self.stream, false);
        }
    }

    /// Polls a `write` of the transport, and pauses while that is blocked. The transport then makes
    /// the response ready before its task runs, so of several that it wakes the first one sends.
    ///
    /// While the whole connection `is_full`, it keeps its turn, or each ACK would wake all others in
    /// vain. That function gets the waker for when there is room.
    pub(crate) fn poll_write<T>(
        &mut self,
        cx: &Context<'_>,
        mut write: impl FnMut(&mut Context<'_>) -> Poll<T>,
        is_full: impl FnOnce(&Waker) -> bool,
    ) -> Poll<T> {
        if self.unblock.is_none() {
            if let Poll::Ready(written) = write(&mut Context::from_waker(Waker::noop())) {
                return Poll::Ready(written);
            }
            self.enqueue(cx);
        }
        let new = || Unblock {
            scheduler: Arc::downgrade(&self.scheduler),
            stream: self.stream,
            was_woken: AtomicBool::new(false),
        };
        let unblock = self.unblock.get_or_insert_with(|| Arc::new(new())).clone();
        unblock.was_woken.store(false, SeqCst);
        let written = write(&mut Context::from_waker(&unblock.clone().into()));
        if written.is_pending() && !is_full(&self.scheduler.clone().into()) {
            self.pause();
            if unblock.was_woken.load(SeqCst) {
                unblock.wake();
            }
        }
        written
    }

    /// Counts `bytes` towards its turn.
    #[inline]
    pub(crate) fn note_sent(&mut self, bytes: u64) {
        self.sent_bytes += bytes;
        self.was_idle = false;
        if self.sent_bytes > download::BYTES_MIN && !self.is_download {
            self.demote_download();
        }
        if self.is_listed {
            self.charge(bytes);
        }
    }

    /// Says that it sends no more.
    #[inline]
    pub(crate) fn leave(&mut self) {
        if std::mem::take(&mut self.is_listed) {
            let mut state = self.scheduler.state.lock();
            state.listed.remove(&self.stream);
            self.scheduler.wake_first_of(state);
        }
    }

    /// The urgency of the bytes that it has now.
    pub(crate) fn urgency(&self) -> u8 {
        let state = self.scheduler.state.lock();
        let overtakes = self.has_message || state.share.turn == Some(self.stream);
        if overtakes { 0 } else { self.priority_in(&state).urgency }
    }

    fn priority_in(&self, state: &State) -> Priority {
        if let Some(listed) = state.listed.get(&self.stream) {
            return Priority { urgency: listed.urgency(), ..listed.priority };
        }
        let first = match &self.field {
            Some(field) => Priority::parse(field.as_bytes()),
            None if self.scheduler.has_signals.load(SeqCst) => Priority::default(),
            None => Priority::of_type(self.content_type()),
        };
        let update = state.updates.iter().find(|(stream, _)| *stream == self.stream);
        let asked = update.map_or(first, |(_, update)| update.apply(first));
        if self.is_download { download::demoted(asked) } else { asked }
    }

    /// Returns whether it is the first.
    fn enqueue(&mut self, cx: &Context<'_>) -> bool {
        self.is_listed = true;
        let mut state = self.scheduler.state.lock();
        let priority = self.priority_in(&state);
        let round = Round { number: state.last_round, ..Round::default() };
        let new = || Listed {
            priority,
            round,
            is_image: has_prefix(self.content_type(), "image/"),
            is_download: self.is_download,
            is_ready: true,
            has_message: false,
            passed_over_at: None,
            task: cx.waker().clone(),
        };
        let listed = state.listed.entry(self.stream).or_insert_with(new);
        listed.is_ready = true;
        let was_message =
            std::mem::replace(&mut listed.has_message, self.has_message) && !self.has_message;
        listed.task.clone_from(cx.waker());
        self.scheduler.has_ready.store(true, SeqCst);
        let is_first = state.first() == Some(self.stream);
        if was_message && !is_first {
            self.scheduler.wake_first_of(state);
        }
        is_first
    }

    fn demote_download(&mut self) {
        self.is_download = download::is_large(self.sent_bytes, self.content_type());
        if self.is_download
            && let Some(listed) = self.scheduler.state.lock().listed.get_mut(&self.stream)
        {
            listed.is_download = true;
            listed.priority = download::demoted(listed.priority);
        }
    }

    fn charge(&self, bytes: u64) {
        let mut state = self.scheduler.state.lock();
        let State { listed, sequential, last_round, share, .. } = &mut *state;
        let Some(Listed { priority, round, has_message, is_image, .. }) =
            listed.get_mut(&self.stream)
        else {
            return;
        };
        *has_message = false;
        let (round, quantum) = match priority.is_incremental {
            false => (&mut sequential[usize::from(priority.urgency)], LARGE_QUANTUM),
            true if *is_image => (round, LARGE_QUANTUM),
            true => (round, QUANTUM),
        };
        round.bytes += bytes;
        if round.bytes >= quantum {
            *last_round += 1;
            *round = Round { number: *last_round, ..Round::default() };
        }
        share.charge(self.stream, bytes, listed);
        if state.first() != Some(self.stream) {
            self.scheduler.wake_first_of(state);
        }
    }

    fn content_type(&self) -> &[u8] {
        self.content_type.as_ref().map_or(&[], HeaderValue::as_bytes)
    }
}

impl Drop for Scheduled {
    fn drop(&mut self) {
        self.leave();
    }
}

impl Wake for Scheduler {
    fn wake(self: Arc<Self>) {
        self.wake_first();
    }
}

impl Wake for Unblock {
    fn wake(self: Arc<Self>) {
        self.was_woken.store(true, SeqCst);
        if let Some(scheduler) = self.scheduler.upgrade() {
            scheduler.set_ready(self.stream, true);
        }
    }
}

#[cfg(test)]
mod tests;

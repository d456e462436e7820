//! How long we wait for an origin.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use http::HeaderMap;
use http_core::fields::KEEP_ALIVE;
use model::Origin;
use tokio::time::{self, Instant, Sleep};

/// How much earlier than the origin we give up an idle connection, so that no request is on its way
/// when the origin closes it.
const KEEP_ALIVE_MARGIN: Duration = Duration::from_secs(1);

/// The timeouts of an origin.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timeouts {
    /// For a connection.
    pub(crate) connection: Duration,
    /// For the head of a response.
    head: Duration,
    /// Between two pieces of its body.
    body: Duration,
    /// The same for an event stream.
    events: Duration,
    /// For all of it.
    pub(crate) completion: Option<Duration>,
    /// For a connection that is not in use.
    pub(crate) keepalive: Duration,
}

impl Timeouts {
    pub(crate) fn of(origin: &Origin, request: &HeaderMap) -> Timeouts {
        Timeouts {
            connection: origin.connection_timeout(),
            head: origin.head_timeout(request),
            body: origin.response_timeout(),
            events: origin.stream_idle_timeout(),
            completion: origin.completion_timeout(),
            keepalive: origin.keepalive_timeout(),
        }
    }

    /// How long a connection is kept after `response`, which may say `Keep-Alive: timeout=5`.
    pub(crate) fn keepalive_after(self, response: &HeaderMap) -> Duration {
        let lines = response.get_all(KEEP_ALIVE).iter().filter_map(|line| line.to_str().ok());
        let stated = lines.flat_map(|line| line.split(',')).find_map(|parameter| {
            let (name, seconds) = parameter.split_once('=')?;
            let seconds = seconds.trim().trim_matches('"').parse().ok()?;
            name.trim().eq_ignore_ascii_case("timeout").then(|| Duration::from_secs(seconds))
        });
        let allowed = stated.map(|stated| stated - KEEP_ALIVE_MARGIN.min(stated / 2));
        allowed.map_or(self.keepalive, |allowed| allowed.min(self.keepalive))
    }

    /// Begins to wait for a response.
    pub(crate) fn begin(self) -> Wait {
        let end = self.completion.map(|time| (Instant::now() + time, time));
        Wait { response: self.head, end }
    }

    /// The wait for the body, which may be an event stream, once `wait` has brought its head.
    pub(crate) fn for_body(self, wait: Wait, is_stream: bool) -> Wait {
        Wait { response: if is_stream { self.events } else { self.body }, ..wait }
    }
}

/// The wait for one response.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wait {
    response: Duration,
    /// When it must be complete, and how long that was from the start.
    end: Option<(Instant, Duration)>,
}

impl Wait {
    /// Until when the next piece must arrive, if we begin to wait for it now.
    pub(crate) fn due(&self) -> Instant {
        self.due_from(Instant::now())
    }

    fn due_from(&self, now: Instant) -> Instant {
        let due = now + self.response;
        self.end.map_or(due, |(end, _)| due.min(end))
    }

    /// Whether the time for the whole response is over.
    pub(crate) fn is_over(&self) -> bool {
        self.end.is_some_and(|(end, _)| end <= Instant::now())
    }

    /// What the origin did not do in time.
    pub(crate) fn complaint(&self) -> String {
        match self.end {
            Some((_, time)) if self.is_over() => {
                format!("did not send all of it within {} s", time.as_secs())
            }
            Some(_) | None => format!("sent nothing for {} s", self.response.as_secs()),
        }
    }
}

/// The deadline of one connection, which costs nothing until there is something to wait for.
///
/// Its timer stays queued while the deadline only moves later, and is set again if it fires early.
#[derive(Default)]
pub(crate) struct Deadline {
    due: Option<Instant>,
    timer: Option<Pin<Box<Sleep>>>,
}

impl Deadline {
    /// Lets the time count from the next poll.
    pub(crate) fn restart(&mut self) {
        self.due = None;
    }

    /// Ready once `wait` has run out.
    pub(crate) fn poll_expired(&mut self, wait: &Wait, cx: &mut Context<'_>) -> Poll<()> {
        let now = Instant::now();
        let due = *self.due.get_or_insert_with(|| wait.due_from(now));
        // A timer is never ready in a task that has used up tokio's budget on a busy socket.
        if due <= now {
            return Poll::Ready(());
        }
        let timer = self.timer.get_or_insert_with(|| Box::pin(time::sleep_until(due)));
        if timer.deadline() <= due {
            ready!(timer.as_mut().poll(cx));
        }
        timer.as_mut().reset(due);
        timer.as_mut().poll(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn reused_deadline_expires_on_time_whether_it_moves_earlier_or_later() {
        let mut deadline = Deadline::default();
        let wait = |seconds| Wait { response: Duration::from_secs(seconds), end: None };
        for (abandoned, awaited) in [(5, 9), (9, 5), (5, 5)] {
            deadline.restart();
            let mut cx = Context::from_waker(std::task::Waker::noop());
            assert!(deadline.poll_expired(&wait(abandoned), &mut cx).is_pending());
            time::advance(Duration::from_secs(1)).await;
            deadline.restart();
            let start = Instant::now();
            std::future::poll_fn(|cx| deadline.poll_expired(&wait(awaited), cx)).await;
            assert_eq!(start.elapsed().as_secs(), awaited);
        }
    }

    #[test]
    fn keep_alive_timeout_of_the_origin_only_shortens_ours() {
        let timeouts = Timeouts::of(&Origin::at("http://app").unwrap(), &HeaderMap::new());
        for (stated, millis) in [
            ("timeout=5, max=100", 4_000),
            ("max=3, Timeout = \"2\"", 1_000),
            ("timeout=1", 500),
            ("timeout=0", 0),
            ("timeout=18446744073709551615", 5_000),
            ("timeout=-1", 5_000),
            ("max=1", 5_000),
        ] {
            let response = HeaderMap::from_iter([(KEEP_ALIVE, stated.parse().unwrap())]);
            assert_eq!(timeouts.keepalive_after(&response).as_millis(), millis, "{stated}");
        }
    }
}

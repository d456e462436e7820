//! Runs hyper's side of an HTTP/1.1 connection in the task that waits for its response. A task of
//! its own would cost two hand-overs for the head, and two for each chunk.

use std::task::{Context, Poll};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http_core::Alarm;
use tokio_util::task::AbortOnDropHandle;

/// Turns of the connection and its user before other tasks get the thread.
const TURNS_MAX: usize = 16;

/// Dropping it closes the connection.
pub(crate) struct Driver {
    /// `None` once it has ended, or has a task.
    connection: Option<BoxFuture<'static, ()>>,
    task: Option<AbortOnDropHandle<()>>,
    alarm: Alarm,
}

impl Driver {
    pub(crate) fn new(connection: BoxFuture<'static, ()>) -> Driver {
        Driver { connection: Some(connection), task: None, alarm: Alarm::default() }
    }

    /// Runs the connection for as long as `poll` waits for it.
    pub(crate) fn poll_with<T>(
        &mut self,
        cx: &mut Context<'_>,
        mut poll: impl FnMut(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        for _ in 0..TURNS_MAX {
            self.alarm.mute();
            self.alarm.has_rung();
            self.run();
            if let ready @ Poll::Ready(_) = poll(&mut self.alarm.context()) {
                return ready;
            }
            self.alarm.set(cx);
            if !self.alarm.has_rung() {
                return Poll::Pending;
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// Lets the connection do what it can now, such as noticing that the origin has closed it.
    pub(crate) fn run(&mut self) {
        let mut cx = self.alarm.context();
        self.connection.take_if(|connection| connection.poll_unpin(&mut cx).is_ready());
    }

    /// Gives the connection a task, for when it has work while nobody waits for it.
    pub(crate) fn detach(&mut self) {
        if let Some(connection) = self.connection.take() {
            self.task = Some(AbortOnDropHandle::new(tokio::spawn(connection)));
        }
    }
}

//! Flow control for large bodies, by windows that fit the path and the memory of both nodes.
//!
//! QUIC gives all streams of a connection the same window, so one that fills a long link would let
//! each slow viewer hold megabytes. So the receiver of a large body reports how
//! much it has consumed and how much may be sent, and the sender stays within that and within a
//! window of its own. All reports of a connection travel on its only unidirectional stream, each as
//! three little-endian `u64`: stream id, consumed offset, limit. Offsets count frames' content.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::limits::STREAM_WINDOW_BYTES;
use model::transit::Reservation;
use parking_lot::Mutex;
use quinn::{Connection, StreamId};
use tokio::sync::{Notify, watch};
use wire::hello::Lane;

use crate::error::LinkError;
use crate::window::{BASE_BYTES, Budget, Window};

/// The receiver reports after so many bytes. Less than the smallest window, or both would wait.
const REPORT_BYTES: u64 = BASE_BYTES / 2;
/// A window is large enough for so many bytes per second.
const RATE_MAX: f64 = 250e6;
/// The time that a report takes on a busy host, beside the RTT.
const REPORT_DELAY: Duration = Duration::from_millis(8);

/// Whether the connection has reports.
pub(crate) fn is_used(lane: Lane) -> bool {
    lane != Lane::Control
}

#[derive(Clone, Copy, Debug)]
struct Report {
    consumed: u64,
    limit: u64,
}

/// The receiving side of a connection: the newest report of each stream, until it is sent.
#[derive(Debug)]
pub(crate) struct Outbox {
    budget: Arc<Budget>,
    reports: Mutex<BTreeMap<u64, Report>>,
    changed: Notify,
}

impl Outbox {
    pub(crate) fn new(budget: Arc<Budget>) -> Arc<Outbox> {
        Arc::new(Outbox { budget, reports: Mutex::default(), changed: Notify::new() })
    }

    /// Sends reports until the connection ends.
    pub(crate) async fn send(&self, connection: &Connection) -> Result<(), LinkError> {
        let mut stream = connection.open_uni().await.map_err(LinkError::Lost)?;
        stream.set_priority(1).map_err(|_| LinkError::Broken)?;
        loop {
            self.changed.notified().await;
            let reports = std::mem::take(&mut *self.reports.lock()).into_iter();
            let numbers = reports.flat_map(|(id, report)| [id, report.consumed, report.limit]);
            let bytes: Vec<u8> = numbers.flat_map(u64::to_le_bytes).collect();
            stream.write_all(&bytes).await?;
        }
    }
}

/// The receiving side of one body.
#[derive(Debug)]
pub(crate) struct Grant {
    outbox: Arc<Outbox>,
    id: u64,
    window: Window,
    wanted: u64,
    consumed: u64,
    /// The offset at which the next report is due.
    due: u64,
    /// The sender may use the smallest window whatever the budget says, once the body is that large.
    base: Option<Reservation>,
}

impl Grant {
    pub(crate) fn new(outbox: Arc<Outbox>, id: StreamId, rtt: Duration) -> Grant {
        let wanted = ((rtt + REPORT_DELAY).as_secs_f64() * RATE_MAX) as u64;
        let (window, wanted) =
            (Window::new(&outbox.budget), wanted.min(STREAM_WINDOW_BYTES.into()));
        Grant {
            outbox,
            id: id.into(),
            window,
            wanted,
            consumed: 0,
            due: REPORT_BYTES / 8,
            base: None,
        }
    }

    pub(crate) fn consume(&mut self, bytes: usize) {
        self.consumed += bytes as u64;
        if self.consumed >= self.due {
            self.due = self.consumed + REPORT_BYTES;
            self.base.get_or_insert_with(|| Reservation::forced(BASE_BYTES as usize));
            let limit = self.window.advance(self.consumed, self.wanted);
            self.outbox.reports.lock().insert(self.id, Report { consumed: self.consumed, limit });
            self.outbox.changed.notify_one();
        }
    }
}

/// The sending side of a connection: the bodies that wait for reports.
#[derive(Debug)]
pub(crate) struct Inbox {
    budget: Arc<Budget>,
    bodies: Mutex<BTreeMap<u64, watch::Sender<Report>>>,
}

impl Inbox {
    pub(crate) fn new(budget: Arc<Budget>) -> Arc<Inbox> {
        Arc::new(Inbox { budget, bodies: Mutex::default() })
    }

    /// Passes reports on until the connection ends. Those for a body that has ended are dropped.
    pub(crate) async fn receive(&self, connection: &Connection) -> Result<(), LinkError> {
        let mut stream = connection.accept_uni().await.map_err(LinkError::Lost)?;
        let mut record = [[0; 8]; 3];
        loop {
            stream.read_exact(record.as_flattened_mut()).await.map_err(|_| LinkError::Broken)?;
            let [id, consumed, limit] = record.map(u64::from_le_bytes);
            if let Some(body) = self.bodies.lock().get(&id) {
                body.send_replace(Report { consumed, limit });
            }
        }
    }
}

/// The sending side of one body.
#[derive(Debug)]
pub(crate) struct Credit {
    inbox: Arc<Inbox>,
    id: u64,
    reports: watch::Receiver<Report>,
    window: Window,
    sent: u64,
    limit: u64,
}

impl Credit {
    pub(crate) fn new(inbox: Arc<Inbox>, id: StreamId) -> Credit {
        let (sender, reports) = watch::channel(Report { consumed: 0, limit: BASE_BYTES });
        inbox.bodies.lock().insert(id.into(), sender);
        let window = Window::new(&inbox.budget);
        Credit { inbox, id: id.into(), reports, window, sent: 0, limit: BASE_BYTES }
    }

    /// Counts a frame, if the window is open. The frame may end beyond it.
    pub(crate) fn try_spend(&mut self, bytes: usize) -> bool {
        if self.sent >= self.limit {
            let Report { consumed, limit } = *self.reports.borrow_and_update();
            self.limit = self.window.advance(consumed, limit.saturating_sub(consumed)).min(limit);
        }
        let is_open = self.sent < self.limit;
        if is_open {
            self.sent += bytes as u64;
        }
        is_open
    }

    pub(crate) async fn next_report(&mut self) {
        // The inbox holds the sender until this is dropped.
        let _ = self.reports.changed().await;
    }
}

impl Drop for Credit {
    fn drop(&mut self) {
        self.inbox.bodies.lock().remove(&self.id);
    }
}

//! The writer of a fill: each fill has one, owned by its `FillTask`.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::task::Poll;

use bytes::Bytes;
use futures_util::future::poll_fn;
use model::limits::FILL_WINDOW_BYTES;
use model::transit::{Reservation, SMALL_BYTES};
use model::{Moment, RequestHeaders};
use parking_lot::Mutex;
use ports::{Body, BodyError};
use wire::exchange::Failure;

use crate::buffer::blocks::Blocks;
use crate::buffer::content::Content;
use crate::buffer::{Absent, FillBuffer, FillHead, Inner, Provenance, Stage};
use crate::cache_request::CacheBypass;
use crate::lend::Loan;

/// Why a write failed: nobody needs the rest of the body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Abandoned;

impl FillBuffer {
    /// A fill that starts at `began_at`, for a request with these headers.
    pub(crate) fn start(
        started: Provenance,
        began_at: Moment,
        bypass: CacheBypass,
        request_headers: RequestHeaders,
    ) -> (Arc<FillBuffer>, Writer) {
        let inner = Inner {
            stage: Stage::Waiting,
            content: Content::Collected(Blocks::default()),
            written_bytes: 0,
            readers: BTreeMap::new(),
            next_reader: 0,
            takes_readers: true,
            writer: None,
            window: Reservation::default(),
        };
        let inner = Mutex::new(inner);
        let server_error = OnceLock::new();
        let fill = Arc::new(FillBuffer {
            started,
            began_at,
            bypass,
            request_headers,
            server_error,
            driver: Default::default(),
            inner,
        });
        (fill.clone(), Writer { fill })
    }
}

/// The writer of a fill. If it is dropped before [`Writer::complete`], the fill is marked as
/// broken, so a truncated body never looks complete.
pub(crate) struct Writer {
    fill: Arc<FillBuffer>,
}

impl Writer {
    pub(crate) fn fill(&self) -> &Arc<FillBuffer> {
        &self.fill
    }

    /// Publishes the head, and returns it.
    pub(crate) fn open(&self, fill_head: FillHead) -> Arc<FillHead> {
        let fill_head = Arc::new(fill_head);
        let mut inner = self.fill.lock();
        if inner.content.is_collected() && inner.written_bytes == 0 {
            inner.content = Content::Collected(Blocks::expecting(fill_head.body_bytes));
        }
        inner.stage = Stage::Open(fill_head.clone());
        inner.wake_readers();
        fill_head
    }

    /// Stops collecting the body; from now on only a bounded window is held.
    pub(crate) fn stop_retaining(&self) {
        let mut inner = self.fill.lock();
        let Inner { content, readers, .. } = &mut *inner;
        content.pass(readers.values().map(|slot| &slot.cursor));
        inner.drop_read();
    }

    /// Lets no further request join.
    pub(crate) fn refuse_new_readers(&self) {
        self.fill.lock().takes_readers = false;
    }

    /// Appends to the body. Unless the body is collected, this waits for the slowest reader, and
    /// fails if there are no readers.
    pub(crate) async fn push(&self, chunk: Bytes) -> Result<(), Abandoned> {
        poll_fn(|context| {
            let mut inner = self.fill.lock();
            if inner.content.is_collected() {
                return Poll::Ready(Ok(()));
            }
            if inner.readers.is_empty() {
                return Poll::Ready(Err(Abandoned));
            }
            let bytes = inner.content.passing_bytes();
            if bytes < SMALL_BYTES as u64
                || bytes < FILL_WINDOW_BYTES && inner.window.resize(FILL_WINDOW_BYTES as usize)
            {
                return Poll::Ready(Ok(()));
            }
            inner.writer = Some(context.waker().clone());
            Poll::Pending
        })
        .await?;
        let mut inner = self.fill.lock();
        inner.written_bytes += chunk.len() as u64;
        let readers = inner.readers.len();
        inner.content.add(chunk, readers);
        inner.wake_readers();
        Ok(())
    }

    /// Everything written so far, if all of it is still collected, and `last`, which no reader has
    /// seen yet.
    pub(crate) fn collected_and(&self, last: &Bytes) -> Option<Vec<Bytes>> {
        self.fill.lock().content.whole_with(last)
    }

    /// Waits until it has had readers, and all have left. No more can join then.
    pub(crate) async fn readers_left(&self) {
        poll_fn(|context| {
            let mut inner = self.fill.lock();
            if inner.next_reader > 0 && inner.readers.is_empty() {
                inner.takes_readers = false;
                return Poll::Ready(());
            }
            inner.writer = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }

    /// Aborts the fill, unless it has readers.
    pub(crate) fn abandon(&self) -> Result<(), Abandoned> {
        let mut inner = self.fill.lock();
        if !inner.readers.is_empty() {
            return Ok(());
        }
        // This prevents new readers from joining.
        if let Stage::Open(fill_head) = &inner.stage {
            inner.stage = Stage::Broken(fill_head.clone(), BodyError::GivenUp);
        }
        Err(Abandoned)
    }

    pub(crate) fn readers(&self) -> usize {
        self.fill.readers()
    }

    pub(crate) fn written_bytes(&self) -> u64 {
        self.fill.lock().written_bytes
    }

    pub(crate) fn complete(&self) {
        let mut inner = self.fill.lock();
        if let Stage::Open(fill_head) = &inner.stage {
            inner.stage = Stage::Complete(fill_head.clone());
        }
        inner.wake_readers();
    }

    /// Marks the body as complete, and lets readers continue with `loan`. From now on, no
    /// request can join: a viewer who has the last byte may send the next request at once, and that
    /// one must look into the cache.
    pub(crate) fn complete_with(&self, fill_head: Arc<FillHead>, loan: Loan) {
        self.end_with(fill_head, Content::Lent(loan));
    }

    /// Ends the fill with a response that only the request which started it may read.
    pub(crate) fn hand_over(&self, fill_head: FillHead, body: Body) {
        self.end_with(Arc::new(fill_head), Content::Unread(body));
    }

    fn end_with(&self, fill_head: Arc<FillHead>, content: Content) {
        let mut inner = self.fill.lock();
        inner.content = content;
        inner.stage = Stage::Complete(fill_head);
        inner.wake_readers();
    }

    /// Sends the readers back to the cache, which has another node's entry now.
    pub(crate) fn complete_moved(&self) {
        let mut inner = self.fill.lock();
        inner.stage = Stage::Moved;
        inner.wake_readers();
    }

    /// Ends the fill without a response.
    pub(crate) fn fail(&self, absent: Absent) {
        let mut inner = self.fill.lock();
        if let Stage::Waiting = inner.stage {
            inner.stage = Stage::Absent(absent);
            inner.wake_readers();
        }
    }

    pub(crate) fn break_off(&self, error: impl FnOnce() -> BodyError) {
        let mut inner = self.fill.lock();
        if let Stage::Open(fill_head) = &inner.stage {
            inner.stage = Stage::Broken(fill_head.clone(), error());
            inner.wake_readers();
        }
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.fail(Absent::Failed(Failure::Unreachable));
        self.break_off(|| BodyError::Broken("the fetch ended early".into()));
    }
}

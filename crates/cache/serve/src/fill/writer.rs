//! The writer of a fill: each fill has one, owned by the task that fetches.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};
use std::task::Poll;

use bytes::Bytes;
use futures_util::future::poll_fn;
use model::limits::FILL_WINDOW_BYTES;
use model::{LogPosition, Moment, RequestHeaders};
use ports::BodyError;
use wire::exchange::Failure;

use crate::cache_request::CacheBypass;
use crate::fill::blocks::Blocks;
use crate::fill::content::Content;
use crate::fill::{Fill, Inner, Opening, Stage};
use crate::lend::Loan;

/// Why a write failed: nobody needs the rest of the body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Abandoned;

impl Fill {
    /// A fill that starts at `began_at`, on a node that has applied `started`, for a request with
    /// the fields `asked`.
    pub(crate) fn start(
        started: LogPosition,
        began_at: Moment,
        bypass: CacheBypass,
        asked: RequestHeaders,
    ) -> (Arc<Fill>, Writer) {
        let inner = Inner {
            stage: Stage::Waiting,
            content: Content::Collected(Blocks::default()),
            written_bytes: 0,
            readers: BTreeMap::new(),
            next_reader: 0,
            writer: None,
        };
        let inner = Mutex::new(inner);
        let server_error = OnceLock::new();
        let fill = Arc::new(Fill { started, began_at, bypass, asked, server_error, inner });
        (fill.clone(), Writer { fill })
    }
}

/// The writer of a fill. If it is dropped before [`Writer::complete`], the fill is marked as
/// broken, so a truncated body never looks complete.
pub(crate) struct Writer {
    fill: Arc<Fill>,
}

impl Writer {
    /// The fill being written.
    pub(crate) fn fill(&self) -> &Arc<Fill> {
        &self.fill
    }

    /// Publishes the head, and returns it.
    pub(crate) fn open(&self, opening: Opening) -> Arc<Opening> {
        let opening = Arc::new(opening);
        let mut inner = self.fill.lock();
        if inner.content.is_collected() && inner.written_bytes == 0 {
            inner.content = Content::Collected(Blocks::expecting(opening.body_bytes));
        }
        inner.stage = Stage::Open(opening.clone());
        inner.wake_readers();
        opening
    }

    /// Publishes the head together with the stored body.
    pub(crate) fn open_complete(self, opening: Opening, loan: Loan) {
        let mut inner = self.fill.lock();
        inner.content = Content::Lent(loan);
        inner.stage = Stage::Complete(Arc::new(opening));
        inner.wake_readers();
    }

    /// Stops collecting the body; from now on only a bounded window is held.
    pub(crate) fn stop_retaining(&self) {
        let mut inner = self.fill.lock();
        let Inner { content, readers, .. } = &mut *inner;
        content.pass(readers.values().map(|slot| &slot.place));
        inner.drop_read();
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
            if inner.content.passing_bytes() < FILL_WINDOW_BYTES {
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

    /// Everything written so far, if all of it is still collected.
    pub(crate) fn collected(&self) -> Option<Vec<Bytes>> {
        self.collected_and(&Bytes::new())
    }

    /// Like [`Writer::collected`], with one more chunk that no reader has seen yet.
    pub(crate) fn collected_and(&self, last: &Bytes) -> Option<Vec<Bytes>> {
        self.fill.lock().content.whole_with(last)
    }

    /// Aborts the fill, unless it has readers.
    pub(crate) fn abandon(&self) -> Result<(), Abandoned> {
        let mut inner = self.fill.lock();
        if !inner.readers.is_empty() {
            return Ok(());
        }
        // This prevents new readers from joining.
        if let Stage::Open(opening) = &inner.stage {
            inner.stage = Stage::Broken(opening.clone(), BodyError::GivenUp);
        }
        Err(Abandoned)
    }

    /// The number of its readers.
    pub(crate) fn readers(&self) -> usize {
        self.fill.readers()
    }

    /// Bytes written so far.
    pub(crate) fn written_bytes(&self) -> u64 {
        self.fill.lock().written_bytes
    }

    /// Marks the body as complete.
    pub(crate) fn complete(self) {
        let mut inner = self.fill.lock();
        if let Stage::Open(opening) = &inner.stage {
            inner.stage = Stage::Complete(opening.clone());
        }
        inner.wake_readers();
    }

    /// Marks the body as complete, and lets readers continue with the stored one. From now on, no
    /// request can join: a viewer who has the last byte may send the next request at once, and that
    /// one must look into the cache.
    pub(crate) fn complete_with(&self, loan: Loan) {
        let mut inner = self.fill.lock();
        inner.content = Content::Lent(loan);
        if let Stage::Open(opening) = &inner.stage {
            inner.stage = Stage::Complete(opening.clone());
        }
        inner.wake_readers();
    }

    /// Ends the fill without a response, since a purge covered the copy that it was based on.
    pub(crate) fn overtaken(self) {
        let mut inner = self.fill.lock();
        if let Stage::Waiting = inner.stage {
            inner.stage = Stage::Overtaken;
        }
        inner.wake_readers();
    }

    /// Marks the body as broken, since the origin cannot send the rest.
    pub(crate) fn give_up(self) {
        let mut inner = self.fill.lock();
        if let Stage::Open(opening) = &inner.stage {
            inner.stage = Stage::Broken(opening.clone(), BodyError::GivenUp);
        }
        inner.wake_readers();
    }

    /// Ends the fill without a response.
    pub(crate) fn fail(self, failure: Failure) {
        let mut inner = self.fill.lock();
        if let Stage::Waiting = inner.stage {
            inner.stage = match failure {
                Failure::Overtaken => Stage::Overtaken,
                failure => Stage::Failed(failure),
            };
        }
        inner.wake_readers();
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        let mut inner = self.fill.lock();
        let end = match &inner.stage {
            Stage::Waiting => Some(Stage::Failed(Failure::Unreachable)),
            Stage::Open(opening) => {
                let early = BodyError::Broken("the fetch ended early".into());
                Some(Stage::Broken(opening.clone(), early))
            }
            Stage::Complete(_) | Stage::Broken(..) | Stage::Failed(_) | Stage::Overtaken => None,
        };
        if let Some(end) = end {
            inner.stage = end;
            inner.wake_readers();
        }
    }
}

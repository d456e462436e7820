//! The reader of a fill: it gets the head, then the body as a stream.
//!
//! Every reader has its own position in the body, and starts at the first byte. The writer no
//! longer waits for a reader that was dropped.

use std::mem;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::poll_fn;
use futures_util::{Stream, StreamExt};
use model::CacheKey;
use model::limits::FILL_READERS_MAX;
use model::object::Head;
use ports::account::Reading;
use ports::{Body, BodyError, BodyStream, Chunk};

use crate::buffer::content::Content;
use crate::buffer::{Absent, FillBuffer, FillHead, Inner, Sharing, Slot, Stage};
use crate::lend::Loan;

/// The id of the request that has started the fill.
const LEADER: u64 = 0;

#[derive(Debug)]
pub(crate) struct Reader {
    pub(super) fill: Arc<FillBuffer>,
    pub(super) id: u64,
    /// What hashes the body on the way.
    pub(super) reading: Option<Arc<Reading>>,
}

impl FillBuffer {
    /// A reader from the first byte; `None` if bytes are gone, the response is not shared, or there
    /// are too many readers.
    pub(crate) fn join(self: &Arc<Self>) -> Option<Reader> {
        self.join_if(|_, _| true)
    }

    /// Like [`FillBuffer::join`], but if the head has arrived, it must fit.
    pub(crate) fn join_if(
        self: &Arc<Self>,
        fits: impl Fn(&Head, CacheKey) -> bool,
    ) -> Option<Reader> {
        let mut inner = self.lock();
        let open = match &inner.stage {
            Stage::Waiting => true,
            Stage::Open(fill_head) => match fill_head.sharing {
                Sharing::Variant(key) => fits(&fill_head.head, key),
                Sharing::Nobody(_) | Sharing::Private(_) => false,
            },
            Stage::Complete(_) | Stage::Broken(..) | Stage::Moved | Stage::Absent(_) => false,
        };
        let can_begin = inner.takes_readers && inner.content.has_its_beginning();
        if !open || !can_begin || inner.readers.len() >= FILL_READERS_MAX {
            return None;
        }
        let id = inner.next_reader;
        inner.next_reader += 1;
        inner.readers.insert(id, Slot::default());
        inner.content.enter();
        Some(Reader { fill: self.clone(), id, reading: None })
    }
}

impl Reader {
    pub(crate) fn fill(&self) -> &FillBuffer {
        &self.fill
    }

    /// Hashes everything that is read from now on.
    pub(crate) fn along(&mut self) -> Arc<Reading> {
        self.reading.get_or_insert_default().clone()
    }

    /// The body, which has so many `bytes` if that is known. A small one has mostly arrived with
    /// its head, and is then sent like a cached one.
    pub(crate) fn into_body(mut self, bytes: Option<u64>) -> Body {
        let own = match (&mut self.fill.lock().content, bytes) {
            (Content::Lent(Loan::Own(chunks)), Some(bytes)) => {
                Some(Body::Whole { chunks: chunks.clone(), bytes })
            }
            (Content::Unread(body), _) if self.id == LEADER => {
                Some(mem::replace(body, Body::Empty))
            }
            _ => None,
        };
        let Some(body) = own else { return Body::Stream { stream: Box::pin(self), bytes } };
        match self.reading.take() {
            Some(reading) => body.inspect(move |piece| reading.add(piece)),
            None => body,
        }
    }

    /// Waits for the head; `None` if the fill has moved an entry into the cache instead.
    pub(crate) async fn head(&self) -> Result<Option<Arc<FillHead>>, Absent> {
        poll_fn(|context| {
            // The fill need not wake the request that is running it.
            self.fill.lock().readers.entry(self.id).and_modify(|slot| slot.waker = None);
            self.fill.driver.poll(context);
            let mut inner = self.fill.lock();
            let head = match &inner.stage {
                Stage::Open(head) | Stage::Complete(head) | Stage::Broken(head, _) => {
                    Poll::Ready(Ok(Some(head.clone())))
                }
                Stage::Moved => Poll::Ready(Ok(None)),
                Stage::Absent(absent) => Poll::Ready(Err(*absent)),
                Stage::Waiting => {
                    self.sleep(&mut inner, context);
                    Poll::Pending
                }
            };
            let needs_task = head.is_ready() || inner.readers.len() > 1;
            drop(inner);
            if needs_task {
                self.fill.driver.spawn();
            }
            head
        })
        .await
    }

    /// Waits for the head, and for the end of a shared body unless that is known to exceed `bytes_max`.
    pub(crate) async fn small_response(&self, bytes_max: u64) {
        let Ok(Some(head)) = self.head().await else { return };
        let is_awaited = matches!(head.sharing, Sharing::Variant(_))
            && head.body_bytes.is_none_or(|bytes| bytes <= bytes_max);
        poll_fn(|context| {
            let mut inner = self.fill.lock();
            if !(is_awaited
                && matches!(inner.stage, Stage::Open(_))
                && inner.content.is_collected())
            {
                return Poll::Ready(());
            }
            self.sleep(&mut inner, context);
            Poll::Pending
        })
        .await;
    }

    fn sleep(&self, inner: &mut Inner, context: &Context<'_>) {
        if let Some(slot) = inner.readers.get_mut(&self.id) {
            slot.waker = Some(context.waker().clone());
        }
    }
}

/// Waits until a body has arrived, or more than `bytes_max` of it.
pub(crate) async fn discard(mut body: BodyStream, bytes_max: u64) {
    let mut bytes = 0;
    while bytes <= bytes_max
        && let Some(Ok(Chunk::Data(data))) = body.next().await
    {
        bytes += data.len() as u64;
    }
}

impl Stream for Reader {
    type Item = Result<Chunk, BodyError>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let mut inner = self.fill.lock();
        let Inner { content, readers, .. } = &mut *inner;
        let Some(slot) = readers.get_mut(&self.id) else { return Poll::Ready(None) };
        match content.read(&mut slot.cursor) {
            Ok(Some(piece)) => {
                if !inner.content.is_collected() {
                    inner.drop_read();
                    inner.wake_writer();
                }
                drop(inner);
                if let Some(reading) = &self.reading {
                    reading.add(&piece);
                }
                return Poll::Ready(Some(Ok(Chunk::Data(piece))));
            }
            Ok(None) => {}
            Err(error) => {
                inner.leave(self.id);
                return Poll::Ready(Some(Err(error)));
            }
        }
        let error = match &inner.stage {
            Stage::Complete(_) => return Poll::Ready(None),
            Stage::Broken(_, error) => error.clone(),
            Stage::Moved | Stage::Absent(_) => BodyError::Broken("the fetch has failed".into()),
            Stage::Waiting | Stage::Open(_) => {
                self.sleep(&mut inner, context);
                return Poll::Pending;
            }
        };
        inner.leave(self.id);
        Poll::Ready(Some(Err(error)))
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let mut inner = self.fill.lock();
        inner.leave(self.id);
        inner.wake_writer();
        drop(inner);
        self.fill.driver.spawn();
    }
}

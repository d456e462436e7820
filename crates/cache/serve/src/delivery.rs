//! Delivery: accompanies a response while it is sent. The sender asks it whether to continue, and
//! reports how much was sent.
//!
//! It closes the account of the request when the last byte was sent, or when it is dropped before
//! that.

pub(crate) mod recall;
mod throttle;
pub(crate) mod traffic;

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};
use ports::account::BrokenBy;
use ports::{Account, Body, BodyError, Chunk, Mirrored};

use crate::delivery::recall::{Parts, Recall, Watched};
use crate::delivery::traffic::Traffic;
use crate::world::World;

/// Gets the account of a request when its response has ended.
pub trait Recorder: Send + Sync {
    fn world(&self) -> &World;

    /// Records the complete account.
    fn record(self: Arc<Self>, account: Box<Account>) {
        self.world().journal.record(account);
    }
}

impl Recorder for World {
    fn world(&self) -> &World {
        self
    }
}

/// A response that is being sent.
#[derive(Default)]
pub struct Delivery {
    recall: Recall,
    traffic: Option<Arc<Traffic>>,
    /// Ready when this node ends the response.
    end: Option<BoxFuture<'static, ()>>,
    open: Option<(Arc<dyn Recorder>, Box<Account>)>,
}

impl Delivery {
    /// The delivery of a response that `recall` can stop.
    pub(crate) fn of(recall: Recall) -> Delivery {
        Delivery { recall, traffic: None, end: None, open: None }
    }

    /// The delivery of a page that a purge of any of its `parts` stops.
    pub fn of_page(parts: Parts) -> Delivery {
        Delivery::of(Recall(Watched::Parts(parts)))
    }

    /// Makes the response one of the `parts` of a page.
    pub fn join(&mut self, parts: &Parts) {
        parts.add(std::mem::take(&mut self.recall));
    }

    /// The delivery of what an origin sends through a WebSocket.
    pub fn through(traffic: Arc<Traffic>) -> Delivery {
        let mut delivery = Delivery::default();
        delivery.traffic = Some(traffic);
        delivery
    }

    /// Also forbids to send more once `end` is ready.
    pub fn until(mut self, end: BoxFuture<'static, ()>) -> Delivery {
        self.end = Some(end);
        self
    }

    /// Adds the account of the request.
    #[inline]
    pub fn record_with(&mut self, recorder: Arc<dyn Recorder>, account: Box<Account>) {
        self.open = Some((recorder, account));
    }

    /// Ready once no more of the response may be sent; a purge wakes `context`. It must be polled
    /// while bytes that were already taken from [`Body`] wait to be sent.
    pub fn poll_recall(&mut self, context: &mut Context<'_>) -> Poll<()> {
        if let Some(end) = &mut self.end
            && end.as_mut().poll(context).is_ready()
        {
            self.broke_off(BrokenBy::Node);
            return Poll::Ready(());
        }
        let recalled = self.recall.poll(context);
        if recalled.is_ready() {
            self.broke_off(BrokenBy::Purge);
        }
        recalled
    }

    /// The account of the request, until the response has ended.
    pub fn account(&mut self) -> Option<&mut Account> {
        self.open.as_mut().map(|(_, account)| &mut **account)
    }

    /// Leaves the request out of all counts and logs.
    pub fn discard_account(&mut self) {
        self.open = None;
    }

    /// Where a file has the first of `pieces`, for a sender that can send files.
    pub fn mirrored(&self, pieces: &[Bytes]) -> Option<Mirrored> {
        self.open.as_ref()?.0.world().store.mirrored(pieces)
    }

    /// Reports that `bytes` more of the body were handed to the connection.
    pub fn sent(&mut self, bytes: u64) {
        if let Some((_, account)) = &mut self.open {
            account.sent_bytes += bytes;
        }
    }

    /// Reports that the body ended in `error`.
    pub fn failed(&mut self, error: &BodyError) {
        self.broke_off(match error {
            BodyError::Broken(_) if self.recall.is_cut() => BrokenBy::Purge,
            BodyError::Broken(_) | BodyError::GivenUp => BrokenBy::Origin,
            BodyError::Evicted | BodyError::Closed => BrokenBy::Node,
        });
    }

    /// Reports that the last byte was sent, which closes the account.
    pub fn finish(&mut self) {
        if let Some((recorder, mut account)) = self.open.take() {
            account.took = recorder.world().host.now().since(account.began);
            if let Some(traffic) = &self.traffic {
                traffic.settle(&mut account);
            }
            recorder.record(account);
        }
    }

    fn broke_off(&mut self, by: BrokenBy) {
        if let Some((_, account)) = &mut self.open {
            account.broken_by.get_or_insert(by);
        }
    }

    /// Attaches the delivery to `body`, for a sender that does not report how much it sent.
    pub fn along(mut self, body: Body) -> Body {
        let bytes = match &body {
            Body::Empty => {
                self.finish();
                return body;
            }
            Body::Whole { .. } | Body::Stream { .. } => body.bytes(),
        };
        let mut body = body.into_stream();
        let next = move |context: &mut Context<'_>| {
            let piece = ready!(body.poll_next_unpin(context));
            match &piece {
                Some(Ok(Chunk::Data(data))) => self.sent(data.len() as u64),
                Some(Ok(Chunk::Trailers(_))) => {}
                Some(Err(error)) => self.failed(error),
                None => self.finish(),
            }
            Poll::Ready(piece)
        };
        let stream = stream::poll_fn(next).boxed();
        Body::Stream { stream, bytes }
    }
}

impl Drop for Delivery {
    fn drop(&mut self) {
        self.broke_off(BrokenBy::Asker);
        self.finish();
    }
}

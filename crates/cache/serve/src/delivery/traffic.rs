//! What passes through a WebSocket, and who ends it.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::task::Poll;

use futures_util::{StreamExt, stream};
use ports::account::BrokenBy;
use ports::{Account, BodyStream, Chunk};

use crate::shares::Share;

/// What is known of one WebSocket. It counts until both directions have ended.
#[derive(Debug, Default)]
pub struct Traffic {
    received_bytes: AtomicU64,
    /// Who was the first to end its direction in good order.
    ended_by: OnceLock<BrokenBy>,
    /// Its places among the open WebSockets.
    pub shares: OnceLock<[Share; 2]>,
}

impl Traffic {
    /// Counts what the viewer sends.
    pub fn of_viewer(self: &Arc<Self>, sent: BodyStream) -> BodyStream {
        let traffic = self.clone();
        let sent = sent.inspect(move |piece| {
            if let Ok(Chunk::Data(data)) = piece {
                traffic.received_bytes.fetch_add(data.len() as u64, Relaxed);
            }
        });
        self.until_end(sent.boxed(), BrokenBy::Asker)
    }

    /// Notes the end of what the origin sends.
    pub fn of_origin(self: &Arc<Self>, sent: BodyStream) -> BodyStream {
        self.until_end(sent, BrokenBy::Origin)
    }

    /// Notes the end of what `by` sends.
    fn until_end(self: &Arc<Self>, sent: BodyStream, by: BrokenBy) -> BodyStream {
        let traffic = self.clone();
        let end = stream::poll_fn(move |_| {
            traffic.ended_by.get_or_init(|| by);
            Poll::Ready(None)
        });
        sent.chain(end).boxed()
    }

    /// Completes the account of the request.
    pub(crate) fn settle(&self, account: &mut Account) {
        account.received_bytes = Some(self.received_bytes.load(Relaxed));
        let ended_by = account.broken_by.or(self.ended_by.get().copied());
        account.detail = ended_by.map(|by| match by {
            BrokenBy::Asker => "ended-by-viewer",
            BrokenBy::Origin => "ended-by-origin",
            BrokenBy::Node | BrokenBy::Purge => "ended-by-node",
        });
    }
}

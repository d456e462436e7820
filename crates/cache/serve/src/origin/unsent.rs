//! Gets a request that must not be repeated back, if no origin has got any of it.

use std::sync::Arc;

use futures_util::{StreamExt, TryStreamExt, stream};
use model::limits::origins::REPLAY_BYTES_MAX;
use parking_lot::Mutex;
use ports::{Body, BodyError, BodyStream, Chunk, OriginError};

use crate::origin::outgoing::Outgoing;

/// A stream that belongs to whoever reads it first.
type Unread = Arc<Mutex<Option<BodyStream>>>;

/// A request without its streams, and where these are until they are read.
pub(super) struct Spare {
    outgoing: Outgoing,
    body: Option<(Unread, Option<u64>)>,
    websocket: Option<Unread>,
}

/// Whether the origin has not got the request after this error.
pub(crate) fn was_not_sent(error: &OriginError) -> bool {
    matches!(
        error,
        OriginError::Unreachable(_)
            | OriginError::Unconnected(_)
            | OriginError::Misnamed(_)
            | OriginError::NoKey(_)
            | OriginError::Avoided(_)
            | OriginError::NotEntitled
    )
}

/// Reads a small `body` ahead. A relayed connection takes it before it is known to be refused.
pub(super) async fn buffer(body: &mut Body) -> Result<(), OriginError> {
    let Body::Stream { stream, bytes: Some(bytes) } = body else { return Ok(()) };
    if *bytes > REPLAY_BYTES_MAX as u64 {
        return Ok(());
    }
    let read = stream.try_collect::<Vec<_>>().await;
    let read = read.map_err(|error| OriginError::Unsent(error.to_string()))?;
    let data = read.iter().map(|chunk| match chunk {
        Chunk::Data(data) => Some(data.clone()),
        Chunk::Trailers(_) => None,
    });
    match data.collect() {
        Some(chunks) => *body = Body::Whole { chunks, bytes: *bytes },
        None => *stream = stream::iter(read).map(Ok).boxed(),
    }
    Ok(())
}

/// Prepares `outgoing` for being taken back.
pub(super) fn keep(outgoing: &mut Outgoing) -> Spare {
    let mut spare = Spare { outgoing: outgoing.head(), body: None, websocket: None };
    match &mut outgoing.body {
        Body::Empty => {}
        Body::Whole { chunks, bytes } => {
            spare.outgoing.body = Body::Whole { chunks: chunks.clone(), bytes: *bytes };
        }
        Body::Stream { stream, bytes } => spare.body = Some((share(stream), *bytes)),
    }
    spare.websocket = outgoing.websocket.as_mut().map(share);
    spare
}

fn share(stream: &mut BodyStream) -> Unread {
    let unread = Arc::new(Mutex::new(Some(std::mem::replace(stream, stream::empty().boxed()))));
    let shared = unread.clone();
    let closed = || stream::iter([Err(BodyError::Closed)]).boxed();
    *stream =
        stream::once(async move { shared.lock().take().unwrap_or_else(closed) }).flatten().boxed();
    unread
}

impl Spare {
    /// Puts the request back into `outgoing`, if it has failed with `error` before any of it was sent.
    pub(super) fn restore(self, outgoing: &mut Outgoing, error: &OriginError) -> bool {
        let Some(unsent) = was_not_sent(error).then(|| self.unread()).flatten() else {
            return false;
        };
        *outgoing = unsent;
        true
    }

    fn unread(self) -> Option<Outgoing> {
        let mut outgoing = self.outgoing;
        if let Some((unread, bytes)) = self.body {
            outgoing.body = Body::Stream { stream: unread.lock().take()?, bytes };
        }
        if let Some(unread) = self.websocket {
            outgoing.websocket = Some(unread.lock().take()?);
        }
        Some(outgoing)
    }
}

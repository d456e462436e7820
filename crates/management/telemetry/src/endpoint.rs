//! Batches for an outside service: a stream, or a collector of traces.

use std::time::Duration;

use futures_util::{Stream, stream};
pub use http_client::endpoint::Endpoint;
pub(crate) use http_client::endpoint::{Response, wall_clock};
use tokio::sync::mpsc::Receiver;
use tokio::time::{Instant, timeout_at};

/// The items of `queue` in batches. One is complete with `items_max` items, or when its first has
/// waited for `linger`.
pub(crate) fn batches<T>(
    queue: Receiver<T>,
    items_max: usize,
    linger: Duration,
) -> impl Stream<Item = Vec<T>> {
    stream::unfold(queue, move |mut queue| async move {
        let mut batch = vec![queue.recv().await?];
        let until = Instant::now() + linger;
        while batch.len() < items_max {
            let Ok(Some(next)) = timeout_at(until, queue.recv()).await else { break };
            batch.push(next);
        }
        Some((batch, queue))
    })
}

#[cfg(test)]
pub(crate) mod testing {
    use futures_util::FutureExt;
    use futures_util::future::BoxFuture;
    use http::HeaderMap;
    use model::Origin;
    use ports::{Body, Chunk, OriginAnswer, OriginError, OriginRequest, Origins};
    use tokio::sync::{mpsc, oneshot};

    use super::*;

    /// A service whose requests the test answers. It opens no socket.
    pub(crate) struct Service(mpsc::UnboundedSender<Call>);

    pub(crate) struct Call {
        pub(crate) request: OriginRequest,
        response: oneshot::Sender<OriginAnswer>,
    }

    pub(crate) fn service() -> (std::sync::Arc<Service>, mpsc::UnboundedReceiver<Call>) {
        let (calls, received) = mpsc::unbounded_channel();
        (Service(calls).into(), received)
    }

    impl Call {
        pub(crate) fn answer(self, status: u16, headers: HeaderMap, body: &'static str) {
            let (status, chunk) = (status.try_into().unwrap(), Ok(Chunk::Data(body.into())));
            let body = Body::Stream { stream: Box::pin(stream::iter([chunk])), bytes: None };
            drop(self.response.send(OriginAnswer { status, headers, body }));
        }
    }

    impl Origins for Service {
        fn fetch(
            &self,
            _: &Origin,
            request: OriginRequest,
        ) -> BoxFuture<'static, Result<OriginAnswer, OriginError>> {
            let (response, answered) = oneshot::channel();
            drop(self.0.send(Call { request, response }));
            answered
                .map(|answer| answer.map_err(|_| OriginError::Unusable("closed".into())))
                .boxed()
        }
    }
}

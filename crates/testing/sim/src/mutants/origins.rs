//! Connections to origins that break a rule.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join};
use http::header::AGE;
use model::Origin;
use ports::{Body, OriginAnswer, OriginError, OriginRequest};

type Answered = Result<OriginAnswer, OriginError>;

/// Removes the age from the origin's responses.
pub(super) struct Ageless(pub(super) Arc<dyn ports::Origins>);

impl ports::Origins for Ageless {
    fn fetch(&self, origin: &Origin, request: OriginRequest) -> BoxFuture<'static, Answered> {
        let younger = |mut answer: OriginAnswer| {
            answer.headers.remove(AGE);
            answer
        };
        let answered = self.0.fetch(origin, request);
        answered.map(move |answered| answered.map(younger)).boxed()
    }
}

/// Sends a request that has failed three times more.
pub(super) struct Insistent(pub(super) Arc<dyn ports::Origins>);

impl ports::Origins for Insistent {
    fn fetch(&self, origin: &Origin, request: OriginRequest) -> BoxFuture<'static, Answered> {
        let (inner, origin) = (self.0.clone(), origin.clone());
        async move {
            for _ in 0..3 {
                let answered = inner.fetch(&origin, copy(&request)).await;
                if answered.as_ref().is_ok_and(|answer| !answer.status.is_server_error()) {
                    return answered;
                }
            }
            inner.fetch(&origin, request).await
        }
        .boxed()
    }
}

/// Sends all requests to the preferred origin.
pub(super) struct OneOrigin(pub(super) Arc<dyn ports::Origins>);

impl ports::Origins for OneOrigin {
    fn fetch(&self, origin: &Origin, request: OriginRequest) -> BoxFuture<'static, Answered> {
        self.0.fetch(&Origin { id: model::origin::ORIGIN_ID.into(), ..origin.clone() }, request)
    }
}

/// Sends every request twice at once.
pub(super) struct Twofold(pub(super) Arc<dyn ports::Origins>);

impl ports::Origins for Twofold {
    fn fetch(&self, origin: &Origin, request: OriginRequest) -> BoxFuture<'static, Answered> {
        let other = self.0.fetch(origin, copy(&request));
        let both = join(self.0.fetch(origin, request), other);
        both.map(|(answered, _)| answered).boxed()
    }
}

/// The same request, without content.
fn copy(request: &OriginRequest) -> OriginRequest {
    OriginRequest {
        method: request.method.clone(),
        host: request.host.clone(),
        forwarded_host: request.forwarded_host.clone(),
        target: request.target.clone(),
        headers: request.headers.clone(),
        body: Body::Empty,
        websocket: None,
        interim: request.interim.clone(),
        site: request.site.clone(),
        ..*request
    }
}

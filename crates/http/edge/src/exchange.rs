//! One request of a viewer, from its arrival to the head of its response.
//!
//! It goes through three stages: decide, execute, finish. Each calls the next at once, unless it has
//! to wait; only then is there a future. So a hit is answered by plain calls.

use std::future::{Ready, ready};
use std::sync::Arc;

use futures_util::future::{BoxFuture, Either};
use http::header::{REFERER, USER_AGENT};
use model::Tier;
use ports::{Account, boxed};
use serve::{Request, Response, World};

use crate::decision::{Decision, Handler};
use crate::describe::{Described, describe};
use crate::execute::{self, Execution};
use crate::refusal::Refusal;
use crate::request::{Kind, ViewerRequest};
use crate::response::{self, Exchange};
use crate::steps::{Context, Progress};
use crate::{Edge, health, rollout};

/// A response, or the wait for it.
pub type ResponseFuture = Either<Ready<Response>, BoxFuture<'static, Response>>;

/// Answers one viewer. Every request gets a response: errors become a status and a sentence.
pub fn handle(edge: &Arc<Edge>, request: Request) -> ResponseFuture {
    match health::answer(&edge.world, &request) {
        Some(answer) => Either::Left(ready(answer)),
        None => handle_as(edge, open_account(&edge.world, &request), request, Kind::Viewer),
    }
}

/// The same for a request of this `kind`. The response's delivery has its `account`.
pub(crate) fn handle_as(
    edge: &Arc<Edge>,
    mut account: Box<Account>,
    request: Request,
    kind: Kind,
) -> ResponseFuture {
    let described = describe(edge, request, kind, &mut account);
    let progress = Progress::default();
    let exchange =
        Exchange { edge: edge.clone(), account, progress, handler: Handler::Edge, refusal: None };
    match described {
        Ok(Described::Request(request)) => exchange.decide(request),
        Ok(Described::Answer(response)) => exchange.finish(Ok(*response)),
        Err(refusal) => exchange.finish(Err(refusal)),
    }
}

pub(crate) fn open_account(world: &World, request: &Request) -> Box<Account> {
    let mut account = Box::new(Account::open(world.host.now(), Tier::Edge, request.method.clone()));
    account.viewer = Some(request.viewer);
    account.protocol = Some(request.version);
    account.scheme = Some(request.scheme);
    account.user_agent = request.headers.get(USER_AGENT).cloned();
    account.referer = request.headers.get(REFERER).cloned();
    account.is_navigation = policy::accept::is_navigation(&request.headers);
    account
}

impl Exchange {
    #[inline]
    fn decide(mut self, mut request: Box<ViewerRequest>) -> ResponseFuture {
        if let Some(decision) = self.context(&mut request).decide_now() {
            return self.execute(request, decision);
        }
        Either::Right(Box::pin(async move {
            let decision = self.context(&mut request).decide().await;
            self.execute(request, decision).await
        }))
    }

    fn execute(mut self, request: Box<ViewerRequest>, mut decision: Decision) -> ResponseFuture {
        if let Decision::Lookup(lookup) = &mut decision {
            lookup.needs_map = response::needs_map(lookup.request.behavior());
            self.handler = Handler::Cache;
        }
        match execute::begin(&self.edge, request, decision, &mut self.account) {
            Execution::Done(answered) => self.finish(answered),
            Execution::Waiting(rest) => Either::Right(boxed(|| async move {
                let waiting = rollout::Waiting::begin(&self.edge, &self.account);
                let answered = rest.run(&self.edge, &mut self.handler, &mut self.account).await;
                waiting.into_iter().for_each(|mut waiting| waiting.answer());
                self.finish(answered).await
            })),
        }
    }

    fn finish(mut self, answered: Result<Response, Refusal>) -> ResponseFuture {
        let mut response = self.first_response(answered);
        if self.run_now(&mut response) {
            response.delivery.record_with(self.edge, self.account);
            return Either::Left(ready(response));
        }
        Either::Right(Box::pin(async move {
            let mut response = self.run(response).await;
            response.delivery.record_with(self.edge, self.account);
            response
        }))
    }

    fn context<'a>(&'a mut self, request: &'a mut ViewerRequest) -> Context<'a> {
        Context::new(&self.edge, request, &mut self.account, &mut self.progress)
    }
}

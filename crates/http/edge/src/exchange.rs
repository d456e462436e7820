//! One request of a viewer, from its arrival to the head of its response.
//!
//! It goes through three stages: decide, execute, finish. Each calls the next at once, unless it has
//! to wait; only then is there a future. So a hit is answered by plain calls.

use std::future::{Ready, ready};
use std::sync::Arc;

use futures_util::future::{BoxFuture, Either};
use model::Tier;
use ports::Account;
use serve::{Refusal, Request, Response, World, respond};

use crate::decision::Decision;
use crate::describe::{Described, describe};
use crate::execute::{self, Execution};
use crate::request::{Kind, ViewerRequest};
use crate::steps::{Context, Progress};
use crate::{Edge, access_log, cloudfront, health, rehearsal, response, rollout};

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
    let described = describe(edge, request, kind, None, &mut account);
    let mut exchange = Exchange { edge: edge.clone(), account, progress: Progress::default() };
    let response = match described {
        Ok(Described::Request(request)) => return exchange.decide(request),
        Ok(Described::Answer(response)) => *response,
        Err(refusal) => respond::refuse(&edge.world, &refusal, &mut exchange.account),
    };
    Either::Left(ready(exchange.close(response)))
}

pub(crate) fn open_account(world: &World, request: &Request) -> Box<Account> {
    let mut account = Box::new(Account::open(world.host.now(), Tier::Edge, request.method.clone()));
    account.viewer = Some(request.viewer);
    account.protocol = Some(request.version);
    account.scheme = Some(request.scheme);
    account
}

/// What lasts through all stages.
struct Exchange {
    edge: Arc<Edge>,
    account: Box<Account>,
    progress: Progress,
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

    fn execute(mut self, request: Box<ViewerRequest>, decision: Decision) -> ResponseFuture {
        match execute::begin(&self.edge, request, decision, &mut self.account) {
            Execution::Done(answered) => self.finish(answered),
            Execution::Waiting(rest) => Either::Right(Box::pin(async move {
                let waiting = rollout::Waiting::begin(&self.edge, &self.account);
                let answered = rest.run(&self.edge, &mut self.account).await;
                waiting.into_iter().for_each(|mut waiting| waiting.answer());
                self.finish(answered).await
            })),
        }
    }

    fn finish(mut self, mut answered: Result<Response, Refusal>) -> ResponseFuture {
        let world = &self.edge.world;
        if let Some(rules) = &mut self.progress.rules {
            answered = rules.judge(world, answered, &mut self.account);
            if let Some(snapshot) = &mut self.progress.snapshot {
                snapshot.rule_page = rules.take_page().map(Box::new);
            }
        }
        let Some(snapshot) = &mut self.progress.snapshot else {
            let refuse = |refusal| respond::refuse(world, &refusal, &mut self.account);
            let response = answered.unwrap_or_else(refuse);
            return Either::Left(ready(self.close(response)));
        };
        let (response, rest) = response::begin(world, snapshot, answered, &mut self.account);
        let Some(rest) = rest else { return Either::Left(ready(self.close(response))) };
        Either::Right(Box::pin(async move {
            let snapshot = self.progress.snapshot.as_mut().expect("the response has begun with it");
            let response = rest.run(&self.edge, snapshot, response, &mut self.account).await;
            self.close(response)
        }))
    }

    /// Lets rules and logs have the last word, and hands the account to the delivery.
    #[inline]
    fn close(self, mut response: Response) -> Response {
        let Exchange { edge, mut account, progress } = self;
        let world = &edge.world;
        if let Some(rules) = progress.rules {
            response = rules.finish(world, response);
        }
        if account.request_id.is_some() {
            cloudfront::finish(world, &mut response, &account);
        }
        account.answered(world.host.now(), response.status);
        if account.staging.is_some() || account.observation.is_some() {
            rollout::count(&edge, &mut response, &mut account);
            rehearsal::observe::passed(&mut response, &mut account);
        }
        if let Some(said) = &mut account.said {
            access_log::finish(said, response.status, &response.headers);
        }
        response.delivery.record_with(edge, account);
        response
    }

    fn context<'a>(&'a mut self, request: &'a mut ViewerRequest) -> Context<'a> {
        Context::new(&self.edge, request, &mut self.account, &mut self.progress)
    }
}

//! One request of a viewer, from its arrival to the head of its response.

use std::future::ready;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::Tier;
use ports::Account;
use serve::{Refusal, Request, Response, World, respond};

use crate::describe::{Described, describe};
use crate::execute::execute;
use crate::request::Kind;
use crate::steps::Context;
use crate::{Edge, access_log, cloudfront, health, rehearsal, response, rollout};

/// Answers one viewer. Every request gets a response: errors become a status and a sentence.
pub fn handle(edge: &Arc<Edge>, request: Request) -> BoxFuture<'static, Response> {
    match health::answer(&edge.world, &request) {
        Some(answer) => ready(answer).boxed(),
        None => handle_as(edge, request, Kind::Viewer),
    }
}

/// The same for a request of this `kind`.
pub(crate) fn handle_as(
    edge: &Arc<Edge>,
    request: Request,
    kind: Kind,
) -> BoxFuture<'static, Response> {
    let mut account = open_account(&edge.world, &request);
    let described = describe(edge, request, kind, None, &mut account);
    let edge = edge.clone();
    let exchange = async move {
        let response = respond(&edge, described, &mut account).await;
        Response { delivery: response.delivery.on(edge, account), ..response }
    };
    exchange.boxed()
}

pub(crate) fn open_account(world: &World, request: &Request) -> Box<Account> {
    let mut account = Box::new(Account::open(world.host.now(), Tier::Edge, request.method.clone()));
    account.viewer = Some(request.viewer);
    account.protocol = Some(request.version);
    account.scheme = Some(request.scheme);
    account
}

/// Decides, executes the decision, and finishes the response.
pub(crate) async fn respond(
    edge: &Arc<Edge>,
    described: Result<Described, Refusal>,
    account: &mut Account,
) -> Response {
    let world = &edge.world;
    let mut response = match described {
        Ok(Described::Request(mut request)) => {
            let mut context = Context::new(edge, &mut request, account);
            let decision = context.decide().await;
            let Context { mut rules, mut snapshot, .. } = context;
            let mut answered = execute(edge, request, decision, account).await;
            if let Some(rules) = &mut rules {
                answered = answered.map_err(|refusal| rules.refusal(world, refusal));
            }
            let response = match &mut snapshot {
                Some(snapshot) => response::finish(edge, snapshot, answered, account).await,
                None => answered.unwrap_or_else(|it| respond::refuse(world, &it, account)),
            };
            match rules {
                Some(rules) => rules.finish(world, response),
                None => response,
            }
        }
        Ok(Described::Answer(response)) => *response,
        Err(refusal) => respond::refuse(world, &refusal, account),
    };
    if account.request_id.is_some() {
        cloudfront::finish(world, &mut response, account);
    }
    account.answered(world.host.now(), response.status);
    if account.staging.is_some() || account.observation.is_some() {
        rollout::count(edge, &mut response, account);
        rehearsal::observe::passed(&mut response, account);
    }
    if let Some(said) = &mut account.said {
        access_log::finish(said, response.status, &response.headers);
    }
    response
}

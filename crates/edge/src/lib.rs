//! What an edge does for a viewer: the steps of a request before the cache, and those of its
//! response after it.

mod acme;
mod health;
mod parse;
mod resolve;
mod access_log;
mod visit;
mod enforce;
mod rules;
mod rewrite;
mod cloudfront;
mod functions;
mod esi;
mod finish;
mod clue;
mod pass;
mod prefetch;
mod observe;
mod rollout;
mod admit;
mod cacheable;
mod rehearse;
mod purge;
mod warm;

use std::future::ready;
use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either};
use model::Tier;
use policy::rules::Match;
use ports::{Account, authenticates_connection};
use serve::refusal::Refusal;
use serve::{Request, Response, World, limits, respond};

pub use acme::tls_challenge;
pub use health::HEALTH_HOST;
pub use rehearse::{end_rehearsal, rehearsal_findings, start_rehearsal};
pub use resolve::tls_terms;
pub use warm::{Warmed, trace, warm};

use admit::{Early, begin};
use cacheable::Cacheable;
use finish::Finish;
use rules::Rules;
use visit::Visit;

/// Answers one viewer. Every request gets a response: errors become a status and a sentence.
pub fn visit(world: &Arc<World>, request: Request) -> BoxFuture<'static, Response> {
    match health::answer(world, &request) {
        Some(answer) => ready(answer).boxed(),
        None => visit_in(world, request, None),
    }
}

/// The same with the number of its trace, if it has one already. What is large is boxed, here and
/// below, and so are steps that a hit does not need: a future is moved with all that it may hold.
fn visit_in(
    world: &Arc<World>,
    request: Request,
    trace: Option<u128>,
) -> BoxFuture<'static, Response> {
    let mut account = Box::new(Account::open(world.host.now(), Tier::Edge, request.method.clone()));
    (account.viewer, account.protocol) = (Some(request.viewer), Some(request.version));
    account.scheme = Some(request.scheme);
    let begun = begin(world, request, trace, &mut account);
    let world = world.clone();
    let respond = async move {
        let mut response = match begun {
            Ok(visit) => exchange(&world, visit, &mut account).await,
            Err(Early::Answer(answer)) => *answer,
            Err(Early::Refusal(refusal)) => respond::refuse(&world, &refusal, &mut account),
        };
        if account.request_id.is_some() {
            cloudfront::finish(&world, &mut response, &account);
        }
        account.answered(world.host.now(), response.status);
        if account.staging.is_some() || account.observation.is_some() {
            rollout::count(&world, &mut response, &mut account);
            observe::passed(&mut response, &mut account);
        }
        if let Some(said) = &mut account.said {
            access_log::finish(said, response.status, &response.headers);
        }
        Response { delivery: response.delivery.on(world, account), ..response }
    };
    respond.boxed()
}

async fn exchange(world: &Arc<World>, visit: Box<Visit>, account: &mut Account) -> Response {
    if let Some(dialect) = purge::dialect(&visit) {
        let taken = Box::pin(purge::take(world, *visit, dialect, account)).await;
        return taken.unwrap_or_else(|refusal| respond::refuse(world, &refusal, account));
    }
    if visit.resolved.distribution.has_rules()
        && let Some(matches) = rules::find(world, &visit)
    {
        return Box::pin(exchange_with_rules(world, visit, matches, account)).await;
    }
    let finish = Finish::of(world, &visit, account, fragment);
    let answered = answer(world, visit, account).await;
    let rest = match finish.answer(world, answered, account) {
        Either::Left(response) => return response,
        Either::Right(rest) => rest,
    };
    rest.await
}

async fn exchange_with_rules(
    world: &Arc<World>,
    mut visit: Box<Visit>,
    matches: Vec<Match>,
    account: &mut Account,
) -> Response {
    let mut rules = Rules::of(&visit, false);
    let verdict = rules.apply(world, &mut visit, matches, account).await;
    let finish = Finish::of(world, &visit, account, fragment);
    let answered = match verdict {
        Ok(()) => answer(world, visit, account).await,
        Err(refusal) => Err(refusal),
    };
    let answered = answered.map_err(|refusal| rules.refusal(world, refusal));
    let response = match finish.answer(world, answered, account) {
        Either::Left(response) => response,
        Either::Right(rest) => rest.await,
    };
    rules.finish(world, response)
}

/// Answers the request for an ESI fragment: a viewer's request, without the steps of [`Finish`].
fn fragment<'a>(
    world: &'a Arc<World>,
    request: Request,
    account: &'a mut Account,
) -> BoxFuture<'a, Response> {
    account.protocol = Some(request.version);
    let respond = async move {
        let answered = match begin(world, request, None, account) {
            Ok(visit) if visit.resolved.distribution.has_rules() => {
                Box::pin(fragment_with_rules(world, visit, account)).await
            }
            Ok(visit) => answer(world, visit, account).await,
            Err(Early::Answer(answer)) => Ok(*answer),
            Err(Early::Refusal(refusal)) => Err(refusal),
        };
        answered.unwrap_or_else(|refusal| respond::refuse(world, &refusal, account))
    };
    respond.boxed()
}

async fn fragment_with_rules(
    world: &Arc<World>,
    mut visit: Box<Visit>,
    account: &mut Account,
) -> Result<Response, Refusal> {
    if let Some(matches) = rules::find(world, &visit) {
        Rules::of(&visit, true).apply(world, &mut visit, matches, account).await?;
    }
    answer(world, visit, account).await
}

async fn answer(
    world: &Arc<World>,
    mut visit: Box<Visit>,
    account: &mut Account,
) -> Result<Response, Refusal> {
    if let Some(fixed) = admit::before_function(world, &mut visit, account)? {
        return Ok(*fixed);
    }
    if visit.resolved.behavior().functions.is_some()
        && let Some(written) = Box::pin(functions::on_request(world, &mut visit, account)).await?
    {
        return Ok(written);
    }
    admit::after_function(&mut visit, account)?;
    if let Some(sent) = visit.websocket.take() {
        limits::check_miss(world, visit.miss_limits(), account)?;
        return Box::pin(pass::websocket::open(world, *visit, sent, account)).await;
    }
    if !visit.is_plain_read() || authenticates_connection(&visit.headers) {
        limits::check_miss(world, visit.miss_limits(), account)?;
        return Box::pin(pass::through(world, *visit, account)).await;
    }
    if let Some(reason) = pass::bypass::reason(&visit) {
        return Box::pin(pass::bypass::send(world, visit, reason, account)).await;
    }
    let consistency = visit::consistency(world, &visit.resolved).await;
    let lookup = Cacheable::of(world, &mut visit, account.began, consistency)?;
    let missing = match lookup.at_hand(world, account) {
        Either::Left(response) => return Ok(response),
        Either::Right(missing) => missing,
    };
    Box::pin(missing.bring(world, visit.connection(false), account)).await
}

#[cfg(test)]
mod tests;

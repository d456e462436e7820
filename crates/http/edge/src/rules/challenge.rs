//! The responses of the challenge.

use std::time::Duration;

use http::StatusCode;
use http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE, SET_COOKIE};
use model::rule::Beyond;
use model::{Distribution, Path, Viewer};
use policy::rules::Request;
use policy::rules::challenge::{Challenge, PATH, Step};
use serve::World;

use super::lookups::Lookups;
use crate::Edge;
use crate::refusal::{Refusal, RuleAnswer};
use crate::request::ViewerRequest;

/// When a viewer beyond the budget should come back.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// Answers a request that brings a solution, or checks that its browser has kept the pass.
pub(super) fn answer_solution(
    world: &World,
    request: &ViewerRequest,
    viewer: Viewer,
) -> Result<(), Refusal> {
    let (distribution, path) =
        (&request.resolved.distribution, &request.resolved.requested_url.path);
    if path.without_query() != PATH || !distribution.has_challenge() {
        return Ok(());
    }
    let redirect = |detail, to: &str| RuleAnswer::redirect(StatusCode::SEE_OTHER, detail, to);
    let answer = match with(world, distribution, viewer, |it| it.step(path, &request.headers)) {
        Step::Solved(cookie, location) => {
            let mut answer = redirect("challenge-solved", &location);
            answer.headers.insert(SET_COOKIE, cookie);
            answer
        }
        Step::Return(location) => redirect("challenge-return", &location),
        Step::Moved => moved(),
        Step::NoCookie => {
            let reason = "this site needs a cookie: allow cookies for it, and open the page again";
            RuleAnswer::new(StatusCode::FORBIDDEN, "challenge", reason)
        }
    };
    Err(answer.into())
}

/// Refuses a request without a pass. A `browser` gets the page with which it can earn one.
pub(super) fn require_pass(
    world: &World,
    request: &Request<'_>,
    browser: Option<Viewer>,
) -> Result<(), Refusal> {
    if has_pass(world, request) {
        return Ok(());
    }
    if with(world, request.distribution, request.viewer, |it| it.has_moved(request.headers)) {
        return Err(moved().into());
    }
    let reason = "this needs a pass: open a page of this site in a browser first";
    let answer = RuleAnswer::new(StatusCode::FORBIDDEN, "challenge", reason);
    Err(as_page(answer, world, request.distribution, browser, request.path).into())
}

/// Whether a request goes first within the origin's budget.
pub(super) fn is_exempt(edge: &Edge, request: &Request<'_>) -> bool {
    has_pass(&edge.world, request)
        || request.is_verified_crawler(&Lookups::of(edge, &edge.world.ledger.state()))
}

/// The response to an unknown viewer whose request is beyond the origin's budget.
pub(super) fn beyond_budget(
    world: &World,
    distribution: &Distribution,
    browser: Option<Viewer>,
    path: &Path,
) -> RuleAnswer {
    let challenges = distribution.origin_budget.is_some_and(|it| it.beyond == Beyond::Challenge);
    let answer = RuleAnswer::too_many("origin-budget", RETRY_AFTER);
    as_page(answer, world, distribution, browser.filter(|_| challenges), path)
}

fn moved() -> RuleAnswer {
    let reason = "your address changed during this check: stay on one network, without a VPN or \
        proxy that rotates addresses, and open the page again";
    RuleAnswer::new(StatusCode::FORBIDDEN, "challenge", reason)
}

fn has_pass(world: &World, request: &Request<'_>) -> bool {
    with(world, request.distribution, request.viewer, |it| it.has_pass(request.headers))
}

fn as_page(
    answer: RuleAnswer,
    world: &World,
    distribution: &Distribution,
    browser: Option<Viewer>,
    path: &Path,
) -> RuleAnswer {
    let Some(viewer) = browser else { return answer };
    let (page, policy) = with(world, distribution, viewer, |it| it.page(path));
    RuleAnswer { body: page.into(), ..answer }
        .with(CONTENT_TYPE, "text/html; charset=utf-8")
        .with(CONTENT_SECURITY_POLICY, &policy)
}

fn with<T>(
    world: &World,
    distribution: &Distribution,
    viewer: Viewer,
    ask: impl FnOnce(Challenge<'_>) -> T,
) -> T {
    ask(Challenge {
        secret: world.ledger.state().secret(),
        distribution,
        viewer,
        now: world.date(),
    })
}

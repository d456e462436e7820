//! Carries out a decision.

use std::sync::Arc;

use ports::Account;
use serve::{Refusal, Response};

use crate::cache::{self, Outcome};
use crate::decision::{Decision, Lookup, PassReason};
use crate::request::ViewerRequest;
use crate::{Edge, pass, purge};

/// The response to `request`, before the steps of a response. What a hit does not need is boxed,
/// since a future is moved with all that it may hold.
pub(crate) async fn execute(
    edge: &Arc<Edge>,
    mut request: Box<ViewerRequest>,
    decision: Decision,
    account: &mut Account,
) -> Result<Response, Refusal> {
    let (reason, mut lookup) = match decision {
        Decision::Refuse(refusal) => return Err(refusal),
        Decision::Answer(response) => return Ok(*response),
        Decision::Purge(dialect) => {
            return Box::pin(purge::execute(&edge.world, *request, *dialect, account)).await;
        }
        // Advice needs the key that the request would have.
        Decision::Pass(reason @ PassReason::CachingDisabled) => {
            (reason, Some(Lookup::of(&edge.world, &mut request, account.began)))
        }
        Decision::Pass(reason) => (reason, None),
        Decision::Lookup(mut lookup) => {
            let known = match cache::probe(edge, &mut lookup, account) {
                Some(Outcome::Response(response)) => return Ok(response),
                Some(Outcome::Pass(reason)) => Some(reason),
                None => None,
            };
            let reason = match known {
                Some(reason) => reason,
                None => match Box::pin(cache::fetch(edge, &mut lookup, account)).await? {
                    Outcome::Response(response) => return Ok(response),
                    Outcome::Pass(reason) => reason,
                },
            };
            account.begin_step("cache");
            account.explain(|| format!("passes it, since {}", reason.cause()));
            (reason, Some(lookup))
        }
    };
    let passed = pass::send(edge, request, reason, lookup.as_deref_mut(), account).await;
    match &mut lookup {
        Some(lookup) if reason == PassReason::NotShared => {
            cache::or_stale(edge, lookup, passed, account)
        }
        _ => passed,
    }
}

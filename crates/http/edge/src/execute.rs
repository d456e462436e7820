//! Carries out a decision.

use std::sync::Arc;

use policy::purge::Dialect;
use ports::{Account, boxed};
use serve::Response;

use crate::cache::{self, Outcome};
use crate::decision::{Decision, Handler, Lookup, PassReason};
use crate::refusal::Refusal;
use crate::request::ViewerRequest;
use crate::{Edge, pass, purge};

/// How far a decision can be carried out without waiting.
pub(crate) enum Execution {
    Done(Result<Response, Refusal>),
    Waiting(Rest),
}

/// The part of an execution that has to wait.
pub(crate) struct Rest {
    request: Box<ViewerRequest>,
    work: Work,
}

enum Work {
    Purge(Box<Dialect>),
    Fetch(Box<Lookup>),
    /// If there is a look-up, that has taken the request's headers.
    Pass(PassReason, Option<Box<Lookup>>),
}

/// The response to `request`, before the steps of a response.
pub(crate) async fn execute(
    edge: &Arc<Edge>,
    request: Box<ViewerRequest>,
    decision: Decision,
    account: &mut Account,
) -> Result<Response, Refusal> {
    match begin(edge, request, decision, account) {
        Execution::Done(answered) => answered,
        Execution::Waiting(rest) => rest.run(edge, &mut Handler::Edge, account).await,
    }
}

/// Does what [`execute`] can do at once.
#[inline]
pub(crate) fn begin(
    edge: &Arc<Edge>,
    mut request: Box<ViewerRequest>,
    decision: Decision,
    account: &mut Account,
) -> Execution {
    let work = match decision {
        Decision::Refuse(refusal) => return Execution::Done(Err(refusal)),
        Decision::Answer(response) => return Execution::Done(Ok(*response)),
        Decision::Purge(dialect) => Work::Purge(dialect),
        // Advice needs the key that the request would have.
        Decision::Pass(reason @ PassReason::CachingDisabled) => {
            Work::Pass(reason, Some(Lookup::of(&edge.world, &mut request, account)))
        }
        Decision::Pass(reason) => Work::Pass(reason, None),
        Decision::Lookup(mut lookup) => match cache::probe(edge, &mut lookup, account) {
            Some(Outcome::Response(response)) => return Execution::Done(Ok(response)),
            Some(Outcome::Pass(reason)) => Work::Pass(explained(reason, account), Some(lookup)),
            None => Work::Fetch(lookup),
        },
    };
    Execution::Waiting(Rest { request, work })
}

impl Rest {
    /// Waits for the response. Each branch is boxed, since a future is as large as its largest.
    pub(crate) async fn run(
        self,
        edge: &Arc<Edge>,
        handler: &mut Handler,
        account: &mut Account,
    ) -> Result<Response, Refusal> {
        let Rest { mut request, mut work } = self;
        let headers = match &mut work {
            Work::Fetch(lookup) | Work::Pass(_, Some(lookup)) => &mut lookup.request.headers,
            Work::Purge(_) | Work::Pass(_, None) => &mut request.headers,
        };
        headers.metadata.request_id = edge.world.request_id(account).cloned();
        edge.pages.note(&request, account.began);
        let (reason, mut lookup) = match work {
            Work::Purge(dialect) => {
                return Box::pin(purge::execute(&edge.world, *request, *dialect, account)).await;
            }
            Work::Fetch(mut lookup) => {
                match boxed(|| cache::fetch(edge, &mut lookup, handler, account)).await? {
                    Outcome::Response(response) => return Ok(response),
                    Outcome::Pass(reason) => (explained(reason, account), Some(lookup)),
                }
            }
            Work::Pass(reason, lookup) => (reason, lookup),
        };
        let passed = pass::send(edge, request, reason, lookup.as_deref_mut(), account).await;
        if matches!(reason, PassReason::NotShared | PassReason::AsSent)
            && let Some(lookup) = &mut lookup
            && let Some(stale) = cache::stale(edge, lookup, &passed, account)
        {
            return Ok(stale);
        }
        *handler = Handler::Origin;
        passed
    }
}

/// Notes that the cache passes the request for this `reason`.
fn explained(reason: PassReason, account: &mut Account) -> PassReason {
    account.begin_step("cache");
    account.explain(|| format!("passes it, since {}", reason.cause()));
    reason
}

//! What an edge would do with a request: the steps of a viewer's, up to their decision, in a
//! sandbox. `explain` shows it, and rehearsals compare that of two versions.

mod sandbox;

use std::collections::BTreeSet;
use std::sync::Arc;

use caching::{Terms, Unstorable};
use http::header::{COOKIE, LOCATION};
use http::{HeaderMap, HeaderValue, StatusCode};
use model::explanation::ForwardedRequest;
use model::{Distribution, Moment, Origin, RequestHeaders, Rule, Tier};
use ports::account::Record;
use ports::resolved::Resolved;
use ports::{Account, FunctionFault};
use serve::origin::{self, Outgoing};
use serve::{CacheRequest, Request, Response, World, limits};

use crate::decision::{Decision, PassReason};
use crate::describe::{Described, describe};
use crate::refusal::Refusal;
use crate::request::{Io, Kind, ViewerRequest};
use crate::steps::{Context, Progress};
use crate::{Edge, pass};

pub(crate) use sandbox::sandbox;

/// What the steps have decided about a request.
pub(crate) struct Prediction {
    /// The distribution, if one answers for the host.
    pub(crate) site: Option<Arc<Distribution>>,
    /// Its URL and headers after the last step that it took.
    pub(crate) request: Option<(Resolved, RequestHeaders)>,
    pub(crate) record: Record,
    /// The status that the viewer gets, unless that depends on the origin.
    pub(crate) status: Option<StatusCode>,
    pub(crate) action: Action,
}

pub(crate) enum Action {
    /// The edge has no lease, or is too busy.
    Unknown,
    /// With the reason, and the rule that does it, if one does.
    Refuse(StatusCode, String, Option<Box<Rule>>),
    /// A function fails.
    Fail,
    Redirect(StatusCode, Option<HeaderValue>),
    /// A fixed response, or that of a function.
    Answer(StatusCode),
    Purge,
    Forward(Box<Forward>),
}

/// A request for the cache or the origin.
pub(crate) struct Forward {
    pub(crate) resolved: Resolved,
    /// What the origin gets on the pass path.
    pub(crate) passed: Option<ForwardedRequest>,
    pub(crate) route: Route,
}

pub(crate) enum Route {
    Pass(PassReason),
    /// With what the origin gets on a miss.
    Lookup(Box<CacheRequest>, Option<ForwardedRequest>),
}

/// What the steps cannot find out by themselves.
#[derive(Clone, Copy)]
pub(crate) struct Assumptions {
    pub(crate) allowed_io: &'static [Io],
    pub(crate) arrived_at: Moment,
    /// Whether a cache answers the request, which then counts for no rate limit on misses.
    pub(crate) is_hit: bool,
}

/// Whether a response would be stored, and on what terms.
pub(crate) struct Judgement {
    /// As the response to this request.
    pub(crate) terms: Result<Terms, Unstorable>,
    /// As the response to one without credentials, which is how a shared copy gets there.
    pub(crate) anonymous_terms: Result<Terms, Unstorable>,
    /// Its headers after the distribution's changes.
    pub(crate) headers: HeaderMap,
}

/// Runs the steps for `request` on a [`sandbox`].
pub(crate) async fn predict(edge: &Arc<Edge>, request: Request, given: Assumptions) -> Prediction {
    let mut account = Account::open(given.arrived_at, Tier::Edge, request.method.clone());
    account.record = Some(Box::default());
    let mut described = None;
    let mut page_status = None;
    let action = match describe(edge, request, Kind::Viewer, &mut account) {
        Ok(Described::Request(mut request)) => {
            request.allowed_io = given.allowed_io;
            let mut progress = Progress::default();
            let mut context = Context::new(edge, &mut request, &mut account, &mut progress);
            let decision = context.decide().await;
            let page = match (&decision, &progress.snapshot) {
                (Decision::Refuse(refusal), Some(snapshot)) => snapshot.refusal_page(refusal),
                (Decision::Answer(response), Some(snapshot)) => {
                    snapshot.error_page(response.status)
                }
                _ => None,
            };
            if let Some(page) = page {
                page_status = Some(page.status);
                account.begin_step("error-page");
                let status = page.status.as_u16();
                account.explain(|| format!("{} is sent with {status}, if it loads", page.path));
            }
            let headers = match &decision {
                Decision::Lookup(lookup) => lookup.request.headers.clone(),
                _ => request.headers.clone(),
            };
            described = Some((request.resolved.clone(), headers));
            action(&edge.world, &mut request, decision, given.is_hit, &mut account)
        }
        Ok(Described::Answer(response)) => Ok(answered(*response)),
        Err(refusal) => Err(refusal),
    };
    let status = match &action {
        Ok(Action::Answer(status) | Action::Redirect(status, _)) => Some(*status),
        Ok(_) => None,
        Err(refusal) => Some(refusal.status()),
    };
    Prediction {
        action: action.unwrap_or_else(|refusal| refused(&refusal, &account)),
        site: account.target.map(|target| target.distribution),
        request: described,
        record: account.record.map(|record| *record).unwrap_or_default(),
        status: page_status.or(status),
    }
}

/// Takes the origin's response to a miss of `request` through the steps that change and judge it.
pub(crate) fn judge(
    world: &World,
    request: &CacheRequest,
    status: StatusCode,
    mut headers: HeaderMap,
) -> Judgement {
    let outgoing = origin::first_request(world, request);
    if let Some((.., changes)) = origin::preview(world, &request.resolved, outgoing) {
        changes.apply(world, status, &mut headers);
    }
    let storability = request.storability(status, &headers);
    Judgement {
        terms: request.terms_by(&storability),
        anonymous_terms: storability.anonymous,
        headers,
    }
}

/// The scheme, name and port of `origin`.
pub(crate) fn server(origin: &Origin, has_tls: bool) -> String {
    match origin.has_address() {
        false => origin.server(),
        true => format!("{}://{}", if has_tls { "https" } else { "http" }, origin.server()),
    }
}

fn action(
    world: &Arc<World>,
    request: &mut ViewerRequest,
    decision: Decision,
    is_hit: bool,
    account: &mut Account,
) -> Result<Action, Refusal> {
    let resolved = request.resolved.clone();
    let preview = |outgoing| forwarded(world, &resolved, outgoing);
    let (passed, route) = match decision {
        Decision::Refuse(refusal) => return Err(refusal),
        Decision::Answer(response) => return Ok(answered(*response)),
        Decision::Purge(_) => return Ok(Action::Purge),
        Decision::Pass(reason) => {
            (preview(pass::outgoing(world, request, reason)), Route::Pass(reason))
        }
        Decision::Lookup(mut lookup) => {
            let request = lookup.request.clone();
            lookup.restore_sent();
            let passed = preview(serve::pass::outgoing(&lookup.request));
            let shared = preview(origin::first_request(world, &request));
            (passed, Route::Lookup(Box::new(request), shared))
        }
    };
    if !is_hit {
        limits::check_miss(world, request.miss_limits(), account)?;
    }
    Ok(Action::Forward(Box::new(Forward { resolved, passed, route })))
}

fn forwarded(world: &World, resolved: &Resolved, outgoing: Outgoing) -> Option<ForwardedRequest> {
    let (origin, request, _) = origin::preview(world, resolved, outgoing)?;
    let sent = request.headers.into_map();
    let headers: BTreeSet<_> = sent.keys().map(ToString::to_string).collect();
    let lines = sent.get_all(COOKIE).iter();
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let name = |pair: &[u8]| {
        let end = pair.iter().position(|byte| *byte == b'=').unwrap_or(0);
        String::from_utf8_lossy(pair[..end].trim_ascii()).into_owned()
    };
    let cookies: BTreeSet<_> = pairs.filter(|it| !it.trim_ascii().is_empty()).map(name).collect();
    Some(ForwardedRequest {
        method: request.method.to_string(),
        server: server(origin, request.tls),
        host: request.host.to_string(),
        target: request.target,
        headers: headers.into_iter().collect(),
        cookies: cookies.into_iter().collect(),
    })
}

fn answered(mut response: Response) -> Action {
    match response.headers.unpacked().remove(LOCATION) {
        location if response.status.is_redirection() => Action::Redirect(response.status, location),
        _ => Action::Answer(response.status),
    }
}

fn refused(refusal: &Refusal, account: &Account) -> Action {
    let status = refusal.status();
    match refusal {
        Refusal::Fenced | Refusal::Function(FunctionFault::Busy) => Action::Unknown,
        Refusal::Rule(_) if status.is_server_error() => Action::Unknown,
        Refusal::Function(_) => Action::Fail,
        _ if status.is_redirection() => {
            Action::Redirect(status, refusal.rule_headers().and_then(|mut it| it.remove(LOCATION)))
        }
        Refusal::Rule(_) | Refusal::BlockedByRule => {
            let (name, rule) = account.rules.as_ref().and_then(|it| it.refusing()).unzip();
            let reason =
                name.map_or_else(|| "by a rule".into(), |it| format!("by the rule `{it}`"));
            Action::Refuse(status, reason, rule.cloned().map(Box::new))
        }
        _ => Action::Refuse(status, format!("since {refusal}"), None),
    }
}

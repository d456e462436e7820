//! Shows the record of a request's steps: [`explain`] without sending it, [`trace`] by sending it.

mod not_cached;

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use futures_util::future::BoxFuture;
use http::header::LOCATION;
use http::{HeaderMap, HeaderValue, Method, Version};
use model::evidence::{self, KeyPart};
use model::explanation::{Decision, ForwardedRequest, NotCached};
use model::{Url, Viewer};
use ports::account::{Record, Source, Verdict};
use ports::resolved::Resolved;
use ports::{Account, Body, Channel, Functions};
use serve::{Request, World, viewer};
use wire::explain::{ExplainRequest, Explanation, TracedSteps};

use crate::decision::PassReason;
use crate::exchange::{handle_as, open_account};
use crate::prediction::{Action, Assumptions, Forward, Prediction, Route, predict, sandbox};
use crate::request::{Io, Kind};
use crate::warm::scheme;
use crate::{Edge, rules, warm};

/// Stands for a viewer who is in no list (RFC 5737).
const ANYBODY: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 0));
/// No password is checked, or a token that may only read could guess them without a rate limit.
const ALLOWED_IO: &[Io] = &[Io::Function];

/// What `edge` would do with `request`; nothing if no distribution has its URL. Its calls of
/// `functions` count for no site.
pub fn explain<'a>(
    edge: &'a Arc<Edge>,
    request: &'a ExplainRequest,
    functions: Option<Arc<dyn Functions>>,
) -> BoxFuture<'a, Option<Explanation>> {
    Box::pin(async move {
        let url = Url::parse(&request.url).ok()?;
        let world = &edge.world;
        let state = Arc::clone(&world.ledger.state());
        let given =
            Assumptions { allowed_io: ALLOWED_IO, arrived_at: world.host.now(), is_hit: false };
        let request = viewer_request(request, &url)?;
        let prediction = predict(&sandbox(edge, state, functions), request, given).await;
        explanation(world, &url, prediction)
    })
}

/// Requests `url`, and has all nodes record what they do for it as the trace `id`.
pub fn trace<'a>(
    edge: &'a Arc<Edge>,
    url: &'a Url,
    headers: &'a HeaderMap,
    id: u128,
) -> BoxFuture<'a, TracedSteps> {
    Box::pin(async move {
        let request = warm::request(Method::GET, url, headers);
        let mut account = open_account(&edge.world, &request);
        account.record = Some(Box::new(Record {
            trace_id: Some(id),
            cache_states: Some(Arc::default()),
            slice_states: Some(Arc::default()),
            fill_states: Some(Arc::default()),
            ..Record::default()
        }));
        let mut response = handle_as(edge, account, request, Kind::Own).await;
        let account = response.delivery.account().expect("nothing has been sent yet");
        let mut not_cached = not_cached::after(account);
        let mut record = account.record.take().unwrap_or_default();
        record.current_step = "response";
        if let Some(effect) = outcome(account) {
            record.add(effect);
        }
        let location = response.headers.unpacked().get(LOCATION);
        match location.filter(|_| response.status.is_redirection()) {
            Some(location) if is_location_of(url, location) => {
                record.add("redirects to its own URL: a redirect loop".to_owned());
                // Caching the loop is no remedy.
                not_cached = None;
            }
            Some(location) => {
                let location = String::from_utf8_lossy(location.as_bytes());
                record.add(format!("redirects to {location}"));
            }
            None => {}
        }
        let status = response.status.as_u16();
        let (bytes, _) = warm::read(response).await;
        record.add_states();
        TracedSteps { status, bytes, steps: record.steps, not_cached }
    })
}

fn is_location_of(url: &Url, location: &HeaderValue) -> bool {
    *location == url.target || *location == url.to_string()
}

fn viewer_request(request: &ExplainRequest, url: &Url) -> Option<Request> {
    Some(Request {
        version: Version::HTTP_11,
        method: request.method.parse().ok()?,
        scheme: scheme(url),
        channel: Channel::default(),
        handshake: None,
        host: url.authority.to_string(),
        target: url.target.clone(),
        headers: request.headers.to_map()?.into(),
        body: Body::Empty,
        websocket: None,
        viewer: Viewer::at(request.address.unwrap_or(ANYBODY)),
        interim: None,
    })
}

fn explanation(world: &World, url: &Url, prediction: Prediction) -> Option<Explanation> {
    let Prediction { request, mut record, status, action, .. } = prediction;
    let (mut resolved, headers) = request?;
    // The copies of a URL are of interest even if a rule refuses the request before it is rewritten.
    if let Some(path) = record.rewritten_to.clone().filter(|_| resolved.viewer_path().is_none()) {
        resolved = rules::rewrite(&resolved, path);
    }
    let (decision, origin_request, not_cached) = match action {
        Action::Unknown | Action::Refuse(..) | Action::Fail => (Decision::Refuse, None, None),
        Action::Redirect(..) | Action::Answer(_) => (Decision::Answer, None, None),
        Action::Purge => (Decision::Purge, None, None),
        Action::Forward(forward) => with_cache(world, *forward, &mut record),
    };
    let origin = format!("{}://{}", scheme(url).as_str(), url.authority);
    Some(Explanation {
        distribution: resolved.distribution.name.to_string(),
        pattern: resolved.behavior().path_pattern.clone(),
        directory: evidence::directory(&resolved.requested_url.path).to_owned(),
        key: key(&resolved, &headers),
        blocked_by: record.blocked_by,
        rules: record.rules,
        rewritten_url: record.rewritten_to.map(|path| origin + path.as_str()),
        steps: record.steps,
        decision,
        status: status.map(|status| status.as_u16()),
        origin_request,
        not_cached,
    })
}

/// What becomes of `forward`, given what the real cache remembers.
fn with_cache(
    world: &World,
    forward: Forward,
    record: &mut Record,
) -> (Decision, Option<ForwardedRequest>, Option<NotCached>) {
    let (request, shared) = match forward.route {
        Route::Pass(reason) => {
            return (Decision::Pass, forward.passed, Some(not_cached::passed(reason)));
        }
        Route::Lookup(request, shared) => (request, shared),
    };
    let remembered = viewer::why_uncacheable(world, &request);
    let not_cached = remembered.map(|(class, reason)| not_cached::remembered(class, reason));
    if !viewer::would_pass(world, &request) {
        return (Decision::Lookup, shared, not_cached);
    }
    record.current_step = "cache";
    let reason = PassReason::Uncacheable.unless_as_sent(&request);
    record.add(format!("passes it, since {}", reason.cause()));
    (Decision::Pass, forward.passed, not_cached.or_else(|| Some(not_cached::passed(reason))))
}

fn key(resolved: &Resolved, headers: &HeaderMap) -> Vec<String> {
    let parts = policy::parts(resolved.behavior(), &resolved.stored_url, headers);
    let further = parts.into_iter().map(|(part, value)| {
        let value = String::from_utf8_lossy(value);
        match part {
            KeyPart::Query(name) => format!("query {name}={value}"),
            KeyPart::Cookie(name) => format!("cookie {name}={value}"),
            KeyPart::Header(name) | KeyPart::Vary(name) => format!("header {name}={value}"),
            KeyPart::Rest => format!("codings {value}"),
        }
    });
    ["host", "path"].map(str::to_owned).into_iter().chain(further).collect()
}

/// Where the response came from, in the words of `Cache-Status`.
fn outcome(account: &Account) -> Option<String> {
    let source = match &account.source {
        Source::Here => "this edge".to_owned(),
        Source::Peer(name, _) => name.to_string(),
        Source::Origin => "the origin".to_owned(),
    };
    let detail = account.detail.unwrap_or_default();
    Some(match account.verdict {
        _ if account.fault.is_some() => format!("is an error of this edge ({detail})"),
        Verdict::None => return None,
        Verdict::Hit => "is a fresh copy".into(),
        Verdict::Stale => "is a stale copy".into(),
        Verdict::Revalidated(why) => {
            format!(
                "is a copy that {source} has confirmed ({})",
                why.detail().unwrap_or(why.as_str())
            )
        }
        Verdict::Forwarded(why) => {
            let stored = if account.stored { "stored" } else { "not stored" };
            format!("is from {source} ({}), and is {stored}", why.as_str())
        }
    })
}

//! What one version does with an observed request, by the steps that a viewer's request takes.

use std::collections::BTreeSet;
use std::sync::Arc;

use caching::Terms;
use futures_util::{StreamExt, stream};
use http::header::{LOCATION, SET_COOKIE};
use http::{HeaderMap, HeaderValue, StatusCode, Version};
use model::evidence::KeyPart;
use model::rule::Mode;
use model::{CacheKey, Distribution, Origin, Rule, Tier};
use ports::account::trial::ObservedResponse;
use ports::account::{Observation, Target};
use ports::{Account, Body, Channel, FunctionFault, authenticates_connection};
use serve::cache_request::{CacheRequest, Consistency};
use serve::refusal::Refusal;
use serve::world::rehearsals::Job;
use serve::{Request, Response, World, limits};

use crate::admit::{self, Early};
use crate::cacheable::Cacheable;
use crate::rules::{self, Rules};
use crate::visit::Visit;
use crate::{functions, pass};

/// What a version does with a request.
pub(super) struct Decision {
    /// The distribution, if one answers for the host.
    pub(super) site: Option<Arc<Distribution>>,
    /// What the viewer has to show.
    pub(super) guards: Vec<&'static str>,
    pub(super) action: Action,
}

pub(super) enum Action {
    /// It depends on a server for authentication, or the edge was too busy.
    Unknown,
    /// With the rule that does it, if one does.
    Refuse(StatusCode, String, Option<Box<Rule>>),
    /// A function fails.
    Fail,
    Redirect(StatusCode, Option<HeaderValue>),
    /// A fixed response, or that of a function.
    Answer(StatusCode),
    Forward(Box<Forward>),
}

/// A request for the cache or the origin.
pub(super) struct Forward {
    /// The path pattern of its behavior; `*` for the default.
    pub(super) behavior: String,
    /// The servers, with their paths and `Host`.
    pub(super) origins: String,
    /// The path after rewrites, without its query.
    pub(super) path: String,
    /// None if it bypasses the cache.
    pub(super) lookup: Option<Lookup>,
}

/// A request for the cache.
pub(super) struct Lookup {
    /// The key of its variant.
    pub(super) key: CacheKey,
    pub(super) parts: BTreeSet<String>,
    /// On which the observed response is stored, if it is.
    pub(super) terms: Option<Terms>,
    /// The same for a request without credentials, which is how a shared copy got there.
    pub(super) shared_terms: Option<Terms>,
    /// Whether the origin has marked the response as one viewer's.
    pub(super) is_personal: bool,
}

impl Decision {
    pub(super) fn is_unknown(&self) -> bool {
        matches!(self.action, Action::Unknown)
    }

    pub(super) fn lookup(&self) -> Option<&Lookup> {
        if let Action::Forward(forward) = &self.action { forward.lookup.as_ref() } else { None }
    }
}

pub(super) async fn decide(world: &Arc<World>, job: &Job) -> Decision {
    let request = request(&job.observation);
    let mut account = Account::open(job.began, Tier::Edge, request.method.clone());
    let mut guards = Vec::new();
    let action = match admit::begin(world, request, None, &mut account) {
        Ok(visit) => steps(world, visit, job, (&mut account, &mut guards)).await,
        Err(Early::Answer(response)) => Ok(answered(*response)),
        Err(Early::Refusal(refusal)) => Err(refusal),
    };
    let action = action.unwrap_or_else(|refusal| refused(&refusal, &account));
    Decision { site: account.target.map(|target| target.distribution), guards, action }
}

async fn steps(
    world: &Arc<World>,
    mut visit: Box<Visit>,
    job: &Job,
    (account, guards): (&mut Account, &mut Vec<&'static str>),
) -> Result<Action, Refusal> {
    let site = visit.resolved.distribution.clone();
    if let Some(matches) = site.has_rules().then(|| rules::find(world, &visit)).flatten() {
        let mut met = matches.iter().map(|found| &site.rules[found.index]);
        let has_auth = met.any(|rule| rule.mode == Mode::Enforce && rule.auth().is_some());
        guards.extend(has_auth.then_some("credentials"));
        Rules::of(&visit, false).apply(world, &mut visit, matches, account).await?;
    }
    if !visit.resolved.guards().is_empty() {
        guards.push("a signature");
    }
    if let Some(fixed) = admit::before_function(world, &mut visit, account)? {
        return Ok(answered(*fixed));
    }
    if let Some(written) = functions::on_request(world, &mut visit, account).await? {
        return Ok(answered(written));
    }
    admit::after_function(&mut visit, account)?;
    if !job.is_hit {
        limits::check_miss(world, visit.miss_limits(), account)?;
    }
    let (target, path) = (visit.resolved.target(), visit.resolved.kept.path.without_query().into());
    let is_passed = job.observation.is_websocket
        || !visit.is_plain_read()
        || authenticates_connection(&visit.headers)
        || pass::bypass::reason(&visit).is_some()
        || target.behavior().cache_policy.is_disabled();
    let mut lookup = None;
    if !is_passed {
        let cacheable = Cacheable::of(world, &mut visit, job.began, Consistency::Leased)?;
        lookup = Some(look_up(&cacheable.into_request(), job.observation.response.as_ref()));
    }
    let pattern = target.behavior().path_pattern.as_ref();
    let behavior = pattern.map_or("*", |pattern| pattern.as_str()).to_owned();
    Ok(Action::Forward(Box::new(Forward { behavior, origins: origins(&target), path, lookup })))
}

fn request(observation: &Observation) -> Request {
    let body = match observation.body_bytes {
        Some(0) => Body::Empty,
        bytes => Body::Stream { stream: stream::empty().boxed(), bytes },
    };
    Request {
        version: Version::HTTP_11,
        method: observation.method.clone(),
        scheme: observation.scheme,
        channel: Channel::default(),
        secured_for: None,
        host: observation.host.clone(),
        target: observation.target.clone(),
        headers: observation.headers.clone(),
        body,
        websocket: None,
        viewer: observation.viewer,
        interim: None,
    }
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

fn origins(target: &Target) -> String {
    let describe = |origin: &Origin| {
        let scheme = if origin.uses_tls(false) { "https" } else { "http" };
        let path = origin.origin_path.as_ref().map_or("", |path| path.as_str());
        let host = origin.host.clone().map(|host| format!(" with host = {}", String::from(host)));
        format!("{scheme}://{}{path}{}", origin.server(), host.unwrap_or_default())
    };
    let all = target.distribution.origins_of(target.behavior());
    all.map(describe).collect::<Vec<_>>().join(" or ")
}

fn look_up(request: &CacheRequest, response: Option<&ObservedResponse>) -> Lookup {
    let (behavior, headers) = (request.behavior(), &*request.headers);
    let parts = policy::parts(behavior, &request.resolved.kept, headers);
    let parts = parts.into_iter().filter_map(|(part, value)| match part {
        // Its name may be a token.
        KeyPart::Query(_) | KeyPart::Cookie(_) if value.is_empty() => {
            Some("a query string or cookie without a value".to_owned())
        }
        KeyPart::Query(name) => Some(format!("query string `{}`", name.escape_debug())),
        KeyPart::Cookie(name) => Some(format!("cookie `{}`", name.escape_debug())),
        KeyPart::Header(name) | KeyPart::Vary(name) => Some(format!("header `{name}`")),
        KeyPart::Rest => None,
    });
    let mut fields = request.shared().selecting();
    fields.extend(response.into_iter().flat_map(|it| caching::vary(&it.headers).into_fields()));
    let terms = |asked: &HeaderMap| {
        response.and_then(|it| request.terms_for(asked, it.status, &it.headers).ok())
    };
    let is_personal = response.is_some_and(|it| {
        let control = caching::CacheControl::of(&it.headers, &[]);
        control.private || control.no_store || it.headers.contains_key(SET_COOKIE)
    });
    Lookup {
        key: request.variant_by(&fields, headers),
        parts: parts.collect(),
        terms: terms(&policy::beyond_the_key(behavior, headers)),
        shared_terms: terms(&HeaderMap::new()),
        is_personal,
    }
}

//! Rules: carries out those that a viewer's request meets, at its edge, before the cache is
//! searched. `policy::rules` finds them.

mod auth;
mod challenge;
mod explain;
mod key_sets;
mod lookups;
mod request;
mod response;
mod service;

use std::sync::Arc;

use flow::rate_limit::Limit;
use http::{HeaderMap, HeaderValue, StatusCode};
use model::rule::{Action, Auth, Mode, RateLimit, Variable, Variables};
use model::{Attributes, Distribution, Path, Rule, Viewer};
use policy::cors::is_allowed_preflight;
use policy::rules::{Destination, Match, Request, forward_auth};
use ports::Account;
use ports::account::RuleMatches;
use ports::resolved::Resolved;
use serve::{Counting, MissLimits, World, limits};

use crate::refusal::{Refusal, RuleAnswer};
use crate::request::{Kind, RuleEffects, ViewerRequest};
use crate::{Edge, access, behaviors};

pub(crate) use key_sets::KeySets;
pub use key_sets::key_errors;
use lookups::Lookups;
pub(crate) use request::{apply_to_headers, change_headers, choose_origin, pack_headers};

/// The rules that a request meets.
#[derive(Default)]
pub(crate) struct Found {
    matches: Vec<Match>,
    variables: Option<Arc<Variables>>,
}

/// `None` if nothing is to be done about rules at all.
pub(crate) fn find(edge: &Edge, request: &ViewerRequest, account: &mut Account) -> Option<Found> {
    let site = request.site();
    let viewer = request.viewer?;
    let variables =
        (!site.rules.variables().is_empty()).then(|| variables(edge, request, viewer, account));
    let view = Request { variables: variables.as_deref(), ..request_of(request, viewer) };
    let state = edge.world.ledger.state();
    let lookups = Lookups::of(edge, &state);
    let mut matches = match &request.nextjs_url {
        Some(url) => view.matches_through(url, &lookups),
        None if request.kind == Kind::FolderTarget => {
            let requested = account.path.as_ref().unwrap_or(view.path);
            view.guards(
                requested,
                &|index| account.rules.as_ref().is_some_and(|it| it.has(index)),
                &lookups,
            )
        }
        None => view.matches(&lookups),
    };
    if request.kind == Kind::ImageSource
        && let Some(met) = &account.rules
    {
        // The viewer's own URL has been counted already.
        matches.retain(|it| site.rules[it.index].rate_limit.is_none() || !met.has(it.index));
    }
    // These remove headers and cookies from every request.
    let is_for_all = |rule: &Rule| rule.challenge || rule.auth().is_some();
    let has_work = !matches.is_empty()
        || site.origin_budget.is_some()
        || !site.rules.reserved_headers().is_empty()
        || site.rules.iter().any(is_for_all);
    has_work.then_some(Found { matches, variables })
}

/// The guards of the path to which a function has rewritten `request`, besides those that it has
/// passed.
pub(crate) fn find_guards(
    edge: &Edge,
    request: &ViewerRequest,
    account: &Account,
) -> Option<Found> {
    let rules = &request.site().rules;
    let is_met = |index| account.rules.as_ref().is_some_and(|it| it.has(index));
    let state = edge.world.ledger.state();
    let view = request_of(request, request.viewer?);
    let mut matches = view.guards_after_function(&Lookups::of(edge, &state));
    // A server for forward authentication may decide by the path.
    let is_due = |index: usize| !is_met(index) || rules[index].forward_auth.is_some();
    matches.retain(|it| is_due(it.index) && !rules[it.index].allow);
    let variables = request.rule_effects.as_ref().and_then(|it| it.variables.clone());
    (!matches.is_empty()).then_some(Found { matches, variables })
}

/// Also gives the request an id, if a rule needs one.
fn variables(
    edge: &Edge,
    request: &ViewerRequest,
    viewer: Viewer,
    account: &mut Account,
) -> Arc<Variables> {
    let uses = |variable| request.site().rules.variables().contains(&variable);
    if uses(Variable::RequestId) && account.request_id.is_none() {
        let id = HeaderValue::try_from(format!("{:032x}", edge.world.host.dice()));
        account.request_id = id.ok().map(Arc::new);
    }
    let id = account.request_id.as_ref().and_then(|id| id.to_str().ok());
    Arc::new(Variables {
        address: viewer.address(),
        host: request.resolved.requested_url.host.clone(),
        scheme: request.scheme,
        country: uses(Variable::Country)
            .then(|| edge.ports.countries.of(viewer.address()))
            .flatten(),
        request_id: id.unwrap_or_default().to_owned(),
    })
}

/// Whether `request` passes the authentication that rules demand for it.
pub(crate) async fn is_authenticated(
    edge: &Arc<Edge>,
    request: &mut ViewerRequest,
    viewer: Viewer,
) -> bool {
    let view = request_of(request, viewer);
    let handshake = request.handshake.as_deref();
    let allowed_io = request.allowed_io;
    let demanded = view.authentications(&Lookups::of(edge, &edge.world.ledger.state()));
    for method in demanded {
        if auth::check(edge, (view, handshake), method, Mode::Enforce, allowed_io).await.is_err() {
            return false;
        }
    }
    true
}

/// The rules of one request, from before the cache until its response.
pub(crate) struct Rules {
    distribution: Arc<Distribution>,
    /// The URL as the viewer has it.
    path: Path,
    /// Fragments count as part of their page, and cannot be challenged.
    is_fragment: bool,
    /// Whether a rule has allowed or authenticated the viewer.
    is_known: bool,
    is_unknown: bool,
    /// The viewer, if it could solve a challenge: it wants a page.
    browser: Option<Viewer>,
    /// Whether the edge will answer it as a CORS preflight, which never has credentials.
    is_preflight: bool,
    variables: Option<Arc<Variables>>,
    /// The rules that act on the response, or have conditions on it.
    pending: Vec<Match>,
    /// The status before an error page has taken the response's place.
    status: Option<StatusCode>,
    /// The page of a rule with `respond`.
    page: Option<(Path, StatusCode)>,
    /// From a server for forward authentication, which may renew its session.
    set_cookies: Vec<HeaderValue>,
    by_status: Vec<Counting>,
    misses: Vec<Counting>,
    miss_limits: Option<Arc<MissLimits>>,
    /// Those of a rule's own response.
    own_headers: Option<HeaderMap>,
}

impl Rules {
    pub(crate) fn of(request: &ViewerRequest) -> Rules {
        let is_fragment = request.kind == Kind::Fragment;
        Rules {
            distribution: request.resolved.distribution.clone(),
            path: request.resolved.requested_url.path.clone(),
            is_fragment,
            is_known: is_fragment,
            is_unknown: false,
            browser: request.viewer.filter(|_| wants_page(request)),
            is_preflight: false,
            variables: None,
            pending: Vec::new(),
            status: None,
            page: None,
            set_cookies: Vec::new(),
            by_status: Vec::new(),
            misses: Vec::new(),
            miss_limits: None,
            own_headers: None,
        }
    }

    /// Carries out what was found. If the request goes on, `request` has what the later steps need.
    pub(crate) async fn apply(
        &mut self,
        edge: &Arc<Edge>,
        request: &mut ViewerRequest,
        Found { matches, variables }: Found,
        account: &mut Account,
    ) -> Result<(), Refusal> {
        let (distribution, Some(viewer)) = (self.distribution.clone(), request.viewer) else {
            return Ok(());
        };
        if let Some(record) = &mut account.record {
            explain::record(&request_of(request, viewer), &matches, record);
        }
        challenge::answer_solution(&edge.world, request, viewer)?;
        // A function's rewrite leads here a second time.
        let mut effects = request.rule_effects.take().unwrap_or_default();
        effects.variables.clone_from(&variables);
        self.variables = variables;
        let rewritten = matches.iter().find_map(|it| match &it.destination {
            Some(Destination::Rewrite(Some(path)))
                if distribution.rules[it.index].mode == Mode::Enforce =>
            {
                Some(rewrite(&request.resolved, path.clone()))
            }
            _ => None,
        });
        let behavior = rewritten.as_ref().unwrap_or(&request.resolved).behavior();
        self.is_preflight = is_allowed_preflight(behavior, &request.method, &request.headers);
        for found in matches {
            let index = found.index;
            let rule = &distribution.rules[index];
            let is_enforced = rule.mode == Mode::Enforce;
            if self.is_preflight
                && (rule.auth().is_some() || rule.rate_limit.is_some() || rule.challenge)
            {
                continue;
            }
            if !found.needs_response {
                self.note_match(index, account);
            }
            if is_enforced && rule.origin.is_some() {
                effects.origin = Some(index);
            }
            if !found.needs_response
                && is_enforced
                && let Some(answer) = self.answer(rule, &found)
            {
                // HSTS preloading needs HTTPS on the same host first.
                if rule.when.scheme.is_none() {
                    access::redirect_to_https(request)?;
                }
                return Err(answer.into());
            }
            let verdict = match found.destination {
                Some(Destination::Rewrite(None)) if is_enforced => Err(Refusal::Target),
                Some(_) => Ok(()),
                None => {
                    self.act(edge, (request, viewer), (index, rule), &mut effects, account).await
                }
            };
            if found.needs_response
                || rule.response_headers.is_some()
                || rule.bandwidth_limit.is_some()
            {
                self.pending.push(found);
            }
            if let Err(refusal) = verdict {
                account.note_refusal(index);
                (rule.mode == Mode::Count).then_some(()).ok_or(refusal)?;
            }
        }
        self.is_unknown = distribution.origin_budget.is_some()
            && !self.is_known
            && !challenge::is_exempt(edge, &request_of(request, viewer));
        if !self.misses.is_empty() {
            let limits = self.misses.clone();
            self.miss_limits = Some(Arc::new(MissLimits { limits, are_checked: false.into() }));
        }
        (effects.is_unknown, effects.miss_limits) = (self.is_unknown, self.miss_limits.clone());
        if let Some(resolved) = rewritten {
            if !self.is_preflight && !effects.applied.is_empty() {
                let path = &resolved.requested_url.path;
                Box::pin(self.authenticate_rewritten(edge, (request, viewer), path)).await?;
            }
            behaviors::rewrite(request, resolved, account);
            account.target = Some(request.resolved.target());
        }
        request::remove_token_parameters(&effects.applied, &mut request.resolved);
        request.rule_effects = Some(effects);
        Ok(())
    }

    /// Asks the servers for forward authentication that guard the `path` to which a rule rewrites
    /// `request` about that path, since they may decide by it.
    async fn authenticate_rewritten(
        &mut self,
        edge: &Arc<Edge>,
        (request, viewer): (&mut ViewerRequest, Viewer),
        path: &Path,
    ) -> Result<(), Refusal> {
        let view = Request { path, ..request_of(request, viewer) };
        let handshake = request.handshake.as_deref();
        let allowed_io = request.allowed_io;
        let demanded = view.authentications(&Lookups::of(edge, &edge.world.ledger.state()));
        for method in demanded.into_iter().filter(|it| matches!(it, Auth::Forward(_))) {
            let renewed = forward_auth::with_cookies(&request.headers, &self.set_cookies);
            let shown = (Request { headers: &renewed, ..view }, handshake);
            let identity = auth::check(edge, shown, method, Mode::Enforce, allowed_io).await?;
            self.set_cookies.extend(identity.set_cookies);
        }
        Ok(())
    }

    /// The response of `rule`, if it makes one.
    fn answer(&mut self, rule: &Rule, found: &Match) -> Option<RuleAnswer> {
        match &found.destination {
            Some(Destination::Redirect(status, location)) => {
                Some(RuleAnswer::redirect(*status, "rule-redirect", location))
            }
            Some(Destination::Error(status)) => Some(RuleAnswer::listed(*status)),
            Some(Destination::Rewrite(_)) | None => {
                let respond = rule.respond.as_deref()?;
                let answer = RuleAnswer::written(respond);
                self.page = respond.page.clone().map(|path| (path, answer.status));
                Some(answer)
            }
        }
    }

    fn note_match(&self, index: usize, account: &mut Account) {
        let none = || Box::new(RuleMatches::none_of(self.distribution.clone()));
        account.rules.get_or_insert_with(none).add(index);
    }

    /// The action of a rule that has no destination. In the mode `count`, it changes nothing.
    async fn act(
        &mut self,
        edge: &Arc<Edge>,
        (request, viewer): (&mut ViewerRequest, Viewer),
        (index, rule): (usize, &Rule),
        effects: &mut RuleEffects,
        account: &mut Account,
    ) -> Result<(), Refusal> {
        let view = request_of(request, viewer);
        let is_enforced = rule.mode == Mode::Enforce;
        match rule.action() {
            Some(Action::Block)
                if !rule.when.country.is_empty() && !edge.ports.countries.are_known() =>
            {
                let reason = "this edge cannot tell your country: it has no database of countries";
                let status = StatusCode::SERVICE_UNAVAILABLE;
                return Err(RuleAnswer::new(status, "no-countries", reason).into());
            }
            Some(Action::Block) => return Err(Refusal::BlockedByRule),
            Some(Action::RateLimit(_) | Action::Challenge) if self.is_fragment => {}
            Some(Action::RateLimit(limit)) => {
                self.limit(&edge.world, &view, (index, rule), limit, account)?
            }
            Some(Action::Challenge) => challenge::require_pass(&edge.world, &view, self.browser)?,
            // A server for forward authentication would redirect, set cookies and log.
            Some(Action::Authenticate(_)) if !is_enforced && rule.forward_auth.is_some() => {}
            Some(Action::Authenticate(method)) => {
                // No password may be asked for before the redirect to HTTPS.
                access::scheme_and_method(request)?;
                if rule.basic_auth.is_some() && is_enforced {
                    access::protect_password(edge, request)?;
                }
                let renewed = forward_auth::with_cookies(&request.headers, &self.set_cookies);
                let shown = (Request { headers: &renewed, ..view }, request.handshake.as_deref());
                let identity =
                    Box::pin(auth::check(edge, shown, method, rule.mode, request.allowed_io))
                        .await?;
                if let Some(record) = &mut account.record
                    && identity.is_assumed
                    && is_enforced
                {
                    record.assumes_credentials = true;
                    record.add(format!(
                        "{}: not checked; the rest holds for valid credentials",
                        rule.label(index)
                    ));
                }
                if is_enforced {
                    effects.applied.push(index);
                    effects.identity.extend(identity.headers);
                    effects.is_authenticated = true;
                    effects.has_credentials |= !method.is_shared();
                    self.set_cookies.extend(identity.set_cookies);
                    self.is_known = true;
                }
            }
            _ if !is_enforced => {}
            Some(Action::Allow) => self.is_known = true,
            Some(Action::RequestHeaders(_)) => effects.applied.push(index),
            Some(Action::BypassCache) => effects.bypasses_cache = true,
            Some(Action::PurgeTags(_)) => {
                effects.bypasses_cache = true;
                effects.purges.push(index);
            }
            Some(
                Action::Redirect(_)
                | Action::RedirectList(_)
                | Action::Respond(_)
                | Action::Rewrite(_)
                | Action::Origin(_)
                | Action::ResponseHeaders(_)
                | Action::BandwidthLimit(_),
            )
            | None => {}
        }
        Ok(())
    }

    fn limit(
        &mut self,
        world: &Arc<World>,
        request: &Request<'_>,
        (index, rule): (usize, &Rule),
        settings: &RateLimit,
        account: &mut Account,
    ) -> Result<(), Refusal> {
        let limit = Limit { requests: settings.requests, per: settings.per.length() };
        let (site, client) = (&self.distribution.name, request.client(&settings.by));
        let key =
            limits::key(world.ledger.state().secret(), site, (&rule.label(index), limit), &client);
        let (is_enforced, is_by_status) =
            (rule.mode == Mode::Enforce, !settings.statuses.is_empty());
        let counting = Counting { index, is_enforced, key, limit, is_by_status };
        if settings.only_misses {
            self.misses.push(counting);
            return Ok(());
        }
        self.by_status.extend(is_by_status.then_some(counting));
        Ok(limits::check(world, counting, account)?)
    }
}

/// The request for `resolved` after a rule has rewritten it to `path`.
pub(crate) fn rewrite(resolved: &Resolved, path: Path) -> Resolved {
    let path = policy::asked(&resolved.distribution, path);
    let asked = Attributes { path, ..resolved.requested_url.as_ref().clone() };
    Resolved::of(resolved.distribution.clone(), Arc::new(asked)).rewritten_from(resolved)
}

/// `request` as rules see it.
pub(crate) fn request_of(request: &ViewerRequest, viewer: Viewer) -> Request<'_> {
    let ViewerRequest { method, scheme, port, headers, resolved, .. } = request;
    let (distribution, Attributes { host, path, .. }) =
        (&*resolved.distribution, &*resolved.requested_url);
    Request {
        distribution,
        method,
        scheme: *scheme,
        host,
        port: *port,
        path,
        headers,
        viewer,
        is_fragment: request.kind == Kind::Fragment,
        variables: None,
    }
}

fn wants_page(request: &ViewerRequest) -> bool {
    request.is_cacheable_method()
        && request.websocket.is_none()
        && policy::accept::wants_page(&request.headers)
}

//! Rules: carries out those that a viewer's request meets, at its edge, before the cache is
//! searched. `policy::rules` finds them.

mod auth;
mod challenge;
mod explain;
mod key_sets;
mod lookups;
mod request;
mod service;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use flow::rate_limit::Limit;
use http::header::SET_COOKIE;
use http::{HeaderMap, HeaderValue};
use model::rule::{Action, Mode, RateLimit};
use model::{Attributes, Distribution, Path, Rule, Viewer};
use policy::rules::{Destination, Match, Request, holds_for_response};
use ports::Account;
use ports::account::RuleMatches;
use ports::resolved::Resolved;
use serve::{Counting, MissLimits, Refusal, Response, RuleAnswer, World, limits};
use wire::exchange::Failure;

use crate::request::{Io, Kind, RuleEffects, ViewerRequest};
use crate::{Edge, access};

pub(crate) use key_sets::KeySets;
use lookups::Lookups;
pub(crate) use request::{change_headers, pack_headers};

/// The rules that `request` meets; `None` if nothing is to be done about rules at all.
pub(crate) fn find(edge: &Edge, request: &ViewerRequest) -> Option<Vec<Match>> {
    let (distribution, state) = (&request.resolved.distribution, edge.world.ledger.state());
    let matches = request_of(request, request.viewer?).matches(&Lookups::of(edge, &state));
    // These remove headers and cookies from every request.
    let is_for_all = |rule: &Rule| rule.challenge || rule.auth().is_some();
    let has_work =
        distribution.origin_budget.is_some() || distribution.rules.iter().any(is_for_all);
    (has_work || !matches.is_empty()).then_some(matches)
}

/// Whether `request` passes the authentication that rules demand for it.
pub(crate) async fn is_authenticated(edge: &Arc<Edge>, request: Request<'_>) -> bool {
    let demanded = request.authentications(&Lookups::of(edge, &edge.world.ledger.state()));
    for method in demanded {
        if auth::check(edge, request, method, Mode::Enforce, Io::ALL).await.is_err() {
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
    response_headers: Vec<usize>,
    /// The rules whose other conditions are about the response.
    undecided: Vec<usize>,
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
            path: request.resolved.asked.path.clone(),
            is_fragment,
            is_known: is_fragment,
            is_unknown: false,
            browser: request.viewer.filter(|_| wants_page(request)),
            response_headers: Vec::new(),
            undecided: Vec::new(),
            set_cookies: Vec::new(),
            by_status: Vec::new(),
            misses: Vec::new(),
            miss_limits: None,
            own_headers: None,
        }
    }

    /// Carries out `matches`. If the request goes on, `request` has what the later steps need.
    pub(crate) async fn apply(
        &mut self,
        edge: &Arc<Edge>,
        request: &mut ViewerRequest,
        matches: Vec<Match>,
        account: &mut Account,
    ) -> Result<(), Refusal> {
        let (distribution, Some(viewer)) = (self.distribution.clone(), request.viewer) else {
            return Ok(());
        };
        if let Some(record) = &mut account.record {
            explain::record(&request_of(request, viewer), &matches, record);
        }
        challenge::answer_solution(&edge.world, request, viewer)?;
        let (mut effects, mut rewritten) = (Box::<RuleEffects>::default(), None);
        for Match { index, destination } in matches {
            let rule = &distribution.rules[index];
            match rule.when.needs_response() {
                true => self.undecided.push(index),
                false => self.note_match(index, account),
            }
            let verdict = match destination {
                Some(_) if rule.mode == Mode::Count => continue,
                Some(Destination::Redirect(status, location)) => {
                    return Err(RuleAnswer::redirect(status, "rule-redirect", &location).into());
                }
                Some(Destination::Rewrite(path)) => {
                    path.map(|it| rewritten = Some(it)).ok_or(Refusal::Target)
                }
                None => {
                    self.act(edge, (request, viewer), (index, rule), &mut effects, account).await
                }
            };
            if let Err(refusal) = verdict {
                account.note_refusal(index);
                (rule.mode == Mode::Count).then_some(()).ok_or(refusal)?;
            }
        }
        self.is_unknown = distribution.origin_budget.is_some()
            && !self.is_known
            && !challenge::is_exempt(edge, &request_of(request, viewer));
        if !self.misses.is_empty() {
            let limits = std::mem::take(&mut self.misses);
            self.miss_limits = Some(Arc::new(MissLimits { limits, are_checked: false.into() }));
        }
        (effects.is_unknown, effects.miss_limits) = (self.is_unknown, self.miss_limits.clone());
        request.rule_effects = Some(effects);
        if let Some(path) = rewritten {
            request.resolved = rewrite(&request.resolved, path);
            account.target = Some(request.resolved.target());
        }
        Ok(())
    }

    /// What the viewer gets for `refusal`: beyond the origin's budget, perhaps a challenge.
    pub(crate) fn refusal(&mut self, world: &World, refusal: Refusal) -> Refusal {
        let refusal = match refusal {
            Refusal::Failed(Failure::OverBudget) if self.is_unknown => {
                challenge::beyond_budget(world, &self.distribution, self.browser, &self.path).into()
            }
            other => other,
        };
        self.own_headers = refusal.rule_headers();
        refusal
    }

    /// Counts the response by its status, and changes its headers.
    pub(crate) fn finish(
        self,
        world: &Arc<World>,
        mut response: Response,
        account: &mut Account,
    ) -> Response {
        let rules = &self.distribution.rules;
        for index in &self.undecided {
            if holds_for_response(&rules[*index], response.status, response.headers.unpacked()) {
                self.note_match(*index, account);
            }
        }
        let missed = self.miss_limits.iter().filter(|it| it.are_checked.load(Ordering::Relaxed));
        let is_refused = self.own_headers.is_some() && response.status.as_u16() == 429;
        for Counting { index, key, limit, .. } in
            self.by_status.iter().chain(missed.flat_map(|it| &it.limits))
        {
            let statuses = rules[*index].rate_limit.iter().flat_map(|limit| &limit.statuses);
            if !is_refused && statuses.copied().any(|status| response.status == status) {
                limits::count(world, *key, *limit);
            }
        }
        for changes in
            self.response_headers.iter().filter_map(|at| rules[*at].response_headers.as_ref())
        {
            policy::rules::headers::change(changes, response.headers.unpacked());
        }
        if let Some(own) = self.own_headers {
            response.headers.unpacked().extend(own);
        }
        for cookie in self.set_cookies {
            response.headers.unpacked().append(SET_COOKIE, cookie);
        }
        response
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
                let identity =
                    Box::pin(auth::check(edge, view, method, rule.mode, request.allowed_io))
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
                    effects.has_credentials |= !method.is_shared();
                    self.set_cookies.extend(identity.set_cookies);
                    self.is_known = true;
                }
            }
            _ if !is_enforced => {}
            Some(Action::Allow) => self.is_known = true,
            Some(Action::RequestHeaders(_)) => effects.applied.push(index),
            Some(Action::ResponseHeaders(_)) => self.response_headers.push(index),
            Some(Action::BypassCache) => effects.bypasses_cache = true,
            Some(Action::PurgeTags(_)) => {
                effects.bypasses_cache = true;
                effects.purges.push(index);
            }
            Some(Action::Redirect(_) | Action::RedirectList(_) | Action::Rewrite(_)) | None => {}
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
        limits::check(world, counting, account)
    }
}

/// The request for `resolved` after a rule has rewritten it to `path`.
pub(crate) fn rewrite(resolved: &Resolved, path: Path) -> Resolved {
    let path = policy::asked(&resolved.distribution, path);
    let asked = Attributes { path, ..resolved.asked.as_ref().clone() };
    Resolved::of(resolved.distribution.clone(), Arc::new(asked)).rewritten_from(resolved)
}

/// `request` as rules see it.
pub(crate) fn request_of(request: &ViewerRequest, viewer: Viewer) -> Request<'_> {
    let ViewerRequest { method, scheme, port, headers, resolved, .. } = request;
    let (distribution, Attributes { host, path, .. }) = (&*resolved.distribution, &*resolved.asked);
    Request { distribution, method, scheme: *scheme, host, port: *port, path, headers, viewer }
}

fn wants_page(request: &ViewerRequest) -> bool {
    request.is_cacheable_method()
        && request.websocket.is_none()
        && policy::accept::wants_page(&request.headers)
}

//! Rules: carries out those that a viewer's request meets, at its edge, before the cache is
//! searched. `policy::rules` finds them.

mod auth;
mod challenge;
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
use policy::rules::{Destination, Match, Request};
use ports::Account;
use ports::account::RuleMatches;
use ports::resolved::Resolved;
use serve::refusal::{Refusal, RuleAnswer};
use serve::ruled::{Counting, MissLimits, Ruled};
use serve::{Response, World, limits};
use wire::exchange::Failure;

use crate::enforce;
use crate::visit::Visit;

use lookups::Lookups;
pub(crate) use request::{change_headers, pack_headers};

/// The rules that `visit` meets; `None` if nothing is to be done about rules at all.
pub(crate) fn find(world: &World, visit: &Visit) -> Option<Vec<Match>> {
    let (distribution, state) = (&visit.resolved.distribution, world.ledger.state());
    let matches = request_of(visit, visit.viewer?).matches(&Lookups::of(world, &state));
    // These remove headers and cookies from every request.
    let is_for_all = |rule: &Rule| rule.challenge || rule.auth().is_some();
    let has_work =
        distribution.origin_budget.is_some() || distribution.rules.iter().any(is_for_all);
    (has_work || !matches.is_empty()).then_some(matches)
}

/// Whether `request` passes the authentication that rules demand for it.
pub(crate) async fn is_authenticated(world: &Arc<World>, request: Request<'_>) -> bool {
    let demanded = request.authentications(&Lookups::of(world, &world.ledger.state()));
    for method in demanded {
        if auth::check(world, request, method, Mode::Enforce).await.is_err() {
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
    /// From a server for forward authentication, which may renew its session.
    set_cookies: Vec<HeaderValue>,
    by_status: Vec<Counting>,
    misses: Vec<Counting>,
    miss_limits: Option<Arc<MissLimits>>,
    /// Those of a rule's own response.
    own_headers: Option<HeaderMap>,
}

impl Rules {
    pub(crate) fn of(visit: &Visit, is_fragment: bool) -> Rules {
        Rules {
            distribution: visit.resolved.distribution.clone(),
            path: visit.resolved.asked.path.clone(),
            is_fragment,
            is_known: is_fragment,
            is_unknown: false,
            browser: visit.viewer.filter(|_| wants_page(visit)),
            response_headers: Vec::new(),
            set_cookies: Vec::new(),
            by_status: Vec::new(),
            misses: Vec::new(),
            miss_limits: None,
            own_headers: None,
        }
    }

    /// Carries out `matches`. If the request goes on, `visit` has what the later steps need.
    pub(crate) async fn apply(
        &mut self,
        world: &Arc<World>,
        visit: &mut Visit,
        matches: Vec<Match>,
        account: &mut Account,
    ) -> Result<(), Refusal> {
        let (distribution, Some(viewer)) = (self.distribution.clone(), visit.viewer) else {
            return Ok(());
        };
        challenge::answer_solution(world, visit, viewer)?;
        let (mut ruled, mut rewritten) = (Box::<Ruled>::default(), None);
        for Match { index, destination } in matches {
            let none = || Box::new(RuleMatches::none_of(distribution.clone()));
            account.rules.get_or_insert_with(none).add(index);
            let rule = &distribution.rules[index];
            let verdict = match destination {
                Some(_) if rule.mode == Mode::Count => continue,
                Some(Destination::Redirect(status, location)) => {
                    return Err(RuleAnswer::redirect(status, "rule-redirect", &location).into());
                }
                Some(Destination::Rewrite(path)) => {
                    path.map(|it| rewritten = Some(it)).ok_or(Refusal::Target)
                }
                None => self.act(world, (visit, viewer), (index, rule), &mut ruled, account).await,
            };
            if let Err(refusal) = verdict {
                account.note_refusal(index);
                (rule.mode == Mode::Count).then_some(()).ok_or(refusal)?;
            }
        }
        self.is_unknown = distribution.origin_budget.is_some()
            && !self.is_known
            && !challenge::is_exempt(world, &request_of(visit, viewer));
        if !self.misses.is_empty() {
            let limits = std::mem::take(&mut self.misses);
            self.miss_limits = Some(Arc::new(MissLimits { limits, are_checked: false.into() }));
        }
        (ruled.is_unknown, ruled.miss_limits) = (self.is_unknown, self.miss_limits.clone());
        visit.ruled = Some(ruled);
        if let Some(path) = rewritten {
            let path = policy::asked(&distribution, path);
            let asked = Attributes { path, ..visit.resolved.asked.as_ref().clone() };
            let target = Resolved::of(distribution, Arc::new(asked));
            visit.resolved = target.rewritten_from(&visit.resolved);
            account.target = Some(visit.resolved.target());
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
    pub(crate) fn finish(self, world: &Arc<World>, mut response: Response) -> Response {
        let rules = &self.distribution.rules;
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

    /// The action of a rule that has no destination. In the mode `count`, it changes nothing.
    async fn act(
        &mut self,
        world: &Arc<World>,
        (visit, viewer): (&mut Visit, Viewer),
        (index, rule): (usize, &Rule),
        ruled: &mut Ruled,
        account: &mut Account,
    ) -> Result<(), Refusal> {
        let (request, is_enforced) = (request_of(visit, viewer), rule.mode == Mode::Enforce);
        match rule.action() {
            Some(Action::Block) => return Err(Refusal::BlockedByRule),
            Some(Action::RateLimit(_) | Action::Challenge) if self.is_fragment => {}
            Some(Action::RateLimit(limit)) => {
                self.limit(world, &request, (index, rule), limit, account)?
            }
            Some(Action::Challenge) => challenge::require_pass(world, &request, self.browser)?,
            // A server for forward authentication would redirect, set cookies and log.
            Some(Action::Authenticate(_)) if !is_enforced && rule.forward_auth.is_some() => {}
            Some(Action::Authenticate(method)) => {
                // No password may be asked for before the redirect to HTTPS.
                enforce::access(visit)?;
                let identity = Box::pin(auth::check(world, request, method, rule.mode)).await?;
                if is_enforced {
                    ruled.applied.push(index);
                    ruled.identity.extend(identity.headers);
                    ruled.has_credentials |= !method.is_shared();
                    self.set_cookies.extend(identity.set_cookies);
                    self.is_known = true;
                }
            }
            _ if !is_enforced => {}
            Some(Action::Allow) => self.is_known = true,
            Some(Action::RequestHeaders(_)) => ruled.applied.push(index),
            Some(Action::ResponseHeaders(_)) => self.response_headers.push(index),
            Some(Action::BypassCache) => ruled.bypasses_cache = true,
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

/// `visit` as rules see it.
pub(crate) fn request_of(visit: &Visit, viewer: Viewer) -> Request<'_> {
    let Visit { method, scheme, port, headers, resolved, .. } = visit;
    let (distribution, Attributes { host, path, .. }) = (&*resolved.distribution, &*resolved.asked);
    Request { distribution, method, scheme: *scheme, host, port: *port, path, headers, viewer }
}

fn wants_page(visit: &Visit) -> bool {
    visit.is_cacheable_method()
        && visit.websocket.is_none()
        && policy::accept::wants_page(&visit.headers)
}

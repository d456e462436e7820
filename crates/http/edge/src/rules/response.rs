//! What rules do with a response: put their own in its place, count it, change its headers and limit
//! its speed.

use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use http::header::{CONTENT_TYPE, RETRY_AFTER, SET_COOKIE};
use http::{HeaderMap, HeaderValue, StatusCode};
use model::rule::Mode;
use model::{Distribution, Path};
use policy::rules::headers::change_response;
use policy::rules::{Match, holds_for_response};
use ports::Account;
use serve::{Counting, Response, World, limits};
use wire::exchange::Failure;

use super::{Rules, challenge};
use crate::refusal::Refusal;

impl Rules {
    /// Decides the conditions on the response, before any error page. Returns what the viewer gets.
    pub(crate) fn judge(
        &mut self,
        world: &World,
        mut answered: Result<Response, Refusal>,
        account: &mut Account,
    ) -> Result<Response, Refusal> {
        if self.pending.iter().any(|it| it.needs_response) {
            if let Some(own) = self.replacement(&mut answered, account) {
                answered = Err(own);
            }
            self.keep_matching(&mut answered, account);
        }
        if self.is_unknown && matches!(answered, Err(Refusal::Failed(Failure::OverBudget))) {
            let answer =
                challenge::beyond_budget(world, &self.distribution, self.browser, &self.path);
            answered = Err(answer.into());
        }
        self.status = Some(status_of(&answered));
        self.own_headers = answered.as_ref().err().and_then(Refusal::rule_headers);
        if let Some(own) = self.own_headers.as_mut().filter(|_| self.page.is_some()) {
            own.remove(CONTENT_TYPE);
        }
        answered
    }

    /// The page that a rule sends, and its status.
    pub(crate) fn take_page(&mut self) -> Option<(Path, StatusCode)> {
        self.page.take().filter(|_| self.own_headers.is_some())
    }

    /// Counts the response by its status, changes its headers, and limits its speed.
    pub(crate) fn finish(self, world: &Arc<World>, response: &mut Response) {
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
        let is_error = |status: StatusCode| status.as_u16() >= 400;
        let was_error = self.status.is_some_and(is_error);
        let pending = self.pending.iter().map(|it| &rules[it.index]);
        let mut bandwidth_limit = None;
        for rule in pending.filter(|rule| rule.mode == Mode::Enforce) {
            if let Some(changes) = &rule.response_headers {
                // ESI and functions can fail after the conditions were decided.
                let is_unnamed_error =
                    if was_error { !rule.when.names_status() } else { is_error(response.status) };
                let headers = response.headers.unpacked();
                change_response(changes, self.variables.as_deref(), is_unnamed_error, headers);
            }
            bandwidth_limit = bandwidth_limit.or(rule.bandwidth_limit);
        }
        if let Some(own) = self.own_headers {
            let headers = response.headers.unpacked();
            headers.extend(own);
            // It tells crawlers that the pages are not gone, as during maintenance.
            if response.status == StatusCode::SERVICE_UNAVAILABLE {
                headers.entry(RETRY_AFTER).or_insert(HeaderValue::from_static("120"));
            }
        }
        if !self.set_cookies.is_empty() {
            policy::rules::forward_auth::make_private(response.headers.unpacked());
        }
        for cookie in self.set_cookies {
            response.headers.unpacked().append(SET_COOKIE, cookie);
        }
        if let Some(limit) = bandwidth_limit {
            response.throttle(world, limit);
        }
    }

    /// The answer of the first rule that replaces the origin's response, or its failure. What a guard
    /// has refused stays as it is.
    fn replacement(
        &mut self,
        answered: &mut Result<Response, Refusal>,
        account: &mut Account,
    ) -> Option<Refusal> {
        if !matches!(answered, Ok(_) | Err(Refusal::Failed(_))) {
            return None;
        }
        let site = self.distribution.clone();
        for found in self.pending.clone() {
            let rule = &site.rules[found.index];
            if answers(&site, &found) && holds(&site, &found, answered) {
                self.note_match(found.index, account);
                if rule.mode == Mode::Enforce {
                    return self.answer(rule, &found).map(Refusal::from);
                }
            }
        }
        None
    }

    /// Keeps those of the other rules whose conditions the response meets.
    fn keep_matching(&mut self, answered: &mut Result<Response, Refusal>, account: &mut Account) {
        for found in mem::take(&mut self.pending) {
            if !found.needs_response {
                self.pending.push(found);
            } else if !answers(&self.distribution, &found)
                && holds(&self.distribution, &found, answered)
            {
                self.note_match(found.index, account);
                self.pending.push(found);
            }
        }
    }
}

fn answers(site: &Distribution, found: &Match) -> bool {
    found.destination.is_some() || site.rules[found.index].respond.is_some()
}

fn holds(site: &Distribution, found: &Match, answered: &mut Result<Response, Refusal>) -> bool {
    let rule = &site.rules[found.index];
    match answered {
        Ok(response) => holds_for_response(rule, response.status, response.headers.unpacked()),
        Err(refusal) => {
            let headers: HeaderMap = refusal.rule_headers().unwrap_or_default();
            holds_for_response(rule, refusal.status(), &headers)
        }
    }
}

fn status_of(answered: &Result<Response, Refusal>) -> StatusCode {
    answered.as_ref().map_or_else(Refusal::status, |response| response.status)
}

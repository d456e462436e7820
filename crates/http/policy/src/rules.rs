//! The rules of a distribution: which of them a request meets, and what they would do.
//!
//! Counting, hashing and asking other servers are left to the caller.

mod conditions;
mod target;
pub mod basic;
pub mod challenge;
pub mod forward_auth;
pub mod headers;
pub mod jwt;
pub mod purges;

use std::net::IpAddr;

use http::header::USER_AGENT;
use http::{HeaderMap, Method, StatusCode};
use model::fields::folder::is_respelling;
use model::rule::{Action, Auth, Client, Mode, Variables};
use model::{Country, DefinitionName, Distribution, Host, Path, RedirectList, Rule, Viewer};

use crate::cookies;
use crate::readings::Readings;
use crate::verdict::Scheme;
use conditions::{Paths, Rewritten};

pub use conditions::{holds_for_response, may_guard, treats_alike};

/// A viewer's request, as rules see it.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// Its distribution.
    pub distribution: &'a Distribution,
    /// The method.
    pub method: &'a Method,
    /// The scheme.
    pub scheme: Scheme,
    /// The host.
    pub host: &'a Host,
    /// The port in `Host`, if there is one.
    pub port: Option<u16>,
    /// The canonical path with its query.
    pub path: &'a Path,
    /// The headers as they were sent.
    pub headers: &'a HeaderMap,
    /// Who sent it.
    pub viewer: Viewer,
    /// Whether it is for an ESI fragment.
    pub is_fragment: bool,
    /// The values of variables, if the rules have any.
    pub variables: Option<&'a Variables>,
}

/// What rules look up.
pub trait Lookups {
    /// Whether the address set `name` has `address`.
    fn has_address(&self, name: &DefinitionName, address: IpAddr) -> bool;
    /// The country of `address`, if it is known.
    fn country(&self, address: IpAddr) -> Option<Country>;
    /// Whether there is a table of countries at all.
    fn has_countries(&self) -> bool {
        true
    }
    /// The redirect list `name`.
    fn redirect_list(&self, name: &DefinitionName) -> Option<&RedirectList>;
}

/// A rule that a request meets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Match {
    /// Its index among the distribution's rules.
    pub index: usize,
    /// Where it sends the request, if it is a redirect or a rewrite.
    pub destination: Option<Destination>,
    /// Whether the rule only applies if the response meets its conditions too.
    pub needs_response: bool,
}

/// Where a rule sends one request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// To this location.
    Redirect(StatusCode, String),
    /// Nowhere: a redirect list has this error for it.
    Error(StatusCode),
    /// To this path; `None` if the captures would lead out of the target's directory.
    Rewrite(Option<Path>),
}

impl<'a> Request<'a> {
    /// The rules that it meets, in their order, up to the first that is sure to answer it. Only the
    /// first rewrite applies, and then guards are matched against both paths.
    pub fn matches(&self, lookups: &dyn Lookups) -> Vec<Match> {
        let asked = Readings::of(self.distribution, self.path);
        let rules = &self.distribution.rules;
        let candidates = rules.candidates(self.host, asked.only(), self.viewer.address());
        let matches = self.find(candidates, &Paths { asked: &asked, rewritten: None }, lookups);
        let Some(Match { index, destination: Some(Destination::Rewrite(Some(path))), .. }) =
            matches.last().filter(|last| rules[last.index].mode == Mode::Enforce)
        else {
            return matches;
        };
        let named = rules[*index].rewrite.as_ref().and_then(target::without_captures);
        let rewritten = Rewritten {
            index: *index,
            served: Readings::of(self.distribution, path),
            named: named.as_ref().map(|path| Readings::of(self.distribution, path)),
        };
        let paths = Paths { asked: &asked, rewritten: Some(&rewritten) };
        self.find(Vec::from_iter(0..rules.len()), &paths, lookups)
    }

    /// The same if the viewer has asked for its path through the URL `outer`. The rules of that
    /// hold too, except those that would lead elsewhere, lift a guard, or change headers.
    pub fn matches_through(&self, outer: &Path, lookups: &dyn Lookups) -> Vec<Match> {
        let mut matches = Request { path: outer, ..*self }.matches(lookups);
        matches.retain(|it| {
            let rule = &self.distribution.rules[it.index];
            !rule.allow
                && rule.rewrite.is_none()
                && rule.origin.is_none()
                && rule.request_headers.is_none()
                && rule.response_headers.is_none()
        });
        matches.extend(self.matches(lookups));
        // Of two matches of one rule, one that answers at once counts: no later guard was looked at.
        matches.sort_by_key(|it| (it.index, it.needs_response));
        matches.dedup_by_key(|it| it.index);
        matches
    }

    /// The guards that it meets if the viewer gets its file at the `requested` URL, which has met the rules
    /// for which `is_met` holds. A rule that leads elsewhere counts as one, unless it only
    /// changes the spelling of the page, or leads back.
    pub fn guards(
        &self,
        requested: &Path,
        is_met: &dyn Fn(usize) -> bool,
        lookups: &dyn Lookups,
    ) -> Vec<Match> {
        let rules = &self.distribution.rules;
        let is_guard = |index: &usize| match rules[*index].action() {
            Some(
                Action::Allow
                | Action::Block
                | Action::Respond(_)
                | Action::Authenticate(_)
                | Action::Challenge
                | Action::BypassCache,
            ) => true,
            Some(
                Action::RateLimit(_)
                | Action::Redirect(_)
                | Action::RedirectList(_)
                | Action::Rewrite(_),
            ) => !is_met(*index),
            Some(
                Action::Origin(_)
                | Action::RequestHeaders(_)
                | Action::ResponseHeaders(_)
                | Action::BandwidthLimit(_)
                | Action::PurgeTags(_),
            )
            | None => false,
        };
        let asked = Readings::of(self.distribution, self.path);
        let paths = Paths { asked: &asked, rewritten: None };
        let mut indexes = Vec::from_iter((0..rules.len()).filter(is_guard));
        let own = self.path.without_query();
        let respells = |it: &&Match| match &it.destination {
            Some(Destination::Redirect(_, to)) => {
                let (_, host, path) = model::url::split(to);
                (host.is_empty() || target::is_own_host(self, to))
                    && (is_respelling(path, own) && path.split('?').next() != Some(own)
                        || path.split('?').next() == Some(requested.without_query()))
                    && !rules[it.index].when.and_negated().any(conditions::is_about_viewer)
            }
            Some(Destination::Error(_) | Destination::Rewrite(_)) | None => false,
        };
        loop {
            let matches = self.find(indexes.clone(), &paths, lookups);
            let Some(left_out) = matches.iter().find(respells) else { return matches };
            indexes.retain(|index| *index != left_out.index);
        }
    }

    /// The guards, limits and bypasses that it meets if a function has chosen its path.
    pub fn guards_after_function(&self, lookups: &dyn Lookups) -> Vec<Match> {
        let rules = &self.distribution.rules;
        let protects = |index: &usize| {
            let rule = &rules[*index];
            rule.is_guard() || rule.allow || rule.bypass_cache || rule.rate_limit.is_some()
        };
        let asked = Readings::of(self.distribution, self.path);
        let paths = Paths { asked: &asked, rewritten: None };
        self.find(Vec::from_iter((0..rules.len()).filter(protects)), &paths, lookups)
    }

    /// How it must be authenticated, whatever other rules would do with it first.
    pub fn authentications(&self, lookups: &dyn Lookups) -> Vec<Auth<'a>> {
        let asked = Readings::of(self.distribution, self.path);
        let paths = Paths { asked: &asked, rewritten: None };
        let applies = |(index, rule): &(usize, &Rule)| {
            rule.mode == Mode::Enforce && conditions::hold((*index, rule), self, &paths, lookups)
        };
        let rules = self.distribution.rules.iter().enumerate();
        rules.filter(applies).filter_map(|(_, rule)| rule.auth()).collect()
    }

    /// Those of the rules at `indexes` that it meets. Stops at a rewrite that `paths` lacks.
    fn find(&self, indexes: Vec<usize>, paths: &Paths<'_>, lookups: &dyn Lookups) -> Vec<Match> {
        let mut matches = Vec::new();
        let mut is_allowed = false;
        let mut is_rewritten = false;
        let mut has_origin = false;
        for index in indexes {
            let rule = &self.distribution.rules[index];
            if !conditions::hold((index, rule), self, paths, lookups) {
                continue;
            }
            let mut needs_response = rule.when.needs_response();
            let destination = match rule.action() {
                _ if has_origin && rule.origin.is_some() => continue,
                Some(Action::Block | Action::RateLimit(_) | Action::Challenge) if is_allowed => {
                    continue;
                }
                Some(Action::Challenge) if self.is_verified_crawler(lookups) => continue,
                Some(Action::Rewrite(_)) if is_rewritten => continue,
                Some(Action::Rewrite(to)) => {
                    Some(Destination::Rewrite(target::rewrite(self.path, &rule.when, to)))
                }
                Some(Action::Redirect(_) | Action::RedirectList(_)) => {
                    let Some((redirect, is_forced)) = self.redirect(rule, lookups) else {
                        continue;
                    };
                    needs_response &= !is_forced;
                    Some(redirect)
                }
                Some(_) | None => None,
            };
            matches.push(Match { index, destination: destination.clone(), needs_response });
            has_origin |= rule.origin.is_some() && rule.mode == Mode::Enforce;
            match destination {
                _ if rule.mode == Mode::Count || needs_response => {}
                Some(Destination::Rewrite(Some(_))) if paths.rewritten.is_some() => {
                    is_rewritten = true;
                }
                None if !rule.block && rule.respond.is_none() => is_allowed |= rule.allow,
                Some(_) | None => break,
            }
        }
        matches
    }

    /// Whether it names one of the distribution's crawlers, and comes from its addresses.
    pub fn is_verified_crawler(&self, lookups: &dyn Lookups) -> bool {
        let agent = self.headers.get(USER_AGENT).map_or(&[][..], |agent| agent.as_bytes());
        self.distribution.crawlers.iter().any(|crawler| {
            let name = crawler.user_agent.as_bytes();
            agent.windows(name.len().max(1)).any(|part| part.eq_ignore_ascii_case(name))
                && lookups.has_address(&crawler.address_set, self.viewer.address())
        })
    }

    /// What identifies its client for a rate limit. A value cannot pass for an address.
    pub fn client(&self, by: &Client) -> String {
        let value = match by {
            Client::Address => None,
            Client::Header(name) => self.headers.get(name.as_header()).map(|it| it.as_bytes()),
            Client::Cookie(name) => cookies::values(self.headers, name).next(),
        };
        match value.filter(|value| !value.is_empty()) {
            Some(value) => format!("={}", value.escape_ascii()),
            None => self.viewer.subscriber().to_string(),
        }
    }

    /// Its scheme, host and port, as a URL begins.
    pub fn origin(&self) -> String {
        target::origin(self.scheme, self.host, self.port)
    }

    /// Also whether it is forced.
    fn redirect(&self, rule: &Rule, lookups: &dyn Lookups) -> Option<(Destination, bool)> {
        let (status, location, is_forced) = match &rule.redirect {
            Some(to) => (to.status, Some(target::redirect(self, &rule.when, to)?), false),
            None => {
                let list = lookups.redirect_list(rule.redirect_list.as_ref()?)?;
                let found = list.redirects.find(self.host, self.path)?;
                (found.row.status, found.location, found.row.force)
            }
        };
        let status = StatusCode::from_u16(status).ok()?;
        let asked = self.path.as_str();
        let has_token = || jwt::without_tokens(self.distribution, asked) != asked;
        let destination = match location {
            Some(location) if target::is_own_url(self, &location) => return None,
            Some(location) if target::is_own_host(self, &location) || !has_token() => {
                Destination::Redirect(status, location)
            }
            Some(location) => {
                Destination::Redirect(status, jwt::without_tokens(self.distribution, &location))
            }
            None => Destination::Error(status),
        };
        Some((destination, is_forced))
    }
}

#[cfg(test)]
mod tests;

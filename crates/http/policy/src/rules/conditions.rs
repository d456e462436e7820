//! Whether a request meets the conditions of a rule.
//!
//! A request can be ambiguous: its path has other readings, it is rewritten, or a parameter comes
//! twice. A rule that protects something applies if any reading meets its conditions, and one that
//! grants something only if all do.

use http::{HeaderMap, StatusCode};
use model::rule::{Conditions, PathRegex, PathWildcard, Patterns};
use model::{FieldName, Rule, Wildcard, percent};

use super::{Lookups, Request};
use crate::cookies;
use crate::readings::{self, Readings};

/// The paths of one request.
pub(super) struct Paths<'a> {
    pub(super) asked: &'a Readings<'a>,
    pub(super) rewritten: Option<&'a Rewritten<'a>>,
}

/// The rewrite that applies to a request.
pub(super) struct Rewritten<'a> {
    /// The index of its rule.
    pub(super) index: usize,
    pub(super) served: Readings<'a>,
    /// Its target without anything from the viewer.
    pub(super) named: Option<Readings<'a>>,
}

/// Which readings of a request must meet a condition.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reading {
    Any,
    All,
    /// All readings of the viewer's path, or all of the one after a rewrite.
    AllOfEitherPath,
    /// Only the canonical path, from which captures are taken.
    Canonical,
}

impl Reading {
    fn of(rule: &Rule) -> Reading {
        if rule.allow {
            Reading::All
        } else if !rule.purge_tags.is_empty() {
            Reading::AllOfEitherPath
        } else if rule.redirect.is_some()
            || rule.redirect_list.is_some()
            || rule.rewrite.is_some()
            || rule.origin.is_some()
        {
            Reading::Canonical
        } else {
            Reading::Any
        }
    }

    /// The reading for a negated condition.
    fn inverse(self) -> Reading {
        match self {
            Reading::Any => Reading::All,
            Reading::All | Reading::AllOfEitherPath => Reading::Any,
            Reading::Canonical => Reading::Canonical,
        }
    }
}

/// Whether all conditions of the rule at `index` hold.
#[inline]
pub(super) fn hold(
    (index, rule): (usize, &Rule),
    request: &Request<'_>,
    paths: &Paths<'_>,
    lookups: &dyn Lookups,
) -> bool {
    if rule.mode == model::rule::Mode::Off {
        return false;
    }
    let reading = Reading::of(rule);
    let mut check =
        Check { request, rule, asked: paths.asked, served: None, named: None, lookups, reading };
    if let Some(rewritten) = paths.rewritten {
        let is_before = index < rewritten.index;
        let changes_headers = rule.request_headers.is_some() || rule.response_headers.is_some();
        check.served = (!(is_before && changes_headers)).then_some(&rewritten.served);
        // A block above a rewrite to a blocked place makes that place internal, as in nginx.
        check.named = rewritten
            .named
            .as_ref()
            .filter(|_| is_before && (rule.block || rule.respond.is_some()));
    }
    let negated = Check { reading: reading.inverse(), ..check };
    !check.finds(&rule.when, false)
        && rule.when.not.as_ref().is_none_or(|not| !negated.finds(not, true))
}

/// Whether a response meets those conditions of `rule` that are about it.
pub fn holds_for_response(rule: &Rule, status: StatusCode, headers: &HeaderMap) -> bool {
    let finds = |when: &Conditions, wanted: bool| {
        let has_value = |(name, Patterns(patterns)): (&FieldName, &Patterns)| {
            let is_match =
                |value| patterns.iter().any(|it| Wildcard::StarIgnoringCase.matches(it, value));
            headers.get_all(name.as_header()).iter().any(is_match)
        };
        !when.status.is_empty() && when.status.iter().any(|it| it.matches(status)) == wanted
            || when.response_header.iter().any(|header| has_value(header) == wanted)
    };
    !finds(&rule.when, false) && rule.when.not.as_ref().is_none_or(|not| !finds(not, true))
}

/// Whether no rule of `site` can tell the two paths apart.
pub fn treats_alike(site: &model::Distribution, one: &model::Path, other: &model::Path) -> bool {
    let both = [one, other].map(|path| Readings::of(site, path));
    let is_alike = |pattern: &dyn Pattern| {
        let [one, other] =
            both.each_ref().map(|it| (pattern.finds(it), pattern.exactly(it.canonical())));
        one == other
    };
    site.conditions().all(|when| {
        when.path.iter().all(|it| is_alike(it))
            && when.path_regex.iter().all(|it| is_alike(it))
            && (when.query.is_empty() || one.query() == other.query())
    })
}

/// Whether a rule of `site` may give `path` only to some viewers: those who authenticate, or whom a
/// block excepts.
pub fn may_guard(site: &model::Distribution, path: &model::Path) -> bool {
    let covers = |when: &Conditions| {
        let readings = Readings::of(site, path);
        (when.path.is_empty() || when.path.iter().any(|it| it.finds(&readings)))
            && (when.path_regex.is_empty() || when.path_regex.iter().any(|it| it.finds(&readings)))
    };
    let has_allow_list = site.rules.iter().any(|rule| rule.allow);
    site.rules.iter().any(|rule| {
        let authenticates = rule.basic_auth.is_some()
            || rule.jwt.is_some()
            || rule.forward_auth.is_some()
            || rule.client_certificate.is_some();
        let is_guard = authenticates || rule.block && (has_allow_list || rule.when.not.is_some());
        is_guard && covers(&rule.when)
    })
}

/// A pattern for paths.
trait Pattern {
    /// Whether it matches a canonical path.
    fn exactly(&self, path: &str) -> bool;
    /// Whether it matches a decoded path, whatever its case or final slash.
    fn loosely(&self, path: &[u8]) -> bool;
    /// Whether it matches any reading.
    fn finds(&self, readings: &Readings<'_>) -> bool;
}

impl Pattern for PathWildcard {
    fn exactly(&self, path: &str) -> bool {
        self.matches(path)
    }

    fn loosely(&self, path: &[u8]) -> bool {
        self.matches_loosely(path)
    }

    fn finds(&self, readings: &Readings<'_>) -> bool {
        readings.any(|path| self.matches_loosely(path))
    }
}

impl Pattern for PathRegex {
    fn exactly(&self, path: &str) -> bool {
        self.matches(path)
    }

    fn loosely(&self, path: &[u8]) -> bool {
        self.matches_loosely(path)
    }

    /// An expression may be about the escapes themselves.
    fn finds(&self, readings: &Readings<'_>) -> bool {
        self.matches(readings.canonical()) || readings.any(|path| self.matches_loosely(path))
    }
}

#[derive(Clone, Copy)]
struct Check<'a> {
    request: &'a Request<'a>,
    rule: &'a Rule,
    asked: &'a Readings<'a>,
    /// The path after a rewrite, if it counts.
    served: Option<&'a Readings<'a>>,
    /// A pattern that finds this does not apply to the served path.
    named: Option<&'a Readings<'a>>,
    lookups: &'a dyn Lookups,
    reading: Reading,
}

impl Check<'_> {
    /// Whether any condition of `when` has the result `wanted`. The cheap ones come first.
    fn finds(&self, when: &Conditions, wanted: bool) -> bool {
        let Request { method, host, scheme, is_fragment, .. } = *self.request;
        let is_host = |own: &model::Host| Wildcard::Star.matches(own.as_str(), host.as_str());
        !when.method.is_empty() && when.method.iter().any(|it| it.matches(method)) == wanted
            || !when.path.is_empty() && self.has_path(&when.path) == wanted
            || !when.host.is_empty() && when.host.iter().any(is_host) == wanted
            || !when.path_regex.is_empty() && self.has_path(&when.path_regex) == wanted
            || when.scheme.is_some_and(|it| (it == scheme) == wanted)
            || when.esi_fragment.is_some_and(|it| (it == is_fragment) == wanted)
            || self.finds_value(when, wanted)
            || self.finds_viewer(when, wanted)
    }

    fn has_path(&self, patterns: &[impl Pattern]) -> bool {
        let exactly =
            |paths: &Readings<'_>| patterns.iter().any(|it| it.exactly(paths.canonical()));
        let wholly = |paths: &Readings<'_>| {
            exactly(paths) && paths.all_others(|path| patterns.iter().any(|it| it.loosely(path)))
        };
        match self.reading {
            Reading::Any => patterns.iter().any(|it| {
                self.finds_path(it, self.asked)
                    || self.served.is_some_and(|served| self.finds_path(it, served))
                        && !self.named.is_some_and(|named| self.finds_path(it, named))
            }),
            Reading::All => wholly(self.asked) && self.served.is_none_or(wholly),
            Reading::AllOfEitherPath => wholly(self.asked) || self.served.is_some_and(wholly),
            Reading::Canonical => exactly(self.asked),
        }
    }

    fn finds_path(&self, pattern: &impl Pattern, readings: &Readings<'_>) -> bool {
        pattern.finds(readings) || readings.is_directory() && self.finds_index(pattern, readings)
    }

    /// Whether the rule refuses a directory because of the file that the origin may send for it.
    fn finds_index(&self, pattern: &dyn Pattern, readings: &Readings<'_>) -> bool {
        let rule = self.rule;
        let is_error = rule.respond.as_ref().is_some_and(|it| it.status >= 400);
        // A path in the `not` of an `allow` is left to the refusals that follow.
        let refuses = rule.block || rule.allow || is_error && !rule.when.needs_response();
        let admits_some = rule.auth().is_some()
            || rule.challenge
            || rule.rate_limit.is_some()
            || refuses && rule.when.and_negated().any(is_about_viewer);
        let closes = |file: &[u8]| {
            pattern.loosely(file)
                && (admits_some || !readings::is_for_any_index(file, |path| pattern.loosely(path)))
        };
        (admits_some || refuses) && readings.index_files().iter().any(|file| closes(&file.path))
    }

    fn finds_value(&self, when: &Conditions, wanted: bool) -> bool {
        let Request { path, headers, .. } = *self.request;
        when.header.iter().any(|(name, patterns)| {
            let values = headers.get_all(name.as_header()).into_iter();
            self.has_value(values, patterns, Wildcard::StarIgnoringCase) == wanted
        }) || when.cookie.iter().any(|(name, patterns)| {
            self.has_value(cookies::values(headers, name), patterns, Wildcard::Star) == wanted
        }) || when.query.iter().any(|(name, patterns)| {
            let values = parameters(path.query().unwrap_or_default(), name);
            self.has_value(values, patterns, Wildcard::Star) == wanted
        })
    }

    fn has_value(
        &self,
        values: impl Iterator<Item: AsRef<[u8]>>,
        Patterns(patterns): &Patterns,
        wildcard: Wildcard,
    ) -> bool {
        let mut results =
            values.map(|value| patterns.iter().any(|it| wildcard.matches(it, &value)));
        match self.reading {
            Reading::Any | Reading::Canonical => results.any(|matches| matches),
            Reading::All | Reading::AllOfEitherPath => {
                results.reduce(|all, matches| all && matches).unwrap_or(false)
            }
        }
    }

    fn finds_viewer(&self, when: &Conditions, wanted: bool) -> bool {
        let (address, lookups) = (self.request.viewer.address(), self.lookups);
        let in_set = |name| lookups.has_address(name, address);
        let in_country = || match lookups.has_countries() {
            true => lookups.country(address).is_some_and(|it| when.country.contains(&it)),
            // The viewer may be in any country, so a guard closes.
            false => self.reading == Reading::Any && (self.rule.is_guard() || self.rule.allow),
        };
        let is_crawler = |is| (self.request.is_verified_crawler(lookups) == is) == wanted;
        !when.address.is_empty() && when.address.iter().any(|it| it.holds(address)) == wanted
            || !when.address_set.is_empty() && when.address_set.iter().any(in_set) == wanted
            || !when.country.is_empty() && in_country() == wanted
            || when.verified_crawler.is_some_and(is_crawler)
    }
}

/// Whether `when` tells viewers apart.
pub(super) fn is_about_viewer(when: &Conditions) -> bool {
    !when.address.is_empty()
        || !when.address_set.is_empty()
        || !when.country.is_empty()
        || !when.header.is_empty()
        || !when.cookie.is_empty()
        || !when.query.is_empty()
        || when.verified_crawler.is_some()
        || when.scheme.is_some()
        || when.esi_fragment.is_some()
}

/// The decoded values of the parameter `name`.
pub(super) fn parameters(query: &str, name: &str) -> impl Iterator<Item = Vec<u8>> {
    let decode = |text: &str| percent::decode(text.replace('+', " ").as_bytes());
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs
        .filter(move |(own, _)| decode(own) == name.as_bytes())
        .map(move |(_, value)| decode(value))
}

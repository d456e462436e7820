//! Whether a request meets the conditions of a rule.
//!
//! A request can be ambiguous: its path has other spellings, or a parameter comes twice. A rule
//! that protects something applies if any reading meets its conditions, and `allow` only if all do.

use model::rule::{Conditions, Patterns};
use model::{Rule, Wildcard, percent};

use super::spellings::Spellings;
use super::{Lookups, Request};
use crate::cookies;

/// Which readings of a request must meet a condition.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reading {
    Any,
    All,
    /// Only the canonical path, from which captures are taken.
    Canonical,
}

impl Reading {
    pub(super) fn of(rule: &Rule) -> Reading {
        if rule.allow {
            Reading::All
        } else if rule.redirect.is_some() || rule.rewrite.is_some() {
            Reading::Canonical
        } else {
            Reading::Any
        }
    }

    /// The reading for a negated condition.
    fn inverse(self) -> Reading {
        match self {
            Reading::Any => Reading::All,
            Reading::All => Reading::Any,
            Reading::Canonical => Reading::Canonical,
        }
    }
}

/// Whether all of `when` holds.
#[inline]
pub(super) fn hold(
    when: &Conditions,
    request: &Request<'_>,
    paths: &Spellings<'_>,
    lookups: &dyn Lookups,
    reading: Reading,
) -> bool {
    let negated = Check { request, paths, lookups, reading: reading.inverse() };
    !Check { reading, ..negated }.finds(when, false)
        && when.not.as_ref().is_none_or(|not| !negated.finds(not, true))
}

#[derive(Clone, Copy)]
struct Check<'a> {
    request: &'a Request<'a>,
    paths: &'a Spellings<'a>,
    lookups: &'a dyn Lookups,
    reading: Reading,
}

impl Check<'_> {
    /// Whether any condition of `when` has the result `wanted`. The cheap ones come first.
    fn finds(&self, when: &Conditions, wanted: bool) -> bool {
        let Request { method, host, .. } = *self.request;
        let is_host = |own: &model::Host| Wildcard::Star.matches(own.as_str(), host.as_str());
        !when.method.is_empty() && when.method.iter().any(|it| it.matches(method)) == wanted
            || !when.path.is_empty() && self.has_path(when) == wanted
            || !when.host.is_empty() && when.host.iter().any(is_host) == wanted
            || !when.path_regex.is_empty() && self.has_path_regex(when) == wanted
            || self.finds_value(when, wanted)
            || self.finds_viewer(when, wanted)
    }

    fn has_path(&self, when: &Conditions) -> bool {
        let exactly = || when.path.iter().any(|it| it.matches(self.paths.canonical));
        let loosely = |path: &[u8]| when.path.iter().any(|it| it.matches_loosely(path));
        match self.reading {
            Reading::Any => self.paths.any(loosely),
            Reading::All => exactly() && self.paths.all_others(loosely),
            Reading::Canonical => exactly(),
        }
    }

    fn has_path_regex(&self, when: &Conditions) -> bool {
        let exactly = when.path_regex.iter().any(|it| it.matches(self.paths.canonical));
        let loosely = |path: &[u8]| when.path_regex.iter().any(|it| it.matches_loosely(path));
        match self.reading {
            Reading::Any => exactly || self.paths.any(loosely),
            Reading::All => exactly && self.paths.all_others(loosely),
            Reading::Canonical => exactly,
        }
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
            Reading::All => results.reduce(|all, matches| all && matches).unwrap_or(false),
        }
    }

    fn finds_viewer(&self, when: &Conditions, wanted: bool) -> bool {
        let (address, lookups) = (self.request.viewer.address(), self.lookups);
        let in_set = |name| lookups.has_address(name, address);
        let in_country = || lookups.country(address).is_some_and(|it| when.country.contains(&it));
        let is_crawler = |is| (self.request.is_verified_crawler(lookups) == is) == wanted;
        !when.address.is_empty() && when.address.iter().any(|it| it.holds(address)) == wanted
            || !when.address_set.is_empty() && when.address_set.iter().any(in_set) == wanted
            || !when.country.is_empty() && in_country() == wanted
            || when.verified_crawler.is_some_and(is_crawler)
    }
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

//! The differences between what two versions do with one request.

use std::collections::BTreeSet;

use caching::Terms;
use http::StatusCode;
use model::Origin;
use model::explanation::ForwardedRequest;
use model::rehearsal::Difference;
use model::rehearsal::FindingKind::{
    self, NewlyFailing, NewlyOpen, NewlyRefused, NewlyStored, NoLongerStored, NotForwarded,
    OtherBehavior, OtherKey, OtherLifetime, OtherOrigin, OtherPath, OtherResponse, PrivateStored,
    Redirected, Unprotected,
};
use model::rehearsal::Severity::{self, Danger, Note, Warning};
use ports::resolved::Resolved;

use super::treatment::{Lookup, Treatment};
use crate::prediction::{self, Action, Forward};

/// Names of cookies, headers or parameters in one finding.
const NAMES_MAX: usize = 8;
/// Bytes of each.
const NAME_BYTES_MAX: usize = 40;

pub(super) fn differences(current: &Treatment, candidate: &Treatment) -> Vec<Difference> {
    // The caller may have no right to know the other distribution.
    if changes_site(current, candidate) {
        return vec![difference(Warning, OtherOrigin, "would be answered by another site")];
    }
    let is_served = matches!(candidate.action, Action::Forward(_) | Action::Answer(_));
    let dropped = current.guards.iter().filter(|it| is_served && !candidate.guards.contains(it));
    let danger = |guard| difference(Danger, Unprotected, format!("would no longer need {guard}"));
    let mut found: Vec<_> = dropped.map(danger).collect();
    match (&current.action, &candidate.action) {
        (Action::Forward(old), Action::Forward(new)) => {
            found.extend(of_routes(old, new));
            found.extend(not_forwarded(current, candidate));
            found.extend(of_lookups(current.lookup(), candidate.lookup()));
        }
        _ if has_same_limit(current, candidate) || has_same_limit(candidate, current) => {}
        _ if !found.is_empty() => {}
        (_, Action::Unknown) if current.guards.is_empty() && !candidate.guards.is_empty() => {
            found.push(difference(Warning, NewlyRefused, "would need credentials"));
        }
        (old, new) => found.extend(of_actions(old, new)),
    }
    found
}

/// Whether the host moves from one distribution to another.
pub(super) fn changes_site(current: &Treatment, candidate: &Treatment) -> bool {
    current
        .site
        .as_ref()
        .zip(candidate.site.as_ref())
        .is_some_and(|(old, new)| old.name != new.name)
}

/// How the keys differ, in words.
pub(super) fn key_changes(old: &Lookup, new: &Lookup) -> Vec<String> {
    let dropped = old.parts.difference(&new.parts).map(|it| format!("{it} is no longer in it"));
    dropped.chain(new.parts.difference(&old.parts).map(|it| format!("{it} is added"))).collect()
}

/// Whether `one` is refused by a rate limit that `other` has too. Their counters differ by chance.
fn has_same_limit(one: &Treatment, other: &Treatment) -> bool {
    matches!(&one.action, Action::Refuse(StatusCode::TOO_MANY_REQUESTS, _, Some(rule))
        if matches!(other.action, Action::Forward(_))
            && other.site.as_ref().is_some_and(|site| site.rules.contains(rule)))
}

fn of_actions(old: &Action, new: &Action) -> Option<Difference> {
    use Action::{Answer, Fail, Forward, Purge, Redirect, Refuse, Unknown};
    let (kind, detail) = match (old, new) {
        (Unknown, _) | (_, Unknown) | (Fail, _) | (Refuse(..), Refuse(..)) => return None,
        (Forward(_), Forward(_)) | (Purge, Purge) => return None,
        (Redirect(one, to), Redirect(other, location)) if (one, to) == (other, location) => {
            return None;
        }
        (Answer(one), Answer(other)) if one == other => return None,
        (_, Fail) => (NewlyFailing, "would fail in the viewer-request function".to_owned()),
        (_, Refuse(status, reason, _)) => {
            (NewlyRefused, format!("would be refused with {} {reason}", status.as_u16()))
        }
        (Redirect(..), Redirect(status, _)) => {
            (Redirected, format!("would be redirected differently, with {}", status.as_u16()))
        }
        (_, Redirect(status, _)) => {
            (Redirected, format!("would be redirected with {}", status.as_u16()))
        }
        (Refuse(_, reason, _), _) => (NewlyOpen, format!("would no longer be refused {reason}")),
        (Redirect(..), _) => (Redirected, "would no longer be redirected".to_owned()),
        (_, Answer(status)) => {
            (OtherResponse, format!("would get a {} from the edge itself", status.as_u16()))
        }
        (_, Purge) => (OtherResponse, "would be executed as a purge".to_owned()),
        (Purge, _) => (OtherResponse, "would no longer be executed as a purge".to_owned()),
        (Answer(_), Forward(_)) => {
            (OtherResponse, "would no longer be answered by the edge itself".to_owned())
        }
    };
    Some(difference(Warning, kind, detail))
}

fn of_routes(old: &Forward, new: &Forward) -> Vec<Difference> {
    let mut found = Vec::new();
    let [before, after] = [old, new].map(|it| origins(&it.resolved));
    if before != after {
        let detail = format!("would be sent to {after}, not to {before}");
        found.push(difference(Warning, OtherOrigin, detail));
    }
    if old.resolved.stored_url.path.without_query() != new.resolved.stored_url.path.without_query()
    {
        found.push(difference(Warning, OtherPath, "would be rewritten to another path"));
    }
    let patterns = [old, new].map(|it| it.resolved.behavior().path_pattern.as_ref());
    let [before, after] = patterns.map(|pattern| pattern.map_or("*", |it| it.as_str()));
    if before != after {
        let detail = format!("would get the behavior {after}, not {before}");
        found.push(difference(Note, OtherBehavior, detail));
    }
    found
}

/// The servers, with their paths and `Host`.
fn origins(resolved: &Resolved) -> String {
    let describe = |origin: &Origin| {
        let server = prediction::server(origin, origin.uses_tls(false));
        let path = origin.origin_path.as_ref().map_or("", |path| path.as_str());
        let host = origin.host.clone().map(|host| format!(" with host = {}", String::from(host)));
        format!("{server}{path}{}", host.unwrap_or_default())
    };
    let all = resolved.distribution.origins_of(resolved.behavior());
    all.map(describe).collect::<Vec<_>>().join(" or ")
}

/// What the origin would no longer get. A request for all viewers leaves much out on purpose, so
/// only what a passed one loses is a warning.
fn not_forwarded(current: &Treatment, candidate: &Treatment) -> Vec<Difference> {
    let Some(((old, was_shared), (new, is_shared))) =
        current.origin_request().zip(candidate.origin_request())
    else {
        return Vec::new();
    };
    let cookies = |it: &ForwardedRequest| it.cookies.iter().cloned().collect();
    let headers = |it: &ForwardedRequest| {
        // That a response would be cached, or no longer, is a finding of its own.
        let names = it.headers.iter().filter(|name| was_shared == is_shared && *name != "cookie");
        names.cloned().collect()
    };
    let classes: [(&str, [BTreeSet<String>; 2]); 3] = [
        ("cookie", [old, new].map(cookies)),
        ("header", [old, new].map(headers)),
        ("query parameter", [old, new].map(parameters)),
    ];
    let lost = classes.into_iter().filter_map(|(class, [before, after])| {
        let names = list(class, before.difference(&after).collect())?;
        let severity = if is_shared { Note } else { Warning };
        Some(difference(severity, NotForwarded, format!("the origin would no longer get {names}")))
    });
    lost.collect()
}

/// The names in the query. One without a value may be a token, and is left empty.
fn parameters(request: &ForwardedRequest) -> BTreeSet<String> {
    let query = request.target.split_once('?').map_or("", |(_, query)| query);
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    pairs.map(|pair| pair.split_once('=').map_or("", |(name, _)| name).to_owned()).collect()
}

/// `names` of a `class` in words, unless there are none.
fn list(class: &str, mut names: Vec<&String>) -> Option<String> {
    names.sort_by_key(|name| name.is_empty());
    let quote = |name: &&String| match name.is_empty() {
        true => "(one without a value)".to_owned(),
        false => format!("`{}`", name[..name.floor_char_boundary(NAME_BYTES_MAX)].escape_debug()),
    };
    let shown: Vec<_> = names.iter().take(NAMES_MAX).map(quote).collect();
    let more = if names.len() > NAMES_MAX { " and more" } else { "" };
    let plural = if names.len() > 1 { "s" } else { "" };
    (!names.is_empty()).then(|| format!("the {class}{plural} {}{more}", shown.join(", ")))
}

fn of_lookups(old: Option<&Lookup>, new: Option<&Lookup>) -> Vec<Difference> {
    let changes = old.zip(new).map(|(old, new)| key_changes(old, new)).unwrap_or_default();
    let of_key =
        changes.into_iter().map(|it| difference(Note, OtherKey, format!("cache key: {it}")));
    of_key.chain(of_storage(old, new)).collect()
}

fn of_storage(old: Option<&Lookup>, new: Option<&Lookup>) -> Option<Difference> {
    let [before, after] = [old, new].map(|it| it.and_then(reusable));
    // The next request for a private page may come without credentials.
    let [was_shared, is_shared] =
        [old, new].map(|it| it.and_then(|it| it.shared_terms).is_some_and(is_reusable));
    let is_new = before.is_none() && after.is_some() || !was_shared && is_shared;
    if is_new && new?.is_personal {
        let detail = "private responses, or those with cookies, would be cached";
        return Some(difference(Danger, PrivateStored, detail));
    }
    Some(match (before, after) {
        (None, Some(terms)) => {
            let detail = format!("would be cached for {} s", terms.lifetime.as_secs());
            difference(Warning, NewlyStored, detail)
        }
        (None, None) if old.is_none() && new.is_some() => {
            difference(Warning, NewlyStored, "would no longer bypass the cache")
        }
        (Some(_), None) => difference(Warning, NoLongerStored, "would no longer be cached"),
        (Some(before), Some(after)) if before.lifetime != after.lifetime => {
            let [before, after] = [before, after].map(|terms| terms.lifetime.as_secs());
            difference(Note, OtherLifetime, format!("would be fresh for {after} s, not {before} s"))
        }
        (None, None) | (Some(_), Some(_)) => return None,
    })
}

/// The terms of the response, if other viewers get it without the origin being asked.
pub(super) fn reusable(lookup: &Lookup) -> Option<Terms> {
    lookup.terms.filter(|terms| is_reusable(*terms))
}

fn is_reusable(terms: Terms) -> bool {
    !terms.no_cache && !terms.lifetime.is_zero()
}

pub(super) fn difference(
    severity: Severity,
    kind: FindingKind,
    detail: impl Into<String>,
) -> Difference {
    Difference { severity, kind, detail: detail.into() }
}

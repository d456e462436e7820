//! The differences between what two versions do with one request.

use caching::Terms;
use http::StatusCode;
use model::rehearsal::Difference;
use model::rehearsal::FindingKind::{
    self, NewlyFailing, NewlyOpen, NewlyRefused, NewlyStored, NoLongerStored, OtherBehavior,
    OtherKey, OtherLifetime, OtherOrigin, OtherPath, OtherResponse, PrivateStored, Redirected,
    Unprotected,
};
use model::rehearsal::Severity::{self, Danger, Note, Warning};

use super::decide::{Action, Decision, Forward, Lookup};

pub(super) fn differences(current: &Decision, candidate: &Decision) -> Vec<Difference> {
    // The caller may have no right to know the other distribution.
    if changes_site(current, candidate) {
        return vec![difference(Warning, OtherOrigin, "would be answered by another distribution")];
    }
    let is_served = matches!(candidate.action, Action::Forward(_) | Action::Answer(_));
    let dropped = current.guards.iter().filter(|it| is_served && !candidate.guards.contains(it));
    let danger = |guard| difference(Danger, Unprotected, format!("would no longer need {guard}"));
    let mut found: Vec<_> = dropped.map(danger).collect();
    match (&current.action, &candidate.action) {
        (Action::Forward(old), Action::Forward(new)) => of_forwards(old, new, &mut found),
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
pub(super) fn changes_site(current: &Decision, candidate: &Decision) -> bool {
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
fn has_same_limit(one: &Decision, other: &Decision) -> bool {
    matches!(&one.action, Action::Refuse(StatusCode::TOO_MANY_REQUESTS, _, Some(rule))
        if matches!(other.action, Action::Forward(_))
            && other.site.as_ref().is_some_and(|site| site.rules.contains(rule)))
}

fn of_actions(old: &Action, new: &Action) -> Option<Difference> {
    use Action::{Answer, Fail, Forward, Redirect, Refuse, Unknown};
    let (kind, detail) = match (old, new) {
        (Unknown, _) | (_, Unknown) | (Fail, _) | (Refuse(..), Refuse(..)) => return None,
        (Forward(_), Forward(_)) => return None,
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
        (Answer(_), Forward(_)) => {
            (OtherResponse, "would no longer be answered by the edge itself".to_owned())
        }
    };
    Some(difference(Warning, kind, detail))
}

fn of_forwards(old: &Forward, new: &Forward, found: &mut Vec<Difference>) {
    if old.origins != new.origins {
        let detail = format!("would be sent to {}, not to {}", new.origins, old.origins);
        found.push(difference(Warning, OtherOrigin, detail));
    }
    if old.path != new.path {
        found.push(difference(Warning, OtherPath, "would be rewritten to another path"));
    }
    if old.behavior != new.behavior {
        let detail = format!("would get the behavior {}, not {}", new.behavior, old.behavior);
        found.push(difference(Note, OtherBehavior, detail));
    }
    if let (Some(old), Some(new)) = (&old.lookup, &new.lookup) {
        let changes = key_changes(old, new).into_iter();
        found.extend(changes.map(|it| difference(Note, OtherKey, format!("cache key: {it}"))));
    }
    let [before, after] = [old, new].map(|it| it.lookup.as_ref().and_then(reusable));
    found.push(match (before, after, &new.lookup) {
        (None, Some(_), Some(Lookup { is_personal: true, .. })) => difference(
            Danger,
            PrivateStored,
            "private responses, or those with cookies, would be cached",
        ),
        (None, Some(terms), _) => {
            let detail = format!("would be cached for {} s", terms.lifetime.as_secs());
            difference(Warning, NewlyStored, detail)
        }
        (None, None, Some(_)) if old.lookup.is_none() => {
            difference(Warning, NewlyStored, "would no longer bypass the cache")
        }
        (Some(_), None, _) => difference(Warning, NoLongerStored, "would no longer be cached"),
        (Some(before), Some(after), _) if before.lifetime != after.lifetime => {
            let [before, after] = [before, after].map(|terms| terms.lifetime.as_secs());
            difference(Note, OtherLifetime, format!("would be fresh for {after} s, not {before} s"))
        }
        (None, None, _) | (Some(_), Some(_), _) => return,
    });
}

/// The terms of the response, if other viewers get it without the origin being asked.
pub(super) fn reusable(lookup: &Lookup) -> Option<Terms> {
    lookup.terms.filter(|terms| !terms.no_cache && !terms.lifetime.is_zero())
}

pub(super) fn difference(
    severity: Severity,
    kind: FindingKind,
    detail: impl Into<String>,
) -> Difference {
    Difference { severity, kind, detail: detail.into() }
}

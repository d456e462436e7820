//! The other behaviors of a request: those of the other readings of its path, and of its path before
//! a rewrite. `policy::behavior` finds them, and says which of their keys hold.

use std::sync::Arc;

use model::behavior::FixedResponse;
use model::{Attributes, Path};
use policy::bypass::{self, Match};
use policy::{OtherBehavior, Relation};
use ports::Account;
use ports::resolved::Resolved;

use crate::request::ViewerRequest;

/// Finds those of the path that `request` has now.
#[inline]
pub(crate) fn find(request: &mut ViewerRequest, account: &mut Account) {
    let found = request.resolved.other_behaviors();
    for OtherBehavior { place, path, .. } in &found {
        account.explain(|| {
            let pattern = request.site().behavior_at(*place).path_pattern.as_ref();
            let name = pattern.map_or("the default behavior", |it| it.as_str());
            format!("the guards of {name} hold too, since the origin may read it as {path}")
        });
    }
    request.other_behaviors.extend(found);
}

/// Gives `request` the URL to which a rule has rewritten it. What protects the viewer's path holds
/// too; `lint/src/rewrites.rs` has all keys.
pub(crate) fn rewrite(request: &mut ViewerRequest, resolved: Resolved, account: &mut Account) {
    let before = std::mem::replace(&mut request.resolved, resolved);
    let others = &mut request.other_behaviors;
    // An index file guards its directory less than a path guards its rewrite.
    for other in others.iter_mut().filter(|it| it.relation != Relation::IndexFile) {
        other.relation = Relation::BeforeRewrite;
    }
    let path = before.requested_url.path.with_query(None);
    others.push(OtherBehavior { place: before.place(), path, relation: Relation::BeforeRewrite });
    others.retain(|other| other.place != request.resolved.place());
    find(request, account);
}

/// The fixed response of another behavior that answers `request`, and a URL of that behavior.
pub(crate) fn fixed_response(request: &ViewerRequest) -> Option<(&FixedResponse, Resolved)> {
    let Resolved { distribution, requested_url, .. } = &request.resolved;
    request.other_behaviors.iter().find_map(|other| {
        let fixed = other.fixed_response(distribution)?;
        let requested_url =
            Attributes { path: other.path.clone(), ..Attributes::clone(requested_url) };
        Some((fixed, Resolved::of(distribution.clone(), Arc::new(requested_url))))
    })
}

/// Why another behavior keeps `request` out of the cache, if one does. Otherwise `/me;.css` could
/// store a viewer's private page under the policy for style sheets.
pub(crate) fn bypass(request: &ViewerRequest) -> Option<Match> {
    let stores_private = request.behavior().cache_policy.dangerously_cache_private;
    let mut others = request.others().filter(|(other, _)| other.limits_request());
    others.find_map(|(other, behavior)| {
        let policy = &behavior.cache_policy;
        let is_rewritten = other.relation == Relation::BeforeRewrite;
        let keeps_private_out =
            stores_private && !is_rewritten && !policy.dangerously_cache_private;
        let matched = match policy.is_disabled() || keeps_private_out {
            true => Match::Path,
            false => {
                let path = request.url_of(other);
                bypass::find((request.site(), &behavior.bypass), &path, None, &request.headers)?
            }
        };
        Some(if is_rewritten { Match::Rule } else { matched })
    })
}

/// Whether a URL `now` has a parameter that it had not `before`. Such as `blur=1`, it may refuse.
pub(crate) fn adds_parameter(before: &Path, now: &Path) -> bool {
    fn parameters(path: &Path) -> impl Iterator<Item = &str> {
        path.query().into_iter().flat_map(|query| query.split('&')).filter(|it| !it.is_empty())
    }
    parameters(now).any(|new| parameters(before).all(|old| old != new))
}

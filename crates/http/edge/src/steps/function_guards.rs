//! The guards of the path to which a function has rewritten a request, as after a rule's rewrite.
//! They see the credentials that the viewer has sent, which earlier steps may have removed.

use std::mem;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::{CacheBehavior, Origin, RequestHeaders};
use policy::{OtherBehavior, Relation};
use ports::resolved::Resolved;

use super::{Context, Flow, actions};
use crate::functions;
use crate::request::ViewerRequest;
use crate::rules::{self, Rules};

/// Rewrites by functions in a row.
const REWRITES_MAX: usize = 3;

/// A request as it was before its credentials were removed.
pub(super) struct BeforeFunction {
    headers: RequestHeaders,
    resolved: Resolved,
}

pub(super) fn remember(cx: &mut Context<'_>) -> Flow {
    let ViewerRequest { headers, resolved, .. } = &*cx.request;
    let site = &resolved.distribution;
    if actions::names_function(cx.request) && (site.has_rules() || !site.cache_behaviors.is_empty())
    {
        let before = BeforeFunction { headers: headers.clone(), resolved: resolved.clone() };
        cx.progress.before_function = Some(Box::new(before));
    }
    Flow::Continue(())
}

/// Whether the request is now for another file that the site serves under its own path too.
pub(super) fn is_due(cx: &mut Context<'_>) -> bool {
    let before = cx.progress.before_function.as_ref();
    before.is_some_and(|it| is_other_file(cx.request, &it.resolved))
}

fn is_other_file(request: &ViewerRequest, before: &Resolved) -> bool {
    let Resolved { distribution: site, requested_url, .. } = &request.resolved;
    let [now, asked] = [requested_url, &before.requested_url].map(|it| &it.path);
    let added = now.without_query().strip_prefix(asked.without_query());
    // The guards of a directory include those of its index file.
    if added == Some("") || added == Some("index.html") && asked.without_query().ends_with('/') {
        return false;
    }
    let servers = |behavior| site.origins_of(behavior).flat_map(Origin::servers);
    let own = site.behavior_at(policy::place(site, now));
    site.rules.iter().any(|rule| rule.origin.is_some())
        || servers(own).any(|it| servers(request.behavior()).any(|other| other == it))
}

/// Needs the I/O of the rules.
pub(super) fn check<'a>(cx: &'a mut Context<'_>) -> BoxFuture<'a, Flow> {
    let check = async move {
        let Some(before) = cx.progress.before_function.take() else { return Flow::Continue(()) };
        let applied = cx.request.rule_effects.as_ref().map_or(0, |it| it.applied.len());
        let changed = mem::replace(&mut cx.request.headers, before.headers);
        // A redirect to HTTPS is for the viewer's URL.
        cx.account.note_path(&before.resolved);
        let verdict = admit_all(cx, before.resolved).await;
        let sent = mem::replace(&mut cx.request.headers, changed);
        verdict?;
        cx.account.note_path(&cx.request.resolved);
        if sent.metadata.is_admitted {
            policy::access::hide_cookies(&mut cx.request.headers);
            cx.request.headers.metadata.is_admitted = true;
        }
        rules::apply_to_headers(cx.request, applied);
        if let Some(snapshot) = &mut cx.progress.snapshot {
            snapshot.is_authenticated |=
                cx.request.rule_effects.as_ref().is_some_and(|it| it.is_authenticated);
        }
        Flow::Continue(())
    };
    check.boxed()
}

/// The function of the new path may rewrite it again.
async fn admit_all(cx: &mut Context<'_>, mut before: Resolved) -> Flow {
    for _ in 0..REWRITES_MAX {
        let checked = cx.request.resolved.clone();
        admit(cx, &before).await?;
        if !is_other_file(cx.request, &checked) {
            return Flow::Continue(());
        }
        before = checked;
    }
    actions::check(Err(functions::ambiguous()))
}

async fn admit(cx: &mut Context<'_>, before: &Resolved) -> Flow {
    let (site, now) = (cx.request.site(), &cx.request.resolved.requested_url.path);
    // A behavior that is listed for a page is an exception to the default one, also for its file.
    let is_exception = before.place().is_some()
        && policy::place(site, now).is_none()
        && policy::is_file_of(now, &before.requested_url.path);
    // In CloudFront, only the behavior of the viewer's path counts.
    let has_behaviors = !site.cloudfront_statuses && !is_exception;
    let behaviors = if has_behaviors { behaviors_of_path(&cx.request.resolved) } else { vec![] };
    // A default behavior that refuses all may only be meant for the paths that viewers send.
    cx.request.other_behaviors.extend(behaviors.iter().filter(|it| it.place.is_some()).cloned());
    if let Some(found) = rules::find_guards(cx.edge, cx.request, cx.account) {
        let rules = cx.progress.rules.get_or_insert_with(|| Box::new(Rules::of(cx.request)));
        actions::check(rules.apply(cx.edge, cx.request, found, cx.account).await)?;
    }
    if !has_behaviors {
        return Flow::Continue(());
    }
    actions::method(cx)?;
    let checked = before.guards();
    let is_new = |guard: &&CacheBehavior| {
        checked.iter().all(|it| it.trusted_key_groups != guard.trusted_key_groups)
    };
    if cx.request.resolved.guards().iter().any(is_new) {
        actions::signature(cx)?;
    }
    actions::fixed_response(cx)?;
    let answer =
        functions::refusal_after_rewrite(cx.edge, &behaviors, cx.request, cx.account).await;
    actions::after_function(cx, answer)
}

/// Those that cover the path, besides the one that the request keeps.
fn behaviors_of_path(resolved: &Resolved) -> Vec<OtherBehavior> {
    let Resolved { distribution: site, requested_url, .. } = resolved;
    let place = policy::place(site, &requested_url.path);
    let mut found = policy::other_behaviors(site, &requested_url.path, place);
    let path = requested_url.path.with_query(None);
    found.push(OtherBehavior { place, path, relation: Relation::Spelling });
    found.retain(|it| it.place != resolved.place());
    found.iter_mut().for_each(|it| it.relation = Relation::AfterFunction);
    found
}

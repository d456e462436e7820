//! The guards of the image that `/_next/image` names, if the origin answers that URL. Its optimizer
//! knows nothing of them, so the source takes the steps that refuse, as the same viewer's request.

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http::StatusCode;
use model::{Origin, Path};
use ports::resolved::{Detour, Resolved};

use super::actions::refuse;
use super::{Context, Flow, Progress};
use crate::behaviors::adds_parameter;
use crate::decision::Decision;
use crate::refusal::RuleAnswer;
use crate::request::Kind;
use crate::subrequest::{Parent, subrequest};

/// Needs the I/O of the source's guards.
pub(super) fn check<'a>(cx: &'a mut Context<'_>) -> BoxFuture<'a, Flow> {
    let check = async move {
        let Some(image) = &mut cx.progress.image_source else { return Flow::Continue(()) };
        let outer = &mut *cx.request;
        let mut parent = Parent::of(outer);
        parent.url.target.clone_from(&image.target);
        let mut source = subrequest(parent, Kind::ImageSource, image.resolved.clone());
        cx.account
            .explain(|| format!("checks the guards of {}", image.resolved.requested_url.path));
        let mut progress = Progress::default();
        let decision = Context::new(cx.edge, &mut source, cx.account, &mut progress).decide().await;
        cx.account.note(&outer.resolved);
        if image.resolved.requested_url.path.query().is_some() {
            // Logs would not find a token in its encoded form.
            cx.account.note_path(&source.resolved);
        }
        if !matches!(decision, Decision::Pass(_)) {
            cx.progress.snapshot.iter_mut().for_each(|snapshot| snapshot.function = None);
            return Flow::Break(decision);
        }
        if is_rewritten(&image.resolved.requested_url.path, &source.resolved.requested_url.path) {
            return diverted();
        }
        if let Some(id) = source.chosen_origin() {
            let Ok(resolved) = source.resolved.at_origin(id) else { return diverted() };
            source.resolved = resolved;
        }
        // The credentials that opened the source stay at the edge, as they would at its own URL.
        if let (Some(own), Some(met)) = (&mut outer.rule_effects, source.rule_effects) {
            let rules = &outer.resolved.distribution.rules;
            let is_new =
                |index: &usize| rules[*index].auth().is_some() && !own.applied.contains(index);
            let authenticated: Vec<_> = met.applied.into_iter().filter(is_new).collect();
            own.applied.extend(authenticated);
            own.has_credentials |= met.has_credentials;
        }
        image.resolved = source.resolved;
        Flow::Continue(())
    };
    check.boxed()
}

/// Refuses the request if a rule or function has chosen an origin for its source, and its own final
/// origin is another one.
#[inline]
pub(super) fn compare_origins(cx: &Context<'_>) -> Flow {
    fn origins(url: &Resolved) -> impl Iterator<Item = &Origin> {
        url.distribution.origins_of(url.behavior())
    }
    let Some(image) = &cx.progress.image_source else { return Flow::Continue(()) };
    let is_chosen = image.resolved.detour().is_some_and(Detour::has_origin);
    match is_chosen && !origins(&image.resolved).eq(origins(&cx.request.resolved)) {
        true => diverted(),
        false => Flow::Continue(()),
    }
}

/// Whether the `named` source has `now` got another path, or a parameter. Guards only remove some.
fn is_rewritten(named: &Path, now: &Path) -> bool {
    now.without_query() != named.without_query() || adds_parameter(named, now)
}

/// A source that is sent elsewhere may have been refused, as with a placeholder for strangers.
fn diverted() -> Flow {
    let reason = "a rule or function sends the source elsewhere, which the origin does not know: \
                  the site needs nextjs_images = true";
    refuse(RuleAnswer::new(StatusCode::FORBIDDEN, "image-source", reason).into())
}

//! The one list of steps that every response takes at the viewer's own edge.
//!
//! The tiers above do none of this, and pass errors on unchanged.

mod actions;
mod error_page;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use http::StatusCode;
use model::CacheBehavior;
use policy::ErrorPage;
use ports::Account;
use serve::Response;
use wire::exchange::Failure;

use crate::decision::Handler;
use crate::refusal::{Refusal, refuse};
use crate::snapshot::Snapshot;
use crate::steps::Progress;
use crate::{Edge, folder};

/// The steps in their order. A prepared head is unpacked by the first one that needs a map.
#[inline(always)]
fn list(steps: &mut impl Steps) {
    steps.io("folder-target", |request, _| request.folder_target.is_some(), folder::load);
    steps.pure("redirect", actions::redirect);
    steps.io("error-page", |request, _| request.page.is_some(), actions::error_page);
    steps.io("esi", actions::is_template, actions::esi);
    steps.pure("folder-file", actions::folder_file);
    steps.needs_map(|behavior| !behavior.response_headers_policy.has_only_security_headers());
    steps.pure("headers", actions::headers);
    steps.needs_map(|behavior| behavior.functions.is_some());
    steps.io("function", |request, _| request.function.is_some(), actions::function);
    steps.pure("image-type", actions::image_type);
    steps.pure("request-id", actions::request_id);
    steps.pure("rule", actions::rules);
    steps.pure("signed-path", actions::signed_path);
    steps.pure("image", actions::image);
    steps.pure("unfinished", actions::unfinished);
    steps.pure("cloudfront", actions::cloudfront);
    steps.pure("logs", actions::logs);
}

/// Whether a step is known to need a map of the headers, which is made sooner without a patch.
#[inline]
pub(crate) fn needs_map(behavior: &CacheBehavior) -> bool {
    let mut check = NeedsMap(behavior, false);
    list(&mut check);
    check.1
}

/// What lasts from the arrival of a request until the head of its response.
pub(crate) struct Exchange {
    pub(crate) edge: Arc<Edge>,
    pub(crate) account: Box<Account>,
    pub(crate) progress: Progress,
    pub(crate) handler: Handler,
    /// Why this edge has made the response itself.
    pub(crate) refusal: Option<Refusal>,
}

impl Exchange {
    /// The response that the steps begin with. A folder's is judged once its target has replaced it.
    #[inline(always)]
    pub(crate) fn first_response(&mut self, answered: Result<Response, Refusal>) -> Response {
        match (answered, &mut self.progress.snapshot) {
            (Ok(mut error), Some(request))
                if error.status >= StatusCode::BAD_REQUEST && request.in_folder.is_some() =>
            {
                let Some(mut target) = folder::take_target(&mut error, &mut self.account) else {
                    return self.judge_later(Ok(error));
                };
                // The requested URL's `bypass` or disabled cache holds for the target too.
                target.is_passed |= self.handler == Handler::Origin;
                request.folder_target = Some(target);
                error
            }
            (answered, _) => self.judge(answered),
        }
    }

    #[inline(never)]
    fn judge_later(&mut self, answered: Result<Response, Refusal>) -> Response {
        self.judge(answered)
    }

    /// Decides the conditions of rules, error pages and functions by what was `answered`.
    #[inline(always)]
    fn judge(&mut self, mut answered: Result<Response, Refusal>) -> Response {
        let Exchange { edge, account, progress: Progress { rules, snapshot, .. }, handler, .. } =
            self;
        if let Some(rules) = rules {
            answered = rules.judge(&edge.world, answered, account);
        }
        if let Some(request) = snapshot {
            if request.success_opens_websocket
                && answered.as_ref().is_ok_and(|it| it.status.is_success())
            {
                answered = Err(Refusal::NoWebSocket);
            }
            request.wants_page.take_if(|_| *handler == Handler::Edge || !is_missing(&answered));
            request.is_origin_slow =
                matches!(answered, Err(Refusal::Failed(Failure::TimedOut | Failure::Overloaded)));
            let of_rule = rules.as_mut().and_then(|rules| rules.take_page());
            let of_site = || page(request, &answered).map(|page| (page.path.clone(), page.status));
            request.page = of_rule.or_else(of_site).map(Box::new);
            let status = || answered.as_ref().map_or_else(Refusal::status, |it| it.status);
            request.function.take_if(|_| status() >= StatusCode::BAD_REQUEST);
        }
        answered.unwrap_or_else(|refusal| self.refuse(refusal))
    }

    #[cold]
    fn refuse(&mut self, refusal: Refusal) -> Response {
        refuse(&self.edge.world, self.refusal.insert(refusal), &mut self.account)
    }

    /// Runs the steps, unless one has to wait. Returns whether it has.
    #[inline(always)]
    pub(crate) fn run_now(&mut self, response: &mut Response) -> bool {
        if let Some(request) = &self.progress.snapshot {
            let mut check = NeedsIo { request, response, is_needed: false };
            list(&mut check);
            if check.is_needed {
                return false;
            }
        }
        list(&mut RunPure(self, response));
        true
    }

    /// Runs the steps.
    pub(crate) async fn run(&mut self, mut response: Response) -> Response {
        let mut all = Vec::new();
        list(&mut all);
        for (name, action) in all {
            self.account.begin_step(name);
            match (action, &mut self.progress.snapshot) {
                (Action::Pure(run), _) => run(self, &mut response),
                (Action::Io(applies, run), Some(request)) if applies(request, &response) => {
                    let is_judged = request.folder_target.is_none();
                    let result = run(&self.edge, request, response, &mut self.account).await;
                    response = match is_judged {
                        true => result.unwrap_or_else(|refusal| self.refuse(refusal)),
                        false => self.judge_later(result),
                    };
                }
                (Action::Io(..), _) => {}
            }
        }
        response
    }
}

type PureAction = fn(&mut Exchange, &mut Response);
type Applies = fn(&Snapshot, &Response) -> bool;
type IoAction = for<'a> fn(
    &'a Arc<Edge>,
    &'a mut Snapshot,
    Response,
    &'a mut Account,
) -> BoxFuture<'a, Result<Response, Refusal>>;

enum Action {
    Pure(PureAction),
    Io(Applies, IoAction),
}

/// Is given the steps of the [`list`], one after another.
trait Steps {
    fn pure(&mut self, _name: &'static str, _run: PureAction) {}
    fn io(&mut self, _name: &'static str, _applies: Applies, _run: IoAction) {}
    /// Says when the next step does. This only saves time.
    fn needs_map(&mut self, _holds: fn(&CacheBehavior) -> bool) {}
}

struct NeedsMap<'a>(&'a CacheBehavior, bool);

impl Steps for NeedsMap<'_> {
    #[inline(always)]
    fn needs_map(&mut self, holds: fn(&CacheBehavior) -> bool) {
        self.1 |= holds(self.0);
    }
}

struct NeedsIo<'a> {
    request: &'a Snapshot,
    response: &'a Response,
    is_needed: bool,
}

impl Steps for NeedsIo<'_> {
    #[inline(always)]
    fn io(&mut self, _: &'static str, applies: Applies, _: IoAction) {
        self.is_needed |= applies(self.request, self.response);
    }
}

struct RunPure<'a>(&'a mut Exchange, &'a mut Response);

impl Steps for RunPure<'_> {
    #[inline(always)]
    fn pure(&mut self, _: &'static str, run: PureAction) {
        run(self.0, self.1);
    }
}

impl Steps for Vec<(&'static str, Action)> {
    fn pure(&mut self, name: &'static str, run: PureAction) {
        self.push((name, Action::Pure(run)));
    }

    fn io(&mut self, name: &'static str, applies: Applies, run: IoAction) {
        self.push((name, Action::Io(applies, run)));
    }
}

/// Whether the origin says that it has no such file. S3 says so with a 403.
fn is_missing(answered: &Result<Response, Refusal>) -> bool {
    let status = answered.as_ref().map(|response| response.status);
    matches!(status, Ok(StatusCode::FORBIDDEN | StatusCode::NOT_FOUND))
}

/// The fallback page or error page in place of the response.
fn page<'a>(request: &'a Snapshot, answered: &Result<Response, Refusal>) -> Option<ErrorPage<'a>> {
    if request.wants_page == Some(true) && !request.is_websocket {
        let path = request.resolved.behavior().fallback_page.as_ref()?;
        return Some(ErrorPage { path, status: StatusCode::OK });
    }
    match answered {
        Ok(response) => request.error_page(response.status),
        Err(refusal) => request.refusal_page(refusal),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn architecture_document_shows_the_steps() {
        let rows = include_str!("../../../../docs/internals/requests.md").lines();
        let shown = rows.filter_map(|row| row.strip_prefix("| edge | `")?.split('`').next());
        let mut listed = Vec::new();
        list(&mut listed);
        assert_eq!(Vec::from_iter(shown), Vec::from_iter(listed.iter().map(|(name, _)| *name)));
    }
}

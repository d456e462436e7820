//! The one list of steps that decides what becomes of a request.

mod actions;
mod folder;
mod function_guards;
mod image_guards;
mod page_credentials;

use std::ops::ControlFlow;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use ports::Account;

use crate::Edge;
use crate::decision::Decision;
use crate::image::{ImagePlan, Source};
use crate::request::Kind::{
    self, ErrorPage, FolderTarget, Fragment, ImageSource, Own, Prefetch, Viewer,
};
use crate::request::ViewerRequest;
use crate::rules::{Found, Rules};
use crate::snapshot::Snapshot;

/// The kinds that meet the guards of their path.
const GUARDED: &[Kind] = &[Viewer, Own, Fragment, ImageSource, FolderTarget];
const GUARDED_AND_PAGES: &[Kind] = &[Viewer, Own, Fragment, ErrorPage, ImageSource, FolderTarget];
/// Those that go on to the cache or the origin as the viewer's own requests.
const FETCHED: &[Kind] = &[Viewer, Own, Fragment, FolderTarget];
const FETCHED_AND_PREFETCHED: &[Kind] = &[Viewer, Own, Fragment, Prefetch, FolderTarget];

/// The steps in their order, each with the kinds of requests for which it runs. The first one that
/// decides is the last. They are calls and not a table, so that the compiler can inline them.
#[inline(always)]
fn list(steps: &mut impl Steps) -> Stop {
    steps.pure("rollout", &[Viewer, Own], actions::rollout)?;
    steps.pure("logs", &[Viewer, Own, Fragment], actions::logs)?;
    steps.pure("enabled", &[Viewer, Own, Fragment], actions::enabled)?;
    steps.pure("blocked", &[Viewer, Own, Fragment], actions::blocked)?;
    steps.pure("tls", &[Viewer], actions::tls)?;
    steps.pure("limits", &[Viewer, Own, Fragment], actions::limits)?;
    steps.pure("purge", &[Viewer], actions::purge)?;
    steps.pure("image-source", &[Viewer, Own], actions::image_source)?;
    steps.pure("behaviors", GUARDED, actions::behaviors)?;
    steps.io("rule", GUARDED, actions::meets_rules, actions::rules)?;
    steps.pure("snapshot", &[Viewer, Own], actions::snapshot)?;
    steps.io("page-credentials", &[ErrorPage], |_| true, page_credentials::check)?;
    steps.pure("country", &[Viewer, Own, Fragment], actions::country)?;
    steps.pure("preflight", &[Viewer], actions::preflight)?;
    steps.pure("method", GUARDED, actions::method)?;
    steps.io("image-guards", &[Viewer, Own], actions::has_image_source, image_guards::check)?;
    steps.pure("credentials", GUARDED, function_guards::remember)?;
    steps.pure("signature", GUARDED, actions::signature)?;
    steps.pure("fixed-response", GUARDED_AND_PAGES, actions::fixed_response)?;
    steps.pure("headers", GUARDED_AND_PAGES, actions::headers)?;
    steps.io("function", GUARDED, actions::has_function, actions::function)?;
    steps.io("function-guards", GUARDED, function_guards::is_due, function_guards::check)?;
    steps.pure("admitted", &[ImageSource], actions::admitted)?;
    steps.pure("folder", &[Viewer, Own, Fragment, ErrorPage, FolderTarget], actions::folder)?;
    steps.pure("origin", FETCHED, actions::origin)?;
    steps.pure("pool", &[Viewer, Own, Fragment], actions::pool)?;
    steps.pure("dictionary", &[Viewer, Own, Fragment], actions::dictionary)?;
    steps.pure("websocket", &[Viewer], actions::websocket)?;
    steps.pure("write", &[Viewer, Fragment], actions::write)?;
    steps.pure("image-cookies", &[Viewer, Own], actions::image_cookies)?;
    steps.pure("bypass", FETCHED_AND_PREFETCHED, actions::bypass)?;
    steps.pure("cache-policy", FETCHED_AND_PREFETCHED, actions::cache_policy)?;
    steps.pure("image", &[Viewer, Own], actions::image)?;
    steps.pure("other-urls", FETCHED, actions::other_urls)?;
    steps.io(
        "confirm",
        &[Viewer, Own, Fragment, ErrorPage, FolderTarget],
        actions::must_confirm,
        actions::confirm,
    )?;
    steps.pure("key", &[Viewer, Own, Fragment, ErrorPage, Prefetch, FolderTarget], actions::key)
}

/// What the steps of one request work on.
pub(crate) struct Context<'a> {
    edge: &'a Arc<Edge>,
    request: &'a mut ViewerRequest,
    account: &'a mut Account,
    /// For an error page or a folder's target: the request whose response it replaces.
    pub(crate) parent: Option<&'a Snapshot>,
    progress: &'a mut Progress,
}

/// How far the steps of a request are, and what they leave to those of its response.
#[derive(Default)]
pub(crate) struct Progress {
    /// How many steps of the list are not to be begun again.
    begun: usize,
    /// What the last of them has to wait for.
    waiting: Option<IoAction>,
    /// The rules that the request meets, until they are carried out.
    found: Found,
    /// The rules that the request has met, which also change its response.
    pub(crate) rules: Option<Box<Rules>>,
    before_function: Option<Box<function_guards::BeforeFunction>>,
    pub(crate) image: Option<ImagePlan>,
    /// The image that its `/_next/image` names, if the origin answers that.
    image_source: Option<Box<Source>>,
    /// Without one, the response takes no further steps.
    pub(crate) snapshot: Option<Snapshot>,
}

impl<'a> Context<'a> {
    pub(crate) fn new(
        edge: &'a Arc<Edge>,
        request: &'a mut ViewerRequest,
        account: &'a mut Account,
        progress: &'a mut Progress,
    ) -> Context<'a> {
        Context { edge, request, account, parent: None, progress }
    }

    /// Runs the steps.
    pub(crate) async fn decide(&mut self) -> Decision {
        loop {
            if let Some(decision) = self.decide_now() {
                return decision;
            }
            let run = self.progress.waiting.take().expect("a step has stopped to wait");
            if let Flow::Break(decision) = run(self).await {
                return self.explained(decision);
            }
        }
    }

    /// Runs the steps up to one that has to wait, with which [`Context::decide`] goes on.
    pub(crate) fn decide_now(&mut self) -> Option<Decision> {
        if self.progress.waiting.is_some() {
            return None;
        }
        let kind = self.request.kind;
        let skipped = self.progress.begun;
        let is_recorded = self.account.record.is_some();
        let mut run = Run { cx: self, kind, skipped, reached: 0, is_recorded };
        let stop = match (kind, skipped, is_recorded) {
            // The same call with constants, for which the compiler removes each step's checks.
            (Viewer, 0, false) => {
                list(&mut Run { kind: Viewer, skipped: 0, is_recorded: false, ..run })
            }
            _ => list(&mut run),
        };
        let decision = stop.break_value().expect("the last step decides for every kind of request");
        decision.map(|decision| self.explained(decision))
    }

    fn explained(&mut self, decision: Decision) -> Decision {
        if self.request.kind == ImageSource {
            return decision;
        }
        let detail = self.account.detail;
        self.account.begin_step("decision");
        self.account.explain(|| decision.describe(detail));
        decision
    }
}

type Flow = ControlFlow<Decision>;
/// Breaks with a decision, or without one at a step that has to wait.
type Stop = ControlFlow<Option<Decision>>;
type PureAction = fn(&mut Context<'_>) -> Flow;
/// Whether a step has anything to wait for that the request allows.
type Applies = fn(&mut Context<'_>) -> bool;
type IoAction = for<'a> fn(&'a mut Context<'_>) -> BoxFuture<'a, Flow>;

/// Is given the steps of the [`list`], one after another.
trait Steps {
    fn pure(&mut self, name: &'static str, kinds: &[Kind], run: PureAction) -> Stop;
    fn io(&mut self, name: &'static str, kinds: &[Kind], applies: Applies, run: IoAction) -> Stop;
}

/// Runs the steps for one kind of request, after the `skipped` ones.
struct Run<'a, 'b> {
    cx: &'a mut Context<'b>,
    kind: Kind,
    skipped: usize,
    reached: usize,
    /// Whether the account notes each step.
    is_recorded: bool,
}

impl Run<'_, '_> {
    /// Goes on to the next step, and returns whether that is to run.
    #[inline(always)]
    fn begin(&mut self, name: &'static str, kinds: &[Kind]) -> bool {
        self.reached += 1;
        let is_due = self.reached > self.skipped && kinds.contains(&self.kind);
        if is_due && self.is_recorded {
            self.cx.account.begin_step(name);
        }
        is_due
    }
}

impl Steps for Run<'_, '_> {
    #[inline(always)]
    fn pure(&mut self, name: &'static str, kinds: &[Kind], run: PureAction) -> Stop {
        if self.begin(name, kinds) { run(self.cx).map_break(Some) } else { Stop::Continue(()) }
    }

    #[inline(always)]
    fn io(&mut self, name: &'static str, kinds: &[Kind], applies: Applies, run: IoAction) -> Stop {
        if !self.begin(name, kinds) || !applies(self.cx) {
            return Stop::Continue(());
        }
        self.cx.progress.begun = self.reached;
        self.cx.progress.waiting = Some(run);
        Stop::Break(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn architecture_document_shows_the_steps() {
        let text = include_str!("../../../../docs/internals/requests.md");
        let table = text.lines().skip_while(|line| !line.starts_with("| step |")).skip(2);
        let rows = table.take_while(|line| line.starts_with('|'));
        let shown: Vec<_> =
            rows.map(|row| row.splitn(5, " |").take(3).collect::<String>()).collect();
        let mut listed = Vec::new();
        assert!(list(&mut listed).is_continue());
        assert_eq!(shown, listed);
    }

    fn row(name: &str, kinds: &[Kind]) -> String {
        let all = [Viewer, Own, Fragment, ErrorPage, Prefetch, ImageSource, FolderTarget];
        let all = all.into_iter().zip("VOFEPST".chars());
        let letters = all.filter(|(kind, _)| kinds.contains(kind)).map(|(_, letter)| letter);
        format!("| `{name}` {}", String::from_iter(letters))
    }

    impl Steps for Vec<String> {
        fn pure(&mut self, name: &'static str, kinds: &[Kind], _: PureAction) -> Stop {
            self.push(row(name, kinds));
            Stop::Continue(())
        }

        fn io(&mut self, name: &'static str, kinds: &[Kind], _: Applies, _: IoAction) -> Stop {
            self.push(row(name, kinds) + " yes");
            Stop::Continue(())
        }
    }
}

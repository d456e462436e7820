//! The one list of steps that decides what becomes of a request.

mod actions;
mod page_credentials;

use std::ops::ControlFlow;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use ports::Account;

use crate::Edge;
use crate::decision::Decision;
use crate::request::Kind::{self, ErrorPage, Fragment, Own, Prefetch, Viewer};
use crate::request::ViewerRequest;
use crate::rules::{Found, Rules};
use crate::snapshot::Snapshot;

/// The steps in their order, each with the kinds of requests for which it runs. The first one that
/// decides is the last.
static STEPS: [Step; 24] = [
    pure("rollout", &[Viewer, Own], actions::rollout),
    pure("logs", &[Viewer, Own, Fragment], actions::logs),
    pure("enabled", &[Viewer, Own, Fragment], actions::enabled),
    pure("blocked", &[Viewer, Own, Fragment], actions::blocked),
    pure("tls", &[Viewer], actions::tls),
    pure("limits", &[Viewer, Own, Fragment], actions::limits),
    pure("purge", &[Viewer], actions::purge),
    io("rule", &[Viewer, Own, Fragment], actions::meets_rules, actions::rules),
    pure("snapshot", &[Viewer, Own], actions::snapshot),
    io("page-credentials", &[ErrorPage], |_| true, page_credentials::check),
    pure("country", &[Viewer, Own, Fragment], actions::country),
    pure("preflight", &[Viewer], actions::preflight),
    pure("method", &[Viewer, Own, Fragment], actions::method),
    pure("signature", &[Viewer, Own, Fragment], actions::signature),
    pure("fixed-response", &[Viewer, Own, Fragment, ErrorPage], actions::fixed_response),
    pure("headers", &[Viewer, Own, Fragment, ErrorPage], actions::headers),
    io("function", &[Viewer, Own, Fragment], actions::has_function, actions::function),
    pure("origin", &[Viewer, Own, Fragment], actions::origin),
    pure("websocket", &[Viewer], actions::websocket),
    pure("write", &[Viewer, Fragment], actions::write),
    pure("bypass", &[Viewer, Own, Fragment, Prefetch], actions::bypass),
    pure("cache-policy", &[Viewer, Own, Fragment, Prefetch], actions::cache_policy),
    io("confirm", &[Viewer, Own, Fragment, ErrorPage], actions::must_confirm, actions::confirm),
    pure("key", &[Viewer, Own, Fragment, ErrorPage, Prefetch], actions::key),
];

/// What the steps of one request work on.
pub(crate) struct Context<'a> {
    edge: &'a Arc<Edge>,
    request: &'a mut ViewerRequest,
    account: &'a mut Account,
    /// For an error page: the request whose response it replaces.
    pub(crate) parent: Option<&'a Snapshot>,
    progress: &'a mut Progress,
}

/// How far the steps of a request are, and what they leave to those of its response.
#[derive(Default)]
pub(crate) struct Progress {
    /// The index of the next step.
    next: usize,
    /// Whether that step was found to have something to wait for.
    is_waiting: bool,
    /// The rules that the request meets, until they are carried out.
    found: Found,
    /// The rules that the request has met, which also change its response.
    pub(crate) rules: Option<Box<Rules>>,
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
            let Action::Io(_, run) = STEPS[self.progress.next].action else {
                unreachable!("a pure step does not wait")
            };
            self.progress.next += 1;
            self.progress.is_waiting = false;
            if let Flow::Break(decision) = run(self).await {
                return self.explained(decision);
            }
        }
    }

    /// Runs the steps up to one that has to wait, with which [`Context::decide`] goes on.
    pub(crate) fn decide_now(&mut self) -> Option<Decision> {
        if self.progress.is_waiting {
            return None;
        }
        let kind = bit(self.request.kind);
        for (at, step) in STEPS.iter().enumerate().skip(self.progress.next) {
            if step.kinds & kind == 0 {
                continue;
            }
            self.account.begin_step(step.name);
            match step.action {
                Action::Pure(run) => {
                    if let Flow::Break(decision) = run(self) {
                        return Some(self.explained(decision));
                    }
                }
                Action::Io(applies, _) if applies(self) => {
                    self.progress.next = at;
                    self.progress.is_waiting = true;
                    return None;
                }
                Action::Io(..) => {}
            }
        }
        unreachable!("the last step decides for every kind of request")
    }

    fn explained(&mut self, decision: Decision) -> Decision {
        let detail = self.account.detail;
        self.account.begin_step("decision");
        self.account.explain(|| decision.describe(detail));
        decision
    }
}

struct Step {
    name: &'static str,
    /// One [`bit`] for each kind.
    kinds: u8,
    action: Action,
}

#[derive(Clone, Copy)]
enum Action {
    Pure(PureAction),
    Io(Applies, IoAction),
}

type Flow = ControlFlow<Decision>;
type PureAction = fn(&mut Context<'_>) -> Flow;
/// Whether a step has anything to wait for that the request allows.
type Applies = fn(&mut Context<'_>) -> bool;
type IoAction = for<'a> fn(&'a mut Context<'_>) -> BoxFuture<'a, Flow>;

const fn pure(name: &'static str, kinds: &[Kind], action: PureAction) -> Step {
    Step { name, kinds: bits(kinds), action: Action::Pure(action) }
}

const fn io(name: &'static str, kinds: &[Kind], applies: Applies, action: IoAction) -> Step {
    Step { name, kinds: bits(kinds), action: Action::Io(applies, action) }
}

const fn bit(kind: Kind) -> u8 {
    1 << kind as u8
}

const fn bits(kinds: &[Kind]) -> u8 {
    match kinds {
        [] => 0,
        [first, rest @ ..] => bit(*first) | bits(rest),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn architecture_document_shows_the_steps() {
        let text = include_str!("../../README.md");
        let table = text.lines().skip_while(|line| !line.starts_with("| step |")).skip(2);
        let rows = table.take_while(|line| line.starts_with('|'));
        let shown: Vec<_> =
            rows.map(|row| row.splitn(5, " |").take(3).collect::<String>()).collect();
        let row = |step: &Step| {
            let kinds =
                [Viewer, Own, Fragment, ErrorPage, Prefetch].into_iter().zip("VOFEP".chars());
            let letters = kinds.filter(|(kind, _)| step.kinds & bit(*kind) != 0);
            let letters: String = letters.map(|(_, letter)| letter).collect();
            let io = if matches!(step.action, Action::Io(..)) { " yes" } else { "" };
            format!("| `{}` {letters}{io}", step.name)
        };
        assert_eq!(shown, STEPS.iter().map(row).collect::<Vec<_>>());
    }
}

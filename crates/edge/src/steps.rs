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
use crate::rules::Rules;
use crate::snapshot::Snapshot;

/// The steps in their order, each with the kinds of requests for which it runs. The first one that
/// decides is the last.
static STEPS: [Step; 23] = [
    pure("rollout", &[Viewer, Own], actions::rollout),
    pure("logs", &[Viewer, Own, Fragment], actions::logs),
    pure("enabled", &[Viewer, Own, Fragment], actions::enabled),
    pure("blocked", &[Viewer, Own, Fragment], actions::blocked),
    pure("tls", &[Viewer], actions::tls),
    pure("limits", &[Viewer, Own, Fragment], actions::limits),
    pure("purge", &[Viewer], actions::purge),
    io("rule", &[Viewer, Own, Fragment], actions::rules),
    pure("snapshot", &[Viewer, Own], actions::snapshot),
    io("page-credentials", &[ErrorPage], page_credentials::check),
    pure("country", &[Viewer, Own, Fragment], actions::country),
    pure("method", &[Viewer, Own, Fragment], actions::method),
    pure("signature", &[Viewer, Own, Fragment], actions::signature),
    pure("fixed-response", &[Viewer, Own, Fragment, ErrorPage], actions::fixed_response),
    pure("headers", &[Viewer, Own, Fragment, ErrorPage], actions::headers),
    io("function", &[Viewer, Own, Fragment], actions::function),
    pure("origin", &[Viewer, Own, Fragment], actions::origin),
    pure("websocket", &[Viewer], actions::websocket),
    pure("write", &[Viewer, Fragment], actions::write),
    pure("bypass", &[Viewer, Own, Fragment, Prefetch], actions::bypass),
    pure("cache-policy", &[Viewer, Own, Fragment, Prefetch], actions::cache_policy),
    io("confirm", &[Viewer, Own, Fragment, ErrorPage], actions::confirm),
    pure("key", &[Viewer, Own, Fragment, ErrorPage, Prefetch], actions::key),
];

/// What the steps of one request work on.
pub(crate) struct Context<'a> {
    edge: &'a Arc<Edge>,
    request: &'a mut ViewerRequest,
    account: &'a mut Account,
    /// For an error page: the request whose response it replaces.
    pub(crate) parent: Option<&'a Snapshot>,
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
    ) -> Context<'a> {
        Context { edge, request, account, parent: None, rules: None, snapshot: None }
    }

    /// Runs the steps.
    pub(crate) async fn decide(&mut self) -> Decision {
        let kind = bit(self.request.kind);
        for step in &STEPS {
            if step.kinds & kind == 0 {
                continue;
            }
            self.account.begin_step(step.name);
            let flow = match step.action {
                Action::Pure(run) => run(self),
                Action::Io(start) => match start(self) {
                    Some(waiting) => waiting.await,
                    None => continue,
                },
            };
            if let Flow::Break(decision) = flow {
                let detail = self.account.detail;
                self.account.begin_step("decision");
                self.account.explain(|| decision.describe(detail));
                return decision;
            }
        }
        unreachable!("the last step decides for every kind of request")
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
    Io(IoAction),
}

type Flow = ControlFlow<Decision>;
type PureAction = fn(&mut Context<'_>) -> Flow;
/// Returns nothing if it has nothing to wait for. It only does the I/O that the request allows.
type IoAction = for<'a> fn(&'a mut Context<'_>) -> Option<BoxFuture<'a, Flow>>;

const fn pure(name: &'static str, kinds: &[Kind], action: PureAction) -> Step {
    Step { name, kinds: bits(kinds), action: Action::Pure(action) }
}

const fn io(name: &'static str, kinds: &[Kind], action: IoAction) -> Step {
    Step { name, kinds: bits(kinds), action: Action::Io(action) }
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
            let io = if matches!(step.action, Action::Io(_)) { " yes" } else { "" };
            format!("| `{}` {letters}{io}", step.name)
        };
        assert_eq!(shown, STEPS.iter().map(row).collect::<Vec<_>>());
    }
}

//! The mutants of rollouts and rewrites.

use std::sync::Arc;
use std::time::Duration;

use control::State;
use futures_util::future::BoxFuture;
use model::NodeName;
use ports::{Interim, PeerAnswer, PeerError, Peers};
use serve::Request;
use wire::exchange::Question;

use crate::origin::staged::{MOVED, NAME, PAGES};

/// Rewrites `request` before its edge sees it, so that no tier knows the viewer's URL.
pub(crate) fn overwrite_url(state: &State, request: &mut Request) {
    let site = state.distribution(&NAME.parse().expect("a DNS label"));
    if site.is_some_and(|site| !site.rules.is_empty()) {
        request.target = request.target.replacen(PAGES, MOVED, 1);
    }
}

/// Drops the version from questions.
pub(super) struct Versionless(pub(super) Arc<dyn Peers>);

impl Peers for Versionless {
    fn ask(
        &self,
        to: &NodeName,
        mut question: Question,
        timeout: Duration,
        interim: Option<Interim>,
    ) -> BoxFuture<'static, Result<PeerAnswer, PeerError>> {
        question.version = Default::default();
        self.0.ask(to, question, timeout, interim)
    }
}

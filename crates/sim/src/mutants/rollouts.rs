//! The mutant of rollouts.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use model::NodeName;
use serve::{Interim, PeerAnswer, PeerError, Peers};
use wire::exchange::Question;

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
        Arc::make_mut(&mut question.headers).remove("shoal-version");
        self.0.ask(to, question, timeout, interim)
    }
}

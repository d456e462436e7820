//! Mutants of the messages about rate limits.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use model::NodeName;
use ports::{Interim, PeerAnswer, PeerError, Peers};
use wire::exchange::Question;
use wire::limits::{Grant, LimitMessage};

/// Changes messages about limits, or drops them.
pub(super) struct Changed(
    pub(super) Arc<dyn Peers>,
    pub(super) fn(LimitMessage) -> Option<LimitMessage>,
);

/// No edge learns that a key is refused.
pub(super) fn drop_refusals(message: LimitMessage) -> Option<LimitMessage> {
    Some(message).filter(|it| !matches!(it, LimitMessage::Refused(..)))
}

/// An edge reports each request twice.
pub(super) fn double_counts(mut message: LimitMessage) -> Option<LimitMessage> {
    if let LimitMessage::Counted(_, all) = &mut message {
        all.extend_from_within(..);
    }
    Some(message)
}

impl Peers for Changed {
    fn ask(
        &self,
        to: &NodeName,
        question: Question,
        timeout: Duration,
        interim: Option<Interim>,
    ) -> BoxFuture<'static, Result<PeerAnswer, PeerError>> {
        self.0.ask(to, question, timeout, interim)
    }

    fn send_limits(
        &self,
        to: &NodeName,
        message: LimitMessage,
    ) -> BoxFuture<'static, Option<Option<Grant>>> {
        self.1(message).map_or_else(|| ready(Some(None)).boxed(), |it| self.0.send_limits(to, it))
    }
}

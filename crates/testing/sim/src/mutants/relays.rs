//! Mutants of relayed requests.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use model::NodeName;
use parking_lot::Mutex;
use ports::{Interim, PeerAnswer, PeerError, Peers, RelayFrames};
use wire::exchange::Question;
use wire::query::Request;
use wire::relay::RelayFrame;

type Frame = Result<(Bytes, Duration), PeerError>;
/// Changes a frame. It may keep one for later.
type Change = fn(Frame, &mut Option<Bytes>) -> Frame;

/// Changes the frames of relayed responses.
pub(super) struct Changed {
    inner: Arc<dyn Peers>,
    change: Change,
    kept: Arc<Mutex<Option<Bytes>>>,
}

/// A broken stream counts as refused.
pub(super) fn second_way(frame: Frame, _: &mut Option<Bytes>) -> Frame {
    frame.map_err(|error| PeerError::Unreachable(error.to_string()))
}

/// Each head is replaced by the one before it.
pub(super) fn crossed_responses(frame: Frame, last: &mut Option<Bytes>) -> Frame {
    let (bytes, time) = frame?;
    let is_head = matches!(RelayFrame::decode(&bytes), Ok(RelayFrame::Head(_)));
    let earlier = if is_head { last.replace(bytes.clone()) } else { None };
    Ok((earlier.unwrap_or(bytes), time))
}

impl Changed {
    pub(super) fn new(inner: Arc<dyn Peers>, change: Change) -> Changed {
        Changed { inner, change, kept: Arc::default() }
    }
}

impl Peers for Changed {
    fn ask(
        &self,
        to: &NodeName,
        question: Question,
        timeout: Duration,
        interim: Option<Interim>,
    ) -> BoxFuture<'static, Result<PeerAnswer, PeerError>> {
        self.inner.ask(to, question, timeout, interim)
    }

    fn rtt(&self, to: &NodeName) -> Option<Duration> {
        self.inner.rtt(to)
    }

    fn call(&self, to: &NodeName, request: Request) -> BoxFuture<'static, Option<Bytes>> {
        self.inner.call(to, request)
    }

    fn is_relay_open(&self, to: &NodeName) -> bool {
        self.inner.is_relay_open(to)
    }

    fn relay(&self, to: &NodeName, request: Bytes) -> RelayFrames {
        let change = self.change;
        let kept = self.kept.clone();
        let frames = self.inner.relay(to, request);
        frames.map(move |frame| change(frame, &mut kept.lock())).boxed()
    }
}

//! One request and its response on an HTTP/2 stream: interim responses, the head, the body.
//!
//! When the viewer resets the stream or leaves, the request is cancelled. An incomplete response
//! ends in RST_STREAM, never in END_STREAM.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

use bytes::Bytes;
use futures_util::FutureExt;
use h2::server::SendResponse;
use h2::{Reason, RecvStream};
use http::Request;
use model::limits::streams::RESET_DELAY;
use tokio::time::sleep;

use crate::caller::Caller;
use crate::http2::body::{End, Outbody};
use crate::http2::inbound;
use crate::http2::pulse::Pulse;
use crate::interims::Interims;
use crate::places::waiting::ResponseFuture;
use crate::terms::Terms;

/// Answers `request`.
pub(crate) async fn run(
    terms: &Terms,
    caller: &Caller,
    request: Request<RecvStream>,
    mut respond: SendResponse<Bytes>,
    pulse: &Pulse,
) {
    let method = request.method().clone();
    let mut interims = Interims::default();
    let stall = terms.limits.stall;
    let request = inbound::request(request, caller, stall, interims.teller(), pulse);
    let answer = match request.and_then(|request| terms.answer(caller, request)) {
        Ok(visit) => {
            let Some(answer) = visited(visit, &interims, &mut respond).await else { return };
            answer
        }
        Err(refusal) => refusal.response(),
    };
    let (head, body, delivery) = inbound::response(&method, answer);
    let body = Outbody::new(body, delivery, stall, Arc::clone(&pulse.outflow));
    let mut stream = match respond.send_response(head, body.is_over()) {
        Ok(stream) => stream,
        Err(error) => {
            tracing::debug!(viewer = %caller, %error, "answer not begun");
            return respond.send_reset(Reason::INTERNAL_ERROR);
        }
    };
    if body.is_over() {
        return body.finish();
    }
    let end = body.send(&mut stream).await;
    match &end {
        End::Sent | End::Left => {}
        End::Broken(_) => {
            sleep(RESET_DELAY).await;
            stream.send_reset(Reason::INTERNAL_ERROR);
        }
        // This also drops the data that h2 has buffered for the stream.
        End::Recalled => stream.send_reset(Reason::INTERNAL_ERROR),
        End::Stalled => stream.send_reset(Reason::CANCEL),
    }
    if end != End::Sent {
        tracing::debug!(viewer = %caller, ?end, "answer broken off");
    }
}

/// Sends the interim responses and returns the final one; none if the viewer left.
async fn visited(
    mut visit: ResponseFuture,
    interims: &Interims,
    respond: &mut SendResponse<Bytes>,
) -> Option<serve::Response> {
    poll_fn(|cx| {
        let answer = visit.poll_unpin(cx);
        for (status, headers) in interims.take(cx.waker()) {
            // Ignored, since these are only hints; an error of the stream is noticed below.
            let _ = respond.send_informational(inbound::interim(status, headers));
        }
        match answer {
            Poll::Ready(answer) => Poll::Ready(Some(answer)),
            Poll::Pending => respond.poll_reset(cx).map(|_| None),
        }
    })
    .await
}

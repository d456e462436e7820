//! One request and its response on an HTTP/2 stream: interim responses, the head, the body.
//!
//! When the viewer resets the stream or leaves, the request is cancelled. An incomplete response
//! ends in RST_STREAM, never in END_STREAM.

use std::pin::Pin;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures_util::FutureExt;
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode};
use http_core::body::Measured;
use model::limits::streams::RESET_DELAY;
use model::test_switches::scaled;
use model::transit;
use ports::Interim;
use tokio::time::{Sleep, sleep};

use crate::caller::Caller;
use crate::heads;
use crate::http2::body::{End, Outbody, send_whole, unscheduled_piece};
use crate::http2::header_blocks::Head;
use crate::http2::inbound;
use crate::http2::pulse::Pulse;
use crate::interims::Interims;
use crate::places::waiting::ResponseFuture;
use crate::refusal::Refusal;
use crate::terms::Terms;

/// An exchange in progress.
pub(crate) struct Exchange {
    method: Method,
    priority: Option<HeaderValue>,
    respond: SendResponse<Bytes>,
    stage: Stage,
}

enum Stage {
    Refused(Refusal),
    /// Waits for the head of the response.
    Visiting(ResponseFuture),
    Sending(Outbody, SendStream<Bytes>),
    /// The body broke off. What was sent of it gets some time to leave before the reset.
    Broken(Pin<Box<Sleep>>),
}

impl Exchange {
    /// Passes `request` to the handler, unless it is refused.
    pub(crate) fn begin(
        terms: &Terms,
        (caller, pulse): (&Caller, &Pulse),
        (request, respond): (Request<RecvStream>, SendResponse<Bytes>),
        interim: Interim,
    ) -> Exchange {
        let method = request.method().clone();
        let priority = pulse.outflow.scheduler.field_of(request.headers());
        let request = inbound::request(request, caller, interim, pulse);
        let visit = request.and_then(|request| terms.answer(caller, request));
        Exchange {
            method,
            priority,
            respond,
            stage: visit.map_or_else(Stage::Refused, Stage::Visiting),
        }
    }

    /// Answers the request.
    pub(crate) fn poll(
        &mut self,
        interims: &Interims,
        caller: &Caller,
        pulse: &Pulse,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        loop {
            let next = match &mut self.stage {
                Stage::Refused(refusal) => {
                    let answer = refusal.response();
                    self.send_head(answer, caller, pulse)
                }
                Stage::Visiting(visit) => {
                    let answer = visit.poll_unpin(cx);
                    for (status, headers) in interims.take(cx.waker()) {
                        self.send_interim(status, headers, pulse);
                    }
                    match answer {
                        Poll::Ready(answer) => self.send_head(answer, caller, pulse),
                        Poll::Pending => return self.respond.poll_reset(cx).map(drop),
                    }
                }
                Stage::Sending(body, stream) => {
                    let end = ready!(body.poll_send(stream, &pulse.outflow, cx));
                    if end == End::Stalled && transit::pause_max().is_some() {
                        pulse.is_shed.store(true, Relaxed);
                    }
                    self.end(&end, caller)
                }
                Stage::Broken(delay) => {
                    ready!(delay.poll_unpin(cx));
                    self.respond.send_reset(Reason::INTERNAL_ERROR);
                    None
                }
            };
            let Some(next) = next else { return Poll::Ready(()) };
            self.stage = next;
        }
    }

    /// Only hints, so errors are ignored; one of the stream is noticed by the caller.
    fn send_interim(&mut self, status: StatusCode, mut headers: HeaderMap, pulse: &Pulse) {
        let heads = &pulse.outflow.heads;
        if heads.placeholder(status).is_some_and(|it| self.respond.send_informational(it).is_ok()) {
            http_core::fields::disconnect(&mut headers);
            let stream = self.respond.stream_id().as_u32();
            heads.push(Head { stream, status, headers: headers.into() });
        }
    }

    fn send_head(
        &mut self,
        answer: serve::Response,
        caller: &Caller,
        pulse: &Pulse,
    ) -> Option<Stage> {
        let serve::Response { status, headers, body, mut delivery } =
            heads::settle(&self.method, answer);
        let outflow = &pulse.outflow;
        let piece = unscheduled_piece(&body, outflow);
        let body = Measured::new(body);
        let Some(placeholder) = outflow.heads.placeholder(status) else {
            tracing::debug!(viewer = %caller, "too many heads wait for the viewer");
            self.respond.send_reset(Reason::ENHANCE_YOUR_CALM);
            return None;
        };
        let mut stream = match self.respond.send_response(placeholder, body.is_over()) {
            Ok(stream) => stream,
            Err(error) => {
                tracing::debug!(viewer = %caller, %error, "answer not begun");
                self.respond.send_reset(Reason::INTERNAL_ERROR);
                return None;
            }
        };
        let id = self.respond.stream_id().as_u32();
        let mut next = None;
        if body.is_over() {
            delivery.finish();
        } else if piece.and_then(|it| send_whole(it, &mut stream, &mut delivery, outflow)).is_none()
        {
            let scheduled = outflow.scheduler.add(id.into(), self.priority.take(), &headers);
            let body = Outbody::new(body, delivery, scheduled, pulse.stall, outflow);
            next = Some(Stage::Sending(body, stream));
        }
        outflow.heads.push(Head { stream: id, status, headers });
        next
    }

    fn end(&mut self, end: &End, caller: &Caller) -> Option<Stage> {
        if *end != End::Sent {
            tracing::debug!(viewer = %caller, ?end, "answer broken off");
        }
        match end {
            End::Sent | End::Left => {}
            End::Broken(_) => return Some(Stage::Broken(Box::pin(sleep(scaled(RESET_DELAY))))),
            // This also drops the data that h2 has buffered for the stream.
            End::Recalled => self.respond.send_reset(Reason::INTERNAL_ERROR),
            End::Stalled => self.respond.send_reset(Reason::CANCEL),
        }
        None
    }
}

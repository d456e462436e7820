//! One request and its response: interim responses, the head, the body.
//!
//! When the viewer cancels the request or leaves, the visit is dropped. A malformed request gets no
//! response: its stream is reset (RFC 9114 §4.1.2).

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::FutureExt;
use http::header::HeaderValue;
use http::{HeaderMap, Method, StatusCode, Version};
use model::limits::streams::RESET_DELAY;
use model::test_switches::scaled;
use ports::{Body, Interim};
use quinn::{RecvStream, SendStream};
use tokio::time;
use tokio_util::task::task_tracker::TaskTrackerToken;

use crate::caller::Caller;
use crate::heads;
use crate::http3::body::{End, Outbody};
use crate::http3::code::Code;
use crate::http3::head::{self, Head};
use crate::http3::inbound::{Inbound, Part, Stop};
use crate::http3::link::Link;
use crate::http3::outbound::Outbound;
use crate::http3::upload::{self, News};
use crate::http3::{frame, qpack};
use crate::interims::Interims;
use crate::output::Output;
use crate::places::Busy;
use crate::places::waiting::ResponseFuture;
use crate::refusal::Refusal;

/// How long a request without `Content-Length` may take to show whether it has a body: enough for a
/// lost packet. After that it has one, since the viewer may be waiting for the response first.
const BODY_START_TIMEOUT: Duration = Duration::from_secs(1);

/// Answers the request on a stream. `_running` is held until the end.
pub(crate) async fn run(
    link: Arc<Link>,
    (stream, body): (SendStream, RecvStream),
    _running: (TaskTrackerToken, Busy),
) {
    let mut exchange = Exchange {
        stream: Outbound::new(stream),
        hints: Output::default(),
        interims: Interims::default(),
        news: None,
        priority: None,
        link,
    };
    if let Err(stop) = exchange.run(Inbound::new(body)).await {
        exchange.stop(stop);
    }
}

struct Exchange {
    link: Arc<Link>,
    /// Interim responses that have not been sent yet.
    hints: Output,
    stream: Outbound,
    interims: Interims,
    priority: Option<HeaderValue>,
    /// What the reader of the request's body says, if there is a body.
    news: Option<Arc<News>>,
}

impl Exchange {
    async fn run(&mut self, mut inbound: Inbound) -> Result<(), Stop> {
        let due = time::Instant::now() + self.link.terms.limits.head;
        let asked = time::timeout_at(due, request(&mut inbound)).await;
        let (method, answer) = match asked.unwrap_or(Err(Stop::Refused(Refusal::Slow))) {
            Ok((head, begun)) => self.visit(head, begun, inbound).await?,
            Err(Stop::Refused(refusal)) => {
                inbound.stop(Code::NoError);
                (Method::GET, refusal.response())
            }
            Err(stop) => {
                if let Stop::Stream(code) = stop {
                    inbound.stop(code);
                }
                return Err(stop);
            }
        };
        let hints = std::mem::take(&mut self.hints);
        let body = Outbody::new(
            &self.link,
            self.stream.index(),
            self.priority.take(),
            hints,
            heads::settle(&method, answer),
        );
        let end = body.send(&mut self.stream).await;
        if self.link.exchanges.len() <= 1 {
            self.link.set_send_window(model::limits::streams::VIEWER_SEND_WINDOW_MIN);
        }
        match &end {
            End::Sent | End::Left => {}
            End::Broken(_) => {
                time::sleep(scaled(RESET_DELAY)).await;
                self.stream.reset(Code::InternalError);
            }
            // This also drops the data that QUIC has not sent yet.
            End::Recalled => self.stream.reset(Code::InternalError),
            End::Stalled if model::transit::pause_max().is_some() => {
                self.link.fail(Code::ExcessiveLoad)
            }
            End::Stalled => self.stream.reset(Code::RequestCancelled),
        }
        if end != End::Sent {
            tracing::debug!(viewer = %self.link.caller, ?end, "answer broken off");
        }
        Ok(())
    }

    /// Passes the request on, and returns the response with the request's method.
    async fn visit(
        &mut self,
        mut head: Head,
        begun: Begun,
        inbound: Inbound,
    ) -> Result<(Method, serve::Response), Stop> {
        self.priority = self.link.scheduler.field_of(&head.headers);
        let method = head.method.clone();
        let expects_continue = std::mem::take(&mut head.expects_continue);
        let mut websocket = None;
        let body = match begun {
            Begun::Over => Body::Empty,
            Begun::Some(_) if head.is_for_websocket => {
                websocket = Some(upload::tunnelled(&self.link, inbound));
                Body::Empty
            }
            Begun::Some(part) => {
                let news = self.news.insert(Arc::default());
                upload::body(&self.link, inbound, part, head.length, news)
            }
        };
        let request = message(head, body, &self.link.caller, self.interims.teller());
        let request = serve::Request { websocket, ..request };
        match self.link.terms.answer(&self.link.caller, request) {
            Ok(visit) => Ok((method, self.visited(visit, expects_continue).await?)),
            Err(refusal) => Ok((method, refusal.response())),
        }
    }

    /// Sends interim responses until there is a final one.
    async fn visited(
        &mut self,
        mut visit: ResponseFuture,
        mut expects_continue: bool,
    ) -> Result<serve::Response, Stop> {
        poll_fn(|cx| {
            let answer = visit.poll_unpin(cx);
            if let Some(news) = &self.news {
                if news.is_malformed(cx) {
                    return Poll::Ready(Err(Stop::Stream(Code::MessageError)));
                }
                if news.take_awaited() && std::mem::take(&mut expects_continue) {
                    hint(&mut self.hints, StatusCode::CONTINUE, HeaderMap::new());
                }
            }
            for (status, headers) in self.interims.take(cx.waker()) {
                hint(&mut self.hints, status, headers);
            }
            self.poll_hints(cx)?;
            match answer {
                Poll::Ready(answer) => Poll::Ready(Ok(answer)),
                Poll::Pending => self.stream.poll_left(cx).map(|()| Err(Stop::Left)),
            }
        })
        .await
    }
}

impl Exchange {
    /// Sends interim responses as far as there is room; the rest goes out with the final one.
    fn poll_hints(&mut self, cx: &mut Context<'_>) -> Result<(), Stop> {
        while !self.hints.is_empty() {
            match self.stream.poll_write(&mut self.hints, cx) {
                Poll::Ready(Ok(_)) => {}
                Poll::Ready(Err(_)) => return Err(Stop::Left),
                Poll::Pending => break,
            }
        }
        Ok(())
    }

    fn stop(&mut self, stop: Stop) {
        tracing::debug!(viewer = %self.link.caller, ?stop, "request dropped");
        match stop {
            Stop::Left | Stop::Refused(_) => self.stream.reset(Code::RequestCancelled),
            Stop::Stream(code) => self.stream.reset(code),
            Stop::Connection(code) => return self.link.fail(code),
        }
        self.link.note_wasted();
    }
}

/// What has arrived behind the head of a request.
enum Begun {
    /// Its end: there is no body.
    Over,
    /// A part of the body, or nothing yet.
    Some(Option<Part>),
}

/// Reads a request up to its body.
async fn request(inbound: &mut Inbound) -> Result<(Head, Begun), Stop> {
    let section = match inbound.next().await? {
        Some(Part::Section(section)) => section,
        Some(Part::Data(_)) => return Err(Stop::Connection(Code::FrameUnexpected)),
        None => return Err(Stop::Stream(Code::RequestIncomplete)),
    };
    let head = head::parse(section)?;
    if head.is_for_websocket {
        return Ok((head, Begun::Some(None)));
    }
    // The end of a stream may come later than its last frame. Without a length, only the end says
    // that there is no body; if it is missed, the origin gets a chunked request, which many refuse.
    let next = match head.length {
        None if head.method.is_safe() => Some(inbound.next().await),
        None if !head.expects_continue => {
            time::timeout(BODY_START_TIMEOUT, inbound.next()).await.ok()
        }
        None | Some(_) => inbound.next().now_or_never(),
    };
    let begun = match next.transpose()? {
        None => Begun::Some(None),
        Some(Some(part)) => Begun::Some(Some(part)),
        Some(None) if head.length.is_none_or(|bytes| bytes == 0) => Begun::Over,
        Some(None) => return Err(Stop::Stream(Code::MessageError)),
    };
    Ok((head, begun))
}

fn message(head: Head, body: Body, caller: &Caller, interim: Interim) -> serve::Request {
    let Head { method, host, path, headers, .. } = head;
    serve::Request {
        version: Version::HTTP_3,
        method,
        scheme: caller.scheme(),
        channel: caller.channel(),
        handshake: caller.handshake.clone(),
        host,
        target: path,
        headers: headers.into(),
        body,
        websocket: None,
        viewer: caller.viewer(),
        interim: Some(interim),
    }
}

/// Adds an interim response (RFC 9110 §15.2).
fn hint(output: &mut Output, status: StatusCode, mut headers: HeaderMap) {
    http_core::fields::disconnect(&mut headers);
    let bytes = qpack::bytes_at_most(&headers);
    output.text(|out| {
        frame::put_headers(out, bytes, |out| qpack::encode(out, Some(status), &headers));
    });
}

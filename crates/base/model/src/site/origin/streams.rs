//! Event streams, which may be quiet for much longer than other responses.

use std::time::Duration;

use http::header::{ACCEPT, CONTENT_TYPE};
use http::{HeaderMap, HeaderName, HeaderValue};

use crate::limits::origins::STREAM_IDLE;
use crate::origin::Origin;

impl Origin {
    /// Time that an event stream may be quiet.
    pub fn stream_idle_timeout(&self) -> Duration {
        match self.stream_idle_timeout_seconds {
            Some(seconds) => Duration::from_secs(seconds.into()),
            None => STREAM_IDLE.max(self.response_timeout()),
        }
    }

    /// Time allowed to the head of the response to `request`. Many servers send that of an event
    /// stream only with the first event.
    #[inline]
    pub fn head_timeout(&self, request: &HeaderMap) -> Duration {
        match names_event_stream(request, &ACCEPT) {
            true => self.stream_idle_timeout().max(self.response_timeout()),
            false => self.response_timeout(),
        }
    }

    /// Whether it may hold `request` on purpose, as a long poll or event stream.
    pub fn may_be_quiet(&self, request: &HeaderMap) -> bool {
        self.head_timeout(request).as_secs() > self.response_timeout_seconds.into()
    }
}

/// Whether a response with these headers is an event stream.
#[inline]
pub fn is_event_stream(response: &HeaderMap) -> bool {
    names_event_stream(response, &CONTENT_TYPE)
}

#[inline]
fn names_event_stream(headers: &HeaderMap, name: &HeaderName) -> bool {
    let is_type = |part: &[u8]| part.trim_ascii().eq_ignore_ascii_case(b"text/event-stream");
    // Few media types have a hyphen, and finding one is much quicker than splitting a line.
    headers.get_all(name).iter().map(HeaderValue::as_bytes).any(|line| {
        memchr::memchr(b'-', line).is_some()
            && line.split(|byte| matches!(byte, b',' | b';')).any(is_type)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_request_for_events_waits_for_the_stream_timeout() {
        for (stream, long_poll, accept, seconds) in [
            (None, None, "*/*", 100),
            (None, None, "application/json, Text/Event-Stream;q=1", 3_600),
            (Some(86_400), None, "text/html", 100),
            (Some(86_400), None, "text/event-stream", 86_400),
            (Some(1), None, "text/event-stream", 100),
            (None, Some(7_200), "*/*", 7_200),
            (None, Some(7_200), "text/event-stream", 7_200),
        ] {
            let origin = Origin {
                stream_idle_timeout_seconds: stream,
                long_poll_timeout_seconds: long_poll,
                ..Origin::at("http://app").unwrap()
            };
            let request = HeaderMap::from_iter([(ACCEPT, accept.parse().unwrap())]);
            assert_eq!(origin.head_timeout(&request).as_secs(), seconds, "{accept}");
        }
    }
}

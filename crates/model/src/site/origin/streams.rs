//! Event streams, which may be quiet for much longer than other responses.

use std::time::Duration;

use http::header::{ACCEPT, CONTENT_TYPE};
use http::{HeaderMap, HeaderName};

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
    pub fn head_timeout(&self, request: &HeaderMap) -> Duration {
        match names_event_stream(request, &ACCEPT) {
            true => self.stream_idle_timeout().max(self.response_timeout()),
            false => self.response_timeout(),
        }
    }
}

/// Whether a response with these headers is an event stream.
pub fn is_event_stream(response: &HeaderMap) -> bool {
    names_event_stream(response, &CONTENT_TYPE)
}

fn names_event_stream(headers: &HeaderMap, name: &HeaderName) -> bool {
    let lines = headers.get_all(name).iter();
    let mut parts = lines.flat_map(|line| line.as_bytes().split(|byte| b",;".contains(byte)));
    parts.any(|part| part.trim_ascii().eq_ignore_ascii_case(b"text/event-stream"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_request_for_events_waits_for_the_stream_timeout() {
        for (stream, long_poll, accept, seconds) in [
            (None, None, "*/*", 30),
            (None, None, "application/json, Text/Event-Stream;q=1", 3_600),
            (Some(86_400), None, "text/html", 30),
            (Some(86_400), None, "text/event-stream", 86_400),
            (Some(1), None, "text/event-stream", 30),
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

//! A CA that is busy, or whose rate limit is reached (RFC 8555 §6.6), and its `Retry-After`.
//!
//! instant-acme hands on neither the header nor a status without a problem document, so `http`
//! shows every response to [`screen`] first.

use std::cell::Cell;
use std::time::{Duration, SystemTime};

use http::StatusCode;
use http::header::RETRY_AFTER;
use http::response::Parts;
use instant_acme::{Error, Order, OrderStatus, Problem};
use model::limits::orders::AUTHORITY_POLL;
use tokio::time::sleep;

use crate::problem::{is_of, said};

/// The pause after a rate limit without `Retry-After`. Such limits are for hours or a week.
const RATE_LIMITED: Duration = Duration::from_secs(60 * 60);
/// The longest `Retry-After` of a refused poll that an edge waits for without giving up its claim.
const BRIEF: Duration = Duration::from_secs(60);

tokio::task_local! {
    /// The `Retry-After` of the latest response within [`with_retry_after`].
    static LATEST: Cell<Option<Duration>>;
}

/// The CA wants the request again later. The order is still good.
#[derive(Clone, Debug, thiserror::Error)]
#[error("the CA asks to retry later: {reason}")]
pub(crate) struct Busy {
    reason: String,
    pub(crate) retry_after: Option<Duration>,
}

impl Busy {
    /// A CA may refuse any nonce (RFC 8555 §6.5), and instant-acme tries only three.
    pub(crate) fn of_bad_nonce(problem: &Problem) -> Option<Busy> {
        is_of(problem, "badNonce").then(|| Busy { reason: said(problem), retry_after: None })
    }

    fn is_brief(&self) -> bool {
        self.retry_after.is_some_and(|wait| wait <= BRIEF)
    }
}

/// Fails if this response, which arrived at `now`, says to try again later.
pub(crate) fn screen(head: &Parts, body: &[u8], now: SystemTime) -> Result<(), Busy> {
    let status = head.status;
    let value = head.headers.get(RETRY_AFTER);
    let retry_after = value.and_then(|value| flow::retry_after(value.as_bytes(), now));
    LATEST.try_with(|latest| latest.set(retry_after)).ok();
    if status.is_success() {
        return Ok(());
    }
    let problem: Option<Problem> = serde_json::from_slice(body).ok();
    let is_limited = status == StatusCode::TOO_MANY_REQUESTS
        || problem.as_ref().is_some_and(|problem| is_of(problem, "rateLimited"));
    let reason = problem.as_ref().map_or_else(|| status.to_string(), said);
    // An overloaded Let's Encrypt sends 503 with the type `rateLimited`.
    match (status.is_server_error(), is_limited) {
        (true, _) => Err(Busy { reason, retry_after }),
        (false, true) => Err(Busy { reason, retry_after: retry_after.or(Some(RATE_LIMITED)) }),
        (false, false) => Ok(()),
    }
}

/// Runs the work on one order, so that [`poll_while`] knows what the CA said last about it.
pub(crate) async fn with_retry_after<T>(work: impl Future<Output = T>) -> T {
    LATEST.scope(Cell::default(), work).await
}

/// Asks for the order until it has left `status`, as often as the CA allows (RFC 8555 §7.4).
pub(crate) async fn poll_while(order: &mut Order, status: OrderStatus) -> Result<(), Error> {
    while order.state().status == status {
        sleep(poll_interval()).await;
        match order.refresh().await {
            // Giving up would remove a DNS record that the CA may be about to look at.
            Err(Error::Other(error)) if error.downcast_ref().is_some_and(Busy::is_brief) => {}
            other => _ = other?,
        }
    }
    Ok(())
}

fn poll_interval() -> Duration {
    LATEST.with(Cell::get).unwrap_or_default().max(AUTHORITY_POLL)
}

#[cfg(test)]
mod tests {
    use control::acme::Kind;

    use super::*;
    use crate::error::OrderError;

    const LIMITED: &str = r#"{"type":"urn:ietf:params:acme:error:rateLimited","detail":"Busy"}"#;

    fn screened(status: u16, retry_after: Option<&str>, body: &str) -> Result<(), Busy> {
        let mut response = http::Response::builder().status(status);
        if let Some(value) = retry_after {
            response = response.header(RETRY_AFTER, value);
        }
        let (head, ()) = response.body(()).unwrap().into_parts();
        screen(&head, body.as_bytes(), SystemTime::UNIX_EPOCH)
    }

    #[test]
    fn a_busy_ca_keeps_the_order_and_retry_after_sets_the_pause() {
        for (status, retry_after, body, seconds, words) in [
            (503, Some("2"), LIMITED, Some(2), "Busy"),
            (503, None, LIMITED, None, "Busy"),
            (503, Some("Thu, 01 Jan 1970 00:02:00 GMT"), "<html>", Some(120), "Unavailable"),
            (429, Some("12120"), LIMITED, Some(12_120), "Busy"),
            (429, None, "", Some(3_600), "Too Many Requests"),
            (403, Some("30"), LIMITED, Some(30), "Busy"),
        ] {
            let busy = screened(status, retry_after, body).unwrap_err();
            let error = OrderError::from(Error::Other(busy.into()));
            assert_eq!(error.verdict(), (Kind::Unready, seconds.map(Duration::from_secs)));
            assert!(error.to_string().ends_with(words), "{error}");
        }
    }

    #[test]
    fn a_bad_nonce_is_left_to_the_library_and_then_keeps_the_order() {
        let body = r#"{"type":"urn:ietf:params:acme:error:badNonce"}"#;
        screened(400, None, body).unwrap();
        let error = OrderError::from(Error::Api(serde_json::from_str(body).unwrap()));
        assert_eq!(error.verdict(), (Kind::Unready, None));
    }

    #[test]
    fn an_order_is_polled_no_sooner_than_retry_after() {
        LATEST.sync_scope(Cell::default(), || {
            for (retry_after, seconds) in [(Some("7"), 7), (None, 1), (Some("0"), 1)] {
                screened(200, retry_after, "{}").unwrap();
                assert_eq!(poll_interval(), Duration::from_secs(seconds));
            }
        });
    }
}

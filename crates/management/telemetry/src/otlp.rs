//! Sends traces to a collector (OTLP over HTTP, as JSON).
//!
//! Spans are made from the records of requests, after their responses have ended: one for the
//! request itself, and one for what it asked the next hop.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use bytes::Bytes;
use futures_util::StreamExt;
use http::{HeaderMap, HeaderValue, header};
use ports::account::{Source, Url, Verdict};
use ports::{Account, Origins, Trace};
use serde_json::{Value, json};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::sleep;

use crate::endpoint::{Endpoint, Response, batches, wall_clock};

/// Spans that wait, and how many are sent at once.
const WAITING_MAX: usize = 4_000;
const BATCH: usize = 1_000;
/// How long a span waits for others that are sent with it.
const LINGER: Duration = Duration::from_secs(1);
/// How often a batch is sent before it is lost.
const ATTEMPTS: u32 = 5;
/// The first pause before a retry, which then doubles, and the longest `Retry-After` that counts.
const BACKOFF: Duration = Duration::from_secs(1);
const RETRY_AFTER_MAX: Duration = Duration::from_secs(5 * 60);

/// The kinds of spans (OTLP).
const SERVER: u8 = 2;
const CLIENT: u8 = 3;
/// The status of a span that failed (OTLP).
const ERROR: u8 = 2;

/// How requests are traced.
#[derive(Clone, Debug)]
pub struct TracingSettings {
    /// The collector.
    pub endpoint: Endpoint,
    /// What it gets with each request, such as a token.
    pub headers: HeaderMap,
    /// The share of viewers' requests that begin a trace.
    pub share: f64,
}

/// Where traces go.
#[derive(Clone)]
pub struct Traces(Sender<Value>);

impl Traces {
    /// Sends them to the `collector` through `origins`, as those of `node`. Must be called inside a
    /// runtime.
    pub fn new(collector: TracingSettings, node: String, origins: Arc<dyn Origins>) -> Traces {
        let (spans, received) = channel(WAITING_MAX);
        tokio::spawn(drain(collector, node, origins, received));
        Traces(spans)
    }

    /// Has a request sent that ended then, if it is traced. Without room, it is left out.
    pub fn send(&self, account: &Account, ended: Duration) {
        let Some(trace) = account.trace else { return };
        drop(self.0.try_send(request(account, trace, ended)));
        if let Some(caused) = caused(account, trace, ended) {
            drop(self.0.try_send(caused));
        }
    }
}

/// The span of the request itself.
fn request(account: &Account, trace: Trace, ended: Duration) -> Value {
    let Account { tier, method, status, .. } = account;
    // Only the edge knows the scheme.
    let url = Url(account).to_string();
    let mut span = json!({
        "traceId": format!("{:032x}", trace.id),
        "spanId": format!("{:016x}", trace.span),
        "name": format!("{method} {tier}"),
        "kind": SERVER,
        "startTimeUnixNano": nanos(ended.saturating_sub(account.took)),
        "endTimeUnixNano": nanos(ended),
        "attributes": [
            text("shoal.tier", &tier.to_string()),
            text("shoal.outcome", account.outcome().as_str()),
            text("http.request.method", method.as_str()),
            text("url.full", url.trim_start_matches("://")),
            { "key": "http.response.status_code",
              "value": { "intValue": status.as_u16().to_string() } },
        ],
    });
    if trace.parent != 0 {
        span["parentSpanId"] = format!("{:016x}", trace.parent).into();
    }
    if status.is_server_error() {
        span["status"] = json!({ "code": ERROR });
    }
    span
}

/// The span of the request to the next hop, if this one sent it.
fn caused(account: &Account, trace: Trace, ended: Duration) -> Option<Value> {
    let is_sent = matches!(account.verdict, Verdict::Forwarded(_) | Verdict::Revalidated(_));
    let to = match &account.source {
        Source::Here => return None,
        Source::Peer(name, tier) => format!("{tier} {name}"),
        Source::Origin => "origin".to_owned(),
    };
    let began = ended.saturating_sub(account.took);
    (is_sent && !account.collapsed).then(|| {
        json!({
            "traceId": format!("{:032x}", trace.id),
            "spanId": format!("{:016x}", trace.next),
            "parentSpanId": format!("{:016x}", trace.span),
            "name": format!("ask {to}"),
            "kind": CLIENT,
            "startTimeUnixNano": nanos(began),
            "endTimeUnixNano": nanos(began + account.time_to_head),
        })
    })
}

fn nanos(time: Duration) -> String {
    time.as_nanos().to_string()
}

fn text(key: &str, value: &str) -> Value {
    json!({ "key": key, "value": { "stringValue": value } })
}

async fn drain(
    collector: TracingSettings,
    node: String,
    origins: Arc<dyn Origins>,
    received: Receiver<Value>,
) {
    let about = [text("service.name", "shoal"), text("service.instance.id", &node)];
    let mut batches = pin!(batches(received, BATCH, LINGER));
    let mut is_heard = true;
    while let Some(spans) = batches.next().await {
        let scope = json!({ "scope": { "name": "shoal" }, "spans": spans });
        let resource = json!({ "resource": { "attributes": about }, "scopeSpans": [scope] });
        let call = json!({ "resourceSpans": [resource] }).to_string();
        let exported = export(&collector, &*origins, call.into()).await;
        if let (Err(problem), true) = (&exported, is_heard) {
            let endpoint = &collector.endpoint;
            tracing::warn!(%endpoint, %problem, "the collector does not take traces");
        }
        is_heard = exported.is_ok();
    }
}

/// Sends one batch, and again while the collector is unreachable or overloaded.
async fn export(
    collector: &TracingSettings,
    origins: &dyn Origins,
    call: Bytes,
) -> anyhow::Result<()> {
    let mut headers = collector.headers.clone();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    let mut attempt = 1;
    loop {
        let response = collector.endpoint.post(origins, headers.clone(), call.clone()).await;
        let Some(pause) = retry_in(response.as_ref().ok(), attempt) else {
            match response?.status {
                status if status.is_success() => return Ok(()),
                status => bail!("{status}"),
            }
        };
        sleep(pause).await;
        attempt += 1;
    }
}

/// The pause before the next attempt, if OTLP/HTTP wants one after this response or the lack of it.
fn retry_in(response: Option<&Response>, attempt: u32) -> Option<Duration> {
    let is_retryable = response.is_none_or(|it| matches!(it.status.as_u16(), 429 | 502..=504));
    let value = response.and_then(|response| response.headers.get(header::RETRY_AFTER));
    let asked = value.and_then(|value| flow::retry_after(value.as_bytes(), wall_clock()));
    let backoff = || (BACKOFF * (1 << (attempt - 1))).mul_f64(rand::random_range(0.8..1.2));
    (is_retryable && attempt < ATTEMPTS).then(|| asked.unwrap_or_else(backoff).min(RETRY_AFTER_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::endpoint::testing::service;

    fn one(name: header::HeaderName, value: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(name, HeaderValue::from_static(value))])
    }

    #[test]
    fn only_overload_and_lost_connections_are_retried() {
        let pause = |status: u16, headers, attempt| {
            let response =
                Response { status: status.try_into().unwrap(), headers, body: Vec::new() };
            retry_in(Some(&response), attempt).map(|pause| pause.as_secs_f64().round() as u64)
        };
        for status in [429, 502, 503, 504] {
            assert_eq!(pause(status, HeaderMap::new(), 2), Some(2));
            assert_eq!(pause(status, one(header::RETRY_AFTER, "30"), 1), Some(30));
            assert_eq!(pause(status, one(header::RETRY_AFTER, "9999"), 1), Some(300));
            assert_eq!(pause(status, HeaderMap::new(), ATTEMPTS), None);
        }
        for status in [200, 400, 401, 500] {
            assert_eq!(pause(status, one(header::RETRY_AFTER, "30"), 1), None);
        }
        assert!(retry_in(None, 1).is_some());
    }

    #[tokio::test]
    async fn a_refused_batch_is_sent_again_with_the_path_and_the_headers() {
        let endpoint = Endpoint::parse("http://127.0.0.1:4318/otlp/v1/traces").unwrap();
        let headers = one(header::AUTHORIZATION, "Bearer a");
        let (service, mut calls) = service();
        let collector = TracingSettings { endpoint, headers, share: 1.0 };
        let Traces(spans) = Traces::new(collector, "edge".into(), service);
        (0..2 * BATCH).for_each(|_| spans.try_send(json!({})).unwrap());
        drop(spans);
        for status in [503, 200, 200] {
            let call = calls.recv().await.unwrap();
            assert_eq!(call.request.target, "/otlp/v1/traces");
            assert_eq!(call.request.headers.base()[header::AUTHORIZATION], "Bearer a");
            call.answer(status, one(header::RETRY_AFTER, "0"), "{}");
        }
        assert!(calls.recv().await.is_none());
    }
}

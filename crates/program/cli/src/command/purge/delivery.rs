//! Delivery: sends a purge with an idempotency key, again and again, until its receipt arrives or
//! the time is up.
//!
//! Repeated with the same key it is still one purge, so a broken connection only costs time. If the
//! outcome is uncertain, it is reported as unknown, never as failed or successful (I7).

use std::time::Duration;

use admin::Problem;
use http::Method;
use http_client::problem;
use manage::view::{Answer, InvalidationRequest};
use tokio::time::{Instant, sleep};

use crate::client::{Admin, NoAnswer};

/// The additional time for the answer to arrive, after the longest time that the node may wait.
const GRACE: Duration = Duration::from_secs(5);
/// The pause between two tries.
const RETRY: Duration = Duration::from_millis(250);

/// The outcome of sending a purge.
pub(super) enum Delivered {
    /// The node's answer.
    Answered(Box<Answer>),
    /// It is unknown whether the purge took effect.
    Unknown(Problem),
}

/// Sends `request`, which has a key, and sends it again until `patience` is over.
pub(super) async fn deliver(
    admin: &Admin,
    mut request: InvalidationRequest,
    patience: Duration,
) -> anyhow::Result<Delivered> {
    let deadline = Instant::now() + patience;
    let mut unknown = None;
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        let left = left.max(Duration::from_millis(1));
        request.timeout_ms = u64::try_from(left.as_millis()).ok();
        let body = serde_json::to_vec(&request)?.into();
        match admin.call(Method::POST, "/v1/invalidations", body, left + GRACE).await {
            Ok(answer) if answer.status.is_success() => {
                let answer = admin.read(&answer)?;
                return Ok(Delivered::Answered(Box::new(answer)));
            }
            Ok(answer) if answer.status.is_server_error() => {
                unknown = Some(written(&request, &answer));
            }
            Ok(answer) => return Err(admin.refused(&answer).into()),
            // No request was ever sent, so the purge surely did not take effect.
            Err(error) if unknown.is_none() && !error.is::<NoAnswer>() => return Err(error),
            Err(error) => unknown = Some(lost(&request, &error)),
        }
        if Instant::now() + RETRY >= deadline {
            let unknown = unknown.unwrap_or_else(|| lost(&request, &anyhow::anyhow!("no time")));
            return Ok(Delivered::Unknown(unknown));
        }
        sleep(RETRY).await;
    }
}

/// The problem that the node reported, with the key that was sent.
fn written(request: &InvalidationRequest, answer: &http_client::Answer) -> Problem {
    let parsed = serde_json::from_slice::<Problem>(&answer.body);
    let parsed = parsed.unwrap_or_else(|_| lost(request, &anyhow::anyhow!(problem(answer))));
    Problem { idempotency_key: request.idempotency_key.clone(), ..parsed }
}

fn lost(request: &InvalidationRequest, error: &anyhow::Error) -> Problem {
    Problem {
        kind: "urn:shoal:problem:outcome-unknown".to_owned(),
        title: "The outcome is unknown".to_owned(),
        status: 503,
        detail: format!("{error:#}"),
        idempotency_key: request.idempotency_key.clone(),
    }
}

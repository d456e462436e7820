//! The operator: a client for the nodes' admin API.

use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use http::Method;
use local::client::{self, Answer, Call};
use manage::view::{Receipt, Status};
use serde::Serialize;
use serde_json::Value;

use crate::dialer::Dialer;
use crate::scene::{Place, Scene};

/// The timeout for status requests.
const PROBE: Duration = Duration::from_secs(5);
/// The timeout for commands, in addition to the one that they request.
const SLACK: Duration = Duration::from_secs(5);

/// A client with the admin token.
#[derive(Clone)]
pub(crate) struct Operator {
    authorization: Option<String>,
}

impl Operator {
    pub(crate) fn of(scene: &Scene) -> anyhow::Result<Operator> {
        Ok(Operator { authorization: scene.token()?.map(|token| format!("Bearer {token}")) })
    }

    /// Sends a request to a node's admin port.
    pub(crate) async fn call(
        &self,
        place: &Place,
        method: Method,
        target: &str,
        body: &impl Serialize,
        patience: Duration,
    ) -> anyhow::Result<Answer> {
        let mut headers = vec![("content-type", "application/json")];
        headers.extend(self.authorization.as_deref().map(|value| ("authorization", value)));
        let body = match method {
            Method::GET => Bytes::new(),
            _ if serde_json::to_value(body)?.is_null() => Bytes::new(),
            _ => Bytes::from(serde_json::to_vec(body)?),
        };
        let call = Call { method, host: "localhost", target, headers: &headers, body };
        send(place, call, patience).await
    }

    pub(crate) async fn status(&self, place: &Place) -> anyhow::Result<Status> {
        let answer = self.call(place, Method::GET, "/v1/status", &(), PROBE).await?;
        ensure!(answer.status.is_success(), "{}", client::problem(&answer));
        serde_json::from_slice(&answer.body).context("the status does not parse")
    }

    /// Creates or replaces a distribution.
    pub(crate) async fn publish(
        &self,
        place: &Place,
        name: &str,
        body: &Value,
    ) -> anyhow::Result<()> {
        let target = format!("/v1/distributions/{name}?wait=applied");
        let patience = Duration::from_secs(15);
        let answer = self.call(place, Method::PUT, &target, body, patience).await?;
        ensure!(answer.status.is_success(), "{}", client::problem(&answer));
        Ok(())
    }

    /// Sends a purge. `request` has the level to wait for, and the timeout.
    pub(crate) async fn purge(
        &self,
        place: &Place,
        request: &manage::view::InvalidationRequest,
    ) -> anyhow::Result<Receipt> {
        let patience = Duration::from_millis(request.timeout_ms.unwrap_or(30_000)) + SLACK;
        let answer = self.call(place, Method::POST, "/v1/invalidations", request, patience).await?;
        ensure!(answer.status.is_success(), "{}", client::problem(&answer));
        serde_json::from_slice(&answer.body).context("the receipt does not parse")
    }
}

/// Whether a node is ready for viewers. This needs no token.
pub(crate) async fn is_ready(place: &Place) -> bool {
    let answer = send(place, Call::get("localhost", "/readyz"), PROBE).await;
    answer.is_ok_and(|answer| answer.status.is_success())
}

async fn send(place: &Place, call: Call<'_>, timeout: Duration) -> anyhow::Result<Answer> {
    let dialer = Dialer::for_admin(place)?;
    let connect = async { dialer.connect(place.admin).await.map_err(client::Error::Connect) };
    Ok(client::send_over(connect, call, timeout).await?)
}

//! Retires a node as an operator does, and lets it join again.

use std::time::Duration;

use anyhow::{Context, ensure};
use http::Method;
use local::client;
use model::NodeName;
use serde_json::{Value, json};

use super::Daemon;
use crate::operator::Operator;
use crate::processes;

const TIMEOUT: Duration = Duration::from_secs(60);
/// The mesh may still recover from an earlier fault.
const ATTEMPTS: usize = 30;

impl Daemon {
    pub(super) async fn retire(&self, name: &NodeName) -> anyhow::Result<()> {
        self.manage(name, Method::POST, "/hand-over", json!({ "dry_run": true })).await?;
        self.manage(name, Method::PUT, "/drain", Value::Null).await?;
        let mut step = self.manage(name, Method::POST, "/hand-over", json!({})).await?;
        while step["next"].is_string() {
            step = self
                .manage(name, Method::POST, "/hand-over", json!({ "cursor": step["next"] }))
                .await?;
        }
        self.processes.lock().await.end(name).await?;
        let removal = self.manage(name, Method::DELETE, "", Value::Null).await;
        self.processes.lock().await.start(name).await?;
        removal.and(processes::ready(&self.scene, self.scene.node(name.as_str())?).await)
    }

    /// Sends a request about the node `name` to another regional or shield.
    async fn manage(
        &self,
        name: &NodeName,
        method: Method,
        path: &str,
        body: Value,
    ) -> anyhow::Result<Value> {
        let other = self.scene.nodes.iter().find(|it| it.name != *name && it.tiers != "edge");
        let other = other.context("there is no other regional or shield")?;
        let operator = Operator::of(&self.scene)?;
        let target = format!("/v1/nodes/{name}{path}");
        let call = || async {
            let answer = operator.call(other, method.clone(), &target, &body, TIMEOUT).await?;
            ensure!(answer.status.is_success(), "{}", client::problem(&answer));
            Ok(serde_json::from_slice(&answer.body)?)
        };
        for _ in 1..ATTEMPTS {
            if let Ok(answer) = call().await {
                return Ok(answer);
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        call().await
    }
}

//! `shoal drain` and `shoal undrain`: send viewers to other edges, and back.

use std::time::Duration;

use http::Method;
use model::NodeName;
use serde_json::Value;
use terminal::output;

use crate::client::{Change, Globals, Retry};

const DEADLINE: Duration = Duration::from_secs(30);

/// Send new viewers to other edges, before this one is stopped.
///
/// The node is left out of DNS answers, and a little later its anycast routes get the lowest
/// priority. It keeps serving until you stop it. The command returns when the DNS TTL has passed;
/// `shoal undrain` reverts it.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The node.
    name: NodeName,
    /// Return at once.
    #[arg(long)]
    no_wait: bool,
    #[command(flatten)]
    retry: Retry,
}

/// Send viewers to a drained edge again.
#[derive(clap::Args)]
pub(crate) struct UndrainArguments {
    /// The node.
    name: NodeName,
    #[command(flatten)]
    retry: Retry,
}

/// Runs `shoal drain`.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let Arguments { name, no_wait, retry } = arguments;
    // Asked first, so that nothing can fail after the change.
    let status: Value = globals.admin.get("/v1/status", DEADLINE).await?;
    let receipt = change(Method::PUT, &name, &retry, globals).await?;
    let ttl = status["dns_ttl_seconds"].as_u64().unwrap_or_default();
    for left in (1..=ttl).rev().take_while(|_| !no_wait) {
        output::progress(format!("resolvers forget {name} within {left} s"));
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    globals.show(&receipt, || match no_wait {
        true => format!("{name} drains: resolvers forget it within {ttl} s\n"),
        false => format!(
            "{name} gets no new viewers. Stop it with SIGTERM: it finishes running responses \
             first.\n"
        ),
    })
}

/// Runs `shoal undrain`.
pub(crate) async fn undrain(arguments: UndrainArguments, globals: &Globals) -> anyhow::Result<()> {
    let receipt = change(Method::DELETE, &arguments.name, &arguments.retry, globals).await?;
    globals.show(&receipt, || format!("{} gets viewers again\n", arguments.name))
}

async fn change(
    method: Method,
    name: &NodeName,
    retry: &Retry,
    globals: &Globals,
) -> anyhow::Result<Value> {
    let target = format!("/v1/nodes/{name}/drain");
    Ok(retry.writer(&globals.admin).send(&Change::new(method, &target)).await?.answer)
}

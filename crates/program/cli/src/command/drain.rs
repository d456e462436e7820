//! `shoal drain` and `shoal undrain`: send viewers and keys to other nodes, and back.

use std::time::Duration;

use http::Method;
use model::NodeName;
use serde_json::Value;
use terminal::output;

use crate::client::{Change, Globals, Retry};

const DEADLINE: Duration = Duration::from_secs(30);

/// Send a node's viewers and keys to other nodes.
///
/// The node is left out of DNS answers, and a little later its anycast routes get the lowest
/// priority. Others take its keys, and get its copies when they need them. It keeps serving until
/// you stop it. The command returns when the DNS TTL has passed; `shoal undrain` reverts it.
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

/// Give a drained node its viewers and keys back.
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
    let (receipt, ttl) = begin(&name, &retry, globals).await?;
    if !no_wait {
        wait_for_resolvers(&name, ttl).await;
    }
    globals.show(&receipt, || match no_wait {
        true => format!("{name} drains: resolvers forget it within {ttl} s\n"),
        false => format!(
            "{name} gets no new viewers. Stop it with SIGTERM: it finishes running responses \
             first.\n"
        ),
    })
}

/// Drains the node. Returns the receipt, and the DNS TTL in seconds.
pub(super) async fn begin(
    name: &NodeName,
    retry: &Retry,
    globals: &Globals,
) -> anyhow::Result<(Value, u64)> {
    // Asked first, so that nothing can fail after the change.
    let status: Value = globals.admin.get("/v1/status", DEADLINE).await?;
    let receipt = change(Method::PUT, name, retry, globals).await?;
    Ok((receipt, status["dns_ttl_seconds"].as_u64().unwrap_or_default()))
}

pub(super) async fn wait_for_resolvers(name: &NodeName, seconds: u64) {
    for left in (1..=seconds).rev() {
        output::progress(format!("resolvers forget {name} within {left} s"));
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// Runs `shoal undrain`.
pub(crate) async fn undrain(arguments: UndrainArguments, globals: &Globals) -> anyhow::Result<()> {
    let receipt = change(Method::DELETE, &arguments.name, &arguments.retry, globals).await?;
    globals.show(&receipt, || format!("{} gets viewers again, and its keys\n", arguments.name))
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

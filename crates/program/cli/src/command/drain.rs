//! `shoal drain` and `shoal undrain`: send viewers and keys to other nodes, and back.

mod records;

use std::process::ExitCode;
use std::time::Duration;

use http::Method;
use manage::view::Resources;
use model::NodeName;
use serde_json::{Value, json};
use terminal::output;
use tokio::time::Instant;

use crate::client::{Change, Globals, Retry};

const DEADLINE: Duration = Duration::from_secs(30);

/// Send a node's viewers and keys to other nodes.
///
/// The node is left out of DNS answers, and a little later its anycast routes get the lowest
/// priority. Others take its keys, and get its copies when they need them. It keeps serving until
/// you stop it. The command waits for the name servers and the DNS TTL, and exits with 2 if the address
/// stays in the records at a DNS provider. `shoal undrain` reverts it.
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
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    let Arguments { name, no_wait, retry } = arguments;
    let (receipt, drained) = begin(&name, &retry, globals).await?;
    if !no_wait && let Err(error) = drained.wait_for_resolvers(&name, globals).await {
        match globals.json {
            true => {
                output::json(json!({ "error": format!("{error:#}"), "code": "partly-applied" }))
            }
            false => output::error(&error),
        }
        return Ok(ExitCode::from(2));
    }
    globals.show(&receipt, || match no_wait {
        true if drained.has_provider => {
            format!("{name} drains: `shoal dns status` shows when it has left the records\n")
        }
        true => format!("{name} drains: resolvers forget it within {} s\n", drained.zone_ttl),
        false => format!(
            "{name} gets no new viewers. Stop it with SIGTERM: it finishes running responses \
             first.\n"
        ),
    })?;
    Ok(ExitCode::SUCCESS)
}

/// A drain that has begun.
pub(super) struct Drained {
    at: Instant,
    /// The TTL in the mesh's own zone, in seconds.
    zone_ttl: u64,
    has_provider: bool,
}

/// Drains the node, and returns the receipt.
pub(super) async fn begin(
    name: &NodeName,
    retry: &Retry,
    globals: &Globals,
) -> anyhow::Result<(Value, Drained)> {
    // Asked first, so that nothing can fail after the change.
    let status: Value = globals.admin.get("/v1/status", DEADLINE).await?;
    let providers = globals.admin.get::<Resources>("/v1/resources/dns_provider", DEADLINE).await;
    let receipt = change(Method::PUT, name, retry, globals).await?;
    let drained = Drained {
        at: Instant::now(),
        zone_ttl: status["dns_ttl_seconds"].as_u64().unwrap_or_default(),
        has_provider: providers.is_ok_and(|it| !it.resources.is_empty()),
    };
    Ok((receipt, drained))
}

impl Drained {
    /// Waits until no resolver has the node's addresses. Fails if they stay at a provider.
    pub(super) async fn wait_for_resolvers(
        &self,
        name: &NodeName,
        globals: &Globals,
    ) -> anyhow::Result<()> {
        let ttl =
            if self.has_provider { records::wait_until_removed(name, globals).await? } else { 0 };
        let seconds = ttl.max(self.zone_ttl.saturating_sub(self.at.elapsed().as_secs()));
        if seconds > 0 && !output::has_audience() {
            output::note(format!("waiting {seconds} s, until resolvers have forgotten {name}"));
        }
        for left in (1..=seconds).rev() {
            output::progress(format!("resolvers forget {name} within {left} s"));
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        Ok(())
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

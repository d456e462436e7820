//! `shoal retire`: drains a node, and copies its cache to the nodes that take its keys.

use std::time::Duration;

use anyhow::{Context, ensure};
use manage::view::{HandOver, HandOverRequest, Status};
use model::NodeName;
use terminal::output;
use terminal::units::{count, grouped, size};
use tokio::time::{Instant, sleep, sleep_until};

use super::drain;
use crate::client::{Globals, Retry};

/// Longer than the node may take for a step.
const TIMEOUT: Duration = Duration::from_secs(310);
const STATUS_TIMEOUT: Duration = Duration::from_secs(10);
/// Until all nodes have built their rings anew, and the node's last fetches have ended.
const SETTLING: Duration = Duration::from_secs(1);
/// Steps in a second, so that the bytes do not come in bursts.
const STEPS: u64 = 4;

/// Hand a node's cache and vote over, before it leaves for good.
///
/// The node is drained. Its versioned files and popular objects are copied to their new owners, and
/// the others as far as those have room. Its vote moves to another node. The command says when the
/// node can be stopped. It is safe to interrupt and to repeat; `shoal undrain` takes the node back.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The node.
    name: NodeName,
    /// The rate limit, in Mbit/s.
    #[arg(long, value_name = "N", default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    rate_mbps: u64,
    #[command(flatten)]
    retry: Retry,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let Arguments { name, rate_mbps, retry } = arguments;
    step(&name, HandOverRequest { dry_run: true, ..HandOverRequest::default() }, globals).await?;
    let (_, drained) = drain::begin(&name, &retry, globals).await?;
    sleep(SETTLING).await;
    let done = hand_over(&name, rate_mbps * 1_000_000 / 8, globals).await;
    let done = done.with_context(|| format!("{name} is drained, and cannot go yet. Keep it running, and repeat the command or run `shoal undrain {name}`"))?;
    drained.wait_for_resolvers(&name, globals).await?;
    // Only advice is missing if this fails.
    if let Ok(status) = globals.admin.get::<Status>("/v1/status", STATUS_TIMEOUT).await
        && !globals.json
    {
        let able = status.nodes.iter().filter(|it| !it.draining && it.tiers != ["edge"]).count();
        status.single_voter_note(able).into_iter().for_each(output::note);
    }
    globals.show(&done, || {
        let copied = count(done.copied, "cache entry", "cache entries");
        let skipped = match done.skipped {
            0 => String::new(),
            skipped => format!("; the other nodes have no room for {} more", grouped(skipped)),
        };
        format!(
            "{name} has handed over {copied} ({}){skipped}\n\
             It can go: stop it with SIGTERM, then run `shoal delete node {name}` on another node.\n",
            size(done.copied_bytes)
        )
    })
}

/// The sum of all steps.
async fn hand_over(
    name: &NodeName,
    bytes_per_second: u64,
    globals: &Globals,
) -> anyhow::Result<HandOver> {
    let mut all = HandOver::default();
    loop {
        let began = Instant::now();
        let bytes_max = Some(bytes_per_second / STEPS);
        let one =
            step(name, HandOverRequest { cursor: all.next, bytes_max, dry_run: false }, globals)
                .await?;
        all = HandOver {
            next: one.next,
            entries: one.entries,
            checked: all.checked + one.checked,
            copied: all.copied + one.copied,
            copied_bytes: all.copied_bytes + one.copied_bytes,
            skipped: all.skipped + one.skipped,
            failed: all.failed + one.failed,
        };
        if all.next.is_none() {
            let failed = count(all.failed, "cache entry was", "cache entries were");
            ensure!(
                all.failed == 0,
                "{failed} not copied: a node is down or slow (`shoal status`), or has no room for \
                 the versioned files (`shoal cache stat`)"
            );
            return Ok(all);
        }
        let percent = (100 * all.checked / all.entries.max(1)).min(99);
        output::progress(format!(
            "{name} hands its cache over: {percent} %, {}",
            size(all.copied_bytes)
        ));
        sleep_until(
            began + Duration::from_secs_f64(one.copied_bytes as f64 / bytes_per_second as f64),
        )
        .await;
    }
}

async fn step(
    name: &NodeName,
    request: HandOverRequest,
    globals: &Globals,
) -> anyhow::Result<HandOver> {
    globals.admin.post(&format!("/v1/nodes/{name}/hand-over"), &request, TIMEOUT).await
}

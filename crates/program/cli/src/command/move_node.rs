//! `shoal move`: moves a running node to another region.

use http::Method;
use manage::view::{MoveRequest, Moved};
use model::{NodeName, Region};

use crate::client::{Change, Globals, Retry, from_value};

/// Move a node to another region; it keeps serving, and keeps its cache.
///
/// Send this to a regional or shield. The node gets a certificate for the region, and does not
/// restart. `shoal status` says which nodes should move. The command is safe to repeat.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The node.
    name: NodeName,
    /// An existing or a new region.
    #[arg(long)]
    region: Region,
    #[command(flatten)]
    retry: Retry,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let Arguments { name, region, retry } = arguments;
    let target = format!("/v1/nodes/{name}/region");
    let change = Change::new(Method::PUT, &target).json(&MoveRequest { region })?;
    let written = retry.writer(&globals.admin).send_repeatable(&change).await?;
    let moved: Moved = from_value(&written.answer)?;
    let Moved { node, region, previous_region } = &moved;
    globals.show(&moved, || match region == previous_region {
        true => format!("{node} is in {region} already\n"),
        false => format!("{node} moved from {previous_region} to {region}\n"),
    })
}

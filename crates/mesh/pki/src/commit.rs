//! Commands that the node issues by itself.

use control::{Command, CommandId};
use follow::Follow;
use model::Level;
use model::limits::SUBMIT;
use tokio::time::timeout;
use transport::Refused;

/// Puts a command of this node into the log, and waits until this node has applied it.
pub async fn commit(node: &Follow, command: Command) -> Result<(), Refused> {
    let id = CommandId(node.host.dice());
    let receipt = follow::submit(node, id, command, Level::Committed, SUBMIT).await;
    let position = receipt.map_err(|error| Refused(error.to_string()))?.progressed.position;
    let applied = timeout(SUBMIT, node.replica.reach(position)).await;
    applied.map_err(|_| Refused("this node is behind the log: try again".into()))
}

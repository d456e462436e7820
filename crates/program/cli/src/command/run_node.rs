//! `shoal node`: runs a node until it is told to stop.

use std::time::Duration;

use anyhow::bail;
use manage::view::Status;
use model::protocol::OLDEST;
use node::config::Config;
pub(crate) use node::config::Flags as Arguments;
use node::logging::{self, Log, LogLevel};
use serde_json::json;
use wire::protocol::{Protocols, incompatible};

use crate::client::{Admin, Globals};

const DEADLINE: Duration = Duration::from_secs(2);

/// Runs the node.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let is_check = arguments.check;
    let config = Config::load(arguments)?;
    if is_check {
        return check(&config, globals).await;
    }
    let _log = logging::start(config.log);
    node::run(config).await?;
    Ok(())
}

/// Fails if the node runs, beside a member that this program would refuse.
async fn check_mesh(config: &Config) -> anyhow::Result<()> {
    let admin = Admin::of(config);
    let Ok(status) = admin.get::<Status>("/v1/status", DEADLINE).await else { return Ok(()) };
    let name = config.name.as_str();
    for node in status.nodes.iter().filter(|it| status.node == name && it.alive && it.name != name)
    {
        if let Some(protocol) = node.protocol.filter(|it| *it < OLDEST) {
            let theirs = Protocols::between(protocol, protocol).expect("it is one protocol");
            bail!(incompatible((&node.name, theirs), (name, Protocols::ALL)));
        }
    }
    Ok(())
}

async fn check(config: &Config, globals: &Globals) -> anyhow::Result<()> {
    let _log = logging::start(Log { level: LogLevel::Warn, ..config.log });
    node::check::check(config)?;
    check_mesh(config).await?;
    let (node, file) = (&config.name, config.source.file());
    globals.show(&json!({ "node": node, "file": file, "valid": true }), || match file {
        Some(file) => format!("{}: the settings of {node} are valid\n", file.display()),
        None => format!("the settings of {node} are valid\n"),
    })
}

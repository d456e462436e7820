//! `shoal node`: runs a node until it is told to stop.

use node::config::Config;
pub(crate) use node::config::Flags as Arguments;
use node::logging::{self, Log, LogLevel};
use serde_json::json;

use crate::client::Globals;

/// Runs the node.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let is_check = arguments.check;
    let config = Config::load(arguments)?;
    if is_check {
        return check(&config, globals);
    }
    let _log = logging::start(config.log);
    node::run(config).await?;
    Ok(())
}

fn check(config: &Config, globals: &Globals) -> anyhow::Result<()> {
    let _log = logging::start(Log { level: LogLevel::Warn, ..config.log });
    node::check::check(config)?;
    let (node, file) = (&config.name, config.source.file());
    globals.show(&json!({ "node": node, "file": file, "valid": true }), || match file {
        Some(file) => format!("{}: the settings of {node} are valid\n", file.display()),
        None => format!("the settings of {node} are valid\n"),
    })
}

//! A process of `shoal tunnel run`.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use local::CheckedChild;
use serde_json::Value;
use tokio::process::Command;

use crate::cluster::program::shoal_at;
use crate::cluster::stage::eventually;

/// It is killed when it is dropped.
pub(crate) struct Connector {
    log: PathBuf,
    _process: CheckedChild,
}

/// Creates the tunnel `name` for the site of that name, and returns its token.
pub(crate) async fn create(admin: SocketAddr, name: &str) -> Result<String> {
    let said = shoal_at(admin, &["tunnel", "create", name, "--site", name, "--json"]).await?;
    let created: Value = serde_json::from_str(&said.well()?)?;
    Ok(created["token"].as_str().context("no token")?.to_owned())
}

impl Connector {
    /// Starts one for the origin at `to`, with its log in `directory`.
    pub(crate) fn start(token: &str, to: &str, directory: &Path) -> Result<Connector> {
        let log = tempfile::NamedTempFile::new_in(directory)?.keep()?.1;
        let output = File::create(&log)?;
        let mut command = Command::new(env!("CARGO_BIN_EXE_shoal"));
        command.args(["tunnel", "run", token, "--to", to]).env_clear().kill_on_drop(true);
        let process =
            command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).spawn()?;
        Ok(Connector { _process: CheckedChild::new(process, &log)?, log })
    }

    /// Whether it has printed `text`.
    pub(crate) fn has_said(&self, text: &str) -> bool {
        fs::read_to_string(&self.log).is_ok_and(|printed| printed.contains(text))
    }

    /// Waits until it has printed `text` so many `times`.
    pub(crate) async fn says(&self, text: &str, times: usize) -> Result<()> {
        let look = async || {
            let printed = fs::read_to_string(&self.log)?;
            ensure!(printed.matches(text).count() >= times, "{printed}");
            Ok(())
        };
        eventually(&format!("the connector says {text:?}"), look).await
    }
}

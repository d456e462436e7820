//! A `shoal serve` process with exactly the flags that a test gives it, and free ports to give.

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result};
use local::CheckedChild;
use tokio::process::Command;

use crate::clients::pebble::Pebble;
use crate::cluster::program::{Said, shoal_at};
use crate::cluster::stage::eventually;

/// A data directory, ports, and the process that runs on them, if any.
pub(crate) struct ServeProcess {
    pub(crate) data: PathBuf,
    pub(crate) http: SocketAddr,
    pub(crate) https: SocketAddr,
    pub(crate) admin: SocketAddr,
    pub(crate) listen: SocketAddr,
    /// Variables for the lines of the manual.
    variables: Vec<(&'static str, String)>,
    child: Option<CheckedChild>,
}

pub(crate) fn free_address() -> Result<SocketAddr> {
    Ok((Ipv4Addr::LOCALHOST, local::free_port()?).into())
}

impl ServeProcess {
    pub(crate) fn new(data: &Path) -> Result<ServeProcess> {
        let (http, https) = (free_address()?, free_address()?);
        let (admin, listen) = (free_address()?, free_address()?);
        Ok(ServeProcess {
            data: data.to_owned(),
            http,
            https,
            admin,
            listen,
            variables: Vec::new(),
            child: None,
        })
    }

    /// Puts `pebble` in the place of Let's Encrypt.
    pub(crate) fn order_from(&mut self, pebble: &Pebble) {
        self.variables = vec![
            ("SHOAL_ACME_DIRECTORY", pebble.directory_url()),
            ("SHOAL_ACME_CA_FILE", pebble.path("ca.pem").display().to_string()),
        ];
    }

    /// The flags for its ports.
    pub(crate) fn ports(&self) -> String {
        let ServeProcess { http, https, admin, listen, .. } = self;
        format!("--http={http} --https={https} --admin-listen={admin} --listen={listen}")
    }

    /// Replaces the process by `shoal serve` with `flags`. Returns its output once it is ready.
    pub(crate) async fn start(&mut self, flags: &str) -> Result<String> {
        let mut command = Command::new(env!("CARGO_BIN_EXE_shoal"));
        command.arg("serve").arg("--data-dir").arg(&self.data).args(flags.split_whitespace());
        self.start_as(command).await
    }

    /// The same with a command that ends by executing `shoal serve`.
    pub(crate) async fn start_as(&mut self, mut command: Command) -> Result<String> {
        self.stop().await?;
        let path = self.data.with_extension("log");
        let log = File::create(&path)?;
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).kill_on_drop(true);
        self.child = Some(CheckedChild::new(command.spawn()?, &path)?);
        eventually("it says that it is ready", async || {
            let log = std::fs::read_to_string(&path)?;
            log.contains("Ctrl-C stops the node").then(|| log.clone()).context(log)
        })
        .await
    }

    pub(crate) async fn stop(&mut self) -> Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill().await?;
        }
        Ok(())
    }

    /// A line of the manual for `sh`, as if typed on this machine in the directory `data`.
    pub(crate) fn shell(&self, line: &str) -> Result<Command> {
        let programs = Path::new(env!("CARGO_BIN_EXE_shoal")).parent().context("no directory")?;
        let mut command = Command::new("sh");
        command.args(["-c", &format!("exec {line}")]).current_dir(&self.data).env_clear();
        command.env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH")?));
        command.envs(self.variables.clone());
        command.env("SHOAL_ADMIN", self.admin.to_string()).stdin(Stdio::null()).kill_on_drop(true);
        Ok(command)
    }

    /// Runs a command, given as words with spaces between them, against the node.
    pub(crate) async fn run(&self, command: &str) -> Result<Said> {
        shoal_at(self.admin, &command.split_whitespace().collect::<Vec<_>>()).await
    }
}

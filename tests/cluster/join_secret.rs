//! Nodes with a join secret find their region, or say why they neither join nor form a mesh.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use local::{CheckedChild, Wires};
use tokio::process::Command;

use crate::cluster::serve_process::free_address;
use crate::cluster::stage::{eventually, name, turn};

struct Node {
    data: PathBuf,
    _child: CheckedChild,
}

impl Node {
    /// Starts a node that listens on `port`, with the secret in `home/secret`.
    fn start(home: &Path, port: u16, secret: &str, flags: &[&str]) -> Result<Node> {
        let data = home.join(port.to_string());
        let log = File::create(data.with_extension("log"))?;
        let mut command = Command::new(env!("CARGO_BIN_EXE_shoal"));
        command.arg("node").args(flags).arg(format!("--listen=127.0.0.1:{port}"));
        command.args(["--http=127.0.0.1:0", "--admin-listen=127.0.0.1:0", "--data-dir"]).arg(&data);
        command.arg("--join-secret-file").arg(home.join(secret));
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).kill_on_drop(true);
        Ok(Node { _child: CheckedChild::new(command.spawn()?, &data.with_extension("log"))?, data })
    }

    async fn logs(&self, text: &str) -> Result<()> {
        eventually(text, async || {
            let log = fs::read_to_string(self.data.with_extension("log"))?;
            log.contains(text).then_some(()).context(log)
        })
        .await
    }

    async fn waits_because(&self, reason: &str) -> Result<()> {
        self.logs(reason).await?;
        ensure!(fs::read_dir(self.data.join("tls"))?.next().is_none(), "it has a certificate");
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_waits_with_a_taken_name_or_until_the_secrets_agree() -> Result<()> {
    let (_turn, home) = (turn().await?, tempfile::tempdir()?);
    let (home, port) = (home.path(), local::free_port()?);
    fs::write(home.join("old"), "a".repeat(32))?;
    fs::write(home.join("new"), "b".repeat(32))?;
    let first = Node::start(home, port, "old", &["--name=a", "--bootstrap"])?;
    first.logs("formed a new mesh").await?;
    let seed = format!("--seed=127.0.0.1:{port}");
    for (region, reason) in
        [("--region=home", "a still counts as alive"), ("--region=us", "of the region home")]
    {
        let twin = Node::start(home, local::free_port()?, "old", &["--name=a", region, &seed])?;
        twin.waits_because(reason).await?;
    }
    let second =
        Node::start(home, local::free_port()?, "new", &["--name=b", "--bootstrap", &seed])?;
    second.waits_because("the join secrets differ").await?;
    fs::copy(home.join("new"), home.join("old"))?;
    second.logs("joined the mesh").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_nodes_with_bootstrap_form_no_mesh() -> Result<()> {
    let (_turn, home) = (turn().await?, tempfile::tempdir()?);
    fs::write(home.path().join("secret"), "a".repeat(32))?;
    let start = |name, port, seed| {
        let seed = format!("--seed=127.0.0.1:{seed}");
        Node::start(home.path(), port, "secret", &[name, "--bootstrap", &seed])
    };
    let ports = (local::free_port()?, local::free_port()?);
    let (a, b) = (start("--name=a", ports.0, ports.1)?, start("--name=b", ports.1, ports.0)?);
    a.waits_because("b has --bootstrap too").await?;
    b.waits_because("a has --bootstrap too").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_without_a_region_finds_one() -> Result<()> {
    let _turn = turn().await?;
    let home = tempfile::tempdir()?;
    fs::write(home.path().join("secret"), "a".repeat(32))?;
    let start = |port, flags: &[&str]| Node::start(home.path(), port, "secret", flags);
    let [listen, relay] = [free_address()?, free_address()?];
    let wires = Wires::default();
    wires.front(&name("a"), listen, relay)?;
    wires.delay_all(Duration::from_millis(30));
    let first =
        start(listen.port(), &["--name=a", "--bootstrap", &format!("--advertise={relay}")])?;
    first.logs("formed a new mesh").await?;
    let seed = format!("--seed={relay}");
    let far = start(local::free_port()?, &["--name=b", &seed])?;
    far.logs("in the new region region-b").await?;
    start(local::free_port()?, &["--name=c", &seed])?.logs("in the region region-b").await
}

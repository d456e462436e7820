//! A lone node as a service: its settings are reloaded, and its process is replaced under load.

mod reload;
mod restart;
mod supervised;

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

use anyhow::{Context, Result, ensure};
use http::Method;
use local::{CheckedChild, Origin};
use manage::view::Process;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::process::Command;
use tokio::sync::SemaphorePermit;
use tokio::task::JoinSet;

use crate::cluster::program::{Said, shoal, shoal_at};
use crate::cluster::stage::{DEADLINE, command, eventually, get, turn};

/// One node with a settings file, started through the symbolic link `shoal`.
struct Lone {
    directory: TempDir,
    origin: Origin,
    http: SocketAddr,
    https: SocketAddr,
    admin: SocketAddr,
    mesh: SocketAddr,
    child: Option<CheckedChild>,
    _turn: SemaphorePermit<'static>,
}

fn free_address() -> Result<SocketAddr> {
    Ok(([127, 0, 0, 1], local::free_port()?).into())
}

impl Lone {
    async fn prepare() -> Result<Lone> {
        let lone = Lone {
            _turn: turn().await?,
            directory: tempfile::tempdir()?,
            origin: Origin::start().await?,
            http: free_address()?,
            https: free_address()?,
            admin: free_address()?,
            mesh: free_address()?,
            child: None,
        };
        let [ca, tls] = ["ca", "tls"].map(|name| lone.path(name).display().to_string());
        shoal(&["ca", "init", &ca]).await?.well()?;
        shoal(&["ca", "issue", "a", "--region=eu", "--dir", &ca, "--out", &tls]).await?.well()?;
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_shoal"), lone.path("shoal"))?;
        lone.configure("")?;
        Ok(lone)
    }

    /// Prepares it, starts it with `flags`, and gives it a site.
    async fn serving(flags: &[&str]) -> Result<Lone> {
        let mut lone = Lone::prepare().await?;
        let child = lone.command()?.args(flags).spawn()?;
        lone.child = Some(CheckedChild::new(child, &lone.path("log"))?);
        lone.publish().await?;
        Ok(lone)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Writes its file, with further dotted keys.
    fn configure(&self, more: &str) -> Result<()> {
        let Lone { http, https, admin, mesh, .. } = self;
        let text = format!(
            "name = 'a'\nbootstrap = true\ndata_dir = {:?}\ntls_dir = {:?}\n\
             mesh.listen = '{mesh}'\nhttp.listen = '{http}'\nhttps.listen = '{https}'\n\
             admin.listen = '{admin}'\n{more}\n",
            self.path("data"),
            self.path("tls"),
        );
        Ok(fs::write(self.path("node.toml"), text)?)
    }

    fn command(&self) -> Result<Command> {
        let log = File::options().create(true).append(true).open(self.path("log"))?;
        let mut command = Command::new(self.path("shoal"));
        command.arg("node").arg("--config").arg(self.path("node.toml")).env_clear();
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).kill_on_drop(true);
        Ok(command)
    }

    async fn publish(&self) -> Result<()> {
        eventually("the site is served", async || {
            let site = self.origin.distribution("demo");
            command(self.admin, Method::PUT, "/v1/distributions/demo", &site).await?;
            self.serves().await
        })
        .await
        .with_context(|| self.log())
    }

    async fn serves(&self) -> Result<()> {
        let answer = get(self.http, "/page").await?;
        ensure!(answer.status == 200, "{}", answer.status);
        Ok(())
    }

    async fn ask(&self, arguments: &[&str]) -> Result<Said> {
        shoal_at(self.admin, arguments).await
    }

    async fn process(&self) -> Result<Process> {
        Ok(serde_json::from_slice(&self.admin_get("/v1/process").await?.body)?)
    }

    async fn admin_get(&self, target: &str) -> Result<local::client::Answer> {
        let call = local::client::Call::get("localhost", target);
        Ok(local::client::send(self.admin, call, DEADLINE).await?)
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        let id = self.child.as_ref().and_then(|child| child.id()).context("it does not run")?;
        Ok(kill_process(Pid::from_raw(id.try_into()?).context("no process")?, signal)?)
    }

    /// Waits until it has ended with success.
    async fn ended(&mut self) -> Result<()> {
        let mut child = self.child.take().context("it does not run")?;
        let status = tokio::time::timeout(DEADLINE * 2, child.wait()).await??;
        ensure!(status.success(), "{status}: {}", self.log());
        Ok(())
    }

    fn log(&self) -> String {
        fs::read_to_string(self.path("log")).unwrap_or_default()
    }

    async fn logs(&self, words: &str) -> Result<()> {
        eventually(words, async || {
            let log = self.log();
            ensure!(log.contains(words), "{log}");
            Ok(())
        })
        .await
    }
}

/// Viewers who ask again and again, each time over a new connection, and never retry.
struct Probes {
    tasks: JoinSet<Result<()>>,
    answered: Arc<AtomicU64>,
    is_over: Arc<AtomicBool>,
}

impl Probes {
    fn start(http: SocketAddr) -> Probes {
        let mut probes =
            Probes { tasks: JoinSet::new(), answered: Arc::default(), is_over: Arc::default() };
        for _ in 0..2 {
            let (answered, is_over) = (probes.answered.clone(), probes.is_over.clone());
            probes.tasks.spawn(async move {
                while !is_over.load(SeqCst) {
                    let answer = get(http, "/page").await?;
                    ensure!(answer.status == 200, "{}: {:?}", answer.status, answer.body);
                    answered.fetch_add(1, SeqCst);
                    tokio::time::sleep(std::time::Duration::from_millis(5)).await;
                }
                Ok(())
            });
        }
        probes
    }

    /// Waits for some more answers. Fails if a request has failed.
    async fn go_on(&mut self) -> Result<()> {
        let wanted = self.answered.load(SeqCst) + 10;
        let answered = eventually("viewers are answered", async || {
            ensure!(self.answered.load(SeqCst) >= wanted);
            Ok(())
        });
        tokio::select! {
            biased;
            Some(ended) = self.tasks.join_next() => ended?,
            answered = answered => answered,
        }
    }

    async fn none_failed(mut self) -> Result<()> {
        self.go_on().await?;
        self.is_over.store(true, SeqCst);
        self.tasks.join_all().await.into_iter().collect()
    }
}

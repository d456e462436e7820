//! `shoal serve`: from nothing to a cached site, then to more nodes, and certificates that renew
//! themselves.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, ensure};
use local::{CheckedChild, Origin};
use manage::view::{Invite, Status};
use model::Tiers;
use tokio::process::Command;
use transport::{Authority, Validity};

use crate::cluster::program::{Said, shoal, shoal_at};
use crate::cluster::stage::{eventually, get, turn};

/// One machine: a directory and ports of its own.
struct Machine {
    data: PathBuf,
    http: SocketAddr,
    https: SocketAddr,
    admin: SocketAddr,
    listen: SocketAddr,
    child: Option<CheckedChild>,
}

impl Machine {
    fn new(home: &Path, name: &str) -> Result<Machine> {
        let free = || local::free_port().map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let (http, https, admin, listen) = (free()?, free()?, free()?, free()?);
        Ok(Machine { data: home.join(name), http, https, admin, listen, child: None })
    }

    fn flags(&self) -> [String; 5] {
        [
            format!("--data-dir={}", self.data.display()),
            format!("--http={}", self.http),
            format!("--https={}", self.https),
            format!("--listen={}", self.listen),
            format!("--admin-listen={}", self.admin),
        ]
    }

    /// Starts the program, and waits until the node is ready.
    async fn start(&mut self, arguments: &[&str]) -> Result<()> {
        self.stop().await?;
        let log = std::fs::File::create(self.data.with_extension("log"))?;
        let mut command = Command::new(env!("CARGO_BIN_EXE_shoal"));
        command.args(arguments).args(self.flags()).stdin(Stdio::null()).kill_on_drop(true);
        command.stdout(log.try_clone()?).stderr(log);
        self.child = Some(CheckedChild::new(command.spawn()?, &self.data.with_extension("log"))?);
        eventually("it says that it is ready", async || {
            let log = std::fs::read_to_string(self.data.with_extension("log"))?;
            let has_greeted =
                log.contains("console at http://") && log.contains("Ctrl-C stops the node");
            has_greeted.then_some(()).context(log)
        })
        .await
    }

    async fn stop(&mut self) -> Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill().await?;
        }
        Ok(())
    }

    async fn run(&self, arguments: &[&str]) -> Result<Said> {
        shoal_at(self.admin, arguments).await
    }

    async fn status(&self) -> Result<Status> {
        Ok(serde_json::from_str(&self.run(&["status", "--json"]).await?.well()?)?)
    }

    /// Runs the command that it has printed for HTTPS, unless there is no curl on this machine.
    async fn answers_over_https(&self) -> Result<()> {
        let log = std::fs::read_to_string(self.data.with_extension("log"))?;
        let mut lines = log.lines();
        let command = lines.find_map(|line| line.strip_prefix("With HTTPS: "));
        let command = command.context(log.clone())?;
        let output = Command::new("sh").args(["-c", command]).output().await?;
        let said = String::from_utf8_lossy(&output.stdout);
        let has_curl = output.status.code() != Some(127);
        ensure!(!has_curl || said.starts_with("HTTP/2 "), "{command}: {output:?}");
        ensure!(!has_curl || said.contains("alt-svc: h3="), "{said}");
        Ok(())
    }

    /// Waits until it answers `path` from its cache.
    async fn caches(&self, path: &str) -> Result<()> {
        eventually("the site is cached", async || {
            let answer = get(self.http, path).await?;
            let said = answer.headers.get("cache-status").context("no Cache-Status")?;
            ensure!(said.to_str()?.ends_with("hit") || said.to_str()?.contains("hit;"), "{said:?}");
            Ok(())
        })
        .await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_command_caches_a_site_and_one_more_adds_a_machine() -> Result<()> {
    let (_turn, home, origin) = (turn().await?, tempfile::tempdir()?, Origin::start().await?);
    let (mut first, mut second) =
        (Machine::new(home.path(), "first")?, Machine::new(home.path(), "second")?);
    let url = format!("--origin=http://{}", origin.address);
    first.start(&["serve", &url]).await?;
    first.caches("/page?max-age=600").await?;
    first.answers_over_https().await?;
    let before = origin.requests("/page");
    first.run(&["purge", "--all"]).await?.well()?;
    first.caches("/page?max-age=600").await?;
    ensure!(origin.requests("/page") == before + 1, "purged and fetched once more");

    let invite = first.run(&["invite", "--json", "--name=other"]).await?.well()?;
    let Invite { token, name, .. } = serde_json::from_str(&invite)?;
    ensure!(name.as_str() == "other");
    let file = home.path().join("token");
    std::fs::write(&file, &token)?;
    let join = ["serve", "--join", &file.display().to_string()];
    second.start(&join).await?;
    second.caches("/page?max-age=600").await?;

    // A token is good for one machine; who has used it may repeat the command.
    let third = Machine::new(home.path(), "third")?;
    let flags = third.flags();
    let mut thief = vec!["serve", "--join", token.as_str()];
    thief.extend(flags.iter().map(String::as_str));
    shoal(&thief).await?.refuses(&["another machine has used this token", "shoal invite"])?;

    // Both continue from their disks, with the same flags as a service has, or without any.
    second.start(&join).await?;
    first.start(&["serve"]).await?;
    eventually("both are alive", async || {
        let status = first.status().await?;
        ensure!(status.nodes.iter().filter(|node| node.alive).count() == 2, "{status:?}");
        Ok(())
    })
    .await?;
    first.stop().await?;
    second.stop().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_joins_keep_the_token_and_simultaneous_joins_all_succeed() -> Result<()> {
    let (_turn, home, origin) = (turn().await?, tempfile::tempdir()?, Origin::start().await?);
    let mut first = Machine::new(home.path(), "first")?;
    first.start(&["serve", &format!("--origin=http://{}", origin.address)]).await?;
    let mut joins = Vec::new();
    for _ in 0..6 {
        let invite = first.run(&["invite", "--json", "--tiers=edge"]).await?.well()?;
        let Invite { token, name, .. } = serde_json::from_str(&invite)?;
        joins.push((Machine::new(home.path(), name.as_str())?, format!("--join={token}")));
    }

    // Each failure has another directory, and so another key.
    let fails = async |machine: Machine, more: &[&str], words: &[&str]| {
        let flags = machine.flags();
        let flags = flags.each_ref().map(String::as_str);
        shoal(&[&["serve", &joins[0].1], more, &flags].concat()).await?.refuses(words)
    };
    let new = |name| Machine::new(home.path(), name);
    fails(Machine { http: first.http, ..new("a")? }, &[], &["--http"]).await?;
    fails(Machine { listen: first.listen, ..new("b")? }, &[], &["--listen"]).await?;
    fails(Machine { admin: first.admin, ..new("c")? }, &[], &[&first.admin.to_string()]).await?;
    fails(new("d")?, &["--memory-mib=0"], &["memory_mib"]).await?;
    let (blocked, other) = (new("blocked")?, new("other")?);
    std::fs::create_dir(&blocked.data)?;
    std::fs::write(blocked.data.join("tls"), "")?;
    fails(blocked, &[], &["blocked/tls"]).await?;
    std::fs::create_dir(&other.data)?;
    std::fs::write(other.data.join("node.toml"), "name = \"other\"\n")?;
    fails(other, &[], &["is for node-2", "belongs to other"]).await?;
    // This one fails after the mesh has issued the certificate, as a crash would.
    let obstacle = joins[0].0.data.join("tls/node-2.pem");
    std::fs::create_dir_all(&obstacle)?;
    fails(new("node-2")?, &[], &["cannot write", "node-2.pem"]).await?;
    std::fs::remove_dir(obstacle)?;

    let started =
        joins.iter_mut().map(async |(machine, join)| machine.start(&["serve", join]).await);
    futures_util::future::try_join_all(started).await?;
    eventually("all have joined", async || {
        let status = first.status().await?;
        ensure!(status.nodes.len() == 7, "{status:?}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn certificates_are_renewed_without_a_restart() -> Result<()> {
    let (_turn, home) = (turn().await?, tempfile::tempdir()?);
    let mut node = Machine::new(home.path(), "node")?;
    let now = wall();
    let authority = Authority::create(&"m".parse()?, Validity::of_authority(now))?;
    authority.save(&node.data.join("authority"))?;
    let validity = Validity { from: now, lasts: Duration::from_secs(12) };
    authority
        .issue(&"a".parse()?, &"eu".parse()?, Tiers::ALL, validity)?
        .save(&node.data.join("tls"))?;
    std::fs::write(node.data.join("node.toml"), "name = \"a\"\nbootstrap = true\n")?;
    node.start(&["serve"]).await?;
    let expires = async || {
        let status = node.status().await?;
        status.nodes[0].certificate_expires.context("no date")
    };
    let first = expires().await?;
    eventually("the node has a later certificate", async || {
        let later = expires().await?;
        (later > first).then_some(()).with_context(|| format!("still {later}"))
    })
    .await?;
    node.stop().await
}

#[expect(clippy::disallowed_methods, reason = "certificates are checked against the real clock")]
fn wall() -> SystemTime {
    SystemTime::now()
}

//! The commands of `docs/start.md`, from top to bottom, each through `sh`.
//!
//! A machine is a directory with ports on loopback, pebble stands in for Let's Encrypt, and curl's
//! `--connect-to` for the DNS. A shell block names its machine in its first line. The test ends before
//! step 6, which needs name servers and is left to `apps/dns_tutorial.py`.

use std::fs;
use std::sync::{Arc, Mutex};

use anyhow::{Context, Result, bail, ensure};
use local::Origin;
use manage::view::Status;
use tokio::time::timeout;

use crate::clients::pebble::{Open, Pebble};
use crate::clients::with_all;
use crate::cluster::markdown::{self, Block};
use crate::cluster::serve_process::ServeProcess;
use crate::cluster::stage::{PATIENCE, eventually, turn, votes};

const ORIGIN: &str = "198.51.100.7:3000";
const PUBLIC_PORTS: &str = "--http 80 --https 443";
/// The test uses the program that cargo has built for it, and no privileged port.
const INSTALLATION: [&str; 2] = ["cargo install ", "sudo setcap "];

#[test]
fn the_tutorial_leads_to_three_nodes_with_https() {
    with_all(&["curl", "pebble"], async || {
        let (_turn, home, origin) = (turn().await?, tempfile::tempdir()?, Origin::start().await?);
        let machine = |name| ServeProcess::new(&home.path().join(name));
        let mut machines = [machine("1")?, machine("2")?, machine("3")?];
        let edges = Arc::new(Mutex::new(vec![machines[0].https]));
        let pebble = Pebble::start(Open::Https, &edges).await?;
        machines[0].order_from(&pebble);
        let mut reader = Reader { machines, origin, pebble, token: None, printed: String::new() };
        let blocks = markdown::blocks("docs/start.md")?;
        for block in blocks.iter().take_while(|block| !block.text.contains("[[dns_provider]]")) {
            reader.follow(block).await.with_context(|| block.place.clone())?;
        }
        ensure!(reader.pebble.said("Issued certificate")? == 1, "expected one certificate");
        eventually("three nodes vote", async || {
            let status = reader.machines[2].run("status --json").await?.well()?;
            let nodes = serde_json::from_str::<Status>(&status)?.nodes;
            ensure!(nodes.iter().filter(|node| node.alive && votes(node)).count() == 3, "{status}");
            ensure!(nodes.iter().all(|node| node.region == "home"), "{status}");
            Ok(())
        })
        .await?;
        for machine in &mut reader.machines {
            machine.stop().await?;
        }
        Ok(())
    });
}

struct Reader {
    machines: [ServeProcess; 3],
    origin: Origin,
    pebble: Pebble,
    /// From the last `shoal invite`, until it is used.
    token: Option<String>,
    /// The output of the last shell block.
    printed: String,
}

impl Reader {
    async fn follow(&mut self, block: &Block) -> Result<()> {
        match block.language.as_str() {
            "sh" => self.run_all(block).await,
            "toml" => self.save_site(&block.text),
            "text" => self.compare_cache_status(&block.text),
            language => bail!("this test cannot run a block of {language:?}"),
        }
    }

    async fn run_all(&mut self, block: &Block) -> Result<()> {
        self.printed.clear();
        let is_installation = |line: &str| INSTALLATION.iter().any(|start| line.starts_with(start));
        for line in block.commands().filter(|line| !is_installation(line)) {
            let is_named = |at: &usize| block.text.starts_with(&format!("# machine {}\n", at + 1));
            let at = (0..self.machines.len()).find(is_named).context("expected `# machine N`")?;
            self.run(at, line).await.with_context(|| line.to_owned())?;
        }
        Ok(())
    }

    async fn run(&mut self, at: usize, line: &str) -> Result<()> {
        let printed = if line.starts_with("shoal serve ") {
            self.serve(at, line).await?
        } else if line.starts_with("curl ") {
            self.curl(at, line).await?
        } else {
            output(&self.machines[at], line).await?
        };
        if let Some(rest) = printed.strip_prefix("shoal serve --join ") {
            // The ports are on loopback here, so the command does not have them.
            let (token, _) = rest.split_once(" --disk-gib ").context("expected a disk cache")?;
            self.token = Some(token.to_owned());
        }
        self.printed += &printed;
        Ok(())
    }

    async fn serve(&mut self, at: usize, line: &str) -> Result<String> {
        ensure!(line.contains(PUBLIC_PORTS) || line.contains("--domain"), "it is not public");
        let machine = &mut self.machines[at];
        let mut line = format!("{} {}", line.replace(PUBLIC_PORTS, ""), machine.ports());
        line = line.replace(ORIGIN, &self.origin.address.to_string());
        // The machines share one disk.
        line = line.replace("--disk-gib 10", "--disk-gib 1");
        if line.contains("TOKEN") {
            line = line.replace("TOKEN", &self.token.take().context("no unused token")?);
        }
        fs::create_dir_all(&machine.data)?;
        let log = machine.start_as(machine.shell(&line)?).await?;
        ensure!(!log.contains("error: "), "{log}");
        Ok(log)
    }

    /// Repeats a request until it ends with 200: the reader waits for the certificate, too.
    async fn curl(&self, at: usize, line: &str) -> Result<String> {
        let mut line = line.to_owned();
        for (machine, number) in self.machines.iter().zip(1..) {
            line = line.replace(&format!("192.0.2.{number}:443"), &machine.https.to_string());
        }
        ensure!(!line.contains("192.0.2."), "this address is not mapped to loopback");
        // The first `--connect-to` that matches applies, so the tutorial's own comes before these.
        let ServeProcess { http, https, .. } = &self.machines[0];
        let root = self.pebble.path("root.pem").display().to_string();
        line += &format!(" --connect-to :80:{http} --connect-to ::{https} --cacert '{root}'");
        eventually("the response is 200", async || {
            let printed = output(&self.machines[at], &line).await?;
            let status = printed.lines().rfind(|line| line.starts_with("HTTP/"));
            ensure!(status.is_some_and(|status| status.contains(" 200")), "{printed}");
            Ok(printed)
        })
        .await
    }

    fn save_site(&self, text: &str) -> Result<()> {
        let site = text.replace(ORIGIN, &self.origin.address.to_string());
        Ok(fs::write(self.machines[0].data.join("site.toml"), site)?)
    }

    /// The TTL depends on the origin, and is not compared.
    fn compare_cache_status(&self, shown: &str) -> Result<()> {
        for line in shown.lines().filter(|line| line.starts_with("cache-status: ")) {
            let expected = line.split("; ttl=").next().unwrap_or(line);
            ensure!(self.printed.contains(expected), "no {expected} in {}", self.printed);
        }
        Ok(())
    }
}

async fn output(machine: &ServeProcess, line: &str) -> Result<String> {
    let output = timeout(PATIENCE, machine.shell(line)?.output()).await??;
    ensure!(output.status.success(), "{output:?}");
    Ok(String::from_utf8(output.stdout)?)
}

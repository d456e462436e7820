//! The commands of `README.md`, from top to bottom, each through `sh`.
//!
//! Its default ports may be taken on this machine, so they are mapped to free ones. A machine is a
//! directory, and its first `shoal serve` gets flags for its ports; nothing else is added.
//! pebble stands in for Let's Encrypt, and curl's `--connect-to` for the DNS.

use std::process::Stdio;
use std::sync::{Arc, Mutex};

use anyhow::{Context, Result, bail, ensure};
use local::Origin;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::timeout;

use crate::clients::pebble::{Open, Pebble};
use crate::clients::with_all;
use crate::cluster::serve_process::ServeProcess;
use crate::cluster::stage::{PATIENCE, turn};

const README: &str = include_str!("../../README.md");
/// Cargo has built the program, the demo has a test of its own, and `tests/run` runs this one.
const COVERED_ELSEWHERE: [&str; 3] =
    ["cargo install --path crates/shoal --locked", "cargo run -- demo", "tests/run"];

#[test]
fn the_readme_works_from_top_to_bottom() {
    with_all(&["curl", "pebble"], async || {
        let (_turn, home, origin) = (turn().await?, tempfile::tempdir()?, Origin::start().await?);
        let machine = |name| ServeProcess::new(&home.path().join(name));
        let mut here = machine("here")?;
        let pebble = Pebble::start(Open::Https, &Arc::new(Mutex::new(vec![here.https]))).await?;
        here.order_from(&pebble);
        std::fs::create_dir_all(&here.data)?;
        let root = pebble.path("root.pem").display().to_string();
        let curl = format!("curl --connect-to :443:{} --cacert '{root}' ", here.https);
        let mut reader = Reader { here, there: machine("there")?, token: None };
        let text = README
            .replace("curl ", &curl)
            .replace("localhost:3000", &origin.address.to_string())
            .replace(" --http 80 --https 443", "");
        for block in text.split("```").skip(1).step_by(2) {
            match block.split_once('\n').context("an empty block")? {
                ("text", _) => {}
                ("toml", site) => std::fs::write(reader.here.data.join("site.toml"), site)?,
                ("sh", lines) => {
                    for line in lines.lines() {
                        reader.run(line).await.with_context(|| line.to_owned())?;
                    }
                }
                (language, _) => bail!("this test cannot run a block of {language:?}"),
            }
        }
        ensure!(reader.token.is_some() && origin.all_requests() > 0, "commands were left out");
        ensure!(pebble.said("Issued certificate")? == 2, "expected one for each site");
        reader.here.stop().await?;
        reader.there.stop().await
    });
}

struct Reader {
    here: ServeProcess,
    there: ServeProcess,
    token: Option<String>,
}

impl Reader {
    async fn run(&mut self, line: &str) -> Result<()> {
        let line = line.split(" #").next().unwrap_or_default().trim();
        if COVERED_ELSEWHERE.contains(&line) {
            return Ok(());
        }
        if line.contains("TOKEN") {
            let token = self.token.as_deref().context("no token was printed before")?;
            return serve(&mut self.there, &line.replace("TOKEN", token)).await;
        }
        if line.starts_with("shoal serve") {
            return serve(&mut self.here, line).await;
        }
        let mut command = self.here.shell(line)?;
        if line.ends_with("--watch") {
            let mut child = command.stdout(Stdio::piped()).spawn()?;
            let mut lines = BufReader::new(child.stdout.take().context("no pipe")?).lines();
            timeout(PATIENCE, lines.next_line()).await??.context("it prints nothing")?;
            return Ok(child.kill().await?);
        }
        let output = timeout(PATIENCE, command.output()).await??;
        ensure!(output.status.success(), "{output:?}");
        let printed = String::from_utf8_lossy(&output.stdout);
        let is_served =
            printed.split(' ').nth(1) == Some("200") && printed.contains("cache-status");
        ensure!(is_served || !line.starts_with("curl"), "{printed}");
        if let Some(token) = printed.strip_prefix("shoal serve --join ") {
            self.token = token.split_whitespace().next().map(str::to_owned);
        }
        Ok(())
    }
}

async fn serve(machine: &mut ServeProcess, line: &str) -> Result<()> {
    let ports =
        if machine.data.join("shoal-data").exists() { String::new() } else { machine.ports() };
    std::fs::create_dir_all(&machine.data)?;
    let log = machine.start_as(machine.shell(&format!("{line} {ports}"))?).await?;
    ensure!(!log.contains("error: "), "{log}");
    let url = match line.contains("--domain") {
        true => format!("https://shop.example:{}/", machine.https.port()),
        false => format!("http://localhost:{}/", machine.http.port()),
    };
    ensure!(log.contains(&url), "{log}");
    Ok(())
}

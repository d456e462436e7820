//! Nodes of `shoal serve` at distances: they find their regions, `status` shows how far apart they
//! are, and they move.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use local::{Origin, Wires};
use manage::view::{Invite, Status};
use serde_json::Value;
use tempfile::TempDir;

use crate::cluster::serve_process::{ServeProcess, free_address};
use crate::cluster::stage::{eventually, get, name, turn};

const OCEAN_RTT_MS: u64 = 60;
const PAGE: &str = "/page?max-age=600";

/// Machines behind relays. The first has formed a mesh.
struct Network {
    wires: Wires,
    origin: Origin,
    home: TempDir,
}

struct Machine {
    process: ServeProcess,
    flags: String,
}

impl Network {
    async fn start<const N: usize>(flags: &str) -> Result<(Network, [Machine; N])> {
        let origin = Origin::start().await?;
        let network = Network { wires: Wires::default(), origin, home: tempfile::tempdir()? };
        let mut machines = (0..N).map(|at| network.machine(at)).collect::<Result<Vec<_>>>()?;
        machines[0].start(&format!("--origin=http://{} {flags}", network.origin.address)).await?;
        Ok((network, machines.try_into().ok().context("expected N machines")?))
    }

    fn machine(&self, at: usize) -> Result<Machine> {
        let process = ServeProcess::new(&self.home.path().join(at.to_string()))?;
        let relay = free_address()?;
        self.wires.front(&name(&format!("m{at}")), process.listen, relay)?;
        Ok(Machine { flags: format!("{} --advertise={relay}", process.ports()), process })
    }

    fn separate(&self, one: usize, other: usize) {
        let [one, other] = [one, other].map(|at| name(&format!("m{at}")));
        self.wires.delay(&one, &other, Duration::from_millis(OCEAN_RTT_MS / 2));
        self.wires.delay(&other, &one, Duration::from_millis(OCEAN_RTT_MS / 2));
    }
}

impl Machine {
    async fn start(&mut self, flags: &str) -> Result<String> {
        self.process.start(&format!("{} {flags}", self.flags)).await
    }

    async fn run(&self, command: &str) -> Result<String> {
        self.process.run(command).await?.well()
    }

    /// The flag with which another machine joins.
    async fn invite(&self, flags: &str) -> Result<String> {
        let invite = self.run(&format!("invite --json {flags}")).await?;
        Ok(format!("--join={}", serde_json::from_str::<Invite>(&invite)?.token))
    }

    async fn status_when(&self, holds: impl Fn(&Status) -> bool) -> Result<Status> {
        eventually("the status is as expected", async || {
            let status: Status = serde_json::from_str(&self.run("status --json").await?)?;
            let is_well = status.nodes.iter().all(|node| node.alive && !node.fenced);
            ensure!(is_well && holds(&status), "{status:?}");
            Ok(status)
        })
        .await
    }

    async fn has_page(&self) -> Result<()> {
        let answer = get(self.process.http, PAGE).await?;
        let said = answer.headers.get("cache-status").context("no Cache-Status")?.to_str()?;
        ensure!(said.contains("; hit") && !said.contains("fwd="), "{said}");
        Ok(())
    }
}

fn regions(status: &Status) -> Vec<&str> {
    status.nodes.iter().map(|node| node.region.as_str()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn far_neighbours_that_join_together_share_a_new_region() -> Result<()> {
    let _turn = turn().await?;
    let (network, [first, mut a, mut b, mut near]) = Network::start("").await?;
    for (one, other) in [(0, 1), (0, 2), (3, 1), (3, 2)] {
        network.separate(one, other);
    }
    let tokens = [first.invite("").await?, first.invite("--tiers=edge").await?];
    let (one, other) = tokio::try_join!(a.start(&tokens[0]), b.start(&tokens[1]))?;
    let said = one + &other;
    ensure!(
        said.contains("in the new region region-") && said.contains("in the region region-"),
        "{said}"
    );
    let said = near.start(&a.invite("--tiers=edge").await?).await?;
    ensure!(said.contains("joined as node-4 in the region home"), "{said}");

    let status = first.status_when(|it| it.nodes.len() == 4 && it.region_rtts.len() == 1).await?;
    let far = &status.nodes[1].region;
    ensure!(regions(&status) == ["home", far, far, "home"], "{status:?}");
    ensure!(status.region_rtts[0].rtt_ms >= OCEAN_RTT_MS, "{status:?}");
    ensure!(first.run("status").await?.contains(&format!(" ms to {far}")));

    let warmed = first.run(&format!("warm http://demo.example{PAGE} --json")).await?;
    let warmed: Value = serde_json::from_str(&warmed)?;
    ensure!(warmed["cached"] == 2 && warmed["regions"][1]["region"] == **far, "{warmed}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn named_region_stays_until_the_node_moves_with_its_cache() -> Result<()> {
    let _turn = turn().await?;
    let (network, [mut first, mut far]) = Network::start("").await?;
    network.separate(0, 1);
    let said = far.start(&format!("{} --region=us", first.invite("--region=home").await?)).await?;
    ensure!(said.contains("--region us has no effect: node-2 is in home"), "{said}");
    let status = first.status_when(|it| !it.region_warnings.is_empty()).await?;
    let command = &status.region_warnings[0].command;
    ensure!(first.run("status").await?.contains(command));
    for machine in [&first, &far] {
        eventually("the page is cached", async || machine.has_page().await).await?;
    }

    first.run(command.trim_start_matches("shoal ")).await?;
    far.run("move node-1 --region eu").await?;
    ensure!(far.run("move node-1 --region eu").await?.contains("already"));
    let has_moved =
        |it: &Status| regions(it) == ["eu", "region-2"] && it.region_warnings.is_empty();
    for machine in [&first, &far] {
        machine.status_when(has_moved).await?;
        machine.has_page().await?;
    }
    let again: Invite = serde_json::from_str(&first.run("invite --json --name=node-2").await?)?;
    ensure!(again.region.as_str() == "region-2" && !again.finds_region, "{again:?}");

    first.start("").await?;
    first.status_when(has_moved).await?;

    let site = network.home.path().join("site.toml");
    let origin = format!("origin = '{} via=eu'", network.origin.address);
    std::fs::write(
        &site,
        format!("[[site]]\nname = 'shop'\ndomains = ['shop.example']\n{origin}"),
    )?;
    first.run(&format!("apply {}", site.display())).await?;
    first.process.run("move node-1 --region us").await?.refuses(&["shop", "via eu"])?;
    first.process.run("move node-9 --region eu").await?.refuses(&["node-9"])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn printed_command_gives_a_disk_and_takes_a_region() -> Result<()> {
    let _turn = turn().await?;
    let (_network, [first, mut second]) = Network::start("--disk-gib=1").await?;
    let command = first.run("invite").await?;
    let flags = command.strip_prefix("shoal serve ").context("expected a command")?;
    let said = second.start(&format!("{flags} --region=us")).await?;
    ensure!(said.contains("joined as node-2 in the region us"), "{said}");
    ensure!(second.run("invite").await?.trim_end().ends_with(" --disk-gib 1"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn status_names_a_distant_node_with_lan_timings() -> Result<()> {
    let _turn = turn().await?;
    let (network, [first, mut far]) = Network::start("").await?;
    network.separate(0, 1);
    far.start(&first.invite("").await?).await?;
    let file = far.process.data.join("node.toml");
    std::fs::write(&file, std::fs::read_to_string(&file)? + "\n[raft]\ndistance = 'lan'\n")?;
    far.start("").await?;
    let advice = "Remove that setting and restart: node-2";
    first.status_when(|it| it.quorum_warning.iter().any(|text| text.ends_with(advice))).await?;
    ensure!(first.run("status").await?.contains(advice));
    Ok(())
}

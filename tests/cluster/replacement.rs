//! Machines are retired, replaced and restarted, and the others do not notice.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use http::Method;
use local::client::{self, Call};
use local::{Manner, Spec};
use model::Level;
use serde_json::json;

use crate::cluster::operator::Operator;
use crate::cluster::stage::{DEADLINE, HOST, Stage, eventually, get, long_timeouts, name, votes};
use crate::cluster::wall_clock::WallClock;

fn node(name: &str, region: &str) -> Spec {
    Spec::new(name, region, "edge,regional,shield")
}

async fn join(stage: &mut Stage, spec: Spec) -> Result<()> {
    stage.mesh.join(Path::new(env!("CARGO_BIN_EXE_shoal")), spec, &["--memory-mib=64"]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_and_another_voter_retire_at_once_and_can_be_killed() -> Result<()> {
    let specs = ["a", "b", "c", "d", "e"].map(|it| node(it, "eu"));
    let mut stage = Stage::serving(&long_timeouts(specs), 3).await?;
    let leader = stage.leader().await?.to_string();
    let nodes = stage.status(stage.anyone()?).await?.nodes;
    let voter = nodes.iter().find(|it| votes(it) && it.name != leader).context("a voter")?;
    let stays = &nodes.iter().find(|it| !votes(it)).context("a node without a vote")?.name;
    let leavers = [&leader, &voter.name];
    let operator = Operator::at(&stage, stays);
    let commands = leavers.map(|it| format!("retire {it}"));
    let said = try_join_all(commands.iter().map(|it| operator.ok(it))).await?;
    ensure!(said.iter().all(|it| it.contains("It can go")), "{said:?}");

    for leaver in leavers {
        stage.kill(&name(leaver)).await?;
    }
    stage.settled(3).await?;
    for leaver in leavers {
        Operator::at(&stage, stays).ok(&format!("delete node {leaver}")).await?;
    }
    stage.purge_until(stage.anyone()?, "/page", "after", Level::Fenced).await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_catches_up_although_all_that_it_knew_were_replaced() -> Result<()> {
    let specs = [node("old", "eu"), Spec::new("away", "eu", "edge")];
    let mut stage = Stage::serving(&specs, 1).await?;
    stage.kill(&name("away")).await?;
    join(&mut stage, node("new", "eu")).await?;
    stage.settled(1).await?;
    Operator::at(&stage, "new").ok("retire old").await?;
    stage.kill(&name("old")).await?;
    stage.settled(1).await?;
    Operator::at(&stage, "new").ok("delete node old").await?;

    stage.revive(&name("away")).await?;
    stage.settled(1).await?;
    stage.purge_until(stage.mesh.node(&name("away")), "/page", "back", Level::Fenced).await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restart_fails_no_write_that_the_node_relays_and_repeats_none() -> Result<()> {
    let stage = Stage::set(&long_timeouts([node("relay", "eu"), node("far", "eu")]), 1).await?;
    let mut site = stage.origin.distribution("demo");
    site["origins"][0]["via"] = json!(["relay"]);
    stage.put_site("demo", &site).await?;
    stage
        .origin
        .behave("/order", Manner { delay: Duration::from_millis(700), ..Manner::default() });
    let far = stage.mesh.node(&name("far")).http;
    let restarted = tokio::sync::SetOnce::new();
    let orders = (0..4).map(|_| async {
        let mut sent = 0;
        let mut is_last = false;
        while !is_last {
            is_last = restarted.initialized();
            let order =
                Call { method: Method::POST, body: "1".into(), ..Call::get(HOST, "/order") };
            let answer = client::send(far, order, 3 * DEADLINE).await?;
            ensure!(answer.status == 200, "{}: {:?}", answer.status, answer.headers);
            sent += 1;
        }
        Ok(sent)
    });
    let restart = async {
        eventually("orders are running", async || {
            ensure!(stage.origin.requests("/order") > 4);
            Ok(())
        })
        .await?;
        Operator::at(&stage, "relay").ok("restart").await?;
        Ok(restarted.set(())?)
    };
    let (sent, ()) = tokio::try_join!(try_join_all(orders), restart)?;
    ensure!(stage.origin.requests("/order") == sent.iter().sum::<u64>());
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_shield_gets_what_a_far_one_holds() -> Result<()> {
    let mut stage = Stage::wired(&long_timeouts([node("old", "eu")]), 1, "").await?;
    let mut site = stage.origin.distribution("demo");
    site["origins"][0]["shield"] = json!("us");
    stage.put_site("demo", &site).await?;
    let paths = Vec::from_iter((0..10).map(|number| format!("/{number}")));
    for path in &paths {
        get(stage.mesh.node(&name("old")).http, path).await?;
    }
    stage.mesh.wires().delay_all(Duration::from_millis(40));
    join(&mut stage, long_timeouts([node("new", "us")]).remove(0)).await?;
    stage.settled(1).await?;
    let new = stage.mesh.node(&name("new"));
    eventually("the RTT is known", async || {
        ensure!(!stage.status(new).await?.region_rtts.is_empty());
        Ok(())
    })
    .await?;
    for path in &paths {
        ensure!(get(new.http, path).await?.status == 200);
        ensure!(stage.origin.requests(path) == 1, "{path}");
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fast_clock_is_named_and_makes_no_page_stale() -> Result<()> {
    let Some(mut clock) = WallClock::new()? else { return Ok(()) };
    clock.advance(120)?;
    let fast =
        Spec { environment: clock.environment(), ..Spec::new("fast", "eu", "regional,shield") };
    let specs = [fast, Spec::new("a", "eu", "edge"), Spec::new("b", "eu", "edge")];
    let stage = Stage::serving(&long_timeouts(specs), 1).await?;
    eventually("status names the clock", async || {
        let status = Operator::at(&stage, "a").ok("status").await?;
        ensure!(status.contains("clock of fast is 120 s ahead of the other nodes"), "{status}");
        ensure!(status.matches("clock of").count() == 1, "{status}");
        Ok(())
    })
    .await?;
    // It is named as soon as it has one peer, but only two outvote it.
    eventually("it uses the time of the others", async || {
        let answer = get(stage.mesh.node(&name("fast")).http, "/").await?;
        let date = httpdate::parse_http_date(answer.headers["date"].to_str()?)?;
        date.elapsed().context("the date is in the future")
    })
    .await?;
    let manner = Manner { cache_control: "max-age=100".into(), ..Manner::default() };
    stage.origin.behave("/page", manner);
    let mut statuses = Vec::new();
    for edge in stage.doors().repeat(2) {
        let answer = get(edge, "/page").await?;
        statuses.push(answer.headers.get("cache-status").cloned());
        let date = httpdate::parse_http_date(answer.headers["date"].to_str()?)?;
        ensure!(date.elapsed().is_ok(), "the date is in the future");
    }
    ensure!(stage.origin.requests("/page") == 1, "{statuses:?}");
    stage.end().await
}

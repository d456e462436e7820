//! Sites with known flaws on a real mesh: `shoal advise` names each, and nothing else, and
//! following it brings what was foretold.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use http::Method;
use local::Manner;
use local::client::{self, Call};
use manage::view::{AdviceReport, Advised};
use serde_json::json;

use crate::cluster::program::shoal_at;
use crate::cluster::stage::{DEADLINE, Stage, cast, command, long_timeouts};

/// Requests for each flaw.
const REQUESTS: usize = 500;
/// Between two of them, however busy the machine is. All together take longer than it takes to tell
/// that content is steady.
const PACE: Duration = Duration::from_millis(50);
/// Pages in a directory.
const PAGES: usize = 20;
/// How far the hit ratio may be from what was foretold, in percent of all requests.
const OFF_MAX: f64 = 3.0;

/// A flaw of a site.
struct Flaw {
    /// What the cache key has besides the URL.
    cookies: &'static str,
    /// What viewers ask for.
    target: fn(usize) -> String,
    /// A word of the advice.
    advice: &'static str,
}

/// One of some pages, of which a few are popular.
fn page(at: usize) -> usize {
    at * at * 7 % 97 % PAGES
}

const CAMPAIGNS: Flaw = Flaw {
    cookies: "none",
    target: |at| format!("/shop/{}?utm_source={at}", page(at)),
    advice: "utm_source",
};
const COOKIES: Flaw =
    Flaw { cookies: "all", target: |at| format!("/img/{}", page(at)), advice: "all cookies" };
const FLEETING: Flaw = Flaw {
    target: |at| format!("/api/{}?max-age=1", at % 5),
    advice: "min_ttl_seconds",
    ..CAMPAIGNS
};
const PRIVATE: Flaw =
    Flaw { target: |at| format!("/news/{}", page(at)), advice: "calls private", ..CAMPAIGNS };
const MEMORY: Flaw = Flaw {
    // The first ones are more popular, but all together do not fit into memory.
    target: |at| format!("/films/{}?bytes=1000000", (at * 59 % 181).min(at * 83 % 181)),
    advice: "the memory",
    ..CAMPAIGNS
};
const GOOD: Flaw =
    Flaw { target: |at| format!("/good/{}", page(at)), advice: "nothing", ..CAMPAIGNS };

/// Publishes the site `name`.
async fn publish(stage: &Stage, name: &str, cookies: &str) -> Result<()> {
    let mut site = stage.origin.distribution(name);
    site["aliases"] = json!([format!("{name}.example")]);
    site["default_cache_behavior"]["cache_policy"] =
        json!({ "cookies": cookies, "share_despite_cookie": "if-ttl" });
    let target = format!("/v1/distributions/{name}?wait=applied");
    let answer = command(stage.anyone()?.admin, Method::PUT, &target, &site).await?;
    ensure!(answer.status.is_success(), "{}", client::problem(&answer));
    Ok(())
}

/// Lets viewers with a session each ask one edge for what suits `flaw`, for some time. Each flaw has
/// its own clock, since the hits of a short lifetime depend on the pace, and large files are slow.
async fn visit(door: SocketAddr, name: &str, flaw: &Flaw) -> Result<()> {
    let host = format!("{name}.example");
    let mut clock = tokio::time::interval(PACE);
    for at in 0..REQUESTS {
        clock.tick().await;
        let target = (flaw.target)(at);
        let session = format!("session={at}");
        let call = Call { headers: &[("cookie", &session)], ..Call::get(&host, &target) };
        let answer = client::send(door, call, DEADLINE).await?;
        ensure!(answer.status.is_success(), "{}", answer.status);
    }
    Ok(())
}

/// What is advised once all requests are counted.
async fn advised(stage: &Stage) -> Result<AdviceReport> {
    tokio::time::sleep(PACE * 2).await;
    let said = shoal_at(stage.anyone()?.admin, &["advise", "--json"]).await?.well()?;
    let report: AdviceReport = serde_json::from_str(&said)?;
    ensure!(report.silent.is_empty(), "{said}");
    Ok(report)
}

async fn stage() -> Result<Stage> {
    let stage = Stage::set(&long_timeouts(cast(&["mid-eu-1", "edge-eu-1"])), 1).await?;
    let private = Manner { cache_control: "private, max-age=3600".into(), ..Manner::default() };
    for at in 0..PAGES {
        stage.origin.behave(&format!("/news/{at}"), private.clone());
    }
    Ok(stage)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_flaw_of_a_site_is_named_and_nothing_else() -> Result<()> {
    let stage = stage().await?;
    let sites = [
        ("campaigns", CAMPAIGNS),
        ("cookies", COOKIES),
        ("fleeting", FLEETING),
        ("private", PRIVATE),
        ("good", GOOD),
    ];
    for (name, flaw) in &sites {
        publish(&stage, name, flaw.cookies).await?;
    }
    let door = stage.doors()[0];
    try_join_all(sites.iter().map(|(name, flaw)| visit(door, name, flaw))).await?;
    let report = advised(&stage).await?;
    for (name, flaw) in &sites {
        let of = report.advice.iter().filter(|one| one.distribution.as_deref() == Some(name));
        let said: Vec<&str> = of.map(|one| one.change.as_str()).collect();
        let is_right = match said[..] {
            [] => *name == "good",
            [one] => one.contains(flaw.advice),
            [..] => false,
        };
        ensure!(is_right, "{name}: {said:?} in {report:?}");
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mending_all_flaws_of_a_site_brings_what_was_foretold() -> Result<()> {
    let stage = stage().await?;
    publish(&stage, "shop", "all").await?;
    let flaws = [CAMPAIGNS, COOKIES, FLEETING, PRIVATE, MEMORY];
    let door = stage.doors()[0];
    let visit_all = || try_join_all(flaws.iter().map(|flaw| visit(door, "shop", flaw)));
    visit_all().await?;
    let report = advised(&stage).await?;
    let said: Vec<&str> = report.advice.iter().map(|advice| advice.change.as_str()).collect();
    let is_named = |flaw: &Flaw| said.iter().any(|said| said.contains(flaw.advice));
    let is_known = |said: &&str| flaws.iter().any(|flaw| said.contains(flaw.advice));
    ensure!(flaws.iter().all(is_named) && said.iter().all(is_known), "{said:?}");

    let of_site = |advice: &&Advised| advice.settings.is_some();
    let numbers = (1..).zip(&report.advice).filter(|(_, advice)| of_site(advice));
    let numbers: Vec<String> = numbers.map(|(number, _)| number.to_string()).collect();
    let apply = ["advise", "--apply", &numbers.join(","), "--idempotency-key=once"];
    shoal_at(stage.anyone()?.admin, &apply).await?.well()?;
    let stale = shoal_at(stage.anyone()?.admin, &["advise", "--apply", &numbers[0]]).await?;
    ensure!(stale.code == 1 && stale.err.contains("has changed since"), "{stale:?}");
    let retry = shoal_at(stage.anyone()?.admin, &apply).await?;
    ensure!(retry.code == 0 && retry.err.contains("not made again"), "{retry:?}");
    let gains = report.advice.iter().filter(of_site).map(|advice| advice.hit_ratio_points);
    let foretold = report.hit_ratio + gains.sum::<f64>();
    visit_all().await?;
    let after = advised(&stage).await?;
    eprintln!("foretold {foretold:.1} %, found {:.1} %", after.hit_ratio);
    let off = (after.hit_ratio - foretold).abs();
    ensure!(off <= OFF_MAX, "{said:?}: off by {off:.1} points");
    let rest: Vec<&str> = after.advice.iter().map(|advice| advice.change.as_str()).collect();
    ensure!(rest.iter().all(|one| one.contains(MEMORY.advice)), "{rest:?}");
    stage.end().await
}

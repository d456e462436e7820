//! Many distributions in one mesh: the purges of one cost the others no hits, and `shoal apply`
//! reads only those in its file.

use std::ops::Range;

use anyhow::{Result, ensure};
use http::Method;
use local::client::{self, Call};
use serde_json::{Value, json};

use crate::cluster::posts::metric;
use crate::cluster::program::shoal_at;
use crate::cluster::stage::{DEADLINE, Stage, cast, command, eventually, field, long_timeouts};

const FLUSHES: &str = r#"shoal_purge_flushes_total{reason="quota"}"#;
/// Nothing is requested from it.
const ORIGIN: &str = "http://127.0.0.1:9";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_burst_of_purges_and_a_full_map_cost_only_the_site_that_purges_in_bulk() -> Result<()> {
    let config = "[mesh]\npurge_records = 12_000\n";
    let stage =
        Stage::set_with(&long_timeouts(cast(&["mid-eu-1", "edge-eu-1"])), 1, config).await?;
    add_sites(&stage, &["largest", "small", "bulk"]).await?;
    for site in ["largest", "small", "bulk"] {
        ensure!(!is_hit(&stage, site).await? && is_hit(&stage, site).await?, "{site}");
    }
    for from in [0, 3_000, 6_000] {
        purge(&stage, "largest", from..from + 3_000).await?;
    }
    purge(&stage, "bulk", 0..3_000).await?;
    purge(&stage, "small", 0..1).await?;
    ensure!(is_hit(&stage, "bulk").await?, "flushed without a purge of its own");
    purge(&stage, "bulk", 3_000..3_001).await?;
    for node in stage.running() {
        eventually("the flush is logged and counted", async || {
            let log = node.log()?;
            let flushes: Vec<_> = log.lines().filter(|line| line.contains(" flushed")).collect();
            ensure!(matches!(flushes[..], [line] if line.contains("distribution=bulk")), "{log}");
            ensure!(metric(node, FLUSHES).await? == 1);
            Ok(())
        })
        .await?;
    }
    ensure!(!is_hit(&stage, "bulk").await?, "its copies count as purged");

    // More than nodes remember of purges that are sent ahead of the log.
    for _ in 0..34 {
        purge(&stage, "bulk", 0..3_000).await?;
    }
    purge(&stage, "small", 1..2).await?;
    ensure!(is_hit(&stage, "largest").await? && is_hit(&stage, "small").await?);
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn apply_names_the_first_other_distributions_and_its_json_all() -> Result<()> {
    let stage = Stage::set(&long_timeouts(cast(&["mid-eu-1"])), 1).await?;
    let (admin, file) = (stage.anyone()?.admin, stage.directory().join("site.toml"));
    let apply = async |sites: Range<usize>, flags: &[&str]| {
        let table = |site| {
            let name = format!("site{site:03}");
            format!(
                "[[distribution]]\nname = {name:?}\naliases = [{name:?}]\norigin = {ORIGIN:?}\n"
            )
        };
        std::fs::write(&file, sites.map(table).collect::<String>())?;
        let file = format!("--file={}", file.display());
        shoal_at(admin, &[&["apply", file.as_str()], flags].concat()).await?.well()
    };
    apply(0..121, &[]).await?;
    let said = apply(0..101, &[]).await?;
    ensure!(said.matches("unchanged").count() == 101 && said.ends_with("site120\n"), "{said}");
    let said = apply(0..100, &[]).await?;
    ensure!(said.ends_with("site119 and 1 more\n"), "{said}");
    let said: Value = serde_json::from_str(&apply(120..122, &["--json"]).await?)?;
    ensure!(said["others"].as_array().map(Vec::len) == Some(120), "{said}");
    ensure!(said["distributions"]["site121"]["change"] == "created", "{said}");
    stage.end().await
}

async fn add_sites(stage: &Stage, sites: &[&str]) -> Result<()> {
    for site in sites {
        let mut body = stage.origin.distribution(site);
        body["aliases"] = json!([site]);
        let target = format!("/v1/distributions/{site}?wait=applied");
        let answer = command(stage.anyone()?.admin, Method::PUT, &target, &body).await?;
        ensure!(answer.status.is_success(), "{}", client::problem(&answer));
    }
    Ok(())
}

/// Purges tags that no page has.
async fn purge(stage: &Stage, site: &str, tags: Range<usize>) -> Result<()> {
    let tags: Vec<String> = tags.map(|tag| tag.to_string()).collect();
    let body = json!({ "distribution": site, "tags": tags, "wait": "applied" });
    let answer = command(stage.anyone()?.admin, Method::POST, "/v1/invalidations", &body).await?;
    ensure!(answer.status.is_success(), "{}", client::problem(&answer));
    Ok(())
}

async fn is_hit(stage: &Stage, site: &str) -> Result<bool> {
    let answer = client::send(stage.anyone()?.http, Call::get(site, "/page"), DEADLINE).await?;
    ensure!(answer.status.is_success(), "{site}: {}", answer.status);
    Ok(field(&answer, "x-cache").starts_with("Hit"))
}

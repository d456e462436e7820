//! Sites from a repository: directories, pruning, secrets from outside, and large changes.

use anyhow::{Result, ensure};
use model::limits::DISTRIBUTIONS_MAX;
use serde_json::json;

use crate::cluster::operator::{Operator, page, site};
use crate::cluster::stage::{Stage, cast, long_timeouts};

const NODES: [&str; 2] = ["mid-eu-1", "edge-eu-1"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mesh_follows_a_directory() -> Result<()> {
    let stage = Stage::set(&long_timeouts(cast(&NODES)), 1).await?;
    let mut ci = Operator::at(&stage, NODES[1]);
    let header = "custom_headers = [{ name = 'X-Key', value_env = 'ORIGIN_KEY' }]\n\
        [distribution.default_cache_behavior]\ncache_policy = 'pages'";
    ci.write("sites/shop/site.toml", site(&stage, "shop", header))?;
    ci.write("sites/blog.toml", site(&stage, "blog", ""))?;
    let policies =
        |ttl: u32| format!("[[cache_policy]]\nname = 'pages'\nmax_ttl_seconds = {ttl}\n");
    ci.write("policies.toml", policies(900_000))?;
    let apply = "apply -f sites -f policies.toml";
    ci.run(apply).await?.refuses(&["shop/site.toml", "ORIGIN_KEY is not set"])?;
    ci.variables.push(("ORIGIN_KEY", "s3cret".into()));
    let would_change = async |words: &str| {
        anyhow::Ok(ci.run(&format!("{words} --dry-run --exit-code")).await?.code)
    };
    ensure!(would_change(apply).await? == 3);
    ci.ok(apply).await?;
    ensure!(would_change(apply).await? == 0);
    ensure!(ci.ok("get distributions --secrets").await?.contains("s3cret"));

    for name in ["shop", "blog"] {
        page(&stage, name, "/a").await?;
    }
    stage.origin.change();
    ci.write("policies.toml", policies(1_000_000))?;
    ensure!(ci.json(&format!("{apply} --purge")).await?["purged"] == json!(["shop"]));
    ensure!(page(&stage, "shop", "/a").await? == "/a version 1\n");
    ensure!(page(&stage, "blog", "/a").await? == "/a version 0\n");

    std::fs::remove_file(ci.directory.join("sites/blog.toml"))?;
    ensure!(would_change("apply -f sites").await? == 0);
    ensure!(would_change("apply -f sites --prune").await? == 3);
    let pruned = ci.run("apply -f sites --prune").await?;
    ensure!(pruned.err.contains("to be deleted:\n  site blog\n"), "{pruned:?}");
    ensure!(pruned.well()?.contains("in use: cache policy pages"));
    ensure!(ci.json("status").await?["distributions"] == 1);
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_changes_take_effect_whole_or_not_at_all() -> Result<()> {
    let stage = Stage::set_alone(&long_timeouts(cast(&NODES)), 1).await?;
    let owner = Operator::at(&stage, NODES[0]);
    owner.ok("token require").await?;
    let ci = Operator::at(&stage, NODES[1]).with_token(&owner.token("ci --can write").await?);
    let import = async |prefix: &str| {
        let values = (0..4_500).map(|at| (format!("{prefix}{at}"), "v".repeat(1_000).into()));
        ci.write("kv.json", json!({ "values": serde_json::Map::from_iter(values) }).to_string())?;
        ci.run("kv import moved kv.json").await
    };
    import("a").await?.well()?;
    import("b").await?.refuses(&["more than 5 MB"])?;
    ensure!(ci.json("kv get").await?["stores"][0]["keys"] == 4_500);

    ci.write(
        "all.toml",
        String::from_iter((0..DISTRIBUTIONS_MAX).map(|at| site(&stage, &format!("s{at}"), ""))),
    )?;
    ci.ok("apply -f all.toml").await?;
    ensure!(owner.json("status").await?["distributions"] == DISTRIBUTIONS_MAX);
    let audit = owner.json("audit --limit 10000").await?;
    ensure!(audit["events"][0]["log_position"] == audit["events"][9_999]["log_position"]);
    stage.end().await
}

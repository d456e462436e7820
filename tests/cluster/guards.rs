//! No command removes a guard that its operator has not seen, and a guard that cannot work closes.

use anyhow::{Result, ensure};
use http::Method;
use local::Spec;
use serde_json::json;

use crate::cluster::operator::{Operator, page, site};
use crate::cluster::stage::{Stage, command};

const NODE: &str = "all-eu-1";
const BLOCK: &str = "[[distribution.rules]]\nblock = true";

async fn stage() -> Result<Stage> {
    Stage::set(&[Spec::new(NODE, "eu", "edge,regional,shield")], 1).await
}

async fn is_blocked(stage: &Stage) -> Result<bool> {
    Ok(page(stage, "shop", "/a").await?.starts_with("403"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn apply_removes_a_guard_that_was_set_by_hand_only_with_yes() -> Result<()> {
    let stage = stage().await?;
    let owner = Operator::at(&stage, NODE);
    owner.write("closed.toml", site(&stage, "shop", BLOCK))?;
    owner.write("open.toml", site(&stage, "shop", ""))?;
    owner.ok("apply closed.toml").await?;
    owner.ok("apply open.toml").await?;
    ensure!(!is_blocked(&stage).await?, "a file removes its own guard");

    let origin = format!("http://{}", stage.origin.address);
    let edited = json!({
        "name": "shop", "aliases": ["shop.example"], "origin": origin, "rules": [{ "block": true }],
    });
    for target in ["/v1/distributions/shop", "/v1/resources/site/shop"] {
        let answer = command(owner.admin, Method::PUT, target, &edited).await?;
        ensure!(answer.status.is_success(), "{:?}", answer.body);
        let refused = owner.run("apply open.toml").await?;
        ensure!(refused.code == 1 && refused.err.contains("block for all requests"), "{refused:?}");
        ensure!(refused.err.contains("--yes") && is_blocked(&stage).await?, "{refused:?}");
        owner.ok("apply open.toml --yes").await?;
        ensure!(!is_blocked(&stage).await?);
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rollback_undoes_the_last_change_or_names_it() -> Result<()> {
    let stage = stage().await?;
    let owner = Operator::at(&stage, NODE);
    owner.write("f.js", "function handler(event) { return event.request; }")?;
    owner.ok("function put f.js").await?;
    for keys in ["", BLOCK] {
        owner.write("shop.toml", site(&stage, "shop", keys))?;
        owner.ok("apply shop.toml").await?;
    }
    owner.ok("function publish f").await?;
    owner.ok("purge /a --site shop").await?;
    let undone = owner.ok("rollback").await?;
    ensure!(undone.contains("function f") && is_blocked(&stage).await?, "{undone}");
    for (words, name) in
        [("block 192.0.2.1", "192.0.2.1"), ("token create ci --can read", "token ci")]
    {
        owner.ok(words).await?;
        let refused = owner.run("rollback").await?;
        ensure!(refused.code == 1 && refused.err.contains(name), "{refused:?}");
        ensure!(is_blocked(&stage).await?);
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn block_of_countries_closes_at_an_edge_that_knows_none() -> Result<()> {
    let stage = stage().await?;
    let owner = Operator::at(&stage, NODE);
    let rule = format!("{BLOCK}\nwhen = {{ country = ['DE'], path = '/films/*' }}");
    owner.write("shop.toml", site(&stage, "shop", &rule))?;
    owner.ok("apply shop.toml").await?;
    let closed = page(&stage, "shop", "/films/a").await?;
    ensure!(closed.starts_with("503") && closed.contains("countries_file"), "{closed}");
    ensure!(page(&stage, "shop", "/a").await?.starts_with("/a"));
    stage.end().await
}

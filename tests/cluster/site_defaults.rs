//! What `shoal apply` decides for a short `[[site]]`, and what `shoal get sites` prints for it.

use anyhow::{Result, ensure};
use local::Spec;

use crate::cluster::operator::{Operator, page};
use crate::cluster::stage::Stage;

const NODE: &str = "all-eu-1";

async fn stage() -> Result<Stage> {
    Stage::set(&[Spec::new(NODE, "eu", "edge,regional,shield")], 1).await
}

fn shop(stage: &Stage, options: &str) -> String {
    let origin = format!("http://{}{options}", stage.origin.address);
    format!("[[site]]\nname = \"shop\"\ndomains = [\"shop.example\"]\norigin = \"{origin}\"\n")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn loopback_origin_gets_its_node_and_keeps_it() -> Result<()> {
    let stage = stage().await?;
    let owner = Operator::at(&stage, NODE);
    owner.write("short.toml", shop(&stage, ""))?;
    owner.ok("apply short.toml --strict").await?;
    let stored = owner.json("get sites shop").await?;
    ensure!(stored[0]["origins"][0]["via"][0] == NODE, "{stored}");
    ensure!(stored[0]["default_cache_behavior"]["serve_stale_on_error"] == true, "{stored}");
    ensure!(owner.ok("get sites shop --strict").await? == shop(&stage, ""));
    page(&stage, "shop", "/a").await?;
    ensure!(stage.origin.requests("/a") == 1);

    owner.write("gone.toml", shop(&stage, " via=gone"))?;
    owner.ok("apply gone.toml").await?;
    owner.ok("apply short.toml --dry-run --exit-code").await?;
    let strict = owner.run("get sites --strict").await?;
    ensure!(strict.code == 1 && strict.err.contains("the mesh has no gone"), "{strict:?}");
    let top = owner.json("top").await?;
    ensure!(top["troubles"].to_string().contains("the mesh has no gone"), "{top}");
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn apply_asks_before_inheritance_closes_a_path() -> Result<()> {
    let stage = stage().await?;
    let owner = Operator::at(&stage, NODE);
    let keys = "default_cache_behavior.viewer_protocol_policy = 'https-only'\n\
        cache_behaviors.path_pattern = '/login'";
    let file = format!("{}{keys}", shop(&stage, ""));
    owner.write("old.toml", file.replace("[[site]]", "[[distribution]]"))?;
    owner.write("new.toml", file)?;
    owner.ok("apply old.toml").await?;
    for command in ["get sites", "get sites --all"] {
        owner.write("printed.toml", owner.ok(command).await?)?;
        owner.ok("apply printed.toml --dry-run --exit-code").await?;
    }
    let refused = owner.run("apply new.toml").await?;
    ensure!(refused.code == 1 && refused.err.contains("/login inherits"), "{refused:?}");
    ensure!(!page(&stage, "shop", "/login").await?.starts_with("403"));
    owner.ok("apply new.toml --yes").await?;
    ensure!(page(&stage, "shop", "/login").await?.starts_with("403"));
    stage.end().await
}

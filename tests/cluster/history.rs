//! History, rollback and the audit trail, through the command line.

use anyhow::{Result, ensure};
use local::Spec;
use serde_json::Value;

use crate::cluster::operator::{Operator, page, site};
use crate::cluster::stage::{Stage, eventually, name};

const NODE: &str = "all-eu-1";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_change_is_found_and_undone_also_after_a_restart() -> Result<()> {
    let home = tempfile::tempdir()?;
    let file = home.path().join("audit.jsonl");
    let config = format!("[admin]\naudit_file = {:?}\n", file.display().to_string());
    let mut stage =
        Stage::set_with(&[Spec::new(NODE, "eu", "edge,regional,shield")], 1, &config).await?;
    let owner = Operator::at(&stage, NODE);
    let deploy = owner.with_token(&owner.token("deploy --can write,purge").await?);
    let version = |path: &str, secret: &str| {
        let keys = format!(
            "origin_path = '{path}'\ncustom_headers = [{{ name = 'X-Key', value = '{secret}' }}]"
        );
        owner.write("shop.toml", site(&stage, "shop", &keys))
    };
    version("/good", "s3cret-1")?;
    owner.ok("apply -f shop.toml").await?;
    ensure!(page(&stage, "shop", "/a").await?.starts_with("/good/a"));
    version("/bad", "s3cret-2")?;
    let applied = deploy.ok("apply -f shop.toml --purge /*").await?;
    ensure!(applied.contains("site shop purged"), "{applied}");
    ensure!(page(&stage, "shop", "/a").await?.starts_with("/bad/a"));
    lines_in(&file, "purge").await?;

    stage.kill(&name(NODE)).await?;
    stage.revive(&name(NODE)).await?;
    stage.settled(1).await?;
    let history = owner.ok("history site shop").await?;
    ensure!(history.contains("deploy") && history.contains(r#""/good" -> "/bad""#), "{history}");
    let diff = owner.ok("diff site shop 2 1").await?;
    ensure!(diff.contains(r#""/bad" -> "/good""#) && diff.contains("not shown"), "{diff}");
    owner.run("rollback site shop --to 7").await?.refuses(&["expected 1 to 2"])?;
    owner.ok("rollback site shop --dry-run").await?;
    deploy.ok("rollback site shop --purge").await?;
    ensure!(page(&stage, "shop", "/a").await?.starts_with("/good/a"));
    ensure!(stage.origin.requests("/good/a") == 2, "the rollback has purged it");
    owner.ok("delete site shop").await?;
    owner.ok("rollback site shop").await?;
    ensure!(owner.ok("get distributions --secrets").await?.contains("s3cret-1"));
    let versions = owner.json("history site shop").await?;
    let changes = versions["versions"].as_array().into_iter().flatten().map(|it| &it["change"]);
    ensure!(Vec::from_iter(changes) == ["created", "changed", "changed", "deleted", "created"]);

    let by_deploy = owner.json("audit --since 1h --actor deploy").await?["events"].take();
    let actions = by_deploy.as_array().into_iter().flatten().map(|it| &it["action"]);
    ensure!(Vec::from_iter(actions) == ["put", "purge", "put", "purge"], "{by_deploy}");
    ensure!(by_deploy[0]["log_position"] == by_deploy[1]["log_position"], "one entry");
    ensure!(by_deploy[0]["address"] == "127.0.0.1" && by_deploy[0]["node"] == NODE);
    deploy.run("token list").await?.refuses(&["the right admin"])?;
    let (lines, audit) = (lines_in(&file, "denied").await?, owner.json("audit").await?);
    ensure!(audit["events"].as_array().is_some_and(|all| all.iter().all(|it| lines.contains(it))));
    ensure!(!format!("{history}{diff}{versions}{audit}").contains("s3cret"));
    stage.end().await
}

/// The events in the audit file, once one has `action`.
async fn lines_in(file: &std::path::Path, action: &str) -> Result<Vec<Value>> {
    eventually(&format!("the audit file has {action}"), async || {
        let text = std::fs::read_to_string(file)?;
        let lines: Vec<Value> = text.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
        ensure!(lines.iter().any(|line| line["action"] == action), "{text}");
        Ok(lines)
    })
    .await
}

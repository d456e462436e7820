//! A change of settings reaches the copies, through the command line.

use std::fs;

use anyhow::{Result, ensure};
use local::Origin;

use crate::cluster::operator::{Operator, page, site};
use crate::cluster::serve_process::ServeProcess;
use crate::cluster::stage::{Stage, cast, get, long_timeouts, turn};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn apply_and_rollback_purge_what_they_outdate_and_say_so() -> Result<()> {
    let stage = Stage::set(&long_timeouts(cast(&["mid-eu-1", "edge-eu-1"])), 1).await?;
    let owner = Operator::at(&stage, "edge-eu-1");
    let deploy = owner.with_token(&owner.token("deploy --can write --site shop").await?);
    let write = |keys: &str| owner.write("shop.toml", site(&stage, "shop", keys));
    let is_from = async |origin_path: &str| {
        let body = page(&stage, "shop", "/a").await?;
        ensure!(body.starts_with(origin_path), "{body}");
        Ok(())
    };
    write("origin_path = '/staging'")?;
    owner.ok("apply shop.toml").await?;
    is_from("/staging").await?;

    write("origin_path = '/live'")?;
    let planned = deploy.ok("apply shop.toml --dry-run").await?;
    ensure!(planned.contains("site shop: soft purge of /*\n"), "{planned}");
    is_from("/staging").await?;
    let applied = deploy.ok("apply shop.toml --idempotency-key move").await?;
    ensure!(applied.contains("site shop: soft purge of /*\n"), "{applied}");
    is_from("/live").await?;
    let retried = deploy.ok("apply shop.toml --idempotency-key move").await?;
    ensure!(!retried.contains("purge"), "{retried}");
    let events = owner.json("audit").await?["events"].take();
    let [.., put, purge] = events.as_array().map_or(&[][..], Vec::as_slice) else { panic!() };
    ensure!(put["action"] == "put" && purge["action"] == "soft-purge", "{events}");
    ensure!(put["log_position"] == purge["log_position"], "one entry: {events}");

    let uncached = "[[distribution.cache_behaviors]]\npath_pattern = '/me/*'\n\
        cache_policy.max_ttl_seconds = 0";
    write(&format!("origin_path = '/live'\nrewrite_location = true\n{uncached}"))?;
    let applied = deploy.ok("apply shop.toml").await?;
    ensure!(applied.contains("site shop: hard purge of /me/*\n"), "{applied}");
    is_from("/live").await?;
    ensure!(stage.origin.requests("/live/a") == 1, "other paths keep their hits");

    let undone = deploy.ok("rollback site shop --to 1").await?;
    // The behavior that goes has had no copies.
    ensure!(undone.contains("site shop: soft purge of the default behavior\n"), "{undone}");
    is_from("/staging").await?;

    let static_files = "[[distribution.cache_behaviors]]\npath_pattern = '/static/*'";
    let private =
        "[distribution.default_cache_behavior.cache_policy]\ndangerously_cache_private = true";
    write(&format!("{static_files}\n{private}"))?;
    owner.ok("apply shop.toml").await?;
    write(static_files)?;
    // A node that returns to the last release cannot tell the copies of the default behavior.
    let planned = deploy.ok("apply shop.toml --dry-run").await?;
    ensure!(planned.contains("site shop: hard purge of /*\n"), "{planned}");
    owner.write(
        "new.toml",
        "[[site]]\nname = 'new'\ndomains = ['new.example']\norigin = 'app.example'",
    )?;
    owner.ok("apply new.toml").await?;
    let planned = deploy.ok("apply shop.toml --dry-run").await?;
    ensure!(planned.contains("site shop: hard purge of the default behavior\n"), "{planned}");

    write("origin_path = '/live'")?;
    owner.ok("delete site shop").await?;
    owner.ok("apply shop.toml").await?;
    is_from("/live").await?;
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn serve_with_another_origin_or_folder_serves_its_content() -> Result<()> {
    let _turn = turn().await?;
    let home = tempfile::tempdir()?;
    let origin = Origin::start().await?;
    let mut node = ServeProcess::new(&home.path().join("node"))?;
    let mut origins = Vec::new();
    for name in ["one", "two"] {
        let folder = home.path().join(name);
        fs::create_dir(&folder)?;
        fs::write(folder.join("a.txt"), name)?;
        fs::write(folder.join("_headers"), "/*\n  Cache-Control: max-age=600\n")?;
        origins.push((folder.display().to_string(), name.to_owned()));
    }
    for path in ["/staging", "/live"] {
        origins.push((format!("http://{}{path}", origin.address), path.to_owned()));
    }
    for (origin, expected) in origins {
        node.start(&format!("--origin={origin} {} --disk-gib=1", node.ports())).await?;
        let body = get(node.http, "/a.txt").await?.body;
        ensure!(body.starts_with(expected.as_bytes()), "{origin}: {body:?}");
    }
    node.stop().await
}

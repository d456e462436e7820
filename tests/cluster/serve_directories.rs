//! `shoal serve` in another directory, in one whose node has moved, and from a backup.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use local::Origin;
use tokio::process::Command;

use crate::cluster::program::shoal;
use crate::cluster::serve_process::ServeProcess;
use crate::cluster::stage::{get, get_from, turn};

/// Starts `node` as a user with this home.
async fn start(node: &mut ServeProcess, home: &Path, flags: &str) -> Result<String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_shoal"));
    command
        .env("XDG_STATE_HOME", home.join("state"))
        .arg("serve")
        .arg("--data-dir")
        .arg(&node.data);
    command.args(node.ports().split(' ')).args(flags.split_whitespace());
    node.start_as(command).await
}

async fn apply(node: &ServeProcess, home: &Path, site: &str) -> Result<String> {
    let file = home.join("site.toml");
    fs::write(&file, format!("[[site]]\n{site}"))?;
    node.run(&format!("apply --json {}", file.display())).await?.well()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_mesh_names_the_users_other_node_and_a_moved_node_does_not_start() -> Result<()> {
    let (_turn, origin) = (turn().await?, Origin::start().await?);
    let directory = tempfile::tempdir()?;
    let home = directory.path().canonicalize()?;
    let flags = format!("--origin={}", origin.address);
    let mut first = ServeProcess::new(&home.join("first"))?;
    let place = first.data.display().to_string();
    let log = start(&mut first, &home, &flags).await?;
    ensure!(
        log.contains(&format!("formed a new mesh in {place}")) && !log.contains("another node"),
        "{log}"
    );
    let log = start(&mut first, &home, &flags).await?;
    ensure!(
        log.contains(&format!("Its state is in {place}")) && !log.contains("new mesh"),
        "{log}"
    );
    first.stop().await?;

    let mut second = ServeProcess::new(&home.join("second"))?;
    let log = start(&mut second, &home, &flags).await?;
    ensure!(log.contains(&format!("shoal serve --data-dir {place}\n")), "{log}");
    second.stop().await?;

    fs::write(first.data.join("moved"), format!("{}\n", home.join("service").display()))?;
    shoal(&["serve", "--data-dir", &place]).await?.refuses(&["has moved to"])?;
    shoal(&["node", "--config", &format!("{place}/node.toml")]).await?.refuses(&["has moved to"])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_is_restored_in_one_step_and_only_once() -> Result<()> {
    let (_turn, origin) = (turn().await?, Origin::start().await?);
    let directory = tempfile::tempdir()?;
    let home = directory.path();
    fs::create_dir(home.join("dist"))?;
    fs::write(home.join("passphrase"), "a long passphrase")?;
    let mut lost = ServeProcess::new(&home.join("lost"))?;
    start(&mut lost, home, &format!("--origin={}", home.join("dist").display())).await?;
    let shop = format!("name = 'shop'\ndomains = ['shop.test']\norigin = '{}'", origin.address);
    apply(&lost, home, &shop).await?;
    let passphrase = format!("--passphrase-file={}", home.join("passphrase").display());
    let backup = home.join("backup").display().to_string();
    lost.run(&format!("backup {backup} {passphrase}")).await?.well()?;
    lost.stop().await?;

    let restore = format!("--restore={backup}");
    let used = format!("--data-dir={}", lost.data.display());
    shoal(&["serve", &used, &restore, &passphrase]).await?.refuses(&["has a node"])?;
    let mut new = ServeProcess::new(&home.join("new"))?;
    let log = start(&mut new, home, &format!("{restore} {passphrase}")).await?;
    ensure!(
        log.contains("restored the backup") && log.contains("`shoal folder site PATH`"),
        "{log}"
    );
    ensure!(get_from(new.http, "shop.test", "/").await?.status == 200);

    new.run("delete site shop").await?.well()?;
    let log = start(&mut new, home, &format!("{restore} {passphrase}")).await?;
    ensure!(
        !log.contains("restored") && !new.run("get sites").await?.well()?.contains("shop"),
        "{log}"
    );
    new.stop().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shortest_file_is_the_site_of_serve_and_a_domain_names_its_site() -> Result<()> {
    let (_turn, origin) = (turn().await?, Origin::start().await?);
    let directory = tempfile::tempdir()?;
    let home = directory.path();
    let mut node = ServeProcess::new(&home.join("node"))?;
    start(&mut node, home, &format!("--origin={}", origin.address)).await?;
    ensure!(get(node.http, "/").await?.status == 200);
    let site = format!("name = 'site'\norigin = '{}'\n", origin.address);
    let report = apply(&node, home, &site).await?;
    ensure!(report.contains(r#""change":"unchanged""#), "{report}");
    apply(&node, home, &format!("{site}domains = ['*.shop.test']")).await?;

    let purged = node.run("purge --all --site WWW.shop.test").await?.well()?;
    ensure!(purged.contains("everything in site"), "{purged}");
    node.run("purge --all --site shop.test")
        .await?
        .refuses(&["no site has the domain shop.test"])?;
    node.stop().await
}

//! The commands of `docs/start.md`, with which a mesh of `setup = "tutorial"` is made.

use std::path::Path;

use anyhow::{Context, ensure};
use model::NodeName;

use crate::scene::Scene;

/// Puts the default data directory of `shoal serve` in `home` on the node's disk.
pub(crate) fn link_data_directory(home: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(home.join("shoal-data"))?;
    std::os::unix::fs::symlink("../disk", home.join("shoal-data/node"))
}

/// The arguments of the first node. It has the ports of `--domain`, which would need a public CA.
pub(crate) fn first_arguments(scene: &Scene) -> anyhow::Result<Vec<String>> {
    let origin = scene.origins.first().context("a scene without origins")?;
    arguments_in(&format!("shoal serve --origin {} --http 80 --https 443", origin.address))
}

/// Runs `shoal invite` on the node `at`, and returns the arguments of the command that it prints.
pub(crate) async fn invite(
    scene: &Scene,
    at: &NodeName,
    program: &Path,
) -> anyhow::Result<Vec<String>> {
    let output = scene.command(at, program).arg("invite").output().await?;
    ensure!(output.status.success(), "shoal invite: {}", String::from_utf8_lossy(&output.stderr));
    arguments_in(&String::from_utf8_lossy(&output.stdout))
}

fn arguments_in(text: &str) -> anyhow::Result<Vec<String>> {
    let line = text.lines().find_map(|line| line.strip_prefix("shoal "));
    let line = line.context("`shoal invite` has printed no command")?;
    Ok(line.split_whitespace().map(str::to_owned).collect())
}

//! The slow suite `upgrade`: a build of the last release runs beside this one, in one mesh.
//!
//! Each test is the function of its name in a script in `tests/releases`. The first one to run has
//! `last_release.py` build the release, which takes some minutes; later runs reuse that program.

use std::process::Stdio;

use anyhow::{Context, Result, ensure};

use super::{python, run};
use crate::cluster::stage::turn_alone;
use crate::cluster::{examples, markdown};

/// The exit code of `last_release.py` in a shallow clone or a source tarball.
const NO_SOURCE_EXIT_CODE: i32 = 3;

checks! {
    "mixed.py":
    old_edge_works_with_new_shields,
    new_edge_works_with_old_shields,
    new_edge_works_with_an_old_and_a_new_shield,
    both_builds_compute_the_same_delta,
    presets_apply_beside_an_old_node_and_new_keys_do_not,
}

checks! {
    "rolling.py":
    upgrade_and_downgrade_under_load_lose_nothing,
}

checks! {
    "boundary.py":
    documented_name_vanishes_only_with_an_upgrade_step,
    every_new_setting_of_a_site_is_refused_beside_the_last_release,
    commands_of_each_release_work_with_a_node_of_the_other,
    new_node_replays_an_old_log_from_a_leader_of_the_last_release,
    node_of_an_older_protocol_is_refused_with_the_remedy,
    member_that_is_off_holds_up_no_change_once_a_new_key_is_stored,
}

#[tokio::test]
async fn every_toml_block_of_the_last_manual_is_valid() -> Result<()> {
    let Some(old) = last_release().await? else { return Ok(()) };
    let commit = old.rsplit('/').nth(1).context("the program lies below its commit")?;
    let manual = tempfile::tempdir()?;
    let mut export = tokio::process::Command::new("sh");
    export.args(["-c", "git archive \"$0\" README.md docs | tar -x -C \"$1\"", commit]);
    run(export.arg(manual.path()).current_dir(markdown::root())).await?;
    // It shows the pins of protocols that are now refused, which the changelog says.
    std::fs::remove_file(manual.path().join("docs/reference/older-upgrades.md"))?;
    examples::check_all(markdown::pages_in(manual.path())?).await
}

async fn check(script: &str, name: &str) -> Result<()> {
    // The nodes have the product's timeouts, and the build and the load take all CPUs.
    let _turn = turn_alone().await?;
    let Some(old) = last_release().await? else { return Ok(()) };
    run(python(script).args([env!("CARGO_BIN_EXE_shoal"), name, old.as_str()])).await
}

/// The path of its program, or `None` if the test is skipped.
async fn last_release() -> Result<Option<String>> {
    // Not `output`, which would capture the build's progress on standard error.
    let script = "../harness/last_release.py";
    let build = python(script).stdout(Stdio::piped()).spawn().context("python3")?;
    let ended = build.wait_with_output().await?;
    if ended.status.code() == Some(NO_SOURCE_EXIT_CODE) {
        crate::skip::missing("a git clone with the last release's commit");
        return Ok(None);
    }
    ensure!(ended.status.success(), "last_release.py has failed: its error is on standard error");
    Ok(Some(String::from_utf8(ended.stdout)?.trim_end().to_owned()))
}

//! Earlier releases keep working: their data directories open.
//! This one reports its version and commit.
//!
//! Each test is the function of its name in a script in `tests/releases`. `check.py` shares its
//! code with what records a release.

use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use tokio::process::Command;

use crate::cluster::stage::{LONG_TIMEOUTS, turn, turn_alone};

macro_rules! checks {
    ($script:literal: $($name:ident,)+) => {
        $(#[tokio::test]
        async fn $name() -> Result<()> {
            check($script, stringify!($name)).await
        })+
    };
}

// It uses the macro, and so has to follow it.
mod upgrade;

checks! {
    "check.py":
    format_1_node_is_migrated_once,
    interrupted_migration_continues,
    format_1_mesh_keeps_what_one_voter_missed,
    format_2_node_keeps_state_and_cache,
    protocol_4_node_keeps_state_and_cache,
    format_1_backup_is_restored,
    protocol_5_node_keeps_state_and_cache,
    format_2_backup_is_restored,
    protocol_5_voters_keep_only_committed_entries,
    protocol_5_joint_membership_is_completed,
    protocol_6_node_keeps_state_and_cache,
    protocol_6_backup_is_restored,
    protocol_6_voters_keep_only_committed_entries,
    protocol_6_mesh_keeps_the_regions_of_shields,
    derived_objects_are_served_from_the_disk_cache,
    traffic_history_is_reported_as_recorded_and_continues,
    protocol_7_node_keeps_state_and_cache,
    protocol_7_backup_is_restored,
    protocol_7_voters_keep_only_committed_entries,
    protocol_7_mesh_keeps_the_regions_of_shields,
    protocol_7_derived_objects_are_served_from_the_disk_cache,
    protocol_7_traffic_history_is_reported_and_continues,
    protocol_7_mesh_without_owners_gets_its_first,
}

checks! {
    "mixed.py":
    delta_survives_a_restart_and_is_erased_with_its_dictionary,
    image_is_erased_with_every_query,
}

checks! {
    "version.py":
    installed_profiles_follow_the_commit,
    commit_rebuilds_nothing_in_other_profiles,
    source_tarball_has_only_a_given_commit,
    chart_and_changelog_have_the_version,
}

checks! {
    "building.py":
    last_release_is_built_once_with_the_libraries_of_the_checkout,
    missing_source_of_the_last_release_names_the_next_step,
    last_release_is_the_last_that_is_listed_and_recorded,
}

async fn check(script: &str, name: &str) -> Result<()> {
    let needs_git = matches!(script, "version.py" | "building.py");
    if needs_git && Command::new("git").arg("--version").output().await.is_err() {
        crate::skip::missing("git");
        return Ok(());
    }
    // The recorded lease of two seconds cannot be changed, and without it copies are revalidated.
    let _turn = if name.ends_with("_cache") { turn_alone().await? } else { turn().await? };
    run(python(script).args([env!("CARGO_BIN_EXE_shoal"), name]).envs([LONG_TIMEOUTS])).await
}

/// The command that runs a script in `tests/releases`.
fn python(script: &str) -> Command {
    let script = format!("{}/../../tests/releases/{script}", env!("CARGO_MANIFEST_DIR"));
    let mut python = Command::new("python3");
    python.args(["-B", "-E", script.as_str()]).stdin(Stdio::null());
    python
}

async fn run(python: &mut Command) -> Result<()> {
    let ended = python.output().await.context("python3")?;
    let [logs, failure] = [&ended.stdout, &ended.stderr].map(|text| String::from_utf8_lossy(text));
    ensure!(ended.status.success(), "{logs}{failure}");
    Ok(())
}

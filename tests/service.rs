//! `shoal service` and the Debian package under systemd, in containers. Starting these needs root.
//!
//! Each test is the function of its name in `service/scenarios.py`.

use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use tokio::process::Command;

use crate::clients::with_all;
use crate::cluster::stage::turn;

const TOOLS: [&str; 7] = ["systemd-nspawn", "mmdebstrap", "dh", "pebble", "ip", "curl", "git"];
/// The script's exit code if the machine lacks something else, which it prints.
const MISSING_EXIT_CODE: i32 = 3;

macro_rules! scenarios {
    ($($name:ident,)+) => {
        $(#[test]
        fn $name() {
            with_all(&TOOLS, async || run(stringify!($name)).await);
        })+
    };
}

scenarios! {
    tutorial_node_survives_reboot_upgrade_package_and_removal,
    folder_directly_in_a_private_home_is_served_until_uninstall,
    further_folder_is_served_once_install_is_repeated,
    cache_disk_elsewhere_stays_and_a_failed_upgrade_is_undone,
    joined_node_stays_the_same_member,
    service_that_cannot_start_is_undone,
    killed_install_leaves_one_copy,
    killed_install_across_file_systems_leaves_one_copy,
    data_of_another_node_is_never_overwritten,
    connector_becomes_a_service_without_showing_its_token,
    node_of_the_last_package_is_upgraded_with_its_flags,
}

async fn run(scenario: &str) -> Result<()> {
    if !rustix::process::geteuid().is_root() {
        crate::skip::missing("root");
        return Ok(());
    }
    let _turn = turn().await?;
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/service/scenarios.py");
    let mut python = Command::new("python3");
    python.args(["-B", "-E", script, env!("CARGO_BIN_EXE_shoal"), scenario]).stdin(Stdio::null());
    let ended = python.output().await.context("python3")?;
    let [logs, failure] = [&ended.stdout, &ended.stderr].map(|text| String::from_utf8_lossy(text));
    if ended.status.code() == Some(MISSING_EXIT_CODE) {
        crate::skip::missing(logs.trim());
        return Ok(());
    }
    ensure!(ended.status.success(), "{logs}{failure}");
    Ok(())
}

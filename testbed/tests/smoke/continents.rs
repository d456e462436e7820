//! Three machines on three continents, joined only by the tutorial's commands.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::sync::PoisonError;

use super::{LOOKS_MAX, TURN, Testbed, is_offered, say, skip, text, trial};

/// The first is beside the origin.
const NODES: [&str; 3] = ["node-1", "node-2", "node-3"];
/// If all nodes were shields, so many misses in a row would stay on one once in 3^15 times.
const MISSES: usize = 15;

fn on_three_continents(test: impl FnOnce(&Testbed)) {
    if is_offered("netns") {
        let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
        let testbed = Testbed::new("netns");
        testbed.well(&["up", "--topology", "three-continents", "--backend", "netns"]);
        test(&testbed);
    }
}

/// The `Cache-Status` of a page of the site that `shoal serve` has made.
fn cache_status(testbed: &Testbed, node: &str, path: &str) -> String {
    let curl = "curl -sSf --noproxy * -o /dev/null -w %header{cache-status}";
    let command = format!("exec {node} {curl} http://127.0.0.1{path}");
    let output = testbed.run(&command.split(' ').collect::<Vec<_>>());
    assert!(output.status.success(), "{node} {path}: {}", text(&output.stderr));
    text(&output.stdout)
}

fn purge_is_fenced(testbed: &Testbed, through: &str) {
    // A page for each node, so that none gets the new copy of another.
    let page = |node: &str| cache_status(testbed, node, &format!("/{node}"));
    for node in NODES {
        let hit = format!("\"{node}\"; hit");
        assert!((0..LOOKS_MAX).any(|_| page(node).contains(&hit)), "{}", page(node));
    }
    let purge = ["exec", through, "shoal", "purge", "--all", "--site", "site", "--json"];
    let receipt = testbed.well(&purge);
    assert!(receipt["fenced_ms"].is_u64(), "through {through}: {receipt}");
    for status in NODES.map(page) {
        assert!(!status.contains("; hit"), "after a purge through {through}: {status}");
    }
}

#[test]
fn tutorial_gives_three_regions_fenced_purges_and_no_detours() {
    on_three_continents(|testbed| {
        for node in NODES {
            purge_is_fenced(testbed, node);
        }

        let status = testbed.well(&["exec", "node-3", "shoal", "status", "--json"]);
        let nodes = status["nodes"].as_array().expect("a status has nodes");
        let regions: BTreeSet<_> = nodes.iter().map(|node| node["region"].as_str()).collect();
        assert_eq!(regions.len(), NODES.len(), "{status}");

        let stays = |round: usize, miss: usize| {
            let status = cache_status(testbed, NODES[0], &format!("/miss/{round}/{miss}"));
            !NODES[1..].iter().any(|far| status.contains(far))
        };
        let is_direct = (0..LOOKS_MAX).any(|round| (0..MISSES).all(|miss| stays(round, miss)));
        assert!(is_direct, "misses beside the origin pass another continent");
    });
}

#[test]
fn wordpress_is_served_and_purged_at_each_node() {
    match Path::new("/usr/share/wordpress").exists() {
        true => run_script("wordpress_continents.py"),
        false => skip::missing("WordPress"),
    }
}

#[test]
fn relayed_writes_survive_an_outage_and_a_restart() {
    run_script("relay_continents.py");
}

#[test]
fn launch_of_paid_video_survives_a_new_machine_a_dead_shield_and_a_dead_origin() {
    let minio = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/storage-tools/bin/minio");
    match minio.exists() {
        true => run_script("video_launch.py"),
        false => skip::missing("MinIO"),
    }
}

#[test]
fn nearest_edge_serves_each_region_through_a_failure_and_the_undoing() {
    let programs =
        ["sbin/knotd", "sbin/unbound", "sbin/named", "sbin/nft", "bin/kdig", "bin/pebble"];
    match programs.into_iter().find(|it| !Path::new("/usr").join(it).exists()) {
        None => run_script("nearest_edge.py"),
        Some(program) => skip::missing(program),
    }
}

fn run_script(name: &str) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let python = root.join("target/app-tools/bin/python");
    if !python.exists() {
        return skip::missing("target/app-tools");
    }
    on_three_continents(|testbed| {
        // In a PID namespace, the database and the web server end with the script.
        let mut command = Command::new("unshare");
        command.args(["--pid", "--mount-proc", "--kill-child"]).arg(python).arg("-B");
        command.arg(root.join("tests/apps").join(name));
        command.arg(env!("CARGO_BIN_EXE_testbed")).arg(testbed.state());
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
        let output = command.current_dir(&testbed.directory).output().expect("unshare runs");
        assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
    });
}

#[test]
fn chaos_finds_nothing() {
    on_three_continents(|testbed| {
        let duration = std::env::var("TESTBED_CHAOS").unwrap_or_else(|_| "60s".to_owned());
        let outcome = trial(testbed, &duration);
        assert!(outcome["bound"].as_u64() > Some(0), "no purge was fenced: {outcome}");
        say(&format!("chaos on three continents found nothing: {outcome}"));
    });
}

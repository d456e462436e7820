//! Promises: a share of the seeds keeps all of them, and mutants are caught. The full runs are
//! commands: see `sim --help`.
//!
//! Each run is a process, so that what fails here fails again with the command that is printed.

mod limits;
mod management;
mod replay;
mod rollouts;

use std::io::Write;
use std::process::Command;

use sim::{Level, Profile};

/// Runs the simulator and expects that all went well.
fn good(line: &str) {
    let mut sim = Command::new(env!("CARGO_BIN_EXE_sim"));
    let output = sim.args(line.split_whitespace()).output();
    let output = output.expect("cargo built the program for this test");
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success(),
        "sim {line}\n{said}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    if let searched @ 1.. = said.matches("after a search").count() {
        let note = format!("NOTE {searched} seeds are out of date: cargo sim {line} --record\n");
        // Past the test harness, which hides the output of tests that pass.
        std::io::stderr().write_all(note.as_bytes()).expect("standard error is open");
    }
}

#[test]
fn a_calm_mesh_keeps_every_promise() {
    good("--seeds 8 --profile calm");
}

#[test]
fn an_ordinary_mesh_keeps_every_promise() {
    good("--seeds 8 --profile ordinary");
}

#[test]
fn a_mesh_in_heavy_weather_keeps_every_promise() {
    good("--seeds 8 --profile heavy");
}

#[test]
fn seeds_of_this_commit_keep_every_promise_at_l0() {
    run_seeds_of_this_commit(Level::L0);
}

#[test]
fn seeds_of_this_commit_keep_every_promise_at_l1() {
    run_seeds_of_this_commit(Level::L1);
}

/// Runs every profile that supports `level`. Each commit tries other seeds, so that CI covers more
/// of them as time goes by.
fn run_seeds_of_this_commit(level: Level) {
    let git = Command::new("git").args(["rev-parse", "HEAD"]).output();
    let commit = git.map(|output| output.stdout).unwrap_or_default();
    let digits = commit.get(..8).map(String::from_utf8_lossy);
    // A source tarball has no commit.
    let first = digits.and_then(|digits| u64::from_str_radix(&digits, 16).ok()).unwrap_or(1_000);
    for profile in Profile::iter().filter(|it| it.required_level().is_none_or(|it| it == level)) {
        // Both levels together should take at most five CPU minutes.
        let count = match level {
            Level::L0 => 1,
            Level::L1 if Profile::ALL.contains(&profile) => 12,
            Level::L1 => 2,
        };
        good(&format!("--seeds {count} --from {first} --level {level} --profile {profile}"));
    }
}

#[test]
fn a_long_run_of_many_nodes_keeps_every_promise() {
    good("--seeds 1 --level l0 --profile ordinary");
    good("--seeds 1 --level l0 --profile heavy");
}

#[test]
fn a_node_that_comes_back_cut_off_from_all_keeps_every_promise() {
    good("1 --level l0 --profile comeback");
}

#[test]
fn a_mesh_that_goes_on_with_what_one_voter_had_keeps_every_promise() {
    good("1 --level l0 --profile recovery");
    good("1 --level l1 --profile recovery");
}

#[test]
fn a_mesh_whose_logs_are_damaged_keeps_every_promise() {
    good("--seeds 2 --profile damage");
}

#[test]
fn a_mesh_whose_nodes_come_back_at_new_addresses_keeps_every_promise() {
    good("--seeds 2 --profile addresses");
}

#[test]
fn distant_nodes_with_the_defaults_keep_their_leader_and_their_leases() {
    good("--seeds 3 --profile distance");
}

#[test]
fn a_disk_that_hangs_stops_only_its_node() {
    good("--seeds 2 --profile hangs");
}

#[test]
fn two_nodes_survive_stops_and_crashes_at_any_moment() {
    good("--seeds 4 --profile hand-overs");
}

#[test]
fn a_node_that_is_back_behind_its_own_word_keeps_every_promise() {
    good("1 --level l0 --profile restarts");
}

#[test]
fn a_site_that_serves_without_a_lease_keeps_every_promise() {
    good("1 --level l0 --profile stale-if-error");
}

#[test]
fn a_site_with_versioned_files_keeps_every_promise() {
    good("1 --level l0 --profile deploys");
}

#[test]
fn a_mesh_that_orders_certificates_keeps_every_promise() {
    good("1 --level l0 --profile orders");
}

#[test]
fn a_mesh_whose_keys_are_deleted_keeps_every_promise() {
    good("1 --level l0 --profile keys");
}

#[test]
fn a_site_that_purges_in_bulk_costs_the_others_no_copy() {
    good("1 --profile sites");
}

#[test]
fn viewers_read_their_own_writes_through_the_same_edge() {
    good("--seeds 8 --profile writes");
    good("1 --level l0 --profile writes");
}

#[test]
fn an_origin_that_fails_is_not_flooded_and_its_substitute_answers() {
    good("1 --level l0 --profile outages");
}

#[test]
fn origin_does_not_notice_when_a_tenth_of_450_nodes_retire() {
    let [retired, killed] = [true, false].map(|retire| sim::replace_a_tenth(1, retire).unwrap());
    writeln!(std::io::stderr(), "NOTE retired: {retired:?}; killed: {killed:?}").unwrap();
    assert_eq!((retired.nodes, retired.replaced), (450, 45));
    assert!(retired.refetched * 100 <= retired.objects && killed.refetched * 10 > killed.objects);
}

#[test]
fn a_checker_catches_every_mutant() {
    good("--mutants");
}

#[test]
fn a_mesh_keeps_every_promise_in_each_situation_that_once_broke_one() {
    good("--situations");
}

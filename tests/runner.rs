//! `tests/run` itself. The tests are in `runner/check.py`, and each has a small workspace of its own.

use anyhow::ensure;
use tokio::process::Command;

use crate::clients::with_all;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/runner/check.py");

#[test]
fn only_the_selected_programs_are_built() {
    check("only_the_selected_programs_are_built");
}

#[test]
fn changes_select_what_they_can_affect() {
    check("changes_select_what_they_can_affect");
}

#[test]
fn all_goes_on_with_the_suites_that_have_not_passed() {
    check("all_goes_on_with_the_suites_that_have_not_passed");
}

#[test]
fn a_test_without_its_tool_is_skipped_and_fails_in_ci() {
    check("a_test_without_its_tool_is_skipped_and_fails_in_ci");
}

#[test]
fn a_test_that_filters_would_miss_fails_the_run() {
    check("a_test_that_filters_would_miss_fails_the_run");
}

fn check(name: &str) {
    with_all(&["python3", "git"], async || {
        let output = Command::new("python3").args(["-B", "-E", SCRIPT, name]).output().await?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    });
}

//! Features: the demo and the tests share one build only if their libraries have the same ones.

use std::collections::BTreeSet;
use std::process::Command;

use super::report::Report;
use super::tree;

#[test]
fn demo_and_tests_use_the_same_features() {
    let demo = libraries(&["--edges=normal,build"]);
    let tests = libraries(&["--workspace", "--edges=normal,build,dev"]);
    let mut report = Report::default();
    for library in demo.difference(&tests) {
        let problem = format!("the tests build `{library}` with more features: add them here");
        report.add("crates/testing/workspace-hack/Cargo.toml", 1, problem);
    }
    report.finish();
}

/// Each package with its version and features.
fn libraries(selection: &[&str]) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--offline", "--prefix=none", "--format={p} {f}"]).args(selection);
    let output = cargo.current_dir(tree::root()).output().expect("cargo has built this test");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let listed = String::from_utf8_lossy(&output.stdout);
    assert!(listed.contains("tokio"), "{listed}");
    listed.lines().map(|line| line.trim_end_matches("(*)").trim().to_owned()).collect()
}

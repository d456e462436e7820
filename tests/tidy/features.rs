//! Features: the demo and the tests share one build only if their libraries have the same ones.

use std::collections::BTreeSet;
use std::process::Command;

use super::report::Report;
use super::tree;
use super::workspace::{Crate, crates};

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

/// `tests/run` selects a crate together with the default members.
#[test]
fn one_crate_and_all_tests_use_the_same_features() {
    let with_defaults = |name: &str| {
        let defaults = ["--package=shoal", "--package=workspace-hack", "--edges=normal,build,dev"];
        libraries(&[&defaults[..], &["--package", name]].concat())
    };
    let tests = libraries(&["--workspace", "--edges=normal,build,dev"]);
    let shared = with_defaults("shoal");
    let is_shared = |name: &String| shared.iter().any(|it| it.split(' ').next() == Some(name));
    let mut report = Report::default();
    for Crate { name, manifest, dev_dependencies, .. } in crates() {
        // A crate that adds no library gets those of `shoal`, which is checked.
        if name != "shoal" && is_shared(name) && dev_dependencies.iter().all(is_shared) {
            continue;
        }
        for library in with_defaults(name).difference(&tests) {
            let problem = format!("other tests build `{library}` with more features: add them");
            report.add(manifest, 1, problem);
        }
    }
    report.finish();
}

/// Each package with its version and features.
fn libraries(selection: &[&str]) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--locked", "--prefix=none", "--format={p} {f}"]).args(selection);
    let output = cargo.current_dir(tree::root()).output().expect("cargo has built this test");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let listed = String::from_utf8_lossy(&output.stdout);
    assert!(listed.contains("tokio"), "{listed}");
    listed.lines().map(|line| line.trim_end_matches("(*)").trim().to_owned()).collect()
}

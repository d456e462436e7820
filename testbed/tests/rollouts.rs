//! Rehearsals, staged rollouts and automatic rollbacks on a mesh with nine edges. The checks are in
//! `rollouts/`; `ROLLOUT_CHECKS=mistake,figure.hit` selects some by the beginning of their names.

use std::io::Write;
use std::path::Path;
use std::process::Command;

#[test]
fn mistakes_are_named_or_undone_and_harmless_changes_pass() {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/rollouts/main.py");
    let checks = std::env::var("ROLLOUT_CHECKS").unwrap_or_default();
    let mut command = Command::new("python3");
    command.arg("-B").arg(script).arg(env!("CARGO_BIN_EXE_testbed"));
    command.args(checks.split(',').filter(|name| !name.is_empty()));
    command.env(model::test_switches::TIMEOUT_FACTOR, "5");
    let output = command.output().expect("python3 is installed");
    let [out, err] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(output.status.success(), "{out}{err}");
    std::io::stdout().write_all(&output.stdout).expect("the figures can be printed");
}

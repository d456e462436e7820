//! The Helm chart on a real API server, and `cluster/compose.yaml`. Their containers run as local
//! processes, and are taken through failures by the scripts in `deployments/`. Two more have origins
//! and nodes behind a NAT, and one installs the files of a release.

#[path = "../../tests/skip.rs"]
mod skip;

use std::path::Path;
use std::process::Command;

#[test]
fn chart_gives_a_mesh_that_survives_failures_and_upgrades() {
    run("python3", "helm.py");
}

#[test]
fn compose_file_gives_a_mesh_that_survives_failures() {
    run("python3", "compose.py");
}

#[test]
fn origins_behind_a_nat_and_on_loopback_serve_the_whole_mesh() {
    let python = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/app-tools/bin/python");
    match Path::new(python).exists() {
        true => run(python, "nat.py"),
        false => skip::missing("target/app-tools"),
    }
}

#[test]
fn all_machines_are_replaced_behind_nat_and_no_request_fails() {
    run("python3", "replacement.py");
}

#[test]
fn writes_take_a_detour_around_a_broken_path() {
    run("python3", "detour.py");
}

#[test]
fn releases_install_take_over_services_and_refuse_changed_files() {
    match ["/usr/bin/dh", "/bin/systemctl"].iter().all(|it| Path::new(it).exists()) {
        true => run("python3", "releases.py"),
        false => skip::missing("debhelper and systemd"),
    }
}

/// Runs a script in namespaces of its own: it has only loopback, and its processes end with it.
fn run(python: &str, script: &str) {
    let own = Path::new(env!("CARGO_MANIFEST_DIR"));
    let tools = own.join("../target/kube-tools/bin");
    if !tools.join("kube-apiserver").exists() || !rustix::process::geteuid().is_root() {
        return skip::missing("root and target/kube-tools");
    }
    let home = tempfile::tempdir().expect("a test has what it needs");
    let path = std::env::var("PATH").unwrap_or_default();
    let mut command = Command::new("unshare");
    command.args(["--net", "--pid", "--mount-proc", "--kill-child", python, "-B"]);
    command.arg(own.join("tests/deployments").join(script));
    command.arg(env!("CARGO_BIN_EXE_testbed")).arg(home.path());
    command.env("PATH", format!("{}:{path}:/usr/sbin:/sbin", tools.display()));
    let output = command.output().expect("util-linux has unshare");
    let [out, err] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(output.status.success(), "{out}{err}");
}

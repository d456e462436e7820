//! Manifests: versions are in the root, and every crate has the workspace's lints.

use toml::{Table, Value};

use super::report::Report;
use super::tree;
use super::workspace::{Crate, crates};

const DEPENDENCY_TABLES: [&str; 3] = ["dependencies", "dev-dependencies", "build-dependencies"];
/// The simulator replaces two functions of libc, so it denies `unsafe_code` instead of forbidding
/// it. Cargo cannot override one inherited lint, so it has a copy of all.
const SIM: &str = "crates/testing/sim/Cargo.toml";
/// The same, to export jemalloc's settings as a symbol, and to change one.
const ALLOCATOR: &str = "crates/program/allocator/Cargo.toml";

#[test]
fn crates_inherit_versions_and_lints() {
    let read = |path: &str| parse(&tree::file(path).expect(path).text);
    let (root, mut report) = (read("Cargo.toml"), Report::default());
    for Crate { manifest, .. } in crates() {
        check(manifest, &read(manifest), &root, &mut report);
    }
    report.finish();
}

fn check(path: &str, manifest: &Table, root: &Table, report: &mut Report) {
    let targets = manifest.get("target").and_then(Value::as_table).into_iter().flatten();
    for table in targets.filter_map(|(_, target)| target.as_table()).chain([manifest]) {
        let tables = DEPENDENCY_TABLES.iter().filter_map(|name| table.get(*name)?.as_table());
        for (name, _) in tables.flatten().filter(|(_, value)| value.get("workspace").is_none()) {
            report.add(path, 1, format!("move the version of `{name}` to the root Cargo.toml"));
        }
    }
    let mut expected = Value::Table(parse("workspace = true"));
    if path == SIM || path == ALLOCATOR {
        expected = root["workspace"]["lints"].clone();
        expected["rust"]["unsafe_code"] = "deny".into();
    }
    if manifest.get("lints") != Some(&expected) {
        report.add(path, 1, format!("`lints` must be {expected}"));
    }
}

fn parse(text: &str) -> Table {
    text.parse().expect("cargo has read this manifest already")
}

#[test]
fn own_versions_and_lints_are_reported() {
    let root = parse("[workspace.lints.rust]\nunsafe_code = 'forbid'\nx = 'warn'");
    let own = "[dependencies]\na.workspace = true\nb = '1'\n[target.x.dev-dependencies]\nc = '1'";
    let mut report = Report::default();
    check("own", &parse(own), &root, &mut report);
    check(SIM, &parse("[lints.rust]\nunsafe_code = 'deny'\nx = 'warn'"), &root, &mut report);
    check(SIM, &parse("[lints.rust]\nunsafe_code = 'deny'"), &root, &mut report);
    report.expect(&["sim/Cargo.toml:1: `lints`", "own:1: `lints`", "of `b`", "of `c`"]);
}

//! Layers: a crate imports only crates of lower layers. The architecture document has the table.

use super::report::Report;
use super::sizes::{TestModules, lines_without_tests};
use super::tree::{self, File};
use super::workspace::{Crate, crates, fake};

/// So many layers at the bottom have no I/O, clock, randomness or runtime.
const PURE_LAYERS: usize = 7;
/// What else runs in the simulator, which replaces the network and the disks of these crates.
/// `consensus` uses the threads of `offload` only for a real disk.
const SIMULATED: [&str; 5] = ["sim", "adapters", "consensus", "membership", "offload"];
/// The only module of the program that may use `local`. The parser needs `local::demo` too.
const DEMO: &str = "crates/program/cli/src/command/demo";
const ARCHITECTURE: &str = "docs/internals/crates.md";

/// Whether a crate is in one of the layers without I/O.
pub(super) fn is_pure(name: &str) -> bool {
    layer_of(name).is_some_and(|layer| layer < PURE_LAYERS)
}

fn layer_of(name: &str) -> Option<usize> {
    row_of(name).map(|(_, layer)| layer)
}

/// The folder and the layer of a crate.
fn row_of(name: &str) -> Option<(&'static str, usize)> {
    let lines = tree::file(ARCHITECTURE).expect(ARCHITECTURE).text.lines();
    let table = lines.skip_while(|line| !line.starts_with("| folder |")).skip(2);
    let mut folder = "";
    for row in table.take_while(|line| line.starts_with('|')) {
        let cells = Vec::from_iter(row.split('|').map(str::trim));
        if !cells[1].is_empty() {
            folder = cells[1].trim_matches('`');
        }
        if cells[3].contains(&format!("`{name}`")) {
            return Some((folder, cells[2].parse().ok()?));
        }
    }
    None
}

#[test]
fn crates_import_only_lower_layers() {
    check_imports(crates()).finish();
}

#[test]
fn only_the_demo_command_uses_local() {
    let tests = TestModules::of(tree::sources());
    check_local(tree::sources().filter(|file| !tests.cover(&file.path))).finish();
}

#[test]
fn the_architecture_document_names_every_crate() {
    let mut report = Report::default();
    for Crate { name, .. } in crates() {
        let manifest = row_of(name).map(|(folder, _)| format!("crates/{folder}{name}/Cargo.toml"));
        if !manifest.is_some_and(|path| tree::root().join(path).exists()) {
            report.add(ARCHITECTURE, 1, format!("list `{name}` under its folder in the table"));
        }
    }
    report.finish();
}

fn check_imports(crates: &[Crate]) -> Report {
    let mut report = Report::default();
    for Crate { name, manifest, dependencies, .. } in crates {
        let Some(layer) = layer_of(name) else {
            report.add(manifest, 1, format!("`{name}` has no layer in {ARCHITECTURE}"));
            continue;
        };
        for used in dependencies {
            let Some(used_layer) = layer_of(used) else { continue };
            let is_simulated = is_pure(used) || SIMULATED.contains(&&**used);
            let problem = if used_layer >= layer {
                "which is not in a lower layer: move what they share down"
            } else if SIMULATED.contains(&&**name) && !is_simulated {
                "which the simulator cannot run: use a port"
            } else {
                continue;
            };
            report.add(manifest, 1, format!("`{name}` imports `{used}`, {problem}"));
        }
    }
    report
}

fn check_local<'a>(files: impl Iterator<Item = &'a File>) -> Report {
    let is_name = |c: char| c.is_alphanumeric() || c == '_' || c == ':';
    let mut report = Report::default();
    for File { path, text } in files {
        if !path.starts_with("crates/program/cli/src/") || path.starts_with(DEMO) {
            continue;
        }
        for (number, line) in lines_without_tests(text) {
            let mut names = line.split(|c| !is_name(c));
            if names.any(|name| name.starts_with("local::") && !name.starts_with("local::demo")) {
                report.add(path, number, "`local` is only for the demo and for tests");
            }
        }
    }
    report
}

#[test]
fn wrong_imports_are_reported() {
    let crates = [
        fake("model", &["serve", "bytes"], &[]),
        fake("gateway", &["serve", "text", "storage"], &["origins"]),
        fake("sim", &["serve", "consensus", "storage"], &[]),
        fake("unknown", &[], &[]),
    ];
    check_imports(&crates).expect(&[
        "`gateway` imports `storage`, which is not in a lower",
        "`model` imports `serve`, which is not in a lower",
        "`sim` imports `storage`, which the simulator",
        "`unknown` has no layer",
    ]);
}

#[test]
fn local_in_another_command_is_reported() {
    let files = ["demo", "get"].map(|command| File {
        path: format!("crates/program/cli/src/command/{command}.rs"),
        text: "use thread_local::A;\nuse local::Origin;\n".to_owned(),
    });
    check_local(files.iter()).expect(&["get.rs:2:"]);
}

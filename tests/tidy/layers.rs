//! Layers: a crate imports only crates of lower layers.

use super::report::Report;
use super::sizes::{TestModules, lines_without_tests};
use super::tree::{self, File};
use super::workspace::{Crate, crates, fake};

/// The crates of each layer, from the bottom.
const LAYERS: &[&[&str]] = &[
    &["model"],
    &["caching", "policy", "placement", "flow", "advice", "lint", "control", "wire"],
    &["ports"],
    &["serve", "follow"],
    &["edge"],
    &["manage", "lab"],
    &["cloudfront"],
    &["allocator", "offload", "text", "http-core", "http-client", "terminal"],
    &["sitefile"],
    &[
        "acme",
        "admin",
        "consensus",
        "dns",
        "encoding",
        "functions",
        "gateway",
        "keys",
        "membership",
        "netlink",
        "origins",
        "storage",
        "telemetry",
        "transport",
    ],
    &["adapters"],
    &["node", "local"],
    &["cli", "sim"],
    &["shoal", "testbed", "fuzz", "workspace-hack"],
];
/// So many layers at the bottom have no I/O, clock, randomness or runtime.
const PURE_LAYERS: usize = 7;
/// What else runs in the simulator, which replaces the network and the disks of these crates.
const SIMULATED: [&str; 4] = ["sim", "adapters", "consensus", "membership"];
/// The only module of the program that may use `local`. The parser needs `local::demo` too.
const DEMO: &str = "crates/program/cli/src/command/demo";
const ARCHITECTURE: &str = "crates/README.md";

/// Whether a crate is in one of the layers without I/O.
pub(super) fn is_pure(name: &str) -> bool {
    layer_of(name).is_some_and(|layer| layer < PURE_LAYERS)
}

fn layer_of(name: &str) -> Option<usize> {
    LAYERS.iter().position(|layer| layer.contains(&name))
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
    let text = &tree::file(ARCHITECTURE).expect(ARCHITECTURE).text;
    let mut report = Report::default();
    for Crate { name, .. } in crates() {
        if !text.contains(&format!("`{name}`")) {
            report.add(ARCHITECTURE, 1, format!("`{name}` is missing: add it to the table"));
        }
    }
    report.finish();
}

fn check_imports(crates: &[Crate]) -> Report {
    let mut report = Report::default();
    for Crate { name, manifest, dependencies, .. } in crates {
        let Some(layer) = layer_of(name) else {
            report.add(manifest, 1, format!("`{name}` has no layer in tests/tidy/layers.rs"));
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

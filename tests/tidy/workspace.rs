//! The crates of the workspace and their direct dependencies, from `cargo metadata`.

use std::sync::LazyLock;

use cargo_metadata::{DependencyKind, MetadataCommand, Package};

use super::tree;

/// One crate of the workspace.
pub(super) struct Crate {
    pub(super) name: String,
    /// The path of its Cargo.toml.
    pub(super) manifest: String,
    /// Including those of its build script.
    pub(super) dependencies: Vec<String>,
    pub(super) dev_dependencies: Vec<String>,
}

/// Every crate of the workspace.
pub(super) fn crates() -> &'static [Crate] {
    static CRATES: LazyLock<Vec<Crate>> = LazyLock::new(|| {
        let mut command = MetadataCommand::new();
        command.manifest_path(tree::root().join("Cargo.toml")).no_deps();
        command.other_options(vec!["--offline".to_owned()]);
        let metadata = command.exec().expect("cargo reads our own manifests");
        metadata.packages.iter().map(from_package).collect()
    });
    &CRATES
}

fn from_package(package: &Package) -> Crate {
    let path = package.manifest_path.strip_prefix(tree::root());
    let names = |is_dev| {
        let all = package.dependencies.iter();
        let chosen = all.filter(|one| (one.kind == DependencyKind::Development) == is_dev);
        chosen.map(|one| one.name.clone()).collect()
    };
    Crate {
        name: package.name.to_string(),
        manifest: path.expect("our crates are in the repository").to_string(),
        dependencies: names(false),
        dev_dependencies: names(true),
    }
}

/// A crate for testing a rule.
pub(super) fn fake(name: &str, dependencies: &[&str], dev_dependencies: &[&str]) -> Crate {
    let owned = |names: &[&str]| names.iter().map(ToString::to_string).collect();
    Crate {
        name: name.to_owned(),
        manifest: format!("crates/{name}/Cargo.toml"),
        dependencies: owned(dependencies),
        dev_dependencies: owned(dev_dependencies),
    }
}

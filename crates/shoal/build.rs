//! Sets `LONG_VERSION` for `main.rs`: the version, and the commit where it is known.
//!
//! Whenever this script runs again, Cargo compiles the package's tests again and links the program.
//! So only the profiles that people install ask git, and a commit rebuilds nothing in the others.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

const INSTALLED_PROFILES: [&str; 2] = ["release", "dist"];
/// As many as `cargo --version` prints.
const COMMIT_DIGITS: usize = 9;

fn main() {
    println!("cargo::rerun-if-env-changed=SHOAL_COMMIT");
    let commit = match env::var("SHOAL_COMMIT") {
        Ok(given) => Some(given).filter(|given| !given.is_empty()),
        Err(_) if is_installed_profile() => commit_of_checkout(),
        Err(_) => None,
    };
    let version = env!("CARGO_PKG_VERSION");
    match commit {
        None => println!("cargo::rustc-env=LONG_VERSION={version}"),
        Some(commit) if commit.bytes().all(|byte| byte.is_ascii_hexdigit()) => {
            println!("cargo::rustc-env=LONG_VERSION={version} ({commit:.COMMIT_DIGITS$})");
        }
        Some(other) => {
            println!("cargo::error=SHOAL_COMMIT is {other:?}: give a commit's hash, or nothing");
        }
    }
}

/// `PROFILE` is `release` for every profile that inherits from it, so this takes the name from
/// `OUT_DIR`, which is `…/NAME/build/…`.
fn is_installed_profile() -> bool {
    let out = PathBuf::from(env::var_os("OUT_DIR").unwrap_or_default());
    let build = out.ancestors().find(|directory| directory.ends_with("build"));
    let profile = build.and_then(Path::parent);
    profile.is_some_and(|profile| INSTALLED_PROFILES.iter().any(|name| profile.ends_with(name)))
}

/// Returns the commit, and has Cargo watch the files that change with it.
fn commit_of_checkout() -> Option<String> {
    let commit = git(&["rev-parse", "--verify", "HEAD"])?;
    let branch = git(&["rev-parse", "--symbolic-full-name", "HEAD"])?;
    let path_of = |name| git(&["rev-parse", "--git-path", name]).map(PathBuf::from);
    let reftable = path_of("reftable")?;
    let watched = match reftable.exists() {
        true => vec![reftable],
        false => vec![path_of("HEAD")?, path_of(&branch)?],
    };
    for path in watched {
        // A packed branch has no file until its next commit, and Cargo would run this script in
        // every build while a watched path is missing.
        let existing = path.ancestors().find(|path| path.exists())?;
        println!("cargo::rerun-if-changed={}", existing.display());
    }
    Some(commit)
}

/// Without `--git-dir`, git would find any repository in which a source tarball was unpacked.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("--git-dir=../../.git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim_end().to_owned())
}

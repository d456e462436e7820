//! The list of advice that this account was last shown. New traffic changes the mesh's list, so the
//! numbers of `--apply` stand for this one.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;

use anyhow::Context;
use manage::view::AdviceReport;

use crate::command::serve::state_directory;

/// Saves `report`, which is the answer to `url`.
pub(super) fn save(url: &str, report: &AdviceReport) -> anyhow::Result<()> {
    let (directory, file) = place(url)?;
    // An older list must not stay in place of this one.
    drop(fs::remove_file(&file));
    DirBuilder::new().recursive(true).mode(0o700).create(&directory)?;
    fs::write(&file, serde_json::to_vec(report)?).with_context(|| file.display().to_string())
}

/// The last answer to `url` that was saved.
pub(super) fn load(url: &str) -> anyhow::Result<AdviceReport> {
    let json = fs::read(place(url)?.1).context(
        "no advice was shown here yet: run the same `shoal advise` without --apply first",
    )?;
    Ok(control::from_json(serde_json::from_slice(&json)?)?)
}

fn place(url: &str) -> anyhow::Result<(PathBuf, PathBuf)> {
    let directory = state_directory().context("HOME is not set")?;
    let file = directory.join(format!("advice-{}.json", model::percent::component(url)));
    Ok((directory, file))
}

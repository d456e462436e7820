//! The reference pages and the JSON Schemas are what the code says.
//!
//! After an intended change, rewrite them with `UPDATE=1 tests/run -p shoal/tests reference::`.
//! A page is written by hand down to [`MARKER`], and generated below it.

mod api;
mod cli;
mod files;
mod limits;
mod markdown;
mod metrics;
mod schema;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

const MARKER: &str =
    "<!-- Generated from here on: UPDATE=1 tests/run -p shoal/tests reference:: -->";

fn path(from_root: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(from_root)
}

fn read(file: &str) -> Result<String> {
    fs::read_to_string(path(file)).with_context(|| file.to_owned())
}

/// From the file, so that an update needs no build after that of the document.
fn openapi() -> Result<serde_json::Value> {
    Ok(serde_json::from_str(&read("crates/management/admin/openapi.json")?)?)
}

/// Compares the generated part of `docs/reference/NAME`.
fn compare_page(name: &str, generated: &str) -> Result<()> {
    let file = format!("docs/reference/{name}");
    let page = read(&file)?;
    let (introduction, _) = page.split_once(MARKER).context("the page has no marker")?;
    compare(&file, &format!("{introduction}{MARKER}\n\n{}\n", generated.trim_end()))
}

fn compare(file: &str, expected: &str) -> Result<()> {
    if std::env::var_os("UPDATE").is_some() {
        fs::write(path(file), expected)?;
    }
    ensure!(
        read(file)? == expected,
        "{file} differs from the code: run UPDATE=1 tests/run -p shoal/tests reference::"
    );
    Ok(())
}

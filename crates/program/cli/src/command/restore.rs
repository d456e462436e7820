//! `shoal restore`: writes the content of a backup into a mesh.

use std::path::{Path, PathBuf};

use anyhow::Context;
use http::Method;
use keys::encrypted;
use manage::view::{Backup, ResourcesReceipt, RestoreRequest};
use model::limits::management::BULK_BYTES_MAX;
use serde::Deserialize;
use terminal::output;

use crate::client::{Change, Globals, LARGE_TIMEOUT, Retry, from_value};
use crate::command::backup::{self, Passphrase};
use crate::command::warnings;

/// Restore a backup: all of it, or nothing.
///
/// The mesh keeps its own CA and nodes, and the resources that the backup does not have.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// A file from `shoal backup`.
    file: PathBuf,
    #[command(flatten)]
    passphrase: Passphrase,
    /// Also restore the tokens, although some may have been revoked since the backup.
    #[arg(long)]
    with_tokens: bool,
    /// Replace resources that the mesh has with other content.
    #[arg(long)]
    overwrite: bool,
    /// Check the backup against the mesh, but write nothing.
    #[arg(long, conflicts_with = "idempotency_key")]
    dry_run: bool,
    #[command(flatten)]
    retry: Retry,
}

/// What every format has.
#[derive(Deserialize)]
struct Header {
    format: u64,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let Arguments { file, passphrase, with_tokens, overwrite, dry_run, retry } = arguments;
    let backup = read(&file, &passphrase.read()?)?;
    let mesh = backup.mesh.clone();
    let request = RestoreRequest { backup, tokens: with_tokens, overwrite };
    let answer = if dry_run {
        globals.admin.post("/v1/restore?dry_run=true", &request, LARGE_TIMEOUT).await?
    } else {
        let change = Change::new(Method::POST, "/v1/restore").json(&request)?;
        retry.writer(&globals.admin).send(&change).await?.answer
    };
    // An earlier run has left only its receipt.
    let result: ResourcesReceipt = from_value(&answer).unwrap_or_default();
    if !globals.json {
        warnings::print(&result.warnings);
    }
    globals.show(&answer, || {
        let counts = backup::lines(&backup::count(result.changes.iter().map(|change| change.kind)));
        match dry_run {
            true => format!(
                "the backup of {mesh} can be restored\n{counts}dry run: nothing was written\n"
            ),
            false => format!("restored the backup of {mesh}\n{counts}"),
        }
    })
}

pub(super) fn read(file: &Path, passphrase: &str) -> anyhow::Result<Backup> {
    let content = text::read_bytes(file, BULK_BYTES_MAX)?;
    output::progress("decrypting");
    let json = encrypted::open_with_passphrase(passphrase, &content);
    output::progress("");
    json.map_err(Into::into)
        .and_then(|json| parse(&json))
        .with_context(|| file.display().to_string())
}

fn parse(json: &[u8]) -> anyhow::Result<Backup> {
    let Header { format } = serde_json::from_slice(json).map_err(|_| encrypted::Error::Format)?;
    Backup::check_format(format)?;
    serde_json::from_slice(json)
        .map_err(|error| anyhow::anyhow!(model::redact::parse_error("backup", &error.to_string())))
        .context("this version of shoal cannot read it: use a later one")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newer_format_and_other_content_are_refused_with_the_cause() {
        for (json, expect) in [
            (r#"{"format":3,"colours":[]}"#, "the backup has format 3"),
            (r#"{"format":1,"colours":[]}"#, "unknown field `colours`"),
            ("a letter", "expected a file from `shoal backup`"),
        ] {
            let error = format!("{:#}", parse(json.as_bytes()).err().unwrap());
            assert!(error.contains(expect), "{error}");
        }
    }
}

//! `serve.json` in the data directory: what earlier starts of `shoal serve` were told and did, so
//! that a restart repeats none of it.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::Context;
use serde::{Deserialize, Serialize};

use super::application::Application;
use super::flags::Flags;
use node::directory;

const FILE: &str = "serve.json";

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Record {
    /// The flags of the last start.
    pub(super) flags: Flags,
    /// The last `--origin` that was given.
    pub(super) origin: Option<String>,
    /// Whether that origin still has to be written to the mesh.
    pub(super) is_origin_pending: bool,
    /// The last `--preset` and `--purge-from`.
    #[serde(skip_serializing_if = "Application::is_unused")]
    pub(super) application: Application,
    /// Whether the mesh has had its certificate for `localhost`.
    pub(super) is_certified: bool,
    /// Whether the backup is written, if the mesh was formed with `--restore`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) is_restored: Option<bool>,
}

impl Record {
    /// Whether the node in `data_dir` has run, but with a release that kept no record.
    pub(super) fn is_missing(data_dir: &Path) -> anyhow::Result<bool> {
        Ok(!data_dir.join(FILE).exists() && directory::read(data_dir)?.is_some())
    }

    /// Reads the record, which is empty before the first start.
    pub(super) fn read(data_dir: &Path) -> anyhow::Result<Record> {
        let file = data_dir.join(FILE);
        match fs::read(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Record::default()),
            read => serde_json::from_slice(&read.context(file.display().to_string())?)
                .and_then(control::from_json)
                .with_context(|| format!("{} is damaged: delete it", file.display())),
        }
    }

    /// Goes back to this record after a start that failed. A first `--origin` stays, since there is
    /// no site without it.
    pub(super) fn restore(&self, data_dir: &Path) -> anyhow::Result<()> {
        Record::update(data_dir, |record| match self.origin {
            Some(_) => record.clone_from(self),
            None => {
                record.flags.clone_from(&self.flags);
                // What it implies was taken back with the flags, and must be implied again.
                record.application.domains.clear();
            }
        })
    }

    /// Changes the record. It is only written if that makes a difference: the disk may be full.
    pub(super) fn update(data_dir: &Path, change: impl FnOnce(&mut Record)) -> anyhow::Result<()> {
        let before = Record::read(data_dir)?;
        let mut after = before.clone();
        change(&mut after);
        if after == before && data_dir.join(FILE).exists() {
            return Ok(());
        }
        directory::write(data_dir, FILE, &(serde_json::to_string_pretty(&after)? + "\n"))
    }
}

//! Appends the audit trail to a file, as JSON lines.
//!
//! The data directory remembers how far that has come, so a restart neither repeats nor skips
//! events; a crash may repeat the last second.

use std::fs::{self, File, OpenOptions};
use std::io::{BufWriter, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use follow::Follow;
use machine::Machine;
use manage::view::AuditEvent;
use model::LogPosition;

use crate::data::directory;

const POSITION_FILE: &str = "audit-position";
const INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct AuditFile {
    path: PathBuf,
    data_dir: PathBuf,
    /// The position in the log of the last event that was written.
    position: LogPosition,
    /// How many refused attempts were written.
    denials: u64,
}

impl AuditFile {
    /// Checks that the file can be written.
    pub(crate) fn open(path: &Path, data_dir: &Path) -> anyhow::Result<AuditFile> {
        append_to(path)?;
        let stored = fs::read_to_string(data_dir.join(POSITION_FILE)).unwrap_or_default();
        let position = serde_json::from_str(&stored).unwrap_or_default();
        Ok(AuditFile { path: path.into(), data_dir: data_dir.into(), position, denials: 0 })
    }

    /// Writes new events for as long as the node runs. After an error it tries again. It blocks on
    /// the disk, so it is for [`offload::Pool::run`].
    pub(crate) async fn run(mut self, node: Arc<Follow>) {
        let mut is_failing = false;
        loop {
            Machine.tick(INTERVAL).await;
            let error = self.write_new(&node).err();
            if let Some(error) = error.as_ref().filter(|_| !is_failing) {
                tracing::error!(error = format!("{error:#}"), "cannot write the audit trail");
            }
            is_failing = error.is_some();
        }
    }

    fn write_new(&mut self, node: &Follow) -> anyhow::Result<()> {
        let state = Arc::clone(&node.replica.state());
        let (entries, (denials, count)) =
            (state.audit(self.position), node.denials.after(self.denials));
        if entries.is_empty() && denials.is_empty() {
            return Ok(());
        }
        let logged = entries
            .iter()
            .flat_map(|entry| entry.events.iter().map(|it| AuditEvent::of(entry, it)));
        let denied = denials.into_iter().map(|it| AuditEvent::of_denial(&node.name, it));
        let mut file = BufWriter::new(append_to(&self.path)?);
        for event in logged.chain(denied) {
            writeln!(file, "{}", serde_json::to_string(&event)?)?;
        }
        file.into_inner()?.sync_data().or_else(|error| match error.kind() {
            // A pipe or a terminal, such as /dev/stdout.
            std::io::ErrorKind::InvalidInput => Ok(()),
            _ => Err(error),
        })?;
        (self.position, self.denials) = (self.position.max(state.applied()), count);
        directory::write(&self.data_dir, POSITION_FILE, &serde_json::to_string(&self.position)?)
    }
}

/// Opens the file anew, since it may have been rotated.
fn append_to(path: &Path) -> anyhow::Result<File> {
    let opened = OpenOptions::new().append(true).create(true).mode(0o600).open(path);
    opened.with_context(|| format!("admin.audit_file {}", path.display()))
}

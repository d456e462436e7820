//! Migrates a log of format 1 to the current format, once, before the node opens it.
//!
//! Every node converts its own log, entry by entry and with the same result, so the mesh keeps its
//! voters and everything that it has committed. The new log is written beside the old one, and two
//! renames exchange them. After a crash before the first, the migration begins again; after a crash
//! between them, the next start makes the second.

mod format1;

use std::fs::{self, File};
use std::io;
use std::path::Path;

use anyhow::{Context, anyhow, ensure};
use consensus::Export;
use model::Secret;
use transport::Credentials;

use crate::data::member_file;

const LOG: &str = "raft";
/// The new log, until it is complete and the old one has moved.
const DRAFT: &str = "raft.migrating";
/// The old log afterwards. Nothing reads it again.
const ORIGINAL: &str = "raft.format-1";

/// Migrates the log in `data_dir` if it has format 1.
pub(crate) async fn run(data_dir: &Path, credentials: &Credentials) -> anyhow::Result<()> {
    let exists = |name| data_dir.join(name).exists();
    if !exists(LOG) && exists(DRAFT) && exists(ORIGINAL) {
        return rename(data_dir, DRAFT, LOG).context("cannot finish the migration of the log");
    }
    let Some(mut log) = read_format_1(data_dir).await? else { return Ok(()) };
    let original = data_dir.join(ORIGINAL);
    ensure!(!exists(ORIGINAL), "cannot migrate the log: move {} away", original.display());
    let migrated = migrate(data_dir, &mut log, secret(credentials)).await;
    log.close().await;
    // As text, so that a failure of the new log is not taken for a loss of the old one.
    migrated.map_err(|error| {
        let place = data_dir.display();
        anyhow!("cannot migrate the log in {place} from format 1, so it is unchanged: {error:#}")
    })?;
    tracing::info!(
        "migrated the log from format 1: delete {} once the mesh works",
        original.display()
    );
    Ok(())
}

/// Fails if the log in `data_dir` still has to be migrated.
pub async fn ensure_done(data_dir: &Path) -> anyhow::Result<()> {
    ensure!(
        read_format_1(data_dir).await?.is_none(),
        "the log in {} has format 1: start the node once, which migrates it even without a quorum, \
         stop it, and run this command again",
        data_dir.display()
    );
    Ok(())
}

async fn read_format_1(data_dir: &Path) -> anyhow::Result<Option<Export>> {
    let exists = |name| data_dir.join(name).exists();
    let has_log = fs::read_dir(data_dir.join(LOG)).is_ok_and(|mut files| files.next().is_some());
    // Only later programs write the member file. So most starts do not read the log twice.
    if !has_log || !exists("instance") || exists(member_file::FILE) {
        return Ok(None);
    }
    let mut log = Export::read(&data_dir.join(LOG)).await?;
    let has_snapshot = log.snapshots().any(|snapshot| format1::is_snapshot(snapshot));
    if has_snapshot || log.entries().any(|entry| format1::is_entry(entry)) {
        return Ok(Some(log));
    }
    log.close().await;
    Ok(None)
}

async fn migrate(data_dir: &Path, log: &mut Export, secret: Secret) -> anyhow::Result<()> {
    for snapshot in log.snapshots() {
        *snapshot = format1::convert_snapshot(snapshot, secret).context("a snapshot")?;
    }
    for entry in log.entries() {
        *entry = format1::convert_entry(entry, secret).context("an entry")?;
    }
    let draft = data_dir.join(DRAFT);
    if draft.exists() {
        fs::remove_dir_all(&draft).with_context(|| draft.display().to_string())?;
    }
    log.write(&draft).await?;
    rename(data_dir, LOG, ORIGINAL)?;
    Ok(rename(data_dir, DRAFT, LOG)?)
}

/// Format 1 had no secret. All nodes must arrive at the same one without talking to each other, and
/// their CA is the only thing that they share and viewers do not know.
fn secret(credentials: &Credentials) -> Secret {
    Secret::new(u128::from_be_bytes(credentials.fingerprint().0))
}

fn rename(data_dir: &Path, from: &str, to: &str) -> io::Result<()> {
    fs::rename(data_dir.join(from), data_dir.join(to))?;
    File::open(data_dir)?.sync_all()
}

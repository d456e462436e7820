//! The process that runs on a data directory.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use rustix::process::{Pid, Signal, kill_process};
use terminal::output;

/// Longer than `http.drain_seconds` and the flush of a disk cache take by default.
const STOP_SECONDS: u64 = 90;
const POLLS_PER_SECOND: u64 = 10;

/// The file that a running node has locked.
fn lock_file(data_dir: &Path) -> PathBuf {
    data_dir.join("raft/lock")
}

/// The id of the process that has the lock of `data_dir` open.
pub(super) fn find(data_dir: &Path) -> Option<u32> {
    let identity = |path: PathBuf| fs::metadata(path).ok().map(|it| (it.dev(), it.ino()));
    let lock = identity(lock_file(data_dir))?;
    let all = fs::read_dir("/proc").ok()?.flatten();
    let mut ids = all.filter_map(|it| it.file_name().to_str()?.parse::<u32>().ok());
    ids.find(|id| {
        let mut open = fs::read_dir(format!("/proc/{id}/fd")).into_iter().flatten().flatten();
        // By name first, since a file on a dead NFS server would block.
        open.any(|it| {
            fs::read_link(it.path()).is_ok_and(|it| it.ends_with("raft/lock"))
                && identity(it.path()) == Some(lock)
        })
    })
}

/// Sends SIGTERM, and waits until the process has ended.
pub(super) async fn stop(id: u32, data_dir: &Path) -> anyhow::Result<()> {
    let pid = i32::try_from(id).ok().and_then(Pid::from_raw).context("no such process")?;
    kill_process(pid, Signal::TERM)?;
    for _ in 0..STOP_SECONDS * POLLS_PER_SECOND {
        // Its parent may not collect it soon, and its last thread closes the files.
        if fs::read_link(format!("/proc/{id}/exe")).is_err() && lock(data_dir).is_ok() {
            return Ok(());
        }
        output::progress("waiting for the node to finish its responses");
        tokio::time::sleep(Duration::from_millis(1_000 / POLLS_PER_SECOND)).await;
    }
    bail!(
        "the node still runs after {STOP_SECONDS} s, or was started again: stop it yourself first"
    )
}

/// Keeps any node from starting on `data_dir`, until the file is dropped.
pub(super) fn lock(data_dir: &Path) -> anyhow::Result<Option<File>> {
    let Ok(file) = File::open(lock_file(data_dir)) else { return Ok(None) };
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(_) => {
            bail!("something has started the node in {} again: stop that first", data_dir.display())
        }
    }
}

/// The variables of a process that a node reads, and that no flag saves.
pub(super) fn variables(id: u32) -> Vec<(String, String)> {
    let all = fs::read(format!("/proc/{id}/environ")).unwrap_or_default();
    let all =
        all.split(|it| *it == 0).filter_map(|it| std::str::from_utf8(it).ok()?.split_once('='));
    let is_read =
        |name: &str| name.starts_with("AWS_") || ["SSL_CERT_FILE", "SSL_CERT_DIR"].contains(&name);
    let read = all.filter(|(name, value)| is_read(name) && !value.contains(char::is_control));
    read.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

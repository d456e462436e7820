//! The data directory: created if missing, checked to be writable, and marked with an identity of
//! its own.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io::Write;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use model::Instance;

const FILE: &str = "instance";
/// The file that names the place to which `shoal service install` moves the directory.
pub const MOVED: &str = "moved";

/// All that nodes and `shoal serve` keep in a data directory.
const ENTRIES: [&str; 28] = [
    ".shoal-data",
    ".writable",
    "access-keys",
    "acme-directory",
    "addresses.toml",
    "audit-position",
    "authority",
    "cache",
    "dns-credentials",
    "dual-stack",
    "edge.key",
    "history",
    "incidents.json",
    FILE,
    "localhost.pem",
    "logs",
    "lost",
    "member.toml",
    "mesh-files",
    MOVED,
    "new.key",
    "node.toml",
    "raft",
    "raft.format-1",
    "raft.migrating",
    "serve.json",
    "tls",
    "used-token",
];

/// Whether Shoal has made the entry `name` of a data directory, or a draft of one.
pub fn is_own(name: &str) -> bool {
    let stem = name.trim_end_matches(".new").trim_end_matches(".partial");
    let hidden_draft = name.strip_prefix('.').and_then(|it| it.strip_suffix(".new"));
    ENTRIES.contains(&stem) || hidden_draft.is_some_and(|stem| ENTRIES.contains(&stem))
}

/// Whether Shoal has made `file`, which is given relative to a data directory. Only in the directories
/// whose names people use too does more than its first part count.
pub fn is_own_file(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let has_prefix = |prefixes: &[&str]| prefixes.iter().any(|it| name.starts_with(it));
    match file.iter().next().and_then(|first| first.to_str()) {
        _ if has_prefix(&[".shoal-", ".writable"]) => true,
        Some("cache") => name == "objects",
        Some("history") => ["traffic", "requests"]
            .iter()
            .any(|it| has_prefix(&[&format!("{it}.sqlite"), &format!("{it}.damaged")])),
        Some("logs") => telemetry::is_access_log(file),
        first => first.is_some_and(is_own),
    }
}

/// Creates `directory` if it is missing, and checks that it can be written.
pub fn create(directory: &Path) -> anyhow::Result<()> {
    let mut builder = DirBuilder::new();
    // Private, since it holds the log, which has the mesh's secret.
    builder.recursive(true).mode(0o700);
    builder.create(directory).with_context(|| format!("data directory {}", directory.display()))?;
    check_writable(directory)
}

/// The same for a node's data directory, which is marked so that no folder origin serves it.
pub fn create_marked(directory: &Path) -> anyhow::Result<()> {
    ensure_not_moved(directory)?;
    create(directory)?;
    mark(directory, folder::DATA_MARKER);
    Ok(())
}

/// Hides the log and the access logs from other accounts, since others may be able to enter a
/// `directory` that Shoal has not created.
pub(crate) fn hide_logs(directory: &Path) -> anyhow::Result<()> {
    // On a full disk, no access log is written either.
    drop(fs::create_dir(directory.join("logs")));
    for path in ["logs", "lost", "raft", "raft.format-1"].map(|name| directory.join(name)) {
        let mode = path.metadata().ok().filter(|it| it.is_dir()).map(|it| it.permissions().mode());
        if let Some(mode) = mode.filter(|mode| mode & 0o007 != 0) {
            fs::set_permissions(&path, Permissions::from_mode(mode & !0o007)).with_context(
                || format!("other accounts can read {0}: run `chmod o-rwx {0}`", path.display()),
            )?;
        }
    }
    Ok(())
}

/// Where a move to `target` puts its copy together.
pub fn staging(target: &Path) -> PathBuf {
    target.with_added_extension("moving")
}

/// Where the node of `directory` is now, if it has moved. Until the staging directory has been
/// renamed, the move may still fail, and the node is here.
pub fn moved_to(directory: &Path) -> Option<PathBuf> {
    let target =
        PathBuf::from(fs::read_to_string(directory.join(MOVED)).ok()?.trim_end_matches('\n'));
    (!staging(&target).exists()).then_some(target)
}

/// Two copies of a node must never run.
pub fn ensure_not_moved(directory: &Path) -> anyhow::Result<()> {
    let Some(target) = moved_to(directory) else { return Ok(()) };
    bail!(
        "the node of {place} has moved to {}, for the service: `sudo systemctl start shoal` starts \
         it, and `shoal service install` finishes an interrupted move. If the service is gone, or for a \
         new node, delete {place}",
        target.display(),
        place = directory.display()
    )
}

/// Leaves the empty file `marker` in `directory`. A node must start on a full disk too.
pub(crate) fn mark(directory: &Path, marker: &str) {
    let path = directory.join(marker);
    let created = || fs::create_dir_all(directory).and_then(|()| File::create(&path));
    if !path.exists()
        && let Err(error) = created()
    {
        tracing::warn!(%error, file = %path.display(), "cannot mark a directory as private");
    }
}

/// Records the instance of `directory`, once there is a log for it.
pub fn record(directory: &Path, instance: Instance) -> anyhow::Result<()> {
    write(directory, FILE, &instance.to_string())
}

/// The instance of `directory`, unless it is new.
pub fn read(directory: &Path) -> anyhow::Result<Option<Instance>> {
    let (place, file) = (directory.display(), directory.join(FILE));
    match fs::read_to_string(&file) {
        Ok(text) => match u64::from_str_radix(text.trim(), 16) {
            Ok(number) if number > 0 => Ok(Some(Instance(number))),
            _ => {
                bail!(
                    "{}: expected 16 hex digits. Move `raft` and `instance` out of {place}, \
                     and start the node again",
                    file.display()
                )
            }
        },
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| file.display().to_string()),
    }
}

fn check_writable(directory: &Path) -> anyhow::Result<()> {
    match write(directory, ".writable", "yes\n") {
        Ok(()) => Ok(fs::remove_file(directory.join(".writable"))?),
        // A node that has a log serves without writing it.
        Err(error) if error.downcast_ref().is_some_and(consensus::is_full) => {
            if directory.join(FILE).exists() { Ok(()) } else { Err(error) }
        }
        Err(error) => Err(error),
    }
}

/// Writes a file and syncs it before its content is used: a node must never run under an identity
/// that it could forget.
pub fn write(directory: &Path, name: &str, text: &str) -> anyhow::Result<()> {
    write_with_mode(directory, name, text, 0o666)
}

/// The same for a file that only its owner may read.
pub(crate) fn write_secret(directory: &Path, name: &str, text: &str) -> anyhow::Result<()> {
    write_with_mode(directory, name, text, 0o600)
}

fn write_with_mode(directory: &Path, name: &str, text: &str, mode: u32) -> anyhow::Result<()> {
    let place = directory.display();
    let written =
        text::replace(&directory.join(name), mode, &mut |file| file.write_all(text.as_bytes()));
    written.with_context(|| {
        format!(
            "data directory {place} cannot be written: \
             free space, change its owner, or choose another --data-dir"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_in_an_open_directory_become_private() {
        let directory = tempfile::tempdir().unwrap();
        let raft = directory.path().join("raft");
        fs::create_dir(&raft).unwrap();
        fs::set_permissions(&raft, Permissions::from_mode(0o755)).unwrap();
        hide_logs(directory.path()).unwrap();
        for path in [raft, directory.path().join("logs")] {
            assert_eq!(path.metadata().unwrap().permissions().mode() & 0o007, 0, "{path:?}");
        }
    }

    #[test]
    fn a_directory_keeps_its_instance() {
        let directory = tempfile::tempdir().unwrap();
        let new = directory.path().join("deep/new");
        create(&new).unwrap();
        assert_eq!(read(&new).unwrap(), None);
        record(&new, Instance(7)).unwrap();
        assert_eq!(read(&new).unwrap(), Some(Instance(7)));
        fs::write(new.join(FILE), "nonsense").unwrap();
        assert!(read(&new).unwrap_err().to_string().contains("Move"));
    }
}

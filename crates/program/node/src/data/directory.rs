//! The data directory: created if missing, checked to be writable, and marked with an identity of
//! its own.

use std::fs::{self, DirBuilder, File};
use std::io::Write;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use anyhow::{Context, bail};
use model::Instance;

const FILE: &str = "instance";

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
    create(directory)?;
    mark(directory, folder::DATA_MARKER);
    Ok(())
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
            drop(fs::remove_file(directory.join(".writable.new")));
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
    let (draft, path) = (directory.join(format!("{name}.new")), directory.join(name));
    let written = || -> std::io::Result<()> {
        let mut file =
            File::options().write(true).create(true).truncate(true).mode(mode).open(&draft)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&draft, &path)?;
        File::open(directory)?.sync_all()
    };
    written().with_context(|| {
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

//! Replaces a file in one step.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// Replaces the file at `path` by what `write` writes. After a crash it has the old content or the
/// new one, and on return the new one is durable. The umask applies to `mode`.
pub fn replace(
    path: &Path,
    mode: u32,
    write: &mut dyn FnMut(&mut File) -> io::Result<()>,
) -> io::Result<()> {
    let directory = path.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    // The name is always the same, so that crashes leave at most one draft.
    let name = format!(".{}.new", path.file_name().unwrap_or_default().display());
    drop(fs::remove_file(directory.join(&name)));
    let mut draft =
        tempfile::Builder::new().prefix(&name).rand_bytes(0).make_in(directory, |draft| {
            File::options().write(true).create_new(true).mode(mode).open(draft)
        })?;
    write(draft.as_file_mut())?;
    draft.as_file().sync_all()?;
    draft.persist(path)?;
    File::open(directory)?.sync_all()
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn failed_write_keeps_the_old_file_and_no_draft_stays() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a");
        fs::write(directory.path().join(".a.new"), "of a crash").unwrap();
        replace(&path, 0o600, &mut |file| file.write_all(b"old")).unwrap();
        replace(&path, 0o600, &mut |_| Err(io::ErrorKind::StorageFull.into())).unwrap_err();
        assert_eq!(fs::read(&path).unwrap(), b"old");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 1);
    }
}

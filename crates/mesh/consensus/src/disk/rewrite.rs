//! Gives space back: sled reuses the space of removed entries, but its file never shrinks. So a
//! database that is mostly unused is copied into a new one.
//!
//! The old one is renamed first, and counts for as long as it has that name: a crash at any moment
//! leaves one complete database. All calls block.

use std::path::Path;
use std::{fs, io};

use super::{HOME, config, created, settle, sync_directory};
use crate::disk::identity;

const OLD: &str = "sled.old";
const REPLACED: &str = "sled.replaced";
/// A file up to this size is never worth rewriting.
const SLACK_BYTES: u64 = 64 * 1024 * 1024;
/// sled needs up to about this many times the size of what it stores.
const OVERHEAD: u64 = 4;

/// Undoes or completes a rewrite that was cut short.
pub(super) fn recover(directory: &Path) -> io::Result<()> {
    let remove = |name| match directory.join(name).exists() {
        true => fs::remove_dir_all(directory.join(name)),
        false => Ok(()),
    };
    if directory.join(OLD).exists() {
        remove(HOME)?;
        fs::rename(directory.join(OLD), directory.join(HOME))?;
    }
    remove(REPLACED)
}

/// Whether `db` is much larger on disk than its content needs.
pub(super) fn is_due(db: &sled::Db) -> io::Result<bool> {
    let mut unused = db.size_on_disk()?.saturating_sub(SLACK_BYTES);
    for name in db.tree_names() {
        let mut values = db.open_tree(name)?.iter().values();
        while let Some(value) = values.next().filter(|_| unused > 0) {
            unused = unused.saturating_sub(value?.len() as u64 * OVERHEAD);
        }
    }
    Ok(unused > 0)
}

/// Replaces `old` by a database with the same content, or keeps it if that fails.
pub(super) fn run(directory: &Path, old: sled::Db) -> io::Result<sled::Db> {
    fs::rename(directory.join(HOME), directory.join(OLD))?;
    sync_directory(directory)?;
    let kept = match copy(directory, &old) {
        Ok(new) => {
            fs::rename(directory.join(OLD), directory.join(REPLACED))?;
            tracing::info!("rewrote the log, to give its unused space back");
            new
        }
        Err(error) => {
            tracing::warn!(%error, "the log keeps its unused space");
            old
        }
    };
    sync_directory(directory)?;
    recover(directory)?;
    Ok(kept)
}

fn copy(directory: &Path, old: &sled::Db) -> io::Result<sled::Db> {
    let home = directory.join(HOME);
    let new = config(&home).open()?;
    for name in old.tree_names() {
        let (from, to) = (old.open_tree(&name)?, new.open_tree(&name)?);
        for pair in &from {
            let (key, value) = pair?;
            to.insert(key, value)?;
        }
    }
    let [before, after] = [OLD, HOME].map(|name| fs::File::open(directory.join(name).join("db")));
    identity::carry_over(&new, created(&before?), created(&after?))?;
    settle(directory, &home, &new)?;
    Ok(new)
}

#[cfg(test)]
mod tests {
    use model::Instance;

    use super::*;
    use crate::disk::identity::Stamp;
    use crate::disk::{Disk, released};

    #[tokio::test]
    async fn a_database_that_is_mostly_unused_is_rewritten_and_is_no_copy_afterwards() {
        let home = tempfile::tempdir().unwrap();
        let bytes = || fs::metadata(home.path().join("sled/db")).unwrap().len();
        let disk = Disk::open(home.path()).await.unwrap();
        disk.entries.insert(b"key", b"value").unwrap();
        Stamp::of(Instance(1), &disk).write(&disk).await.unwrap();
        assert!(!disk.has_unused_space().await);
        let file = fs::File::options().write(true).open(home.path().join("sled/db")).unwrap();
        file.set_len(2 * SLACK_BYTES).unwrap();
        assert!(disk.has_unused_space().await);

        let db = disk.files.open.as_ref().unwrap().db.clone();
        let in_use = disk.occupancy();
        drop(disk);
        released(&in_use).await;
        drop(run(home.path(), db).unwrap());
        assert!(bytes() < SLACK_BYTES && !home.path().join(REPLACED).exists());
        let disk = Disk::open(home.path()).await.unwrap();
        assert_eq!(*disk.entries.get(b"key").unwrap().unwrap(), *b"value");
        assert_eq!(Stamp::read(&disk).unwrap(), Some(Stamp::of(Instance(1), &disk)));
    }

    #[test]
    fn a_rewrite_that_was_cut_short_leaves_the_old_database() {
        let home = tempfile::tempdir().unwrap();
        for name in [HOME, OLD] {
            fs::create_dir(home.path().join(name)).unwrap();
            fs::write(home.path().join(name).join("db"), name).unwrap();
        }
        recover(home.path()).unwrap();
        assert_eq!(fs::read_to_string(home.path().join("sled/db")).unwrap(), OLD);
    }
}

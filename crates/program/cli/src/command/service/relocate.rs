//! Moves a data directory so that exactly one copy can start, wherever the move is interrupted.
//!
//! The copy is made in a staging directory beside the target, with hard links where these work. The
//! original then gets a marker, which holds only once that staging directory is gone
//! (`node::directory::moved_to`). So one rename ends the original and begins the copy.

use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt, lchown, symlink};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use node::directory::{self, MOVED};
use terminal::output;
use terminal::units::size;

use super::changes::{remove, replace};
use super::systemd::{self, Owner};

/// Checks, while the node still runs, that `from` can move to `to`, and has no files of others.
/// `node_file` may name further entries.
pub(super) fn check(from: &Path, to: &Path, node_file: &str) -> anyhow::Result<()> {
    let device = |path: &Path| fs::symlink_metadata(path).map(|it| it.dev()).ok();
    let place = from.display();
    let is_named = |name: &Path| {
        ["\"", "/"]
            .iter()
            .any(|end| node_file.contains(&format!("{}{end}", to.join(name).display())))
    };
    for entry in entries(from)? {
        if let Some(name) = foreign_file(from, &entry, &is_named)? {
            bail!(
                "{place} also has {}, which is not the node's and would move with it: move that away, or \
                 stop the node and move its files into a directory of their own",
                name.display()
            );
        }
        ensure!(
            !entry.is_dir() || device(&entry) == device(from),
            "{} is a mount point, which cannot move: mount it elsewhere, and name that place in node.toml",
            entry.display()
        );
    }
    let parent = to.parent().context("the directory has no parent")?;
    ensure!(
        !to.is_symlink() && device(to).is_none_or(|it| Some(it) == device(parent)),
        "{} is a link or a mount point, and the node's directory must take its place: for a cache on that \
         volume, mount it elsewhere, and set cache.disk.path",
        to.display()
    );
    if device(from) != device(parent) {
        let volume = rustix::fs::statvfs(parent)?;
        let needed = bytes(from)?;
        let free = volume.f_bavail * volume.f_frsize;
        ensure!(
            needed < free,
            "the node has {}, and {} has only {} free",
            size(needed),
            parent.display(),
            size(free)
        );
    }
    Ok(())
}

/// The first file at or below `entry` of the data directory `from` that is not the node's.
fn foreign_file(
    from: &Path,
    entry: &Path,
    is_named: &dyn Fn(&Path) -> bool,
) -> anyhow::Result<Option<PathBuf>> {
    let name = entry.strip_prefix(from)?;
    let is_own_entry =
        name.iter().next().is_some_and(|it| directory::is_own(&it.to_string_lossy()));
    if !is_own_entry {
        return Ok((!is_named(name)).then(|| name.to_owned()));
    }
    // What a link leads to stays where it is.
    if entry.is_symlink() {
        return Ok(None);
    }
    if !entry.is_dir() {
        return Ok((!directory::is_own_file(name) && !is_named(name)).then(|| name.to_owned()));
    }
    let mut found = entries(entry)?.into_iter().map(|it| foreign_file(from, &it, is_named));
    found.find_map(Result::transpose).transpose()
}

/// Moves `from`, whose node is stopped, and gives it `node_file`. Nothing may be at `to` but the
/// marker of an earlier move. After an error, `from` is the copy that can start.
pub(super) fn relocate(from: &Path, to: &Path, node_file: &str) -> anyhow::Result<()> {
    ensure!(is_vacant(to), "{} is not empty", to.display());
    let staging = directory::staging(to);
    abandon(from)?;
    remove(&staging)?;
    let moved = stage(from, &staging, node_file).and_then(|()| {
        replace(&from.join(MOVED), format!("{}\n", to.display()).as_bytes(), 0o644)?;
        File::open(from)?.sync_all()?;
        remove(&to.join(MOVED))?;
        fs::rename(&staging, to).with_context(|| format!("{} cannot be replaced", to.display()))
    });
    if moved.is_err() {
        remove(&from.join(MOVED))?;
        remove(&staging)?;
    }
    moved?;
    to.parent().map_or(Ok(()), |parent| File::open(parent)?.sync_all())?;
    Ok(())
}

/// Removes what a move away from `from` has left, if it was interrupted before its rename.
pub(super) fn abandon(from: &Path) -> anyhow::Result<()> {
    let Ok(target) = fs::read_to_string(from.join(MOVED)) else { return Ok(()) };
    ensure!(directory::moved_to(from).is_none(), "the node of {} has moved", from.display());
    // In this order, or the marker would begin to hold.
    remove(&from.join(MOVED))?;
    remove(&directory::staging(Path::new(target.trim_end_matches('\n')))).map(drop)
}

/// Whether a move may go to `directory`.
pub(super) fn is_vacant(directory: &Path) -> bool {
    entries(directory)
        .is_ok_and(|all| all.iter().all(|it| it.ends_with(MOVED) || it.ends_with("lost+found")))
        || !directory.exists()
}

/// Deletes what a move has left in `from`, but for the marker.
pub(super) fn clear(from: &Path) -> anyhow::Result<()> {
    let mut all = entries(from)?;
    // The instance says whose files these are, if this is interrupted.
    all.sort_by_key(|it| it.ends_with("instance"));
    all.iter().filter(|it| !it.ends_with(MOVED)).try_for_each(|it| remove(it).map(drop))
}

/// The directory itself comes last: systemd repairs the owners below it only if its own is wrong.
pub(super) fn give(path: &Path, owner: Owner) -> anyhow::Result<()> {
    if fs::symlink_metadata(path)?.is_dir() {
        entries(path)?.iter().try_for_each(|it| give(it, owner))?;
    }
    lchown(path, Some(owner.user), Some(owner.group)).with_context(|| path.display().to_string())
}

fn stage(from: &Path, staging: &Path, node_file: &str) -> anyhow::Result<()> {
    staging.parent().map_or(Ok(()), fs::create_dir_all)?;
    let mut is_copied = false;
    duplicate(from, staging, &mut is_copied)?;
    output::clear_progress();
    let file = staging.join("node.toml");
    replace(&file, node_file.as_bytes(), file.metadata()?.mode() & 0o777)?;
    // A node takes a copied log for a backup, and would not vote with it.
    if is_copied && directory::read(staging)?.is_some() {
        let program = std::env::current_exe()?;
        let arguments = ["recover", "--moved", "--data-dir", &staging.to_string_lossy()];
        systemd::run(&program.to_string_lossy(), &arguments)?;
    }
    let found = from.metadata()?;
    give(staging, Owner { user: found.uid(), group: found.gid() })?;
    Ok(rustix::fs::syncfs(File::open(staging)?)?)
}

fn duplicate(from: &Path, to: &Path, is_copied: &mut bool) -> anyhow::Result<()> {
    let found = fs::symlink_metadata(from)?;
    let place = || format!("cannot copy {}", from.display());
    if found.is_dir() {
        fs::create_dir(to)
            .and_then(|()| fs::set_permissions(to, found.permissions()))
            .with_context(place)?;
        for entry in entries(from)? {
            duplicate(&entry, &to.join(entry.strip_prefix(from)?), is_copied)?;
        }
    } else if found.is_symlink() {
        // A relative link may lead out of the directory.
        let target = fs::read_link(from)?;
        let leaves = target.starts_with("..");
        symlink(if leaves { fs::canonicalize(from).unwrap_or(target) } else { target }, to)
            .with_context(place)?;
    } else if found.is_file() && fs::hard_link(from, to).is_err() {
        output::progress(format!("copying {} ({})", from.display(), size(found.len())));
        fs::copy(from, to).with_context(place)?;
        *is_copied |= from.ends_with("raft/lock");
    }
    Ok(())
}

fn bytes(path: &Path) -> anyhow::Result<u64> {
    match fs::symlink_metadata(path)? {
        found if found.is_dir() => entries(path)?.iter().map(|it| bytes(it)).sum(),
        found => Ok(found.len()),
    }
}

fn entries(directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let all = fs::read_dir(directory).and_then(|all| all.map(|it| Ok(it?.path())).collect());
    all.with_context(|| directory.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(root: &Path) -> PathBuf {
        let from = root.join("home/node");
        fs::create_dir_all(from.join("cache")).unwrap();
        fs::write(from.join("cache/objects"), "copies").unwrap();
        fs::write(from.join("node.toml"), "old").unwrap();
        from
    }

    fn can_start(directory: &Path) -> bool {
        directory.join("node.toml").exists() && directory::moved_to(directory).is_none()
    }

    #[test]
    fn one_copy_can_start_after_a_move_and_after_the_move_back() {
        let root = tempfile::tempdir().unwrap();
        let from = node(root.path());
        let to = root.path().join("lib/shoal");
        relocate(&from, &to, "new").unwrap();
        assert_eq!([&from, &to].map(|it| can_start(it)), [false, true]);
        assert_eq!(fs::read_to_string(from.join("node.toml")).unwrap(), "old");
        clear(&from).unwrap();
        relocate(&to, &from, "old").unwrap();
        assert_eq!([&from, &to].map(|it| can_start(it)), [true, false]);
        assert_eq!(fs::read_to_string(from.join("cache/objects")).unwrap(), "copies");
    }

    #[test]
    fn the_original_starts_until_the_rename() {
        let root = tempfile::tempdir().unwrap();
        let from = node(root.path());
        let to = root.path().join("shoal");
        stage(&from, &directory::staging(&to), "new").unwrap();
        fs::write(from.join(MOVED), format!("{}\n", to.display())).unwrap();
        assert_eq!([&from, &to].map(|it| can_start(it)), [true, false]);
        fs::write(from.join("later"), "").unwrap();
        relocate(&from, &to, "new").unwrap();
        assert!(to.join("later").exists() && !to.join(MOVED).exists());
    }

    #[test]
    fn a_directory_with_files_of_the_user_does_not_move() {
        let root = tempfile::tempdir().unwrap();
        let from = node(root.path());
        let to = root.path().join("shoal");
        check(&from, &to, "").unwrap();
        fs::write(from.join("main.c"), "").unwrap();
        assert!(check(&from, &to, "").unwrap_err().to_string().contains("also has main.c"));
        check(&from, &to, &format!("countries_file = \"{}/main.c\"", to.display())).unwrap();
    }

    #[test]
    fn files_of_the_user_do_not_move_with_directories_of_the_same_name() {
        let root = tempfile::tempdir().unwrap();
        let from = node(root.path());
        let to = root.path().join("shoal");
        let create = |file: &str| {
            fs::create_dir_all(from.join(file).parent().unwrap()).unwrap();
            fs::write(from.join(file), "").unwrap();
        };
        for file in
            ["logs/a/shop.2026-12-24-04.1f0a3c55.gz", "history/traffic.sqlite-wal", "raft/db"]
        {
            create(file);
        }
        for file in ["logs/app/error.log", "history/2026.md", "cache/thumbnail.png"] {
            check(&from, &to, "").unwrap();
            create(file);
            assert!(check(&from, &to, "").unwrap_err().to_string().contains(file));
            fs::remove_file(from.join(file)).unwrap();
        }
    }

    #[test]
    fn other_data_is_not_overwritten() {
        let root = tempfile::tempdir().unwrap();
        let (from, to) = (node(root.path()), node(&root.path().join("other")));
        assert!(relocate(&from, &to, "new").is_err());
        assert!(can_start(&from) && can_start(&to));
    }
}

//! Opens the sandbox of a service for the files and folders that it needs, and for no others.
//!
//! The units hide homes and `/tmp`. A path there is reached through a bind mount of its parent, not
//! of itself: a build deletes its folder, and the mount would stay on the deleted one.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::{MetadataExt, lchown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use anyhow::{Context, ensure};

use super::acl;
use super::changes::Changes;
use super::systemd::{Owner, Service};
use crate::command::serve::shell_word;

/// What `ProtectHome` and `PrivateTmp` hide.
const HIDDEN: [&str; 6] = ["/home", "/root", "/run/user", "/tmp", "/var/tmp", "/var/home"];
/// Begins a line that names a directory with an entry for the service in its ACL.
const ACL_LINE: &str = "# ACL: ";
/// All that the directory of a disk cache has.
const CACHE_FILES: [&str; 3] = ["objects", folder::CACHE_MARKER, "lost+found"];

/// What a service does with a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Read,
    /// It connects to a Unix socket.
    Connect,
    Write,
    /// It writes, and the directory is its own.
    Cache,
}

/// Writes the settings of `service` for these absolute paths. Fails if its user lacks a right.
pub(super) fn open(
    service: Service,
    user: Owner,
    needed: &[(PathBuf, Access)],
    changes: &mut Changes,
) -> anyhow::Result<()> {
    let mut lines = BTreeSet::from_iter(with_acl(service).iter().map(|it| acl_line(it)));
    for (given, access) in needed {
        ensure!(
            !given.to_string_lossy().contains(char::is_control),
            "{given:?}: choose another path"
        );
        if *access == Access::Cache {
            take_cache(given, user, changes)?;
        }
        // A link may lead into a home, or out of it.
        let real = fs::canonicalize(given).unwrap_or_else(|_| given.clone());
        for path in [given, &real] {
            lines.extend(setting(path, *access));
            let mount = mount(path, *access).filter(|it| it.is_dir());
            if let Some(mount) = mount.filter(|it| *it != path)
                && !may(user, mount, "-x", Path::new("."))?
            {
                allow_search(service, user, mount, changes)?;
                lines.insert(acl_line(mount));
            }
        }
        check(service, user, &real, *access)?;
    }
    let text = format!(
        "# Written by shoal service install, anew each time. For more, use `systemctl edit {}`.\n\
         [Service]\nProtectHome=tmpfs\n{}",
        service.name,
        String::from_iter(lines.iter().map(|it| format!("{it}\n")))
    );
    if changes.write(&service.paths_file(), text.as_bytes(), 0o644)? {
        let paths = needed.iter().map(|(it, _)| it.display().to_string());
        paths.for_each(|path| {
            changes.say(format!("{path} stays in its place, and the service can use it"))
        });
    }
    Ok(())
}

/// Removes the entries that [`open`] has added to ACLs.
pub(super) fn close(service: Service, changes: &mut Changes) {
    let Some(user) = service.user() else { return };
    for directory in with_acl(service) {
        if acl::set_search(&directory, user.user, false).is_ok() {
            changes.say(format!(
                "removed {} from the ACL of {}",
                service.name,
                directory.display()
            ));
        }
    }
}

fn with_acl(service: Service) -> Vec<PathBuf> {
    let text = fs::read_to_string(service.paths_file()).unwrap_or_default();
    text.lines()
        .filter_map(|line| line.strip_prefix(ACL_LINE))
        .map(|it| it.trim_end_matches('/').into())
        .collect()
}

/// It ends with a slash, since a backslash there would continue the line.
fn acl_line(directory: &Path) -> String {
    format!("{ACL_LINE}{}/", directory.display())
}

/// The directory or file that is mounted for `path`, if the service would not see that.
fn mount(path: &Path, access: Access) -> Option<&Path> {
    let hidden = HIDDEN.iter().map(Path::new).find(|it| path.starts_with(it))?;
    match access {
        Access::Read | Access::Connect if path != hidden => path.parent(),
        _ => Some(path),
    }
}

/// The line of the unit for `path`. The prefix `-` lets the service start while that is missing.
fn setting(path: &Path, access: Access) -> Option<String> {
    let is_written = matches!(access, Access::Write | Access::Cache);
    let (key, path) = match (mount(path, access), is_written) {
        (Some(mount), false) => ("BindReadOnlyPaths", mount),
        (Some(mount), true) => ("BindPaths", mount),
        (None, true) => ("ReadWritePaths", path),
        (None, false) => return None,
    };
    let escaped =
        path.to_string_lossy().replace('\\', "\\\\").replace('"', "\\\"").replace('%', "%%");
    Some(format!("{key}=\"-{escaped}\""))
}

fn allow_search(
    service: Service,
    user: Owner,
    directory: &Path,
    changes: &mut Changes,
) -> anyhow::Result<()> {
    let place = directory.display();
    acl::set_search(directory, user.user, true).with_context(|| {
        format!(
            "{place} is private, and takes no ACL: serve a folder that is one level further down"
        )
    })?;
    changes.say(format!(
        "{place} is private: its ACL now lets the user {} pass through it, but not list it",
        service.name
    ));
    let directory = directory.to_owned();
    changes.on_undo(move || Ok(acl::set_search(&directory, user.user, false)?));
    Ok(())
}

/// Gives the service a directory that has nothing but a disk cache.
fn take_cache(directory: &Path, user: Owner, changes: &mut Changes) -> anyhow::Result<()> {
    let Ok(entries) = fs::read_dir(directory) else { return Ok(()) };
    let entries = Vec::from_iter(entries.flatten().map(|it| it.path()));
    if entries.iter().all(|it| CACHE_FILES.iter().any(|name| it.ends_with(name))) {
        for path in entries.into_iter().chain([fs::canonicalize(directory)?]) {
            let before = fs::symlink_metadata(&path)?;
            lchown(&path, Some(user.user), Some(user.group))?;
            changes.on_undo(move || Ok(lchown(path, Some(before.uid()), Some(before.gid()))?));
        }
    }
    Ok(())
}

fn check(service: Service, user: Owner, path: &Path, access: Access) -> anyhow::Result<()> {
    let (name, place) = (service.name, shell_word(path));
    let (tests, advice): (&[&str], _) = match access {
        Access::Read if path.is_dir() => {
            (&["-r", "-x"], format!("run `chmod -R o+rX {place}`, and build with `umask 022`"))
        }
        Access::Read => {
            (&["-r"], "move it into the data directory, and change its key in node.toml".to_owned())
        }
        Access::Connect => (
            &["-w"],
            format!("have its application create it so that the user {name} can write to it"),
        ),
        Access::Write | Access::Cache => (&["-w"], format!("give it to the user {name}")),
    };
    // The service needs no right above its mount.
    let start = mount(path, access).map_or(Path::new("/"), |it| match it.is_dir() {
        true => it,
        false => it.parent().unwrap_or(it),
    });
    let below = Path::new(".").join(path.strip_prefix(start)?);
    for test in tests.iter().filter(|_| path.exists()) {
        ensure!(
            may(user, start, test, &below)?,
            "the user {name} may not use {place}: {advice}, and check the directories above it"
        );
    }
    if access == Access::Read && path.is_dir() {
        // Names with a dot are not served, and a link may lead where only the sandbox has a way.
        let served = ["-mindepth", "1", "-name", ".*", "-prune", "-o", "!", "-type", "l"];
        let closed = ["(", "!", "-readable", "-o", "-type", "d", "!", "-executable", ")"];
        let mut find = Command::new("/usr/bin/find");
        find.arg(&below).args(served).args(closed).args(["-printf", "%P", "-quit"]);
        let first = String::from_utf8_lossy(&run_as(user, start, &mut find)?.stdout).into_owned();
        ensure!(
            first.is_empty(),
            "the user {name} may not read {first} in {place}: if it is private, move it out of the \
             served folder; otherwise {advice}"
        );
    }
    Ok(())
}

fn may(user: Owner, directory: &Path, test: &str, path: &Path) -> anyhow::Result<bool> {
    Ok(run_as(user, directory, Command::new("/usr/bin/test").arg(test).arg(path))?.status.success())
}

/// Runs `command` in `directory`, which `user` may be unable to reach by its path.
fn run_as(user: Owner, directory: &Path, command: &mut Command) -> anyhow::Result<Output> {
    let before = std::env::current_dir();
    std::env::set_current_dir(directory).with_context(|| directory.display().to_string())?;
    let ended = command.uid(user.user).gid(user.group).output();
    before.and_then(std::env::set_current_dir).or_else(|_| std::env::set_current_dir("/"))?;
    ended.with_context(|| format!("cannot run {}", command.get_program().display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_hidden_or_written_paths_need_a_setting() {
        for (path, access, expected) in [
            ("/home/a/site/dist", Access::Read, r#"BindReadOnlyPaths="-/home/a/site""#),
            (
                "/home/a/100% \"b\"/dist",
                Access::Read,
                r#"BindReadOnlyPaths="-/home/a/100%% \"b\"""#,
            ),
            ("/tmp/app/app.sock", Access::Connect, r#"BindReadOnlyPaths="-/tmp/app""#),
            ("/root", Access::Read, r#"BindReadOnlyPaths="-/root""#),
            ("/home/a/cache", Access::Cache, r#"BindPaths="-/home/a/cache""#),
            ("/mnt/ssd", Access::Cache, r#"ReadWritePaths="-/mnt/ssd""#),
            ("/srv/www", Access::Read, ""),
            ("/homepage/dist", Access::Read, ""),
        ] {
            assert_eq!(setting(Path::new(path), access).unwrap_or_default(), expected);
        }
    }
}

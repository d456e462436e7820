//! The service of a node.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use node::directory;
use toml_edit::DocumentMut;

use super::changes::{Changes, remove};
use super::node_paths::{self, Directories, Paths};
use super::relocate::{self, relocate};
use super::sandbox::{self, Access};
use super::systemd::{self, CONNECTOR, NODE, Owner};
use super::{connector, running};
use crate::command::serve::{
    DEFAULT_DATA_DIR, SERVICE_DATA_DIR as DATA_DIR, node_file, shell_word,
};

const UNIT: &str = include_str!("../../../../../../cluster/systemd/shoal.service");
const VARIABLES_FILE: &str = "/etc/default/shoal";

/// Moves the node in `given` into the service, or else upgrades that. Returns the service's name.
pub(super) async fn install(
    given: Option<PathBuf>,
    caller: Option<u32>,
    changes: &mut Changes,
) -> anyhow::Result<&'static str> {
    let Some(source) = source(given.as_deref())? else {
        return connector::upgrade(changes).await;
    };
    NODE.remember_state(changes);
    if let Err(error) = set_up(&source, caller, changes).await {
        let outcome = match changes.undo() {
            true if source == Path::new(DATA_DIR) => "the service is as it was".to_owned(),
            true if running::find(&source).is_some() => {
                "everything is undone, and the node still runs".to_owned()
            }
            true => format!(
                "everything is undone, but the node is not running: `shoal serve --data-dir {}` starts it",
                shell_word(&source)
            ),
            false => "not everything is undone: repeat the command".to_owned(),
        };
        bail!("{error:#}\n{outcome}");
    }
    if CONNECTOR.own_unit().is_some() {
        systemd::run("systemctl", &["try-restart", CONNECTOR.name])?;
    }
    changes.say(format!(
        "Its settings are in {DATA_DIR}/node.toml. `shoal status` shows the node, and \
         `sudo journalctl -u shoal` its log."
    ));
    Ok(NODE.name)
}

/// The data directory with the node: the given one or the service's. `None` if the machine has only
/// a connector.
fn source(given: Option<&Path>) -> anyhow::Result<Option<PathBuf>> {
    let target = Path::new(DATA_DIR);
    let has_node = |it: &Path| node_file::path(it).exists() && directory::moved_to(it).is_none();
    let place = given.unwrap_or(Path::new(DEFAULT_DATA_DIR));
    let source = fs::canonicalize(place).unwrap_or_else(|_| place.to_owned());
    if has_node(&source) && fs::canonicalize(target).ok().as_ref() != Some(&source) {
        // An undo was interrupted.
        if directory::moved_to(target).as_ref() == Some(&source) {
            remove(target)?;
        }
        ensure!(
            relocate::is_vacant(target),
            "{DATA_DIR} has the data of another node, which is never overwritten. To upgrade that \
             node's service, add --data-dir {DATA_DIR}. To put the node of this directory in its \
             place, first delete it with `shoal service uninstall --delete-data`"
        );
        return Ok(Some(source));
    }
    let has_moved = directory::moved_to(&source).is_some();
    if has_node(target) && (given.is_none() || has_moved || has_node(&source)) {
        relocate::abandon(target)?;
        remove(&directory::staging(&source))?;
        // A move was interrupted after the rename.
        if has_moved && directory::read(&source)? == directory::read(target)? {
            relocate::clear(&source)?;
        }
        return Ok(Some(target.to_owned()));
    }
    ensure!(
        given.is_none() && CONNECTOR.own_unit().is_some(),
        "there is no node in {}: run this where you ran `shoal serve`, or give its --data-dir",
        place.display()
    );
    Ok(None)
}

async fn set_up(source: &Path, caller: Option<u32>, changes: &mut Changes) -> anyhow::Result<()> {
    let target = Path::new(DATA_DIR);
    let is_move = source != target;
    let process = running::find(source).filter(|_| is_move);
    let before = node_file::read(source)?;
    // First, since the errors of toml_edit quote their line.
    node::config::parse_table(&before).context(node_file::path(source).display().to_string())?;
    let mut file: DocumentMut = before.parse()?;
    let working = match process {
        Some(id) => fs::read_link(format!("/proc/{id}/cwd"))?,
        None if is_move => std::env::current_dir()?,
        None => "/".into(),
    };
    let directories = Directories { working: &working, from: source, to: target };
    let Paths { outside: mut needed, secrets } = node_paths::rewrite(&mut file, &directories);
    needed.extend(linked_directories(source));
    let secrets = secrets.into_iter().map(|(from, to)| {
        anyhow::Ok((fs::read(&from).with_context(|| from.display().to_string())?, from, to))
    });
    let secrets = secrets.collect::<anyhow::Result<Vec<_>>>()?;
    if is_move {
        relocate::check(source, target, &file.to_string())?;
        let variables = running::variables(process.or(caller).unwrap_or_else(std::process::id));
        save_variables(&variables, &working, changes)?;
    }
    needed.extend(paths_in_variables());

    let user = NODE.create_user(changes)?;
    admit_caller(changes)?;
    sandbox::open(NODE, user, &needed, changes)?;
    let program = systemd::install_program(changes)?;
    let unit = &UNIT[UNIT.find("[Unit]").unwrap_or_default()..];
    NODE.write_unit(
        &unit
            .replace("=shoal serve", &format!("={program} serve"))
            .replace("=shoal node", &format!("={program} node")),
        changes,
    )?;
    if let Some(id) = process {
        running::stop(id, source).await?;
        changes.say(format!("stopped the node (process {id})"));
    }
    if is_move {
        move_node(source, before, &file.to_string(), changes)?;
    }
    for (content, from, to) in secrets {
        changes.write(&to, &content, 0o600)?;
        changes.say(format!(
            "copied {} to {}, which the service reads",
            from.display(),
            to.display()
        ));
    }
    // The files of a running service are its own, and come and go.
    if target.metadata()?.uid() != user.user || is_move {
        relocate::give(target, user)?;
        systemd::relabel(DATA_DIR);
    }
    NODE.start(changes).await
}

/// Lets the account that has called sudo use the admin port, which admits the group `shoal`.
fn admit_caller(changes: &mut Changes) -> anyhow::Result<()> {
    let Some(name) = std::env::var("SUDO_USER").ok().filter(|it| it != "root") else {
        return Ok(());
    };
    if !systemd::run("id", &["-Gn", &name])?.split(' ').any(|group| group == NODE.name) {
        systemd::run("usermod", &["-aG", NODE.name, &name])?;
        changes.say(format!("added {name} to the group shoal, whose members may manage the node"));
        changes.on_undo(move || systemd::run("gpasswd", &["-d", &name, NODE.name]).map(drop));
    }
    Ok(())
}

fn move_node(
    source: &Path,
    before: String,
    after: &str,
    changes: &mut Changes,
) -> anyhow::Result<()> {
    let target = Path::new(DATA_DIR);
    let _lock = running::lock(source)?;
    let found = source.metadata()?;
    let owner = Owner { user: found.uid(), group: found.gid() };
    relocate(source, target, after)?;
    let from = source.to_owned();
    // The service may have written its log, so the node moves back, and no earlier copy is used.
    changes.on_undo(move || {
        relocate::clear(&from)?;
        relocate::give(target, owner)?;
        relocate(target, &from, &before)?;
        remove(target).map(drop)
    });
    relocate::clear(source)?;
    changes.say(format!(
        "moved {} to {DATA_DIR}, with its settings and its disk cache",
        source.display()
    ));
    Ok(())
}

/// The directories of a node that are links to other directories, such as a cache on another disk.
fn linked_directories(data_dir: &Path) -> Vec<(PathBuf, Access)> {
    let all = [("cache", Access::Cache), ("logs", Access::Write), ("history", Access::Write)];
    let links = all.into_iter().map(|(name, access)| (data_dir.join(name), access));
    let real = links.filter_map(|(link, access)| Some((fs::canonicalize(link).ok()?, access)));
    real.filter(|(path, _)| !path.starts_with(data_dir)).collect()
}

/// A service inherits no variables. The flags are in the node's file, where the defaults of a
/// package must not replace them.
fn save_variables(
    variables: &[(String, String)],
    working: &Path,
    changes: &mut Changes,
) -> anyhow::Result<()> {
    let mut text =
        "# Flags and variables of the service `shoal`. After a change: systemctl restart shoal\n\
        # Its settings are in /var/lib/shoal/node.toml.\nSHOAL_FLAGS=\"\"\n"
            .to_owned();
    for (name, value) in variables {
        let value =
            if is_path(name) { working.join(value).display().to_string() } else { value.clone() };
        let escaped = ['\\', '"', '$', '`']
            .iter()
            .fold(value, |it, sign| it.replace(*sign, &format!("\\{sign}")));
        text += &format!("{name}=\"{escaped}\"\n");
    }
    changes.write(Path::new(VARIABLES_FILE), text.as_bytes(), 0o600)?;
    if !variables.is_empty() {
        let names = Vec::from_iter(variables.iter().map(|(name, _)| name.as_str())).join(", ");
        changes.say(format!("saved {names} in {VARIABLES_FILE}"));
    }
    Ok(())
}

fn is_path(variable: &str) -> bool {
    ["AWS_SHARED_CREDENTIALS_FILE", "SSL_CERT_FILE", "SSL_CERT_DIR"].contains(&variable)
}

fn paths_in_variables() -> Vec<(PathBuf, Access)> {
    let text = fs::read_to_string(VARIABLES_FILE).unwrap_or_default();
    let values = text.lines().filter_map(|it| it.split_once('=')).filter(|(name, _)| is_path(name));
    let paths = values.map(|(_, value)| PathBuf::from(value.trim_matches('"')));
    paths.filter(|it| it.is_absolute()).map(|it| (it, Access::Read)).collect()
}

/// Returns the service's name.
pub(super) fn uninstall(deletes_data: bool, changes: &mut Changes) -> anyhow::Result<&'static str> {
    let has_data = Path::new(DATA_DIR).exists();
    ensure!(
        NODE.is_installed() || (has_data && deletes_data),
        "this machine has no service `shoal`{}",
        if CONNECTOR.is_installed() { ": for its connector, add --tunnel" } else { "" }
    );
    sandbox::close(NODE, changes);
    NODE.remove(changes)?;
    if !deletes_data {
        changes.say(format!(
            "The node's data stays in {DATA_DIR}: `shoal service install` starts it again, and \
             `shoal service uninstall --delete-data` deletes it."
        ));
        return Ok(NODE.name);
    }
    let _lock = running::lock(Path::new(DATA_DIR))?;
    for path in [DATA_DIR, "/var/cache/shoal", "/var/log/shoal", VARIABLES_FILE] {
        if remove(Path::new(path))? {
            changes.say(format!("deleted {path}"));
        }
    }
    changes.say("If its mesh goes on, run `shoal delete node NAME` on another node.".to_owned());
    Ok(NODE.name)
}

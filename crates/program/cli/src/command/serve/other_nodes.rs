//! This user's nodes on the machine, so that a start in the wrong directory does not go unnoticed.

use std::fs;
use std::path::{Path, PathBuf};

use node::directory;
use terminal::output;

use super::{SERVICE_DATA_DIR, node_file};

/// Directories that are remembered, and those that are named.
const REMEMBERED_MAX: usize = 20;
const NAMED_MAX: usize = 3;

/// Adds `data_dir` to the list. A user without a home has none.
pub(super) fn remember(data_dir: &Path) {
    let Some((file, data_dir)) = file().zip(fs::canonicalize(data_dir).ok()) else { return };
    let mut all = listed();
    if !all.contains(&data_dir) && data_dir != Path::new(SERVICE_DATA_DIR) {
        all.insert(0, data_dir);
        let lines = all.iter().take(REMEMBERED_MAX).map(|it| format!("{}\n", it.display()));
        let parent = file.parent().map_or(Ok(()), fs::create_dir_all);
        drop(parent.and_then(|()| fs::write(&file, String::from_iter(lines))));
    }
}

/// Names the nodes besides that in `data_dir`, each with the command that starts it.
pub(super) fn print(data_dir: &Path) {
    let own = fs::canonicalize(data_dir).ok();
    let others = listed().into_iter().filter(|it| Some(it) != own.as_ref()).take(NAMED_MAX);
    let commands = String::from_iter(
        others.map(|it| format!("\n  shoal serve --data-dir {}", shell_word(&it))),
    );
    if !commands.is_empty() {
        output::note(format!(
            "You have another node on this machine. To start that one instead:{commands}"
        ));
    }
    let service = Path::new(SERVICE_DATA_DIR);
    if service.exists() && own.as_deref() != Some(service) {
        output::note(format!(
            "This machine has another node, in {0}: `systemctl status shoal` says whether it runs, \
             and `shoal service install --data-dir {0}` starts it.",
            service.display()
        ));
    }
}

/// `path` as it can be pasted into a shell.
pub(crate) fn shell_word(path: &Path) -> String {
    let text = path.display().to_string();
    match text.chars().all(|it| it.is_alphanumeric() || "/._-".contains(it)) {
        true => text,
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}

/// Those that still have a node, the newest first.
fn listed() -> Vec<PathBuf> {
    let text = file().and_then(|file| fs::read_to_string(file).ok()).unwrap_or_default();
    let has_node = |it: &PathBuf| node_file::path(it).exists() && directory::moved_to(it).is_none();
    text.lines().map(PathBuf::from).filter(has_node).collect()
}

fn file() -> Option<PathBuf> {
    Some(state_directory()?.join("nodes"))
}

/// Where commands keep what they remember for this account.
pub(crate) fn state_directory() -> Option<PathBuf> {
    let variable = |name| std::env::var_os(name).map(PathBuf::from).filter(|it| it.is_absolute());
    let state =
        variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")))?;
    Some(state.join("shoal"))
}

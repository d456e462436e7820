//! What an installation has changed on the machine, to say it and to take it back.

use std::fs;
use std::io::{ErrorKind, Write};
use std::path::Path;

use anyhow::Context;
use terminal::output;

type Undo = Box<dyn FnOnce() -> anyhow::Result<()>>;

pub(super) struct Changes {
    is_json: bool,
    steps: Vec<String>,
    undos: Vec<Undo>,
}

impl Changes {
    pub(super) fn new(is_json: bool) -> Changes {
        Changes { is_json, steps: Vec::new(), undos: Vec::new() }
    }

    pub(super) fn steps(&self) -> &[String] {
        &self.steps
    }

    pub(super) fn say(&mut self, step: String) {
        if !self.is_json {
            output::clear_progress();
            output::line(&step);
        }
        self.steps.push(step);
    }

    pub(super) fn on_undo(&mut self, undo: impl FnOnce() -> anyhow::Result<()> + 'static) {
        self.undos.push(Box::new(undo));
    }

    /// Takes all changes back, the last one first. Returns whether all are undone.
    pub(super) fn undo(&mut self) -> bool {
        let errors = Vec::from_iter(self.undos.drain(..).rev().filter_map(|undo| undo().err()));
        errors.iter().for_each(output::error);
        errors.is_empty()
    }

    /// Gives `path` this content. Returns whether it had another.
    pub(super) fn write(&mut self, path: &Path, content: &[u8], mode: u32) -> anyhow::Result<bool> {
        let before = match fs::read(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            read => Some(read.with_context(|| path.display().to_string())?),
        };
        if before.as_deref() == Some(content) {
            return Ok(false);
        }
        replace(path, content, mode)?;
        let path = path.to_owned();
        self.on_undo(move || match before {
            Some(before) => replace(&path, &before, mode),
            None => remove(&path).map(drop),
        });
        Ok(true)
    }
}

/// Writes a file in one step, which also works for a program that is running.
pub(super) fn replace(path: &Path, content: &[u8], mode: u32) -> anyhow::Result<()> {
    let made = path.parent().map_or(Ok(()), fs::create_dir_all);
    made.and_then(|()| text::replace(path, mode, &mut |file| file.write_all(content)))
        .with_context(|| path.display().to_string())
}

/// Removes a file, a link or a whole directory. Returns whether it existed.
pub(super) fn remove(path: &Path) -> anyhow::Result<bool> {
    let removed = match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
        Ok(found) if found.is_dir() => fs::remove_dir_all(path),
        Ok(_) | Err(_) => fs::remove_file(path),
    };
    removed.map(|()| true).with_context(|| format!("cannot remove {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undo_brings_back_the_earlier_files() {
        let directory = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "sub/new"].map(|it| directory.path().join(it));
        fs::write(&old, "1").unwrap();
        let mut changes = Changes::new(true);
        assert!(!changes.write(&old, b"1", 0o644).unwrap());
        for (path, content) in [(&old, b"2"), (&old, b"3"), (&new, b"4")] {
            assert!(changes.write(path, content, 0o644).unwrap());
        }
        assert!(changes.undo());
        assert_eq!((fs::read_to_string(old).unwrap().as_str(), new.exists()), ("1", false));
    }
}

//! The fenced code blocks of the manual, read when a test runs.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

/// One fenced block.
pub(crate) struct Block {
    /// `FILE:LINE` of its opening fence.
    pub(crate) place: String,
    pub(crate) language: String,
    pub(crate) text: String,
}

impl Block {
    /// The lines of a shell block, without comments.
    pub(crate) fn commands(&self) -> impl Iterator<Item = &str> {
        let lines = self.text.lines().map(|line| line.split(" #").next().unwrap_or(line).trim());
        lines.filter(|line| !line.is_empty() && !line.starts_with('#'))
    }
}

/// `README.md` and all pages below `docs`, relative to the repository's root.
pub(crate) fn pages() -> Result<Vec<PathBuf>> {
    pages_in(Path::new(""))
}

/// The same of the manual in `top`.
pub(crate) fn pages_in(top: &Path) -> Result<Vec<PathBuf>> {
    let (mut pages, mut directories) = (vec![top.join("README.md")], vec![top.join("docs")]);
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(root().join(&directory))? {
            let entry = entry?;
            let path = directory.join(entry.file_name());
            if entry.file_type()?.is_dir() {
                directories.push(path);
            } else if path.extension().is_some_and(|extension| extension == "md") {
                pages.push(path);
            }
        }
    }
    pages.sort();
    Ok(pages)
}

/// The blocks of a page, including indented ones.
pub(crate) fn blocks(page: impl AsRef<Path>) -> Result<Vec<Block>> {
    let name = page.as_ref().display().to_string();
    let text = fs::read_to_string(root().join(page)).with_context(|| name.clone())?;
    let (mut blocks, mut open) = (Vec::new(), None::<Block>);
    for (line, number) in text.lines().zip(1..) {
        match (line.trim().strip_prefix("```"), &mut open) {
            (Some(_), Some(_)) => blocks.extend(open.take()),
            (Some(info), None) => {
                let language = info.trim().split([' ', ',']).next().unwrap_or(info).to_lowercase();
                let place = format!("{name}:{number}");
                open = Some(Block { place, language, text: String::new() });
            }
            (None, Some(block)) => block.text.extend([line, "\n"]),
            (None, None) => {}
        }
    }
    ensure!(open.is_none(), "{name}: a code block is not closed");
    Ok(blocks)
}

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

//! A folder's `_redirects` and `_headers`, as Netlify and Cloudflare Pages read them.

mod blocks;
pub(crate) mod file;
mod headers;
mod restricted;
mod rows;
mod sources;

use std::collections::HashSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::Arc;

use http::HeaderMap;
use model::Path;
use model::fields::folder::is_respelling;

pub(crate) use blocks::has_directive;
pub(crate) use rows::Action;

use crate::files::{HEADERS_FILE, REDIRECTS_FILE, SETTINGS_FILES};

/// Earlier versions whose restrictions hold. Each has one that all later ones lack, so only a series
/// of deploys that lift restrictions within seconds reaches this.
const EARLIER_MAX: usize = 8;

/// What the two files say, and what they have restricted before.
#[derive(Clone, Default)]
pub(crate) struct Settings {
    present: Arc<Parsed>,
    /// The latest first.
    earlier: Vec<Arc<Parsed>>,
}

/// One version of the two files.
#[derive(Default)]
pub(crate) struct Parsed {
    rows: sources::Sources,
    blocks: blocks::Blocks,
    restricted: restricted::Restricted,
    /// Hashes of the lines that keep viewers from files, in each of the [`SETTINGS_FILES`].
    restrictions: [HashSet<u64>; 2],
    /// The lines that do not do what they say.
    pub(crate) warnings: Vec<String>,
}

/// One of the files cannot be obeyed at all.
#[derive(Debug, thiserror::Error)]
#[error("{name}: {problem}")]
pub(crate) struct RefusedFile {
    name: &'static str,
    /// With the remedy.
    problem: String,
}

/// Tells the rows of all versions apart.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct RowId {
    version: usize,
    line: u64,
}

impl Settings {
    /// The `present` ones, in which the restrictions of the `last` ones still hold.
    pub(crate) fn after(last: Option<&Settings>, present: Parsed) -> Settings {
        let earlier = last.into_iter().flat_map(Settings::versions).cloned().collect();
        Settings { present: Arc::new(present), earlier }.without_earlier([false; 2])
    }

    /// The same with the restrictions of a version that is refused.
    pub(crate) fn with_restrictions_of(&self, refused: Parsed) -> Settings {
        let earlier = [Arc::new(refused)].into_iter().chain(self.earlier.clone()).collect();
        Settings { present: self.present.clone(), earlier }.without_earlier([false; 2])
    }

    /// The same without the earlier restrictions of those [`SETTINGS_FILES`] that are complete.
    pub(crate) fn without_earlier(&self, is_complete: [bool; 2]) -> Settings {
        let is_needed = |earlier: &&Arc<Parsed>| {
            (0..2).any(|file| !is_complete[file] && earlier.restricts_more(&self.present, file))
        };
        let earlier = self.earlier.iter().filter(is_needed).take(EARLIER_MAX).cloned().collect();
        Settings { present: self.present.clone(), earlier }
    }

    /// Whether any hold that the one of the [`SETTINGS_FILES`] at the index `file` no longer has.
    pub(crate) fn has_earlier_restrictions(&self, file: usize) -> bool {
        self.earlier.iter().any(|it| it.restricts_more(&self.present, file))
    }

    /// What the first row for `url` at `host` does. If the folder has a `file` for it, only forced
    /// rows apply, but then those for any spelling of that file.
    pub(crate) fn action(&self, host: &str, url: &Path, file: Option<&Path>) -> Option<Action> {
        self.first_row(host, url, file).map(|(_, action)| action)
    }

    /// The forced row that keeps viewers of the `requested` URL from the file at `path`.
    pub(crate) fn hiding_row(&self, host: &str, path: &Path, requested: &Path) -> Option<RowId> {
        let (id, action) = self.first_row(host, path, Some(path))?;
        let is_no_refusal = |to: &str| {
            is_respelling(to, path.as_str()) || is_respelling(to, requested.without_query())
        };
        match &action {
            Action::Serve { status, .. } => !status.is_success(),
            Action::Redirect(..) => !action.location_at(host).is_some_and(is_no_refusal),
        }
        .then_some(id)
    }

    /// The line of a row for `url` that has no effect, since the folder has a `file` for it. A row
    /// with a `*` is meant for missing files.
    pub(crate) fn hidden_row(&self, host: &str, url: &Path, file: &Path) -> Option<u64> {
        let rows = rows::find(&self.present.rows, host, url, Some(file));
        let leads_elsewhere = |action: &Action| match action {
            Action::Serve { path, .. } => !is_respelling(path.as_str(), file.as_str()),
            Action::Redirect(..) => true,
        };
        let mut rows = rows.iter().filter(|it| !it.row.from.path.as_str().contains('*'));
        rows.find(|it| !it.row.force && leads_elsewhere(&it.action)).map(|it| it.line)
    }

    /// The headers for `url`. `warn` gets the lines of `_headers` that conflict for it.
    pub(crate) fn headers(&self, url: &Path, warn: &mut dyn FnMut(u64, String)) -> HeaderMap {
        self.present.blocks.headers(url, warn)
    }

    /// Whether only authenticated viewers may have `url`, in any spelling.
    pub(crate) fn is_restricted(&self, url: &Path) -> bool {
        self.versions().any(|it| it.restricted.covers(url))
    }

    fn first_row(&self, host: &str, url: &Path, file: Option<&Path>) -> Option<(RowId, Action)> {
        // Without a file, an earlier row has nothing to protect.
        let versions = self.versions().take(if file.is_some() { usize::MAX } else { 1 });
        versions.enumerate().find_map(|(version, parsed)| {
            let rows = rows::find(&parsed.rows, host, url, file);
            let found = rows.into_iter().find(|it| it.row.force || file.is_none())?;
            Some((RowId { version, line: found.line }, found.action))
        })
    }

    fn versions(&self) -> impl Iterator<Item = &Arc<Parsed>> {
        [&self.present].into_iter().chain(&self.earlier)
    }
}

impl Parsed {
    pub(crate) fn new(redirects: &str, headers: &str) -> Result<Parsed, RefusedFile> {
        let mut parsed = Parsed::default();
        parsed.add(REDIRECTS_FILE, redirects)?;
        parsed.add(HEADERS_FILE, headers)?;
        Ok(parsed)
    }

    fn add(&mut self, file: &str, text: &str) -> Result<(), RefusedFile> {
        if file == HEADERS_FILE { headers::read(text, self) } else { rows::read(text, self) }
    }

    fn restricts_more(&self, other: &Parsed, file: usize) -> bool {
        !self.restrictions[file].is_subset(&other.restrictions[file])
    }

    /// Keeps all that `source` may match for authenticated viewers.
    fn restrict(&mut self, file: &str, source: &str) {
        self.restricted.add(source);
        self.note_restriction(file, source);
    }

    fn note_restriction(&mut self, file: &str, line: impl Hash) {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(line);
        let index = usize::from(file == HEADERS_FILE);
        debug_assert_eq!(SETTINGS_FILES[index], file);
        self.restrictions[index].insert(hash);
    }

    fn warn(&mut self, file: &str, line: u64, problem: &str) {
        self.warnings.push(format!("{file}: line {line}: {problem}"));
    }

    /// Notes the warnings about a line, or why it is left out.
    fn warn_of(&mut self, file: &str, line: u64, added: Result<Vec<String>, String>) {
        let problems = added.unwrap_or_else(|problem| vec![format!("is left out: {problem}")]);
        problems.iter().for_each(|problem| self.warn(file, line, problem));
    }
}

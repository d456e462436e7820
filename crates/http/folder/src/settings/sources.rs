//! The index of the paths in one of the two files.

use std::sync::LazyLock;

use model::redirect_list::{ListedRedirect, Match, Redirects, Source, leading_name};
use model::{Host, Path};

use super::RefusedFile;

/// Rows or blocks of a file. Cloudflare Pages allows 2,100 and 100, and Netlify advises against
/// more than 10,000.
const SOURCES_MAX: usize = 100_000;

/// Sources with wildcards, placeholders and parameters, in the order of their lines.
#[derive(Default)]
pub(super) struct Sources {
    rows: Redirects,
    lines: Vec<u64>,
}

/// Parses a source without a host.
pub(super) fn parse(from: &str) -> Result<Source, String> {
    let from = Source::parse(from).map_err(|error| error.to_string())?;
    match from.host {
        Some(_) => Err("it names a host: write a rule with `when = { host = … }`".into()),
        None => Ok(from),
    }
}

/// The names that follow the colons of `text`.
pub(super) fn names_in(text: &str) -> impl Iterator<Item = &str> {
    text.split(':').skip(1).map(leading_name)
}

impl Sources {
    /// Adds a row, whose target or headers have the placeholders for which `is_used` holds. Returns
    /// the warnings about it, or why it is left out.
    pub(super) fn push(
        &mut self,
        line: u64,
        row: ListedRedirect,
        is_used: impl Fn(&str) -> bool,
    ) -> Result<Vec<String>, String> {
        let mut warnings = Vec::new();
        // Otherwise, `/wiki/Category:Cats` would match the pages of all categories.
        let mut is_placeholder = |before: &str, name: &str| {
            let is_text = before.ends_with(|it: char| it.is_ascii_alphanumeric()) && !is_used(name);
            warnings.extend(is_text.then(|| {
                format!(
                    ":{name} follows a word and is not used, so it is text as at Netlify, and no \
                     placeholder as at Cloudflare Pages: write * to match any text"
                )
            }));
            !is_text
        };
        let unknown = self.rows.push(row, &mut is_placeholder).map_err(|it| it.to_string())?;
        self.lines.push(line);
        warnings.extend(unknown.map(|name| without_value(&name)));
        Ok(warnings)
    }

    /// Refuses the `file` once it is beyond a limit.
    pub(super) fn check(&self, file: &'static str) -> Result<(), RefusedFile> {
        let problem = if self.rows.len() > SOURCES_MAX {
            "it has more than 100,000 paths: join some with * or placeholders".to_owned()
        } else if let Some(source) = self.rows.crowded_source() {
            format!(
                "over 20,000 of its paths differ from {source} only after a * or a placeholder: \
                 join some"
            )
        } else {
            return Ok(());
        };
        Err(RefusedFile { name: file, problem })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub(super) fn row(&self, index: usize) -> &ListedRedirect {
        &self.rows[index]
    }

    pub(super) fn line(&self, index: usize) -> u64 {
        self.lines[index]
    }

    /// The rows for any of the `urls` in their order, each with the first of them that it matches.
    pub(super) fn find<'a>(&self, urls: &'a [Path]) -> Vec<(&'a Path, Match<'_>)> {
        static ANY_HOST: LazyLock<Host> =
            LazyLock::new(|| Host::parse("localhost").expect("it is a host"));
        let mut all = Vec::new();
        for url in urls {
            all.extend(self.rows.find_all(&ANY_HOST, url).into_iter().map(|it| (url, it)));
        }
        all.sort_by_key(|(_, found)| found.index);
        all.dedup_by_key(|(_, found)| found.index);
        all
    }
}

/// The warning about a `placeholder`, which is given as it is written.
pub(super) fn without_value(placeholder: &str) -> String {
    format!("{placeholder} is sent as it is, since the path has no such placeholder: correct one")
}

//! The rows of `_redirects`.

use http::StatusCode;
use model::Path;
use model::rule::REDIRECT_STATUSES;
use text::redirects::{self, lines};

use super::{Pattern, Settings};
use crate::files::REDIRECTS_FILE;

pub(super) struct Row {
    pattern: Pattern,
    status: StatusCode,
    pub(super) is_forced: bool,
    /// See [`Action::Serve`].
    named: Path,
}

/// What a row does with one request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Redirect(StatusCode, String),
    /// Sends another file of the folder.
    Serve {
        status: StatusCode,
        path: Path,
        /// The row's target without anything from the viewer.
        named: Path,
    },
}

impl Action {
    /// The path and query of a redirect, if it stays on `host`.
    pub(crate) fn location_at(&self, host: &str) -> Option<&str> {
        let Action::Redirect(_, location) = self else { return None };
        let (_, authority, target) = model::url::split(location);
        (authority.is_empty() || authority.eq_ignore_ascii_case(host)).then_some(target)
    }
}

pub(super) fn read(text: &str, settings: &mut Settings) {
    for (line, words) in lines(text) {
        let is_role = |word: &&str| word.to_ascii_lowercase().starts_with("role=");
        if !words.iter().any(is_role) {
            match Row::parse(&words) {
                Ok(row) => settings.rows.push(row),
                Err(problem) => {
                    settings.warn(REDIRECTS_FILE, line, &format!("is left out: {problem}"))
                }
            }
            continue;
        }
        settings.restrict(words[0]);
        let problem = "Role= is not checked: its path gets 403 until a rule authenticates it";
        settings.warn(REDIRECTS_FILE, line, problem);
        // Only authenticated viewers get as far as this row, and the next is for the others. It
        // often has no target.
        let others = Vec::from_iter(words.iter().copied().filter(|it| !is_role(it)));
        let to_itself = || Row::parse(&[words[0], words[0], "200"]);
        let row = Row::parse(&others).or_else(|_| to_itself());
        settings.rows.extend(row.map(|row| Row { is_forced: true, ..row }));
    }
}

impl Row {
    fn parse(words: &[&str]) -> Result<Row, String> {
        let redirects::Row { from, to, status, is_forced, conditions } =
            redirects::Row::parse(words)?;
        let status: StatusCode =
            status.parse().map_err(|_| format!("\"{status:.60}\" is not a status"))?;
        let is_redirect = REDIRECT_STATUSES.contains(&status.as_u16());
        if !conditions.is_empty() {
            return Err("a folder has no conditions: write a rule with `when`".into());
        } else if !is_redirect && status != StatusCode::OK && !status.is_client_error() {
            return Err("expected 200, a redirect, or a status from 400 to 499".into());
        } else if !is_redirect && (!to.starts_with('/') || to.starts_with("//")) {
            return Err("it is a proxy: write a rule with `origin`".into());
        }
        let literal =
            to.split_once([':', '*']).map_or(to.to_owned(), |(start, _)| format!("{start}x"));
        let named =
            Path::from_input(&literal).map_or_else(|_| Path::root(), |it| it.with_query(None));
        Ok(Row { pattern: Pattern::parse(&from, Some(to))?, status, is_forced, named })
    }

    /// `None` if it is not for `url`.
    pub(super) fn action(&self, url: &Path) -> Option<Action> {
        let location = self.pattern.find(url)??;
        Some(match self.status.is_redirection() {
            true => Action::Redirect(self.status, location),
            false => Action::Serve {
                status: self.status,
                path: Path::from_input(&location).ok()?.with_query(None),
                named: self.named.clone(),
            },
        })
    }
}

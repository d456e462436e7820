//! The rows of `_redirects`.

use http::StatusCode;
use model::Path;
use model::fields::folder::{is_respelling, spellings};
use model::redirect_list::ListedRedirect;
use model::rule::{REDIRECT_STATUSES, Target};
use text::redirects::{self, lines};

use super::sources::{self, Sources, names_in};
use super::{Parsed, RefusedFile};
use crate::files::REDIRECTS_FILE;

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

/// A row that matches a request.
pub(super) struct MatchingRow<'a> {
    pub(super) line: u64,
    pub(super) row: &'a ListedRedirect,
    pub(super) action: Action,
}

impl Action {
    /// The path and query of a redirect, if it stays on `host`.
    pub(crate) fn location_at(&self, host: &str) -> Option<&str> {
        let Action::Redirect(_, location) = self else { return None };
        let (_, authority, target) = model::url::split(location);
        (authority.is_empty() || authority.eq_ignore_ascii_case(host)).then_some(target)
    }

    fn of(row: &ListedRedirect, location: String) -> Option<Action> {
        let status = StatusCode::from_u16(row.status).ok()?;
        if status.is_redirection() {
            return Some(Action::Redirect(status, location));
        }
        let to = row.to.as_ref()?.as_str();
        let literal =
            to.split_once([':', '*']).map_or(to.to_owned(), |(start, _)| format!("{start}x"));
        let named =
            Path::from_input(&literal).map_or_else(|_| Path::root(), |it| it.with_query(None));
        let path = Path::from_input(&location).ok()?.with_query(None);
        Some(Action::Serve { status, path, named })
    }
}

/// The rows for `url` at `host` in their order, without those that would redirect it to itself. If
/// the folder has a `file` for it, also those for any spelling of that file.
pub(super) fn find<'a>(
    rows: &'a Sources,
    host: &str,
    url: &Path,
    file: Option<&Path>,
) -> Vec<MatchingRow<'a>> {
    if rows.is_empty() {
        return Vec::new();
    }
    let own = url.without_query();
    // The edge may have added the index file to the viewer's URL.
    let directory = own.strip_suffix("index.html").filter(|it| it.ends_with('/'));
    let others = file.map(|it| spellings(it.as_str())).unwrap_or_default();
    let others = others.iter().map(String::as_str).filter(|it| *it != own);
    let paths = directory.into_iter().chain([own]).chain(others);
    let urls = paths.filter_map(|it| Some(Path::parse(it).ok()?.with_query(url.query())));
    let urls = Vec::from_iter(urls);
    let is_futile = |matched: &Path, action: &Action| {
        let Some(to) = action.location_at(host) else { return false };
        if matched == url && directory.is_none() {
            return to == url.as_str();
        }
        is_respelling(to, file.map_or(own, Path::as_str))
            && to.contains('?') == url.query().is_some()
    };
    let found = rows.find(&urls).into_iter().filter_map(|(matched, found)| {
        let row = rows.row(found.index);
        let action = Action::of(row, found.location?).filter(|it| !is_futile(matched, it))?;
        Some(MatchingRow { line: rows.line(found.index), row, action })
    });
    found.collect()
}

pub(super) fn read(text: &str, parsed: &mut Parsed) -> Result<(), RefusedFile> {
    let mut is_default_status_named = false;
    for (line, words) in lines(text) {
        let is_role = |word: &&str| word.to_ascii_lowercase().starts_with("role=");
        let row = if words.iter().any(is_role) {
            parsed.restrict(REDIRECTS_FILE, words[0]);
            let problem = "Role= is not checked: its path gets 403 until a rule authenticates it";
            parsed.warn(REDIRECTS_FILE, line, problem);
            // Only authenticated viewers get as far as this row, and the next is for the others. It
            // often has no target.
            let others = Vec::from_iter(words.iter().copied().filter(|it| !is_role(it)));
            let row = parse(&others).or_else(|_| parse(&[words[0], words[0], "200"]));
            let Ok(row) = row else { continue };
            Ok(ListedRedirect { force: true, ..row })
        } else {
            parse(&words)
        };
        let added = row.and_then(|row| {
            if row.force {
                parsed.note_restriction(REDIRECTS_FILE, &words);
            }
            let to = row.to.as_ref().map_or("", Target::as_str).to_owned();
            parsed.rows.push(line, row, |name| names_in(&to).any(|it| it == name))
        });
        let lacks_status = words.last().is_some_and(|it| redirects::is_url(it));
        if added.is_ok() && lacks_status && !std::mem::replace(&mut is_default_status_named, true) {
            let problem = "this and all further rows without a status are a 301 as at Netlify, \
                and no 302 as at Cloudflare Pages: write the status";
            parsed.warn(REDIRECTS_FILE, line, problem);
        }
        parsed.warn_of(REDIRECTS_FILE, line, added);
        parsed.rows.check(REDIRECTS_FILE)?;
    }
    Ok(())
}

fn parse(words: &[&str]) -> Result<ListedRedirect, String> {
    let redirects::Row { from, to, status, is_forced, conditions } = redirects::Row::parse(words)?;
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
    let from = sources::parse(&from)?;
    let to = Some(Target::parse(to).map_err(|error| error.to_string())?);
    // Only a folder has rows that send a file, so the target is checked as that of a redirect.
    let row = ListedRedirect { from, to, status: 301, keep_query: true, force: is_forced };
    row.check().map_err(|error| error.to_string())?;
    Ok(ListedRedirect { status: status.as_u16(), ..row })
}

//! What a folder has for a URL: its file, a row of `_redirects`, or a page for missing files.

use std::fs::File;
use std::io;
use std::time::SystemTime;

use http::StatusCode;
use model::{Path, percent};

use crate::access::Access;
use crate::files::{REDIRECTS_FILE, Refusal};
use crate::release::Release;
use crate::root::Entry;
use crate::settings::{Action, Settings};
use crate::stamp::Stamp;

/// Directories in which a `404.html` is searched, from the root down.
const DEPTH_MAX: usize = 16;

pub(crate) enum Outcome {
    /// The URL's own file, and its path.
    File(File, Stamp, Path),
    /// That of a row.
    Redirect(StatusCode, String),
    /// A redirect that adds or removes the final slash.
    OtherSlash(String),
    /// The edge is to send the file with this path, with this status.
    Target(StatusCode, Path),
    /// A response without a body.
    Empty(StatusCode),
}

/// One request's search.
pub(crate) struct Lookup<'a> {
    pub(crate) release: &'a Release,
    pub(crate) settings: &'a Settings,
    pub(crate) now: SystemTime,
    pub(crate) access: Access,
    /// The request's `Host`.
    pub(crate) host: &'a str,
    pub(crate) is_authenticated: bool,
    /// Whether the edge asks for a target, to which no row applies.
    pub(crate) is_for_target: bool,
    /// Why the URL's own file is not sent, if it exists.
    pub(crate) refusal: Option<Refusal>,
}

/// What is at a URL without the rows. The paths are those of files.
enum Found {
    File(File, Stamp, Path),
    /// `/about.html` for `/about`.
    Page(Path),
    /// The page is at the URL with its final slash added or removed.
    OtherSlash(Path),
    /// One without `index.html`, which may have another index file, or a rewrite.
    Directory,
    Nothing,
}

impl Found {
    fn path(&self) -> Option<&Path> {
        match self {
            Found::File(_, _, path) | Found::Page(path) | Found::OtherSlash(path) => Some(path),
            Found::Directory | Found::Nothing => None,
        }
    }
}

impl Lookup<'_> {
    /// `url` is [`normalized`], and `sent` is how the request has it.
    pub(crate) fn run(&mut self, url: &Path, sent: &str) -> io::Result<Outcome> {
        if !self.is_authenticated && self.settings.is_restricted(url) {
            self.refusal = Some(Refusal::Unauthenticated);
            return Ok(Outcome::Empty(StatusCode::FORBIDDEN));
        }
        let found = self.find(url)?;
        let Lookup { settings, host, .. } = *self;
        let hiding_row = |path: &Path| settings.hiding_row(host, path, url);
        match self.settings.action(self.host, url, found.path()).filter(|_| !self.is_for_target) {
            Some(Action::Redirect(status, to)) => return Ok(Outcome::Redirect(status, to)),
            Some(Action::Serve { status, path, named }) => match self.file_of(&path)? {
                Some(file) if status.is_success() && found.path() == Some(&file) => {}
                // A row may publish a hidden place that it names, but no viewer may choose one.
                Some(file)
                    if path != named
                        && hiding_row(&file).is_some_and(|it| hiding_row(&named) != Some(it)) =>
                {
                    return self.not_found(url);
                }
                Some(file) => return Ok(Outcome::Target(status, file)),
                None if status.is_success() => return self.not_found(url),
                None => return Ok(Outcome::Empty(status)),
            },
            None if !self.is_for_target => self.warn_of_hidden_row(url, &found),
            None => {}
        }
        Ok(match found {
            Found::File(_, stamp, _) if self.release.is_of_refused_release(&stamp) => {
                self.refusal = Some(Refusal::UnreadableSettings);
                Outcome::Empty(StatusCode::SERVICE_UNAVAILABLE)
            }
            Found::File(file, stamp, path) => Outcome::File(file, stamp, path),
            Found::Page(page) => Outcome::Target(StatusCode::OK, page),
            Found::OtherSlash(page) if self.is_sent_back(url, Some(&page)) => {
                Outcome::Target(StatusCode::OK, page)
            }
            Found::Directory if self.is_sent_back(url, None) => self.not_found(url)?,
            Found::OtherSlash(_) | Found::Directory => Outcome::OtherSlash(with_other_slash(sent)),
            Found::Nothing if self.refusal == Some(Refusal::Unreadable) => {
                Outcome::Empty(StatusCode::FORBIDDEN)
            }
            Found::Nothing => self.not_found(url)?,
        })
    }

    fn find(&mut self, url: &Path) -> io::Result<Found> {
        let path = url.without_query();
        let bare = path.trim_end_matches('/');
        let index = || Path::parse(&format!("{bare}/index.html")).ok();
        let own = if bare == path { Some(url.with_query(None)) } else { index() };
        let Some(own) = own else { return Ok(Found::Nothing) };
        let is_directory = match self.open(&own)? {
            Entry::File(file, stamp) => return Ok(Found::File(file, stamp, own)),
            entry => matches!(entry, Entry::Directory) && bare == path,
        };
        if let Some(index) = index().filter(|_| is_directory)
            && let Entry::File(..) = self.open(&index)?
        {
            return Ok(Found::OtherSlash(index));
        }
        if let Some(page) = Path::parse(&format!("{bare}.html")).ok().filter(|_| !bare.is_empty())
            && let Entry::File(..) = self.open(&page)?
        {
            return Ok(if bare == path { Found::Page(page) } else { Found::OtherSlash(page) });
        }
        Ok(if is_directory { Found::Directory } else { Found::Nothing })
    }

    fn warn_of_hidden_row(&self, url: &Path, found: &Found) {
        let Some(file) = found.path() else { return };
        if let Some(line) = self.settings.hidden_row(self.host, url, file) {
            let problem = format!(
                "line {line}: the file {file} goes before this row, as only at Netlify: to apply \
                 the row, end its status in !"
            );
            self.release.log_once(REDIRECTS_FILE, &problem);
        }
    }

    /// Whether a row would redirect the viewer again if `url` lost or gained its final slash.
    fn is_sent_back(&self, url: &Path, page: Option<&Path>) -> bool {
        let path = url.without_query();
        let other = path.strip_suffix('/').map_or_else(|| format!("{path}/"), str::to_owned);
        let action =
            Path::parse(&other).ok().and_then(|it| self.settings.action(self.host, &it, page));
        action.is_some_and(|it| it.location_at(self.host) == Some(path))
    }

    /// The file for the `target` of a row.
    fn file_of(&mut self, target: &Path) -> io::Result<Option<Path>> {
        let Some(target) = normalized(target.as_str()) else { return Ok(None) };
        Ok(self.find(&target)?.path().cloned())
    }

    /// With the `404.html` of the nearest directory that has one.
    fn not_found(&mut self, url: &Path) -> io::Result<Outcome> {
        let path = url.without_query();
        let ends = Vec::from_iter(path.match_indices('/').take(DEPTH_MAX).map(|(at, _)| at));
        for page in ends.into_iter().rev().map(|end| format!("{}/404.html", &path[..end])) {
            if let Ok(page) = Path::parse(&page)
                && let Entry::File(..) = self.release.root.entry(&page, self.now, self.access)?
            {
                return Ok(Outcome::Target(StatusCode::NOT_FOUND, page));
            }
        }
        Ok(Outcome::Empty(StatusCode::NOT_FOUND))
    }

    /// Notes the first refusal.
    fn open(&mut self, path: &Path) -> io::Result<Entry> {
        let entry = match self.release.root.entry(path, self.now, self.access)? {
            Entry::File(_, stamp) if self.release.is_settings(&stamp) => {
                Entry::Refused(Refusal::Settings)
            }
            entry => entry,
        };
        if let Entry::Refused(refusal) = entry {
            self.refusal.get_or_insert(refusal);
        }
        Ok(entry)
    }
}

/// The one spelling of a request's `target` by which the folder's settings are matched, so that no
/// other gets past them. `None` if it names no file.
pub(crate) fn normalized(target: &str) -> Option<Path> {
    let (path, query) = target.split_once('?').map_or((target, None), |(a, b)| (a, Some(b)));
    let decoded = percent::decode(path.as_bytes());
    let mut normal = String::with_capacity(path.len());
    for name in decoded.split(|byte| *byte == b'/').filter(|it| !matches!(*it, b"" | b".")) {
        if name == b".." {
            return None;
        }
        let is_kept = |byte: u8| byte.is_ascii_graphic() && !b"%?#\\".contains(&byte);
        normal += "/";
        normal += &percent::encode(name, is_kept);
    }
    if path.ends_with('/') || normal.is_empty() {
        normal += "/";
    }
    Some(Path::parse(&normal).ok()?.with_query(query))
}

/// It is relative, since viewers may know the directory under another prefix.
fn with_other_slash(target: &str) -> String {
    let (path, query) = target.split_at(target.find('?').unwrap_or(target.len()));
    let bare = path.trim_end_matches('/');
    let name = bare.rsplit('/').next().unwrap_or_default();
    match path.len() - bare.len() {
        0 => format!("./{name}/{query}"),
        slashes => format!("{}{name}{query}", "../".repeat(slashes)),
    }
}

//! A folder's `_redirects` and `_headers`, as Netlify reads them. `cached` reads the files.

pub(crate) mod cached;
mod headers;
mod rows;

use http::HeaderMap;
use model::fields::folder::{is_respelling, spellings};
use model::redirect_list::{ListedRedirect, Redirects, Source};
use model::rule::Target;
use model::{Host, Path, Wildcard, percent};

pub(crate) use rows::Action;

/// What the two files say.
#[derive(Default)]
pub(crate) struct Settings {
    rows: Vec<rows::Row>,
    blocks: Vec<headers::Block>,
    /// Wildcards for the decoded paths that have `Basic-Auth` or `Role=`.
    restricted: Vec<Vec<u8>>,
    /// The lines that do not do what they say.
    pub(crate) warnings: Vec<String>,
}

/// A source with wildcards, placeholders and parameters, and perhaps its target.
struct Pattern(Redirects);

impl Settings {
    pub(crate) fn parse(redirects: &str, headers: &str) -> Settings {
        let mut settings = Settings::default();
        rows::read(redirects, &mut settings);
        headers::read(headers, &mut settings);
        settings
    }

    /// What the first row for `url` at `host` does. If the folder has a `file` for it, only forced
    /// rows apply, but then those for any spelling of that file.
    pub(crate) fn action(&self, host: &str, url: &Path, file: Option<&Path>) -> Option<Action> {
        self.first_row(host, url, file).map(|(_, action)| action)
    }

    /// The same with the index of that row.
    fn first_row(&self, host: &str, url: &Path, file: Option<&Path>) -> Option<(usize, Action)> {
        let own = url.without_query();
        // The edge may have added the index file to the viewer's URL.
        let directory = own.strip_suffix("index.html").filter(|it| it.ends_with('/'));
        let others = file.map(|it| spellings(it.as_str())).unwrap_or_default();
        let paths = directory.into_iter().chain([own]).chain(others.iter().map(String::as_str));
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
        let mut rows =
            self.rows.iter().enumerate().filter(|(_, it)| it.is_forced || file.is_none());
        rows.find_map(|(index, row)| {
            let (matched, action) = urls.iter().find_map(|url| Some((url, row.action(url)?)))?;
            (!is_futile(matched, &action)).then_some((index, action))
        })
    }

    /// The index of the forced row that keeps viewers of the `requested` URL from the file at `path`.
    pub(crate) fn hiding_row(&self, host: &str, path: &Path, requested: &Path) -> Option<usize> {
        let (index, action) = self.first_row(host, path, Some(path))?;
        let is_no_refusal = |to: &str| {
            is_respelling(to, path.as_str()) || is_respelling(to, requested.without_query())
        };
        match &action {
            Action::Serve { status, .. } => !status.is_success(),
            Action::Redirect(..) => !action.location_at(host).is_some_and(is_no_refusal),
        }
        .then_some(index)
    }

    /// The headers for `url`.
    pub(crate) fn headers(&self, url: &Path) -> HeaderMap {
        let paths = spellings(url.without_query());
        let urls = Vec::from_iter(paths.iter().filter_map(|it| Path::parse(it).ok()));
        let mut headers = HeaderMap::new();
        self.blocks.iter().for_each(|block| block.apply(&urls, &mut headers));
        headers
    }

    /// Whether only authenticated viewers may have `url`, in any spelling.
    pub(crate) fn is_restricted(&self, url: &Path) -> bool {
        let is_match = |path: &str| {
            let path = percent::decode(path.trim_end_matches('/').as_bytes());
            let both = [[&path[..], b"/"].concat(), path];
            let matches = |it| both.iter().any(|path| Wildcard::StarIgnoringCase.matches(it, path));
            self.restricted.iter().any(matches)
        };
        !self.restricted.is_empty() && spellings(url.without_query()).iter().any(|it| is_match(it))
    }

    /// Restricts at least all that `source` may match, even if it is no valid source.
    fn restrict(&mut self, source: &str) {
        let (_, _, path) = model::url::split(source);
        let path = if source.contains("://") { path } else { source };
        let segments = path.split('?').next().unwrap_or_default().split('/');
        let segments = segments.filter(|it| !it.is_empty());
        let segments = segments.map(|it| if it.starts_with(':') { "*" } else { it });
        let wildcard = format!("/{}", Vec::from_iter(segments).join("/"));
        self.restricted.push(percent::decode(wildcard.as_bytes()));
    }

    fn warn(&mut self, file: &str, line: u64, problem: &str) {
        self.warnings.push(format!("{file}: line {line}: {problem}"));
    }
}

impl Pattern {
    fn parse(from: &str, to: Option<&str>) -> Result<Pattern, String> {
        let from = Source::parse(from).map_err(|error| error.to_string())?;
        if from.host.is_some() {
            return Err("it names a host: write a rule with `when = { host = … }`".into());
        }
        let to = to.map(Target::parse).transpose().map_err(|error| error.to_string())?;
        let status = if to.is_some() { 301 } else { 404 };
        let row = ListedRedirect { from, to, status, keep_query: true, force: false };
        row.check().map_err(|error| error.to_string())?;
        Ok(Pattern(vec![row].into()))
    }

    /// If it matches `url`: its target, with the values of the placeholders.
    fn find(&self, url: &Path) -> Option<Option<String>> {
        static ANY_HOST: std::sync::LazyLock<Host> =
            std::sync::LazyLock::new(|| Host::parse("localhost").expect("it is a host"));
        self.0.find(&ANY_HOST, url).map(|found| found.location)
    }
}

//! The behaviors that a request meets besides its own, since an origin may read its path as one of
//! theirs. What they refuse or protect holds too. The own behavior decides everything else, and the
//! origin gets the path as it was sent.

use model::behavior::{FixedResponse, PathPattern};
use model::{CacheBehavior, Distribution, Path, percent, url};

use crate::readings::{self, INDEX_FILE, Readings, covers, covers_loosely};

/// A behavior that also covers a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OtherBehavior {
    /// Its index; none for the default one.
    pub place: Option<usize>,
    /// The path that it covers, without a query.
    pub path: Path,
    /// What that has to do with the request.
    pub relation: Relation,
}

/// How the path of another behavior is related to a request's. The surest comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Relation {
    /// The request spells it differently, as `//a` or `/a%2Fb` do, or may be for any path.
    Spelling,
    /// It differs in case or in a final slash.
    Similar,
    /// It is an index file of the requested directory.
    IndexFile,
    /// The request was for it, until a rule rewrote it.
    BeforeRewrite,
    /// A function has rewritten the request to it. Only its guards hold.
    AfterFunction,
}

/// The behaviors besides that at `own` which cover a reading of the `asked` path, each once.
#[inline]
pub fn other_behaviors(
    site: &Distribution,
    asked: &Path,
    own: Option<usize>,
) -> Vec<OtherBehavior> {
    if site.cache_behaviors.is_empty() { Vec::new() } else { find(site, asked, own) }
}

fn find(site: &Distribution, asked: &Path, own: Option<usize>) -> Vec<OtherBehavior> {
    let resource = crate::url::resource(site, asked);
    let readings = Readings::of(site, &resource);
    let mut found = Found { site, own, all: Vec::new() };
    if let Some(path) = readings.only() {
        found.add_similar_to_plain(path);
    } else if readings.is_ambiguous() {
        for place in places(site) {
            found.add(place, asked.without_query().as_bytes(), Relation::Spelling);
        }
    } else {
        readings.iter().for_each(|reading| found.add_covering(reading));
    }
    let guards = |other| guards_more(other, site.behavior_at(own));
    if readings.is_directory() && site.cache_behaviors.iter().any(guards) {
        for file in readings.index_files() {
            found.add_for_index(&file.path, file.directory());
        }
    }
    found.all
}

impl OtherBehavior {
    /// Whether its limits for methods, bodies and caching hold. Most directories have no index
    /// file, so theirs are those of the directory.
    pub fn limits_request(&self) -> bool {
        !matches!(self.relation, Relation::IndexFile | Relation::AfterFunction)
    }

    /// Whether its security headers and its function for responses apply.
    pub fn protects_response(&self) -> bool {
        matches!(self.relation, Relation::Spelling | Relation::Similar)
    }

    /// Its fixed response, if the request gets that.
    pub fn fixed_response<'a>(&self, site: &'a Distribution) -> Option<&'a FixedResponse> {
        let fixed = site.behavior_at(self.place).fixed_response.as_ref()?;
        // A redirect may lead to the very URL that was requested.
        let is_redirect = (300..400).contains(&fixed.response_code);
        let applies = self.relation == Relation::Spelling || !is_redirect && self.replaces(site);
        applies.then_some(fixed)
    }

    /// Whether other content that it has for its path replaces that of the request.
    pub fn replaces(&self, site: &Distribution) -> bool {
        let is_for_any_index = |pattern: &PathPattern| {
            let file = percent::decode(self.path.as_str().as_bytes());
            readings::is_for_any_index(&file, |path| covers_loosely(pattern, path))
        };
        match self.relation {
            Relation::Spelling | Relation::Similar | Relation::AfterFunction => true,
            Relation::IndexFile => {
                !site.behavior_at(self.place).path_pattern.iter().any(is_for_any_index)
            }
            Relation::BeforeRewrite => false,
        }
    }

    /// The target of its function's redirect to `location`, if that only corrects the case, the
    /// final slash or the index file, or removes the `.html` that a function may have added. The
    /// viewer may have asked for that very URL.
    pub fn correction(&self, location: &str, host: &str, query: Option<&str>) -> Option<Path> {
        let (_, authority, target) = url::split(location);
        let to = Path::parse(target).ok()?;
        let is_same = match self.relation {
            Relation::Similar | Relation::IndexFile => is_same_page(&to, &self.path),
            Relation::AfterFunction => is_file_of(&self.path, &to),
            Relation::Spelling | Relation::BeforeRewrite => false,
        };
        let is_correction = is_same
            && (authority.is_empty() || authority.eq_ignore_ascii_case(host))
            && (to.query().is_none() || to.query() == query);
        is_correction.then(|| to.with_query(query))
    }
}

/// Whether two paths differ only in case, a final slash, the index file or the query.
pub fn is_same_page(one: &Path, other: &Path) -> bool {
    let page = |path: &Path| {
        let path = path.without_query().to_ascii_lowercase();
        path.strip_suffix(INDEX_FILE).unwrap_or(&path).trim_end_matches('/').to_owned()
    };
    page(one) == page(other)
}

/// Whether `file` is the same page as `path`, or only adds `.html`.
pub fn is_file_of(file: &Path, path: &Path) -> bool {
    is_same_page(file, path)
        || file.without_query().strip_suffix(".html") == Some(path.without_query())
}

struct Found<'a> {
    site: &'a Distribution,
    own: Option<usize>,
    all: Vec<OtherBehavior>,
}

impl Found<'_> {
    /// Only earlier behaviors count, and they do not match `path` exactly. Most are ruled out
    /// without a second match, since every hit comes here.
    fn add_similar_to_plain(&mut self, path: &str) {
        let has_capital = |text: &str| text.bytes().any(|byte| byte.is_ascii_uppercase());
        let listed = &self.site.cache_behaviors;
        let earlier = &listed[..self.own.unwrap_or(listed.len())];
        let path_has_capital = !earlier.is_empty() && has_capital(path);
        for (place, behavior) in earlier.iter().enumerate() {
            let Some(pattern) = &behavior.path_pattern else { continue };
            let text = pattern.as_str();
            let may_match = path_has_capital
                || has_capital(text)
                || text.ends_with('/')
                || path.ends_with('/') && !text.ends_with('*');
            if may_match && covers_loosely(pattern, path.as_bytes()) {
                self.add(Some(place), path.as_bytes(), Relation::Similar);
            }
        }
    }

    /// Adds the behavior of `reading`, and the earlier ones that match it loosely.
    fn add_covering(&mut self, reading: &[u8]) {
        for place in places(self.site) {
            match &self.site.behavior_at(place).path_pattern {
                Some(pattern) if !covers(pattern, reading) => {
                    if covers_loosely(pattern, reading) {
                        self.add(place, reading, Relation::Similar);
                    }
                }
                Some(_) | None => return self.add(place, reading, Relation::Spelling),
            }
        }
    }

    /// A behavior that covers the directory too, and has not got it, has it as an exception.
    fn add_for_index(&mut self, file: &[u8], directory: &[u8]) {
        for (place, behavior) in self.site.cache_behaviors.iter().enumerate() {
            let Some(pattern) = &behavior.path_pattern else { continue };
            if covers_loosely(pattern, file) && !covers_loosely(pattern, directory) {
                self.add(Some(place), file, Relation::IndexFile);
            }
            if covers(pattern, file) {
                return;
            }
        }
    }

    fn add(&mut self, place: Option<usize>, decoded: &[u8], relation: Relation) {
        let is_known = |it: &OtherBehavior| it.place == place && it.relation <= relation;
        if place == self.own || self.all.iter().any(is_known) {
            return;
        }
        self.all.retain(|it| it.place != place);
        // A path that is too long for a function to see is guarded nevertheless.
        let path = readings::encoded(decoded).unwrap_or_else(Path::root);
        self.all.push(OtherBehavior { place, path, relation });
    }
}

/// Those of all behaviors, in the order in which they are tried.
fn places(site: &Distribution) -> impl Iterator<Item = Option<usize>> {
    (0..site.cache_behaviors.len()).map(Some).chain([None])
}

/// Whether `other` may refuse a `GET` that `own` admits.
fn guards_more(other: &CacheBehavior, own: &CacheBehavior) -> bool {
    !other.trusted_key_groups.is_empty()
        || other.request_function().is_some()
        || other.fixed_response.is_some()
        || other.viewer_protocol_policy != own.viewer_protocol_policy
}

#[cfg(test)]
mod tests {
    use super::Relation::{IndexFile, Similar, Spelling};
    use super::*;
    use crate::behavior::place;
    use crate::testing::{covering, distribution};

    fn others(patterns: &[&str], path: &str) -> Vec<(Option<usize>, String, Relation)> {
        let signed = |pattern: &&str| CacheBehavior {
            trusted_key_groups: vec!["players".parse().unwrap()],
            ..covering(pattern, "main")
        };
        let site = distribution(patterns.iter().map(signed).collect());
        let path = Path::parse(path).unwrap();
        let found = other_behaviors(&site, &path, place(&site, &path));
        found.into_iter().map(|it| (it.place, it.path.to_string(), it.relation)).collect()
    }

    #[test]
    fn behavior_of_another_reading_is_found() {
        for (pattern, path, place, read, relation) in [
            ("/staff/*", "//staff/a?b", Some(0), "/staff/a", Spelling),
            ("/staff/*", "/staff%2F%C3%A4", Some(0), "/staff/%C3%A4", Spelling),
            ("/static/*", "/static/..%2Fme", None, "/me", Spelling),
            ("*.css", "/me;.css", None, "/me", Spelling),
            ("/@me/*", "/%40me/a", Some(0), "/@me/a", Spelling),
            ("/a?20b/*", "//a%20b/c", Some(0), "/a%20b/c", Spelling),
            ("/staff/*", "/Staff/a", Some(0), "/Staff/a", Similar),
            ("/Staff/*", "/staff/a", Some(0), "/staff/a", Similar),
            ("/login", "/login/", Some(0), "/login/", Similar),
            ("/login/", "/login", Some(0), "/login", Similar),
            ("/paid/*.html", "/paid/", Some(0), "/paid/index.html", IndexFile),
            ("/paid/*.html", "/paid%2F", Some(0), "/paid/index.html", IndexFile),
        ] {
            assert_eq!(others(&[pattern], path), [(place, read.to_owned(), relation)], "{path}");
        }
    }

    #[test]
    fn escapes_within_one_behavior_find_no_other() {
        for (patterns, path) in [
            (&["/api/*", "/static/*"][..], "/api/v4/projects/a%2Fb/files/c%2Fd"),
            (&["/-/*", "*.tgz"], "/@scope%2Fname"),
            (&["/keys/*"], "/keys/a//b;c"),
            (&["/a?20b/*"], "/a%20b/c"),
            (&["/staff/*"], "/staff"),
            (&["/", "*"], "/"),
            (&["/open/*", "*.html"], "/open/"),
        ] {
            assert_eq!(others(patterns, path), [], "{path}");
        }
    }

    #[test]
    fn only_a_redirect_to_the_same_page_is_a_correction() {
        let path = Path::parse("/Docs/index.html").unwrap();
        let other = OtherBehavior { place: None, path, relation: IndexFile };
        for (location, expected) in [
            ("/docs/", true),
            ("https://shop.example/docs?a", true),
            ("/docs/?login", false),
            ("https://sso.example/docs/", false),
            ("//sso.example/docs/", false),
            ("/login", false),
        ] {
            let found = other.correction(location, "shop.example", Some("a"));
            assert_eq!(found.is_some(), expected, "{location}");
        }
    }
}

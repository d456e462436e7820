//! What a site changes in the responses of a folder: their lifetime, and the path of a target.

use std::time::Duration;

use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, StatusCode};
use model::fields::folder::{DEFAULT_CACHE_CONTROL, Target};
use model::fields::stored::OWN_CACHE_CONTROL;
use model::{CacheBehavior, Distribution, Origin, Path};

use crate::behavior::matches;
use crate::origin_response::Rules;
use crate::versioned::is_versioned;

const HASHED_TTL: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// Whether an origin of `site` may be a folder. A connector may serve one too.
#[inline]
pub fn is_used_by(site: &Distribution) -> bool {
    site.origins.iter().any(|origin| !origin.has_address())
}

/// The file that a node's folder may name for `path`, if that answer is cached like the file. A purge
/// of the file must cover it.
pub fn page_of(site: &Distribution, path: &Path) -> Option<Path> {
    let name = path.without_query().rsplit('/').next()?;
    let has_folder = || site.origins.iter().any(|origin| origin.local().is_some());
    let has_page = has_folder() && !name.is_empty() && !name.contains('.');
    has_page.then(|| Path::parse(&format!("{}.html", path.without_query())).ok())?
}

/// Whether `origin_responses` gives the response for `requested` tags that its `target` lacks.
pub fn has_own_tags(site: &Distribution, requested: &Path, target: &Path) -> bool {
    let rules = site.origin_responses.iter().filter(|rule| !rule.tags.is_empty());
    rules.filter_map(|rule| rule.path_pattern.as_ref()).any(|pattern| {
        matches(pattern, requested.without_query()) && !matches(pattern, target.without_query())
    })
}

/// A request for `path` that `origin` has answered.
pub struct FolderRequest<'a> {
    /// The site.
    pub site: &'a Distribution,
    /// The behavior of the request.
    pub behavior: &'a CacheBehavior,
    /// An origin without an address, which may be a folder.
    pub origin: &'a Origin,
    /// As the cache has it.
    pub path: &'a Path,
}

impl FolderRequest<'_> {
    /// Changes the headers of the response.
    pub fn apply(&self, status: StatusCode, headers: &mut HeaderMap) {
        let mut page = None;
        if let Some(target) = Target::take(headers).and_then(|it| self.for_viewers(it)) {
            target.put(headers);
            // Any other target stands in for a file that the next deploy may bring.
            if !target.is_page_of(self.path) || page_of(self.site, self.path).is_none() {
                return;
            }
            page = Some(target.path);
        }
        let is_default = |name: &_| headers.get(name).is_some_and(|it| it == DEFAULT_CACHE_CONTROL);
        let names = [CACHE_CONTROL, OWN_CACHE_CONTROL.clone()];
        let names = Vec::from_iter(names.into_iter().filter(is_default));
        if names.is_empty() {
            return;
        }
        let cache_control = match page {
            Some(page) => {
                let html = HeaderValue::from_static("text/html");
                let of_page = HeaderMap::from_iter([(CONTENT_TYPE, html)]);
                FolderRequest { path: &page, ..*self }.cache_control(StatusCode::OK, &of_page)
            }
            None if matches!(status.as_u16(), 206 | 304) => {
                self.cache_control(StatusCode::OK, headers)
            }
            None => self.cache_control(status, headers),
        };
        if let Some(value) = cache_control.and_then(|it| HeaderValue::try_from(it).ok()) {
            headers
                .extend(names.into_iter().map(|name| (name, value.clone())).collect::<HeaderMap>());
        }
    }

    /// `target` without the `origin_path`; `None` if it is outside.
    fn for_viewers(&self, target: Target) -> Option<Target> {
        let prefix = self.origin.origin_path.as_ref().map_or("", |it| it.as_str());
        let path = target.path.as_str().strip_prefix(prefix).filter(|it| it.starts_with('/'))?;
        Some(Target { path: Path::parse(path).ok()?, ..target })
    }

    /// The site's TTLs are for the caches that a purge reaches. Browsers keep only versioned files.
    fn cache_control(&self, status: StatusCode, headers: &HeaderMap) -> Option<String> {
        let rules = Rules { all: &self.site.origin_responses, path: self.path };
        let of_rule = rules.default_ttl(status, headers, |_| Duration::ZERO);
        let is_file = status == StatusCode::OK;
        let is_hashed =
            is_file && is_versioned(&self.site.versioned_files, self.path, headers, HASHED_TTL);
        let policy = &self.behavior.cache_policy;
        // Browsers and proxies would keep it after its viewer has lost the right to it.
        let is_guarded = || {
            crate::rules::may_guard(self.site, self.path)
                || !crate::guards(self.site, [self.path]).is_empty()
        };
        if is_hashed && !policy.is_disabled() && !is_guarded() {
            let seconds = of_rule.unwrap_or(HASHED_TTL).min(policy.max_ttl()).as_secs();
            return Some(format!("public, max-age={seconds}, immutable, stale-if-error=600"));
        }
        let of_policy = Some(policy.default_ttl()).filter(|ttl| is_file && !ttl.is_zero());
        let seconds = of_rule.or(of_policy)?.as_secs();
        Some(format!("public, max-age={}, s-maxage={seconds}, stale-if-error=600", seconds.min(2)))
    }
}

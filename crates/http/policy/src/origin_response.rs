//! What a distribution changes in an origin's response before it is judged: its `origin_responses`
//! rules, and its tag headers.

use std::time::Duration;

use http::header::{CONTENT_ENCODING, SET_COOKIE};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use model::fields::stored;
use model::origin_response::StoredEncoding;
use model::{OriginResponseRule, Path, Purging, Tag};

use crate::behavior::matches;

const SURROGATE_KEY: HeaderName = HeaderName::from_static("surrogate-key");

/// The rules of a distribution, for the responses to one path.
#[derive(Clone, Copy, Debug)]
pub struct Rules<'a> {
    /// All of them.
    pub all: &'a [OriginResponseRule],
    /// The path of the resource.
    pub path: &'a Path,
}

impl<'a> Rules<'a> {
    /// Sets and removes the headers of a response.
    pub fn apply(self, status: StatusCode, headers: &mut HeaderMap) {
        let rules: Vec<_> =
            self.changing(headers).filter(|rule| holds(rule, status, headers)).collect();
        // An error page is not among the compressed files, and a declared coding is the right one.
        if let Some(encoding) = rules.iter().find_map(|rule| rule.content_encoding)
            && matches!(status, StatusCode::OK | StatusCode::PARTIAL_CONTENT)
        {
            headers.entry(CONTENT_ENCODING).or_insert(HeaderValue::from_static(match encoding {
                StoredEncoding::Gzip => "gzip",
                StoredEncoding::Br => "br",
            }));
        }
        rules.into_iter().rev().for_each(|rule| change(rule, headers));
    }

    /// The same for a 304 that updates a stored head. It does not show the status or type of that
    /// head, so it leaves the headers as stored that rules with such conditions change.
    pub fn apply_to_update(self, headers: &mut HeaderMap) {
        let rules: Vec<_> =
            self.changing(headers).filter(|rule| sets_cookie(rule, headers)).collect();
        for rule in rules.into_iter().rev() {
            if rule.status_codes.is_empty() && rule.content_types.is_empty() {
                change(rule, headers);
            } else {
                rule.changed_headers().for_each(|name| drop(headers.remove(name.as_header())));
            }
        }
    }

    /// Adds the rules' tags to those in `Surrogate-Key`. In a 304, that header replaces the stored
    /// one, whose status and type it does not show. A target's gets the tags of its redirect later.
    pub fn add_tags(self, status: StatusCode, headers: &mut HeaderMap) {
        let applies = |rule: &&OriginResponseRule| match status {
            StatusCode::NOT_MODIFIED if is_of_target(headers) => true,
            StatusCode::NOT_MODIFIED => {
                !rule.redirect_target && headers.contains_key(SURROGATE_KEY)
            }
            _ => holds(rule, status, headers),
        };
        let rules = self.for_path().filter(|rule| !rule.tags.is_empty()).filter(applies);
        let tags: Vec<_> = rules.flat_map(|rule| &rule.tags).map(Tag::as_str).collect();
        if !tags.is_empty() {
            let value = HeaderValue::try_from(tags.join(" ")).expect("tags are printable");
            headers.append(SURROGATE_KEY, value);
        }
    }

    /// The lifetime of a response that states none. `heuristic` estimates one from its headers.
    pub fn default_ttl(
        self,
        status: StatusCode,
        headers: &HeaderMap,
        heuristic: fn(&HeaderMap) -> Duration,
    ) -> Option<Duration> {
        let is_content = matches!(status.as_u16(), 200 | 301 | 308);
        let rules = self.for_path().filter(|rule| is_content || !rule.status_codes.is_empty());
        let mut rules = rules.filter(|rule| holds(rule, status, headers));
        let rule = rules.find(|rule| rule.default_ttl_seconds.is_some())?;
        let seconds = |it: u32| Duration::from_secs(it.into());
        let estimate = rule.heuristic_max_ttl_seconds.map(|it| heuristic(headers).min(seconds(it)));
        rule.default_ttl_seconds.map(seconds).max(estimate)
    }

    /// The longest time for which a copy of a response is served.
    pub fn max_ttl(self, status: StatusCode, headers: &HeaderMap) -> Option<Duration> {
        let mut rules = self.for_path().filter(|rule| holds(rule, status, headers));
        rules.find_map(|rule| rule.max_ttl_seconds).map(|it| Duration::from_secs(it.into()))
    }

    /// The lifetime of a response for browsers, in seconds.
    pub fn browser_ttl(self, status: StatusCode, headers: &HeaderMap) -> Option<u32> {
        let is_content = status.is_success() || matches!(status.as_u16(), 301 | 308);
        let rules = self.for_path().filter(|rule| is_content || !rule.status_codes.is_empty());
        rules.filter(|rule| holds(rule, status, headers)).find_map(|rule| rule.browser_ttl_seconds)
    }

    /// Whether any response may get a lifetime for browsers.
    pub fn has_browser_ttl(self) -> bool {
        self.for_path().any(|rule| rule.browser_ttl_seconds.is_some())
    }

    /// The rules that may change `headers`. What a site writes for its origin's redirect, such as
    /// `no-store`, is not meant for the file behind it.
    fn changing(self, headers: &HeaderMap) -> impl Iterator<Item = &'a OriginResponseRule> {
        self.for_path().filter(move |rule| rule.redirect_target == is_of_target(headers))
    }

    fn for_path(self) -> impl Iterator<Item = &'a OriginResponseRule> {
        self.all.iter().filter(move |rule| {
            rule.path_pattern.as_ref().is_none_or(|it| matches(it, self.path.without_query()))
        })
    }
}

fn holds(rule: &OriginResponseRule, status: StatusCode, headers: &HeaderMap) -> bool {
    let status = if status == StatusCode::PARTIAL_CONTENT { StatusCode::OK } else { status };
    (rule.status_codes.is_empty() || rule.status_codes.contains(&status.as_u16()))
        && (rule.content_types.is_empty()
            || rule.content_types.iter().any(|it| it.matches(headers)))
        && sets_cookie(rule, headers)
        && (!rule.redirect_target || is_of_target(headers))
}

/// Whether the response has, or confirms, the file behind a followed redirect.
fn is_of_target(headers: &HeaderMap) -> bool {
    stored::target_url(headers).is_some()
}

fn sets_cookie(rule: &OriginResponseRule, headers: &HeaderMap) -> bool {
    let Some(pattern) = &rule.sets_cookie else { return true };
    let lines = headers.get_all(SET_COOKIE).iter();
    let mut names = lines.filter_map(|line| line.as_bytes().split(|byte| *byte == b'=').next());
    names.any(|name| pattern.matches(name.trim_ascii()))
}

fn change(rule: &OriginResponseRule, headers: &mut HeaderMap) {
    rule.changed_headers().for_each(|name| drop(headers.remove(name.as_header())));
    for header in &rule.set_headers {
        headers.append(header.name.as_header(), header.value.as_header().clone());
    }
}

/// Moves the tags of the distribution's tag headers to `Surrogate-Key`, which every tier reads, and
/// every edge hides.
pub fn collect_tags(purging: &Purging, headers: &mut HeaderMap) {
    let mut tags: Vec<u8> = Vec::new();
    for header in &purging.tag_headers {
        let name = header.name.as_header();
        for line in headers.get_all(name) {
            let words = line.as_bytes().split(|byte| header.separates(*byte));
            for word in words.filter(|word| !word.is_empty()) {
                tags.push(b' ');
                let fold = if header.ignore_case { u8::to_ascii_lowercase } else { u8::clone };
                tags.extend(word.iter().map(fold));
            }
        }
        if !purging.expose_tags || *name == SURROGATE_KEY {
            headers.remove(name);
        }
    }
    if let Some(tags) = tags.strip_prefix(b" ") {
        let value = HeaderValue::from_bytes(tags).expect("it is made of header values");
        headers.append(SURROGATE_KEY, value);
    }
}

//! The headers that the blocks of `_headers` give a URL.

use std::collections::HashMap;

use http::header::{CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY_REPORT_ONLY, LINK, VARY};
use http::{HeaderMap, HeaderName, HeaderValue};
use model::fields::folder::spellings;
use model::redirect_list::leading_name;
use model::{Path, percent};

use super::sources::Sources;

/// Bytes of one value. The headers of a response must fit into what caches store.
pub(super) const VALUE_BYTES_MAX: usize = 8 << 10;

/// Headers whose values add up, so that a second one must not replace the first.
static LISTS: [HeaderName; 6] = [
    CONTENT_SECURITY_POLICY,
    CONTENT_SECURITY_POLICY_REPORT_ONLY,
    LINK,
    HeaderName::from_static("permissions-policy"),
    VARY,
    HeaderName::from_static("x-robots-tag"),
];

#[derive(Default)]
pub(super) struct Blocks {
    pub(super) sources: Sources,
    /// Those of each source.
    pub(super) headers: Vec<Vec<Header>>,
}

pub(super) struct Header {
    pub(super) line: u64,
    pub(super) name: HeaderName,
    /// Without one, the header of earlier blocks is removed, as at Cloudflare Pages.
    pub(super) value: Option<HeaderValue>,
}

/// The block that has last set a header.
struct Setter {
    index: usize,
    line: u64,
    source_bytes: usize,
}

impl Blocks {
    /// The headers for `url`. `warn` gets each line at which Netlify and Cloudflare Pages differ.
    pub(super) fn headers(&self, url: &Path, warn: &mut dyn FnMut(u64, String)) -> HeaderMap {
        let mut headers = HeaderMap::new();
        if self.sources.is_empty() {
            return headers;
        }
        let paths = spellings(url.without_query());
        let urls = Vec::from_iter(paths.iter().filter_map(|it| Path::parse(it).ok()));
        let mut setters: HashMap<&HeaderName, Setter> = HashMap::new();
        for (_, found) in self.sources.find(&urls) {
            let block = &self.headers[found.index];
            for Header { name, .. } in block.iter().filter(|it| it.value.is_none()) {
                headers.remove(name);
                setters.remove(name);
            }
            let source_bytes = self.sources.row(found.index).from.path.as_str().len();
            for Header { line, name, value } in block {
                let Some(value) = value.as_ref().map(|it| expand(it, &found.values)) else {
                    continue;
                };
                let setter = Setter { index: found.index, line: *line, source_bytes };
                if let Some(earlier) =
                    setters.insert(name, setter).filter(|it| it.index != found.index)
                {
                    let is_new = !headers.get_all(name).iter().eq([&value]);
                    let is_joined = survives(name, &headers, source_bytes <= earlier.source_bytes);
                    if !is_joined {
                        headers.remove(name);
                    }
                    if is_new {
                        warn(*line, conflict(name, earlier.line, is_joined));
                    }
                }
                if !headers.get_all(name).iter().any(|it| it == value) {
                    headers.append(name, value);
                }
            }
        }
        headers
    }
}

/// Whether any header `name` of `headers` has the `directive`.
pub(crate) fn has_directive(headers: &HeaderMap, name: &HeaderName, directive: &str) -> bool {
    let has_it = |value: &HeaderValue| {
        String::from_utf8_lossy(value.as_bytes()).to_ascii_lowercase().contains(directive)
    };
    headers.get_all(name).iter().any(has_it)
}

/// Whether the header `name` of the `earlier` blocks stays beside that of a later one.
fn survives(name: &HeaderName, earlier: &HeaderMap, is_later_wider: bool) -> bool {
    let has = |directive| has_directive(earlier, name, directive);
    // Many sites say `no-cache` for `/*`, and then give `/assets/*` a year.
    let is_restrictive = || has("no-store") || has("private") || is_later_wider && has("no-cache");
    LISTS.contains(name) || caching::unfinished::states_lifetime(name) && is_restrictive()
}

fn conflict(name: &HeaderName, earlier_line: u64, is_joined: bool) -> String {
    let choice = match is_joined {
        true => format!("is added to that of line {earlier_line}, as only Cloudflare Pages does"),
        false => format!("replaces that of line {earlier_line}, as only Netlify does"),
    };
    format!("{name} {choice}: to send it alone, write `! {name}` above it")
}

/// `value` with the `values` of its placeholders, or with none if it would become too long.
fn expand(value: &HeaderValue, values: &[(&str, String)]) -> HeaderValue {
    let Some(text) = str::from_utf8(value.as_bytes()).ok().filter(|_| !values.is_empty()) else {
        return value.clone();
    };
    let with = |insert: fn(&str) -> String| {
        let mut parts = text.split(':');
        let start = parts.next().unwrap_or_default().to_owned();
        parts.try_fold(start, |text, part| {
            let name = leading_name(part);
            let text = match values.iter().rfind(|(own, _)| *own == name) {
                Some((_, value)) => text + &insert(value) + &part[name.len()..],
                None => text + ":" + part,
            };
            (text.len() <= VALUE_BYTES_MAX).then_some(text)
        })
    };
    // A viewer's path must not end a quoted string, or add a directive.
    let escape = |value: &str| {
        percent::encode(value.as_bytes(), |it| percent::is_unreserved(it) || b"/%@+".contains(&it))
    };
    let expanded = with(escape).or_else(|| with(|_| String::new()));
    expanded.and_then(|it| it.into_bytes().try_into().ok()).unwrap_or_else(|| value.clone())
}

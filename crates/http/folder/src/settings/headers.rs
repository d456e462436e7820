//! The blocks of `_headers`: a line with a path, and a line `NAME: VALUE` for each header.

use http::header::{CONTENT_LENGTH, CONTENT_RANGE, DATE, ETAG, LAST_MODIFIED, LOCATION};
use http::{HeaderMap, HeaderName, HeaderValue};
use model::Path;
use text::redirects::{is_row, is_url};

use super::{Pattern, Settings};
use crate::files::HEADERS_FILE;

/// Bytes of one value. The headers of a response must fit into what caches store.
const VALUE_BYTES_MAX: usize = 8 << 10;

pub(super) struct Block {
    pattern: Pattern,
    /// Without a value, a header of earlier blocks is removed, as at Cloudflare Pages.
    headers: Vec<(HeaderName, Option<HeaderValue>)>,
}

pub(super) fn read(text: &str, settings: &mut Settings) {
    // The paths directly above the present headers. Netlify takes only the last.
    let mut sources = Vec::new();
    let mut has_headers = true;
    let mut source_indent = usize::MAX;
    // None below a path that is left out.
    let mut block: Option<Block> = None;
    for (number, written) in (1..).zip(text.lines()) {
        let line = written.trim();
        if !is_row(line) {
            has_headers = true;
            continue;
        }
        let indent = written.len() - written.trim_start().len();
        let name = line.split(':').next().unwrap_or_default().trim();
        // An indented line that is no header is more likely the rest of a long one.
        let is_like_path = name.contains(['/', '*']) || !line.contains([':', '!']);
        let is_source = is_url(line) || is_like_path && (indent == 0 || sources.is_empty());
        let problem = if is_source {
            settings.blocks.extend(block.take());
            // Even one that looks like a path must not take a password from the path above it.
            if std::mem::take(&mut has_headers) && indent <= source_indent {
                source_indent = indent;
                sources.clear();
            }
            let source = line.split('#').next().unwrap_or_default().trim();
            sources.extend([source].into_iter().chain(source.split_whitespace()));
            let pattern = Pattern::parse(source, None);
            pattern.map(|pattern| block = Some(Block { pattern, headers: Vec::new() })).err()
        } else if name.eq_ignore_ascii_case("basic-auth") {
            sources.extend(sources.is_empty().then_some("/*"));
            sources.iter().for_each(|source| settings.restrict(source));
            let problem =
                "Basic-Auth is not checked: its path gets 403 until a rule authenticates it";
            settings.warn(HEADERS_FILE, number, problem);
            None
        } else if let Some(block) = &mut block {
            header(line).map(|header| block.headers.push(header)).err().map(str::to_owned)
        } else {
            Some("expected a valid path above it".to_owned())
        };
        has_headers |= !is_source;
        if let Some(problem) = problem {
            settings.warn(HEADERS_FILE, number, &format!("is left out: {problem}"));
        }
    }
    settings.blocks.extend(block);
}

/// An error does not quote the line, which may be a misspelled `Basic-Auth`.
fn header(line: &str) -> Result<(HeaderName, Option<HeaderValue>), &'static str> {
    const EXPECTED: &str = "expected NAME: VALUE";
    let (name, value) = match line.strip_prefix('!') {
        Some(name) => (name, None),
        None => line.split_once(':').map(|(name, value)| (name, Some(value))).ok_or(EXPECTED)?,
    };
    let name: HeaderName = name.trim().parse().map_err(|_| EXPECTED)?;
    let is_ours = [CONTENT_LENGTH, CONTENT_RANGE, DATE, ETAG, LAST_MODIFIED, LOCATION];
    if is_ours.contains(&name)
        || caching::is_hop_by_hop(&name)
        || name.as_str().starts_with("shoal-")
    {
        return Err("only the server sets this header");
    } else if value.is_some_and(|it| it.len() > VALUE_BYTES_MAX) {
        return Err("expected a value of at most 8 KiB");
    }
    Ok((name, value.map(|it| it.trim().as_bytes().try_into()).transpose().map_err(|_| EXPECTED)?))
}

impl Block {
    /// If it is for one of the `urls`, its headers replace those of earlier blocks.
    pub(super) fn apply(&self, urls: &[Path], headers: &mut HeaderMap) {
        if urls.iter().all(|url| self.pattern.find(url).is_none()) {
            return;
        }
        self.headers.iter().for_each(|(name, _)| drop(headers.remove(name)));
        for (name, value) in &self.headers {
            if let Some(value) = value {
                headers.append(name, value.clone());
            }
        }
    }
}

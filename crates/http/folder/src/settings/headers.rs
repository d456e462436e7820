//! Reads the blocks of `_headers`: a line with a path, and a line `NAME: VALUE` for each header.

use http::header::{CONTENT_LENGTH, CONTENT_RANGE, DATE, ETAG, LAST_MODIFIED, LOCATION};
use http::{HeaderName, HeaderValue};
use model::redirect_list::{ListedRedirect, Source};
use text::redirects::{is_row, is_url};

use super::blocks::{Header, VALUE_BYTES_MAX};
use super::sources::{self, names_in, without_value};
use super::{Parsed, RefusedFile};
use crate::files::HEADERS_FILE;

/// A block while it is read.
struct Block {
    line: u64,
    source: Source,
    headers: Vec<Header>,
    /// Whether any line stands below its path, even one that is left out.
    has_lines: bool,
}

pub(super) fn read(text: &str, parsed: &mut Parsed) -> Result<(), RefusedFile> {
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
            block.take().map_or(Ok(()), |it| add(it, parsed))?;
            // Even one that looks like a path must not take a password from the path above it.
            if std::mem::take(&mut has_headers) && indent <= source_indent {
                source_indent = indent;
                sources.clear();
            }
            let source = line.split('#').next().unwrap_or_default().trim();
            sources.extend([source].into_iter().chain(source.split_whitespace()));
            let begin =
                |source| Block { line: number, source, headers: Vec::new(), has_lines: false };
            sources::parse(source).map(|source| block = Some(begin(source))).err()
        } else if name.eq_ignore_ascii_case("basic-auth") {
            sources.extend(sources.is_empty().then_some("/*"));
            sources.iter().for_each(|source| parsed.restrict(HEADERS_FILE, source));
            let problem =
                "Basic-Auth is not checked: its path gets 403 until a rule authenticates it";
            parsed.warn(HEADERS_FILE, number, problem);
            None
        } else if let Some(block) = &mut block {
            header(number, line).map(|header| block.headers.push(header)).err().map(str::to_owned)
        } else {
            Some("expected a valid path above it".to_owned())
        };
        has_headers |= !is_source;
        block.iter_mut().for_each(|it| it.has_lines |= !is_source);
        if let Some(problem) = problem {
            parsed.warn_of(HEADERS_FILE, number, Err(problem));
        }
    }
    block.map_or(Ok(()), |it| add(it, parsed))
}

fn add(block: Block, parsed: &mut Parsed) -> Result<(), RefusedFile> {
    let Block { line, source, headers, has_lines } = block;
    let uses = |header: &Header, name: &str| {
        let value = header.value.as_ref().map_or(&[][..], HeaderValue::as_bytes);
        names_in(&String::from_utf8_lossy(value)).any(|it| it == name)
    };
    if !source.path.as_str().contains('*') {
        for header in headers.iter().filter(|it| uses(it, "splat")) {
            parsed.warn(HEADERS_FILE, header.line, &without_value(":splat"));
        }
    }
    let row =
        ListedRedirect { from: source, to: None, status: 404, keep_query: true, force: false };
    let added = match has_lines {
        true => {
            parsed.blocks.sources.push(line, row, |name| headers.iter().any(|it| uses(it, name)))
        }
        false => Err("expected a header below it, since a block has only one path".to_owned()),
    };
    parsed.blocks.headers.extend(added.is_ok().then_some(headers));
    parsed.warn_of(HEADERS_FILE, line, added);
    parsed.blocks.sources.check(HEADERS_FILE)
}

/// An error does not quote the line, which may be a misspelled `Basic-Auth`.
fn header(number: u64, line: &str) -> Result<Header, &'static str> {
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
    let value =
        value.map(|it| it.trim().as_bytes().try_into()).transpose().map_err(|_| EXPECTED)?;
    Ok(Header { line: number, name, value })
}

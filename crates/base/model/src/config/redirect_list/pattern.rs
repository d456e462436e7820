//! Sources with wildcards and placeholders, and the spelling in which paths are compared.

use std::borrow::Cow;

use super::query;
use crate::limits::rules::REDIRECT_SEGMENTS_MAX;
use crate::percent;
use crate::rule::Target;
use crate::url::Path;

/// The name of what a `*` matches.
const SPLAT: &str = "splat";
const CAPTURES_MAX: usize = 9;

/// A source that is not exact.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Pattern {
    /// The segments before the first `*`; `None` is a placeholder.
    pub(super) segments: Vec<Option<String>>,
    /// The rest of the path, split at each `*`. It is empty without one.
    pub(super) tail: Vec<String>,
    /// The names of its captures, in their order.
    pub(super) names: Vec<String>,
}

impl Pattern {
    /// `None` if `source` is exact, or beyond the limits.
    pub(super) fn of(source: &Path) -> Option<Pattern> {
        if !source.as_str().contains([':', '*']) {
            return None;
        }
        let mut pattern = Pattern { segments: Vec::new(), tail: Vec::new(), names: Vec::new() };
        let path = source.without_query();
        let tail_start = path.find('*').and_then(|star| path[..star].rfind('/'));
        let (head, tail) = tail_start.map_or((bare(path), ""), |at| (&path[..at], &path[at + 1..]));
        for segment in head.split('/').skip(1) {
            pattern.names.extend(placeholder(segment).map(str::to_owned));
            let is_literal = placeholder(segment).is_none();
            pattern.segments.push(is_literal.then(|| spelled(segment).into_owned()));
        }
        if !tail.is_empty() {
            pattern.tail = tail.split('*').map(|part| spelled(part).into_owned()).collect();
            pattern.names.extend(tail.matches('*').map(|_| SPLAT.to_owned()));
        }
        let values = query::parameters(source.query()).filter_map(|it| it.sent.split_once('='));
        pattern.names.extend(values.filter_map(|(_, it)| placeholder(it)).map(str::to_owned));
        let is_valid = (1..=CAPTURES_MAX).contains(&pattern.names.len())
            && pattern.segments.len() <= REDIRECT_SEGMENTS_MAX
            && tail.split('/').all(|segment| placeholder(segment).is_none());
        is_valid.then_some(pattern)
    }

    /// What each `*` stands for in `rest`, which follows the slash after the segments.
    pub(super) fn stars<'a>(&self, rest: &'a str) -> Option<Vec<&'a str>> {
        let [first, middle @ .., last] = &self.tail[..] else { return Some(Vec::new()) };
        let rest = rest.strip_prefix(first.as_str())?;
        let without_last = |text: &'a str| text.strip_suffix(last.as_str());
        let mut rest = without_last(rest).or_else(|| without_last(bare(rest)))?;
        let mut captures = Vec::new();
        for part in middle {
            let (capture, after) = rest.split_once(part.as_str())?;
            captures.push(capture);
            rest = after;
        }
        captures.push(rest);
        Some(captures)
    }
}

/// The name in `:name`.
pub(super) fn placeholder(text: &str) -> Option<&str> {
    text.strip_prefix(':').filter(|name| !name.is_empty() && leading_name(name) == *name)
}

/// A canonical `path` with those characters decoded that clients send either way.
pub(super) fn spelled(path: &str) -> Cow<'_, str> {
    if !path.contains('%') {
        return path.into();
    }
    let decoded = percent::decode_if(path.as_bytes(), |byte, _| b"!$&'()*+,:=@[]|".contains(&byte));
    String::from_utf8_lossy(&decoded).into_owned().into()
}

/// `path` without its final slash.
pub(super) fn bare(path: &str) -> &str {
    path.strip_suffix('/').unwrap_or(path)
}

/// `source` in one spelling, without the names of placeholders.
pub(super) fn shape(source: &Path) -> String {
    let part =
        |text: &str| placeholder(text).map_or_else(|| spelled(text).into_owned(), |_| "\0".into());
    let path = Vec::from_iter(source.without_query().split('/').map(part)).join("/");
    let parameter = |it: query::Parameter<'_>| {
        format!("?{}={}", it.name.escape_ascii(), part(&String::from_utf8_lossy(&it.value)))
    };
    let mut parameters = Vec::from_iter(query::parameters(source.query()).map(parameter));
    parameters.sort();
    path + &parameters.concat()
}

/// `target` with `$1` to `$9` for `*` and for the placeholders among `names`, and the first
/// placeholder that has no value.
pub(super) fn numbered(target: &Target, names: &[String]) -> (Target, Option<String>) {
    let mut splats = (0..names.len()).filter(|at| names[*at] == SPLAT);
    let mut text = String::new();
    let mut unknown = None;
    let mut rest = target.as_str();
    while let Some(at) = rest.find([':', '*', '$']) {
        text += &rest[..at];
        let (sign, after) = rest[at..].split_at(1);
        let (name, number) = match (sign, after.chars().next().and_then(|it| it.to_digit(10))) {
            ("*", _) => ("", splats.next()),
            ("$", Some(digit @ 1..)) => {
                (&after[..1], Some(digit as usize - 1).filter(|it| *it < names.len()))
            }
            ("$", _) => ("", None),
            _ => (leading_name(after), names.iter().rposition(|it| it == leading_name(after))),
        };
        let written = &rest[at..=at + name.len()];
        // A colon within a segment is common: `/wiki/File:Logo`.
        let is_meant =
            written.len() > 1 && (sign == "$" || name == SPLAT || text.ends_with(['/', '=']));
        if number.is_none() && (is_meant || sign == "*") {
            unknown.get_or_insert_with(|| written.to_owned());
        }
        text += &number.map_or_else(|| written.to_owned(), |at| format!("${}", at + 1));
        rest = &after[name.len()..];
    }
    (Target::parse(&(text + rest)).unwrap_or_else(|_| target.clone()), unknown)
}

fn leading_name(text: &str) -> &str {
    let length = text.bytes().take_while(|it| it.is_ascii_alphanumeric() || *it == b'_').count();
    if text.starts_with(|first: char| first.is_ascii_alphabetic()) { &text[..length] } else { "" }
}

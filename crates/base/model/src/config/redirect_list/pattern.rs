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

/// Whether `:name` within a segment is a placeholder, given the text before it and the name.
pub(super) type IsPlaceholder<'a> = &'a mut dyn FnMut(&str, &str) -> bool;

/// A source that is not exact.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Pattern {
    /// The segments before the first `*`; `None` has placeholders.
    pub(super) segments: Vec<Option<String>>,
    /// Each of those with placeholders, split at them.
    variable_segments: Vec<Vec<String>>,
    /// The rest of the path, split at each `*` and placeholder. It is empty without a `*`.
    pub(super) tail: Vec<String>,
    /// How many placeholders stand before the first `*`, in its segment.
    tail_placeholders: usize,
    /// The names of its captures, in their order.
    pub(super) names: Vec<String>,
}

impl Pattern {
    /// With whole segments as its only placeholders. `None` if `source` is exact, or beyond the
    /// limits.
    pub(super) fn of(source: &Path) -> Option<Pattern> {
        Pattern::parse(source, &mut |_, _| false).ok()?
    }

    /// `None` if `source` is exact. The error says what is expected.
    pub(super) fn parse(
        source: &Path,
        is_placeholder: IsPlaceholder<'_>,
    ) -> Result<Option<Pattern>, &'static str> {
        if !source.as_str().contains([':', '*']) {
            return Ok(None);
        }
        let mut pattern = Pattern::default();
        let path = source.without_query();
        let tail_start = path.find('*').and_then(|star| path[..star].rfind('/'));
        let (head, tail) = tail_start.map_or((bare(path), ""), |at| (&path[..at], &path[at + 1..]));
        for segment in head.split('/').skip(1) {
            let mut parts = match placeholder(segment) {
                Some(_) => split(segment, &mut |_, _| true, &mut pattern.names),
                None => split(segment, is_placeholder, &mut pattern.names),
            };
            let literal = if parts.len() == 1 { parts.pop() } else { None };
            pattern.variable_segments.extend(literal.is_none().then_some(parts));
            pattern.segments.push(literal);
        }
        let mut is_ambiguous = tail.split('/').any(|segment| placeholder(segment).is_some());
        if let Some((first, others)) = tail.split_once('*') {
            pattern.tail = split(first, is_placeholder, &mut pattern.names);
            pattern.tail_placeholders = pattern.tail.len() - 1;
            is_ambiguous |= pattern.tail[1..].iter().any(String::is_empty)
                || split(others, is_placeholder, &mut Vec::new()).len() > 1;
            pattern.tail.extend(others.split('*').map(|part| spelled(part).into_owned()));
            pattern.names.extend(tail.matches('*').map(|_| SPLAT.to_owned()));
        }
        is_ambiguous |= pattern
            .variable_segments
            .iter()
            .any(|parts| parts[1..parts.len() - 1].iter().any(String::is_empty));
        let values = query::parameters(source.query()).filter_map(|it| it.sent.split_once('='));
        pattern.names.extend(values.filter_map(|(_, it)| placeholder(it)).map(str::to_owned));
        if pattern.names.is_empty() {
            Ok(None)
        } else if is_ambiguous {
            Err("no placeholder after a *, and text between a placeholder and the next one or a *")
        } else if pattern.names.len() > CAPTURES_MAX
            || pattern.segments.len() > REDIRECT_SEGMENTS_MAX
        {
            Err("at most 32 segments and 9 wildcards or placeholders")
        } else {
            Ok(Some(pattern))
        }
    }

    /// The text with which each segment with placeholders begins, and then its tail.
    pub(super) fn starts(&self) -> impl Iterator<Item = Option<&str>> {
        let all = self.variable_segments.iter().chain([&self.tail]);
        all.map(|parts| parts.first().map(String::as_str).filter(|it| !it.is_empty()))
    }

    /// What its placeholders and each `*` stand for in a path. That has `segments` where the pattern
    /// has placeholders, and `rest` after the slash that follows the last segment.
    pub(super) fn captures<'a>(&self, segments: &[&'a str], rest: &'a str) -> Option<Vec<&'a str>> {
        let stars = self.stars(rest)?;
        if stars[..self.tail_placeholders].iter().any(|it| it.is_empty() || it.contains('/')) {
            return None;
        }
        let mut captures = Vec::new();
        for (parts, segment) in self.variable_segments.iter().zip(segments) {
            captures.extend(values_in(segment, parts)?);
        }
        captures.extend(stars);
        Some(captures)
    }

    fn stars<'a>(&self, rest: &'a str) -> Option<Vec<&'a str>> {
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

/// The parts of `text` around its placeholders, whose names are added to `names`.
fn split(text: &str, is_placeholder: IsPlaceholder<'_>, names: &mut Vec<String>) -> Vec<String> {
    let mut parts = Vec::new();
    let mut start = 0;
    for (at, _) in text.match_indices(':') {
        let name = leading_name(&text[at + 1..]);
        if !name.is_empty() && is_placeholder(&text[start..at], name) {
            parts.push(spelled(&text[start..at]).into_owned());
            names.push(name.to_owned());
            start = at + 1 + name.len();
        }
    }
    parts.push(spelled(&text[start..]).into_owned());
    parts
}

/// What stands between the `parts` in `segment`. Earlier values take as much as they can, so that
/// `:name.:type` splits a name at its last dot.
fn values_in<'a>(segment: &'a str, parts: &[String]) -> Option<Vec<&'a str>> {
    let [first, middle @ .., last] = parts else { return None };
    let mut rest = segment.strip_prefix(first.as_str())?.strip_suffix(last.as_str())?;
    let mut values = Vec::new();
    for part in middle.iter().rev() {
        let (before, value) = rest.rsplit_once(part.as_str())?;
        values.push(value);
        rest = before;
    }
    values.push(rest);
    values.reverse();
    values.iter().all(|it| !it.is_empty()).then_some(values)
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

/// The name of a placeholder, if `text` follows its colon; empty if there is none.
pub fn leading_name(text: &str) -> &str {
    let length = text.bytes().take_while(|it| it.is_ascii_alphanumeric() || *it == b'_').count();
    if text.starts_with(|first: char| first.is_ascii_alphabetic()) { &text[..length] } else { "" }
}

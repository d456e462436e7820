//! Reads the few shapes of regular expressions that purge clients send, without running any.
//!
//! A single `.` is read as a dot, since clients do not escape it in hosts, paths and tags.

use super::PurgeError;

/// Characters with a meaning in regular expressions, besides `.` and `|`.
pub(super) const SPECIAL: [char; 12] =
    ['\\', '^', '$', '(', ')', '[', ']', '{', '}', '*', '+', '?'];

/// What clients write before and after a whole item of a list.
const STARTS: [&str; 3] = ["(^|,)", r"(^|\,)", "^"];
const ENDS: [&str; 6] = ["(,|$)", r"(\,|$)", "($|,)", r"($|\,)", "(,.+)?$", "$"];
/// Levels of parentheses. Magento has one.
const DEPTH_MAX: usize = 4;

/// What W3 Total Cache purges with every post, up to the extensions, and those.
const SITEMAP: &str = r"([a-z0-9_\-]*?)sitemap([a-z0-9_\-]*)?\.";
const SITEMAP_EXTENSIONS: [&str; 3] = ["(?:xml|xsl)", "(xml|xsl)", "xml"];

/// Whether `regex` matches everything.
pub(super) fn is_any(regex: &str) -> bool {
    matches!(regex, ".*" | "^.*" | ".*$" | "^.*$")
}

/// The patterns with `*` that cover a request target; `None` if it is no regular expression. W3
/// Total Cache does not say that it sends one.
pub(super) fn of_target(target: &str, is_regex: bool) -> Result<Option<Vec<String>>, PurgeError> {
    if let Some((directory, extensions)) = target.split_once(SITEMAP)
        && SITEMAP_EXTENSIONS.contains(&extensions)
        && !directory.contains(SPECIAL)
    {
        return Ok(Some(["xml", "xsl"].map(|it| format!("{directory}*sitemap*.{it}*")).into()));
    }
    if is_regex || target.contains("]*") || target.contains(r"\.") {
        return Ok(Some(vec![glob(target)?]));
    }
    if !target.contains(".*") {
        return Ok(None);
    }
    // Our own patterns may have `*` and a query, as in `/logo.*?v=*`.
    let is_ours = !target.contains(['\\', '^', '$', '(', '[', '|']);
    Ok(Some(vec![if is_ours { target.replace(".*", "*") } else { glob(target)? }]))
}

/// The patterns with `*` that cover the URLs in which `regex` finds a match.
pub(super) fn of_url_regex(regex: &str) -> Result<Vec<String>, PurgeError> {
    let (is_anchored, pattern) = match regex.strip_prefix('^') {
        Some(rest) => (true, glob(rest)?),
        None => (false, glob(regex)?),
    };
    let inner = pattern.trim_start_matches('*');
    Ok(match inner.starts_with('/') {
        true if is_anchored && inner == pattern => vec![pattern],
        true => vec![inner.to_owned(), format!("/*{inner}")],
        false => vec![format!("/*{inner}")],
    })
}

/// The pattern for a `regex` of literal characters, `.*` and `.+`, that matches from the start.
fn glob(regex: &str) -> Result<String, PurgeError> {
    let (mut rest, mut pattern) = (regex, String::new());
    loop {
        pattern += &literal(&mut rest);
        match rest {
            "$" => return Ok(pattern),
            "" if pattern.ends_with('*') => return Ok(pattern),
            "" => return Ok(pattern + "*"),
            _ => {}
        }
        take(&mut rest, &[".*", ".+", "(.*)", "(.+)"]).then_some(()).ok_or(PurgeError::Pattern)?;
        pattern.push('*');
    }
}

/// The items of `(^|,)(a|b)(,|$)`, `((^|,)a(,|$))|((^|,)b(,|$))`, `^(a|b)$` and the like. An item
/// whose end is not marked would match others too, and is an error.
pub(super) fn alternatives(mut regex: &str) -> Result<Vec<String>, PurgeError> {
    let items = terms(&mut regex, 0).filter(|_| regex.is_empty()).ok_or(PurgeError::Pattern)?;
    let ended = items.into_iter().map(|(item, has_end)| has_end.then_some(item));
    ended.collect::<Option<_>>().ok_or(PurgeError::Pattern)
}

/// Consumes terms between `|`. Returns their items, each with whether its end is marked.
fn terms(rest: &mut &str, depth: usize) -> Option<Vec<(String, bool)>> {
    let mut items = Vec::new();
    loop {
        take(rest, &STARTS);
        let inner = if depth < DEPTH_MAX && take(rest, &["(?:", "("]) {
            terms(rest, depth + 1).filter(|_| take(rest, &[")"]))?
        } else {
            vec![(Some(literal(rest)).filter(|item| !item.is_empty())?, false)]
        };
        let has_end = take(rest, &ENDS);
        items.extend(inner.into_iter().map(|(item, had_end)| (item, had_end || has_end)));
        if !take(rest, &["|"]) {
            return Some(items);
        }
    }
}

/// Consumes characters that stand for themselves, and returns them without their escapes.
fn literal(rest: &mut &str) -> String {
    let mut text = String::new();
    loop {
        let mut letters = rest.chars();
        let (letter, bytes) = match (letters.next(), letters.next()) {
            (Some('\\'), Some(escaped)) if escaped.is_ascii_punctuation() => (escaped, 2),
            (Some('.'), Some('*' | '+')) => return text,
            (Some(it), _) if it != '|' && !SPECIAL.contains(&it) => (it, it.len_utf8()),
            _ => return text,
        };
        text.push(letter);
        *rest = &rest[bytes..];
    }
}

/// Consumes the first of `tokens` that `rest` starts with, and returns whether there was one.
fn take(rest: &mut &str, tokens: &[&str]) -> bool {
    let after = tokens.iter().find_map(|token| rest.strip_prefix(token));
    after.map(|after| *rest = after).is_some()
}

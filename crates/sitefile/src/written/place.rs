//! Places in a TOML file.

use std::fmt;

use model::redact;
use toml::de::{DeTable, DeValue};

/// Characters of the longest line that is quoted.
const QUOTED_CHARS_MAX: usize = 160;

/// A character of a file. Displayed as `LINE:COLUMN`, both counted from 1.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) line: usize,
    pub(super) column: usize,
    content: String,
    /// The offset of its line.
    start: usize,
}

impl Place {
    /// The place `offset` bytes after the beginning of `text`.
    pub(super) fn new(text: &str, offset: usize) -> Place {
        let before = text.get(..offset).unwrap_or(text);
        let start = before.rfind('\n').map_or(0, |end| end + 1);
        Place {
            line: before.matches('\n').count() + 1,
            column: before[start..].chars().count() + 1,
            content: text[start..].lines().next().unwrap_or_default().replace('\t', " "),
            start,
        }
    }

    /// The text of its line.
    pub(super) fn content(&self) -> &str {
        &self.content
    }

    /// The line in `text`, and a mark below the character; empty if the line is not quoted.
    pub(super) fn excerpt(&self, text: &str) -> String {
        let Place { line, column, .. } = self;
        let Some(content) = self.quotable(text) else { return String::new() };
        let gutter = line.to_string().len();
        format!("\n  {line} | {content}\n  {:gutter$} | {:>column$}", "", "^")
    }

    /// What is known to have no secret: the heading of a table, or one plain key with its value,
    /// unless that key or its table has to do with secrets. The file may not be a site's at all.
    fn quotable(&self, text: &str) -> Option<String> {
        let Place { column, content, start, .. } = self;
        let is_key = |key: &str| key.chars().all(|it| it.is_alphanumeric() || "_-. ".contains(it));
        let is_heading =
            |line: &str| line.starts_with('[') && is_key(line.trim_end().trim_matches(['[', ']']));
        let before = &text[..*start];
        // Else the line is within a value that has several.
        if content.chars().count() > QUOTED_CHARS_MAX || DeTable::parse(before).is_err() {
            return None;
        }
        if is_heading(content) {
            return Some(content.clone());
        }
        let table = before.lines().rev().map(str::trim).find(|line| line.starts_with('['))?;
        let (key, value) = content.split_once('=')?;
        let is_plain = is_heading(table) && is_key(key) && !value.contains(['{', '#', '=']);
        if !is_plain || redact::may_be_secret(table) || redact::may_be_secret(content) {
            return None;
        }
        // If the key is unknown, so is what its value means.
        let is_in_key = *column <= key.chars().count();
        let shown = if is_in_key { format!("{key}= …") } else { content.clone() };
        Some(redact::credentials(&shown))
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.line, self.column)
    }
}

/// The value of the key with this path, or of the deepest table on the way to it that is in the
/// file.
pub(super) fn of_key(text: &str, path: &str) -> Option<Place> {
    Some(within(text, DeTable::parse(text).ok()?.get_ref(), path))
}

/// The same in `root`, which was parsed from `text`.
pub(super) fn within(text: &str, root: &DeTable<'_>, path: &str) -> Place {
    let mut parts = path.split(['.', '[']);
    let Some(mut found) = parts.next().and_then(|first| root.get(first)) else {
        return Place::new(text, 0);
    };
    for part in parts {
        let next = match found.get_ref() {
            DeValue::Table(table) => table.get(part),
            DeValue::Array(list) => {
                let at = part.strip_suffix(']').and_then(|at| at.parse::<usize>().ok());
                at.and_then(|at| list.get(at))
            }
            _ => None,
        };
        let Some(next) = next else { break };
        found = next;
    }
    Place::new(text, found.span().start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_found_or_else_the_table_that_should_have_it() {
        let text =
            "# Sites.\n[[site]]\nname = 'a'\nhosts = [\n  'x',\n  'y',\n]\n\n[[site]]\nname = 'b'";
        for (path, expect) in [
            ("site[0].name", "3:8"),
            ("site[0].hosts[1]", "6:3"),
            ("site[1].name", "10:8"),
            ("site[0].hosts[2]", "4:9"),
            ("site[1].hosts[0]", "9:1"),
        ] {
            assert_eq!(of_key(text, path).unwrap().to_string(), expect, "{path}");
        }
    }

    #[test]
    fn the_mark_is_below_the_character() {
        let text = "[a]\nbé = 2";
        let place = Place::new(text, "[a]\nbé = ".len());
        assert_eq!(place.excerpt(text), "\n  2 | bé = 2\n    |      ^");
        assert_eq!(Place::new(text, 4).excerpt(text), "\n  2 | bé = …\n    | ^");
        assert_eq!(Place::new(text, 1).excerpt(text), "\n  1 | [a]\n    |  ^");
    }
}

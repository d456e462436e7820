//! Places in a TOML file.

use std::fmt;

use toml::de::{DeTable, DeValue};

/// Characters of the longest line that is quoted.
const QUOTED_CHARS_MAX: usize = 160;

/// A character of a file. Displayed as `LINE:COLUMN`, both counted from 1.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) line: usize,
    pub(super) column: usize,
    content: String,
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
        }
    }

    /// The text of its line.
    pub(super) fn content(&self) -> &str {
        &self.content
    }

    /// The line, and a mark below the character; empty if the line is very long.
    pub(super) fn excerpt(&self) -> String {
        let Place { line, column, content } = self;
        if content.trim().is_empty() || content.chars().count() > QUOTED_CHARS_MAX {
            return String::new();
        }
        let gutter = line.to_string().len();
        format!("\n  {line} | {content}\n  {:gutter$} | {:>column$}", "", "^")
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
        let place = Place::new("a = 1\nbé = 2", "a = 1\nbé = ".len());
        assert_eq!(place.excerpt(), "\n  2 | bé = 2\n    |      ^");
    }
}

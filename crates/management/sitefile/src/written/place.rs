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
/// file; and that path in the file's words, such as `site[0].domains`.
pub(super) fn of_key(text: &str, path: &str) -> Option<(Place, String)> {
    Some(within(text, DeTable::parse(text).ok()?.get_ref(), path))
}

/// The same in `root`, which was parsed from `text`.
pub(super) fn within(text: &str, root: &DeTable<'_>, path: &str) -> (Place, String) {
    let mut path = with_section_as_written(root, path);
    let parts: Vec<String> = path.split(['.', '[']).map(str::to_owned).collect();
    let Some(mut found) = root.get(parts[0].as_str()) else { return (Place::new(text, 0), path) };
    for part in &parts[1..] {
        let index = part.strip_suffix(']').and_then(|at| at.parse::<usize>().ok());
        let next = match (found.get_ref(), index) {
            (DeValue::Array(list), Some(index)) => list.get(index),
            // One value stands for a list.
            (_, Some(0)) => Some(found),
            (DeValue::Table(table), None) if part == "aliases" && table.contains_key("domains") => {
                path = path.replacen(".aliases", ".domains", 1);
                table.get("domains")
            }
            (DeValue::Table(table), None) => table.get(part.as_str()),
            _ => None,
        };
        let Some(next) = next else { break };
        found = next;
    }
    (Place::new(text, found.span().start), path)
}

/// The tables of `[[site]]` are counted after those of `[[distribution]]`.
fn with_section_as_written(root: &DeTable<'_>, path: &str) -> String {
    let Some(rest) = path.strip_prefix("distribution").filter(|_| root.contains_key("site")) else {
        return path.to_owned();
    };
    let listed =
        root.get("distribution").map(|it| it.get_ref().as_array().map_or(1, |it| it.len()));
    let Some((index, rest)) = rest.strip_prefix('[').and_then(|rest| rest.split_once(']')) else {
        return if listed.is_some() { path.to_owned() } else { format!("site{rest}") };
    };
    let index = index.parse::<usize>().ok().and_then(|it| it.checked_sub(listed.unwrap_or(0)));
    index.map_or_else(|| path.to_owned(), |index| format!("site[{index}]{rest}"))
}

//! Doc comments and help texts as Markdown.

const COLUMNS: usize = 100;

/// A table and a blank line; nothing without rows. Columns that are empty in all rows are left out.
pub(super) fn table<const N: usize>(headers: [&str; N], rows: &[[String; N]]) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let used = || (0..N).filter(|&column| rows.iter().any(|row| !row[column].is_empty()));
    let line = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
    let mut text = line(used().map(|column| headers[column].to_owned()).collect());
    text += &format!("|{}\n", "---|".repeat(used().count()));
    for row in rows {
        text += &line(used().map(|column| inline(&row[column]).replace('|', "\\|")).collect());
    }
    text + "\n"
}

/// Wrapped paragraphs, each followed by a blank line.
pub(super) fn paragraphs(text: &str) -> String {
    let all = text.split("\n\n").filter(|paragraph| !paragraph.is_empty());
    all.map(|paragraph| wrap(&inline(&sentence(paragraph))) + "\n\n").collect()
}

/// Adds the full stop that clap and utoipa remove.
pub(super) fn sentence(text: &str) -> String {
    let is_complete = text.is_empty() || text.ends_with('.');
    format!("{text}{}", if is_complete { "" } else { "." })
}

pub(super) fn code(text: impl std::fmt::Display) -> String {
    format!("`{text}`")
}

/// The fragment that links to `heading`.
pub(super) fn anchor(heading: &str) -> String {
    let kept = heading.chars().filter(|c| c.is_alphanumeric() || "_- ".contains(*c));
    kept.collect::<String>().replace(' ', "-").to_lowercase()
}

/// One line, in which `*` and `<` outside of code are no markup.
fn inline(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let parts = line.split('`').enumerate().map(|(index, part)| match index % 2 {
        0 => part.replace('*', "\\*").replace('<', "\\<"),
        _ => part.to_owned(),
    });
    parts.collect::<Vec<_>>().join("`")
}

fn wrap(line: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in line.split(' ') {
        match lines.last_mut() {
            Some(last) if last.len() + word.len() < COLUMNS => *last += &format!(" {word}"),
            _ => lines.push(word.to_owned()),
        }
    }
    lines.join("\n")
}

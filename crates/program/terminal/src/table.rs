//! Tables of plain columns, without borders.

use std::fmt::{self, Display};

use anstream::adapter::strip_str;

pub use self::Column::{Fit, Left, Right};
use crate::output::{DIM, inline, paint};

/// The width and alignment of a column. A longer cell moves the rest of its own row to the right.
#[derive(Clone, Copy)]
pub enum Column {
    /// Left-aligned, and as wide as its longest cell.
    Fit,
    /// Left-aligned in this many characters.
    Left(usize),
    /// Right-aligned in this many characters.
    Right(usize),
}

/// A table with `N` columns. Its cells may have colours.
pub struct Table<const N: usize> {
    columns: [Column; N],
    gap: usize,
    lines: Vec<Line<N>>,
}

enum Line<const N: usize> {
    Row([String; N]),
    Text(String),
}

impl<const N: usize> Table<N> {
    /// A table that begins with the headings of its columns.
    pub fn new(columns: [(&str, Column); N]) -> Self {
        let mut table = Table::without_headings(columns.map(|(_, column)| column));
        table.row(columns.map(|(heading, _)| paint(DIM, heading)));
        table
    }

    /// A table of rows only.
    pub fn without_headings(columns: [Column; N]) -> Self {
        Table { columns, gap: 2, lines: Vec::new() }
    }

    /// Sets the spaces between columns, which are two otherwise.
    pub fn with_gap(self, gap: usize) -> Self {
        Table { gap, ..self }
    }

    /// Appends a row. Control characters in its cells are escaped, so that it stays one line.
    pub fn row(&mut self, cells: [String; N]) {
        self.lines.push(Line::Row(cells.map(inline)));
    }

    /// Appends a line that ignores the columns.
    pub fn line(&mut self, text: String) {
        self.lines.push(Line::Text(text));
    }

    fn longest(&self, column: usize) -> usize {
        let widths = self.lines.iter().map(|line| match line {
            Line::Row(cells) => width(&cells[column]),
            Line::Text(_) => 0,
        });
        widths.max().unwrap_or(0)
    }
}

impl<const N: usize> Display for Table<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let longest: [usize; N] = std::array::from_fn(|column| self.longest(column));
        self.lines.iter().try_for_each(|line| match line {
            Line::Text(text) => writeln!(f, "{text}"),
            Line::Row(cells) => {
                // Spaces are written only before text, so that no line ends with them.
                let mut spaces = 0;
                for ((cell, column), longest) in cells.iter().zip(self.columns).zip(longest) {
                    let used = width(cell);
                    let (before, after) = match column {
                        Fit => (0, longest - used),
                        Left(width) => (0, width.saturating_sub(used)),
                        Right(width) => (width.saturating_sub(used), 0),
                    };
                    spaces += before;
                    if used > 0 {
                        write!(f, "{:1$}{cell}", "", std::mem::take(&mut spaces))?;
                    }
                    spaces += after + self.gap;
                }
                writeln!(f)
            }
        })
    }
}

/// `text` in at most `width` characters, with an ellipsis if it is longer.
pub fn truncate(text: &str, width: usize) -> String {
    match text.chars().count() > width {
        true => text.chars().take(width.saturating_sub(1)).chain(['…']).collect(),
        false => text.to_owned(),
    }
}

/// The characters of `cell`, without its colours.
fn width(cell: &str) -> usize {
    strip_str(cell).map(|part| part.chars().count()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::BAD;

    #[test]
    fn columns_line_up_despite_colours_and_lines_end_without_spaces() {
        let mut table = Table::new([("NAME", Fit), ("HITS", Right(5)), ("NOTE", Left(9))]);
        table.row([paint(BAD, "café-1"), "7".into(), String::new()]);
        table.line("a line that is longer than all columns".into());
        table.row(["b".into(), "1,000,000".into(), "full".into()]);
        let expected = "\
NAME     HITS  NOTE
café-1      7
a line that is longer than all columns
b       1,000,000  full
";
        assert_eq!(strip_str(&table.to_string()).to_string(), expected);
    }

    #[test]
    fn a_cell_with_control_characters_is_one_line_and_measured_as_shown() {
        let mut table = Table::without_headings([Fit, Fit]);
        table.row(["\x1b[2J\n".into(), "a".into()]);
        table.row(["b".into(), "c".into()]);
        assert_eq!(table.to_string(), "\\u001b[2J\\n  a\nb            c\n");
    }

    #[test]
    fn truncated_text_includes_its_ellipsis_in_the_width() {
        assert_eq!([4, 3, 1].map(|width| truncate("café", width)), ["café", "ca…", "…"]);
    }
}

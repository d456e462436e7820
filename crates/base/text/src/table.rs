//! The one reader of lists that may come from a spreadsheet.
//!
//! The rows begin below a header with known names, or else with the first one that has a value. Those
//! above are titles, and the last of them is the header. Empty rows and comments are left out.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::io::Read;

pub use csv::StringRecord as Cells;
use csv::{ReaderBuilder, Trim};

/// Stands for the `#` of a comment, which may have quotes. `#123` can be the number of a ticket.
const COMMENT: char = '\u{1}';
/// A last line that is added. A quote that is never closed takes it in.
const END: &str = "\n\0";
/// Rows that may stand above the first value.
const TITLE_ROWS_MAX: usize = 20;

/// What a kind of list looks like.
#[derive(Clone, Copy)]
pub struct Format {
    /// The possible delimiters. The first is taken if none fits.
    pub delimiters: &'static [u8],
    /// Whether a cell is meant as a value, valid or not: a mistake must not pass for a title.
    pub is_value: fn(&str) -> bool,
    /// Whether a cell is certainly a value, and in no title.
    pub is_certain: fn(&str) -> bool,
    /// Whether a row has the known names of columns.
    pub is_header: fn(&Cells) -> bool,
    /// Whether a delimiter fits that gives this header, which may be empty, and this first row.
    pub fits: fn(&Cells, &Cells) -> bool,
}

/// A list with its delimiter.
pub struct Table<'a> {
    /// The row above the first value; empty if there is none.
    pub header: Cells,
    /// The first row with a value; empty if there is none.
    pub first: Cells,
    /// Whether a delimiter has fitted.
    pub has_columns: bool,
    titles: usize,
    text: Cow<'a, str>,
    delimiter: u8,
    format: Format,
}

/// A row that cannot be read.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {problem}")]
pub struct RowError {
    /// Its line.
    pub line: usize,
    /// What is wrong.
    pub problem: &'static str,
}

impl<'a> Table<'a> {
    /// Finds the delimiter and the header of `text`.
    pub fn of(text: &'a str, format: Format) -> Table<'a> {
        let is_comment = |line: &str| {
            line.strip_prefix('#').is_some_and(|it| !it.starts_with(|it: char| it.is_ascii_digit()))
        };
        let mut text = Cow::Borrowed(text);
        if text.lines().any(is_comment) {
            let marked = |line: &str| match is_comment(line) {
                true => format!("{COMMENT}{}", &line[1..]),
                false => line.to_owned(),
            };
            text = text.split_inclusive('\n').map(marked).collect::<String>().into();
        }
        let (header, first) = Default::default();
        let mut table =
            Table { header, first, has_columns: false, titles: 0, text, delimiter: 0, format };
        if !format.delimiters.iter().any(|it| table.split(*it)) {
            table.split(format.delimiters[0]);
        }
        table
    }

    /// The rows from the first value on, each with the number of its line.
    pub fn rows(&self) -> impl Iterator<Item = Result<(usize, Cells), RowError>> {
        self.records().enumerate().filter_map(|(number, (line, cells))| {
            if self.has_stray_quote(&cells) {
                let problem = "a quote is not closed, and takes in the next rows: remove it";
                return Some(Err(RowError { line, problem }));
            }
            (number >= self.titles).then_some(Ok((line, cells)))
        })
    }

    /// The rows above the first value, each with the number of its line.
    pub fn titles(&self) -> impl Iterator<Item = (usize, Cells)> {
        self.records().take(self.titles)
    }

    /// The column of the first value below a fitting heading, or else of the first value.
    pub fn column(&self, is_heading: impl Fn(&str) -> bool) -> usize {
        let all = || 0..self.header.len().max(self.first.len());
        let has = |at: usize, test: fn(&str) -> bool| self.first.get(at).is_some_and(test);
        let named = || all().filter(|at| self.header.get(*at).is_some_and(&is_heading));
        let values = [self.format.is_certain, self.format.is_value];
        let of_value = values.into_iter().find_map(|test| all().find(|at| has(*at, test)));
        let named_value = named().find(|at| has(*at, self.format.is_value));
        named_value.or(of_value).or(named().next()).unwrap_or(0)
    }

    /// Where `row` has its value, which is usually in `column`. Without a header, it may be indented.
    pub fn place(&self, row: &Cells, column: usize) -> usize {
        match row.get(column) {
            Some(cell) if (self.format.is_value)(cell) || self.header.len() > 1 => column,
            Some(cell) if !cell.is_empty() => {
                row.iter().position(self.format.is_certain).unwrap_or(column)
            }
            Some(_) | None => row.iter().position(|it| !it.is_empty()).unwrap_or(0),
        }
    }

    /// Reads the first rows with `delimiter`, and returns whether that fits.
    fn split(&mut self, delimiter: u8) -> bool {
        let Format { is_value, is_certain, is_header, fits, .. } = self.format;
        self.delimiter = delimiter;
        let leading = Vec::from_iter(self.records().take(TITLE_ROWS_MAX + 1).map(|it| it.1));
        let above = leading.iter().take_while(|row| !row.iter().any(is_certain)).enumerate();
        let width = |row: &Cells| row.iter().filter(|it| !it.is_empty()).count();
        let widest = above.max_by_key(|(at, row)| (width(row), is_header(row), Reverse(*at)));
        let below_header = widest.filter(|(_, row)| is_header(row)).map(|(at, _)| at + 1);
        // Without either, the caller refuses the first row.
        let titles = below_header.or(leading.iter().position(|row| row.iter().any(is_value)));
        let row = |at: Option<usize>| leading.get(at?).cloned();
        self.header = row(titles.and_then(|it| it.checked_sub(1))).unwrap_or_default();
        self.first = row(titles).unwrap_or_default();
        self.titles = titles.unwrap_or(0);
        self.has_columns = titles.is_some() && fits(&self.header, &self.first);
        self.has_columns
    }

    fn records(&self) -> impl Iterator<Item = (usize, Cells)> {
        let mut builder = ReaderBuilder::new();
        builder.delimiter(self.delimiter).has_headers(false).flexible(true).trim(Trim::All);
        let bytes = self.text.as_bytes().chain(END.as_bytes());
        let records =
            builder.comment(Some(COMMENT as u8)).from_reader(bytes).into_records().flatten();
        records.filter(|row| self.is_row(row)).map(|row| {
            // A position is before the empty lines and comments above its row.
            let position = row.position().cloned().unwrap_or_else(csv::Position::new);
            let lines = self.text[position.byte() as usize..].lines();
            let above = lines.take_while(|it| it.is_empty() || it.starts_with(COMMENT));
            (position.line() as usize + above.count(), row)
        })
    }

    fn is_row(&self, row: &Cells) -> bool {
        let is_empty = row.as_slice().chars().all(|it| " ,;\0".contains(it));
        let is_ticket = |rest: &str| {
            rest.starts_with(|it: char| it.is_ascii_digit())
                && !(self.format.is_certain)(rest)
                && row.iter().skip(1).any(self.format.is_value)
        };
        !is_empty && (row[0].strip_prefix('#').is_none_or(is_ticket) || self.has_stray_quote(row))
    }

    fn has_stray_quote(&self, row: &Cells) -> bool {
        let continued = row.iter().flat_map(|cell| cell.lines().skip(1));
        row.as_slice().ends_with('\0')
            || continued
                .flat_map(|it| it.split(char::from(self.delimiter)))
                .any(self.format.is_value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATHS: Format = Format {
        delimiters: b"\t,;",
        is_value: |it| it.contains('/'),
        is_certain: |it| it.starts_with('/'),
        is_header: |row| row.iter().any(|it| it == "url"),
        fits: |header, _| header.len() > 1,
    };

    fn read(text: &str) -> Result<Vec<(usize, String)>, RowError> {
        let table = Table::of(text, PATHS);
        let column = table.column(|it| it == "url");
        let value =
            |(line, cells): (usize, Cells)| (line, cells[table.place(&cells, column)].to_owned());
        table.rows().map(|row| row.map(value)).collect()
    }

    #[test]
    fn titles_comments_and_empty_rows_lose_no_value() {
        for (text, lines) in [
            ("/a\n/b", [1, 2]),
            ("title,url\n#1 tips,/a\n# old,/c\n,/b", [2, 4]),
            ("My list\n\n/a\n;;\n\n/b", [3, 6]),
            ("# sizes,\"5 inch\n/a\n# old,\"broken\n\t/b", [2, 4]),
            ("01/May/2026\nurl,pages/session\n/a,1\n/b,2", [3, 4]),
            ("sep=;\n/a;1\n/b;2", [2, 3]),
            ("Export, May\n;;\nfrom;note;url\n/x;\"two\nlines\";/a\n;;\n/y;;/b", [4, 7]),
        ] {
            assert_eq!(
                read(text).unwrap(),
                [(lines[0], "/a".into()), (lines[1], "/b".into())],
                "{text}"
            );
        }
    }

    #[test]
    fn titles_end_at_their_limit() {
        let with_titles = |count| read(&("title\n".repeat(count) + "/a")).unwrap()[0].1.clone();
        assert_eq!([with_titles(TITLE_ROWS_MAX), with_titles(TITLE_ROWS_MAX + 1)], ["/a", "title"]);
    }

    #[test]
    fn stray_quote_is_an_error_with_its_line() {
        assert_eq!(read("url,note\n\n/a,\"5\n/b,3\"").unwrap_err().line, 3);
        assert_eq!(read("url,note\n/a,1\n\"/b,2\n").unwrap_err().line, 3);
    }

    #[test]
    fn a_mistake_below_a_known_header_is_no_title() {
        assert_eq!(read("url,note\nabout,1\n/b,2").unwrap()[0], (2, "about".into()));
    }
}

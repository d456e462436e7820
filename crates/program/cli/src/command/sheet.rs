//! Finds the column that matters in a spreadsheet's CSV, which may begin with `sep=` and titles.

use csv::{ReaderBuilder, StringRecord, Trim};

/// Rows up to the first one with a value.
const LEADING_ROWS_MAX: usize = 12;

/// The line and the cells of each row, from that column on. `None` unless the first value stands
/// below a fitting heading.
pub(super) fn rows(
    text: &str,
    is_heading: fn(&str) -> bool,
    is_value: fn(&str) -> bool,
) -> Option<Vec<(usize, Vec<String>)>> {
    let tables = b"\t,;".iter().filter_map(|delimiter| {
        let leading = Vec::from_iter(records(text, *delimiter, is_value).take(LEADING_ROWS_MAX));
        let first = leading.iter().position(|row| row.iter().any(is_value))?;
        let header = leading[..first].last()?;
        let row = &leading[first];
        let has_one_value = row.iter().filter(|it| is_value(it)).count() == 1;
        let fits = |at: &usize| {
            let heading = header.get(*at).unwrap_or_default();
            is_value(&row[*at])
                && (is_heading(heading)
                    || has_one_value && (is_title(heading) || header[0].starts_with("sep=")))
        };
        let column = (0..row.len()).find(fits)?;
        // The end of a range would be lost.
        let is_end =
            |heading: &str| ["end", "last"].iter().any(|it| heading.to_lowercase().contains(it));
        header
            .iter()
            .zip(row)
            .take(column)
            .all(|(heading, cell)| !is_end(heading) || !is_value(cell))
            .then_some(())?;
        // With one column, only a tab ends a cell.
        (header.len() > 1 || *delimiter == b'\t').then_some((
            header.len(),
            *delimiter,
            first,
            column,
        ))
    });
    let (_, delimiter, first, column) = tables.max()?;
    let cells = |row: StringRecord| {
        // A position is before the empty lines above its row.
        let position = row.position().cloned().unwrap_or_else(csv::Position::new);
        let above = text[position.byte() as usize..].lines().take_while(|it| it.is_empty());
        (
            position.line() as usize + above.count(),
            row.iter()
                .skip(if column < row.len() { column } else { 0 })
                .map(str::to_owned)
                .collect::<Vec<_>>(),
        )
    };
    // A stray quote would swallow the rows after it.
    let has_rows = |cell: &str| {
        cell.lines().skip(1).flat_map(|line| line.split(char::from(delimiter))).any(is_value)
    };
    let is_whole = text.matches('"').count().is_multiple_of(2)
        && !records(text, delimiter, is_value).any(|row| row.iter().any(has_rows));
    is_whole.then(|| records(text, delimiter, is_value).skip(first).map(cells).collect())
}

/// Several words are no mistyped value.
fn is_title(cell: &str) -> bool {
    cell.contains(' ') && cell.chars().all(|it| it == ' ' || it.is_alphabetic())
}

fn records(
    text: &str,
    delimiter: u8,
    is_value: fn(&str) -> bool,
) -> impl Iterator<Item = StringRecord> {
    // `#123` before a value is the number of a ticket.
    let is_comment = move |row: &StringRecord| {
        row[0].strip_prefix('#').is_some_and(|rest| {
            !rest.starts_with(|it: char| it.is_ascii_digit()) || !row.iter().any(is_value)
        })
    };
    let mut builder = ReaderBuilder::new();
    builder.delimiter(delimiter).has_headers(false).flexible(true).trim(Trim::All);
    builder
        .from_reader(text.as_bytes())
        .into_records()
        .flatten()
        .filter(move |row| !row.as_slice().is_empty() && !is_comment(row))
}

#[cfg(test)]
mod tests {
    #[test]
    fn no_row_is_lost() {
        let read = |text| super::rows(text, |it| it == "url", |it| it.starts_with('/'));
        for text in [
            "title,url\n#1 tips,/a\n# old,/c\n/b",
            "My list\n/a\n/b",
            "sep=;\n/a;1\n/b;2",
            "Views,Page path\n1,/a\n2,/b",
        ] {
            assert_eq!(
                Vec::from_iter(read(text).unwrap().into_iter().map(|(_, cells)| cells[0].clone())),
                ["/a", "/b"],
                "{text}"
            );
        }
        for text in ["about\n/a", "url,note\n/a,\"5\n/b,3\"", "end,url\n/b,/a"] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}

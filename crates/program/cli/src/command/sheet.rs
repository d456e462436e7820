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
        let column = header
            .iter()
            .zip(&leading[first])
            .position(|(heading, cell)| is_heading(heading) && is_value(cell))?;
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
            row.iter().skip(column).map(str::to_owned).collect::<Vec<_>>(),
        )
    };
    // A stray quote would swallow the rows after it.
    text.matches('"')
        .count()
        .is_multiple_of(2)
        .then(|| records(text, delimiter, is_value).skip(first).map(cells).collect())
}

fn records(
    text: &str,
    delimiter: u8,
    is_value: fn(&str) -> bool,
) -> impl Iterator<Item = StringRecord> {
    // `#123` before a value is the number of a ticket.
    let is_comment = move |row: &StringRecord| {
        row[0]
            .strip_prefix('#')
            .is_some_and(|rest| rest.parse::<u64>().is_err() || !row.iter().any(is_value))
    };
    let mut builder = ReaderBuilder::new();
    builder.delimiter(delimiter).has_headers(false).flexible(true).trim(Trim::All);
    builder
        .from_reader(text.as_bytes())
        .into_records()
        .flatten()
        .filter(move |row| !row.as_slice().is_empty() && !is_comment(row))
}

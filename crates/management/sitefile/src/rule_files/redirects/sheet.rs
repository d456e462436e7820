//! Redirects in CSV, as spreadsheets, Cloudflare and the plugins of CMSs export it: source, target,
//! and optionally a status. A header row may name these in another order, among other columns.

use model::Host;
use model::redirect_list::{ListedRedirect, Source};
use text::table::{Cells, Format, Table};

use super::{Rows, redirect};

/// A URL may have commas and semicolons too, so the one before the target counts.
const FORMAT: Format = Format {
    delimiters: b"\t,;",
    is_value: is_url,
    is_certain: is_url,
    is_header: |row| columns(row).is_some(),
    fits: |header, first| columns(header).is_some() || first.iter().skip(1).any(is_url),
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Column {
    From,
    To,
    Status,
    /// Whether the source is a regular expression.
    Format,
    KeepQuery,
    Subdomains,
    Subpaths,
    KeepSubpath,
}

/// How the names of the columns begin. Of two columns with one meaning, the earlier name counts.
const NAMES: [(Column, &[&str]); 8] = [
    (Column::From, &["from", "source", "old", "origin", "request", "path", "url"]),
    (Column::To, &["target", "dest", "new", "location", "to", "redirect"]),
    (Column::Status, &["code", "http", "status", "type", "header_code"]),
    (Column::Format, &["regex", "format", "matching"]),
    (Column::KeepQuery, &["preserve_query"]),
    (Column::Subdomains, &["include_subdomains"]),
    (Column::Subpaths, &["subpath_matching"]),
    (Column::KeepSubpath, &["preserve_path"]),
];

/// The index of each [`Column`].
type Columns = [Option<usize>; NAMES.len()];
/// Without a header. The last four are those of Cloudflare's bulk redirects.
const USUAL: Columns = [Some(0), Some(1), Some(2), None, Some(3), Some(4), Some(5), Some(6)];

pub(super) fn read(text: &str, rows: &mut Rows) -> Result<(), (u64, String)> {
    let table = Table::of(text, FORMAT);
    let header = columns(&table.header).map(|columns| (columns, table.header.clone()));
    for row in table.rows() {
        let (line, cells) = row.map_err(|error| (error.line as u64, error.problem.to_owned()))?;
        let line = line as u64;
        add(&cells, header.as_ref(), line, rows).map_err(|problem| (line, problem))?;
    }
    Ok(())
}

fn add(
    record: &Cells,
    header: Option<&(Columns, Cells)>,
    line: u64,
    rows: &mut Rows,
) -> Result<(), String> {
    let (columns, width) = header.map_or((&USUAL, 7), |(columns, names)| (columns, names.len()));
    let cell =
        |column: Column| columns[column as usize].and_then(|at| record.get(at)).unwrap_or_default();
    let too_many =
        || "too many columns: put a URL with a comma in quotes, or add a header row".to_owned();
    let flag = |column: Column, default: bool| match cell(column).to_ascii_lowercase().as_str() {
        "" => Ok(default),
        text => text.parse().map_err(|_| too_many()),
    };
    if record.iter().skip(width).any(|cell| !cell.is_empty()) {
        return Err(too_many());
    }
    let is_off =
        |cell: &str| ["disabled", "inactive"].iter().any(|it| cell.eq_ignore_ascii_case(it));
    if header.is_some() && record.iter().any(is_off) {
        return Ok(());
    }
    let from = match cell(Column::Format).to_ascii_lowercase().as_str() {
        "" | "0" | "plain" | "exact" | "false" => Some(cell(Column::From).to_owned()),
        "1" | "regex" | "true" => wildcards(cell(Column::From)),
        _ => None,
    };
    let Some(from) = from else {
        rows.skip(
            line,
            "a list has only * and :name in its sources: write a rule with `path_regex`",
        );
        return Ok(());
    };
    // `301 Moved Permanently`.
    let status =
        cell(Column::Status).split(' ').next().filter(|it| !it.is_empty()).unwrap_or("301");
    let plain = redirect(&from, cell(Column::To), status)?;
    let row = ListedRedirect { keep_query: flag(Column::KeepQuery, true)?, ..plain };
    let mut all = vec![row.clone()];
    if flag(Column::Subpaths, false)? {
        let below = |url: &str| format!("{}/*", url.trim_end_matches('/'));
        let to = if flag(Column::KeepSubpath, true)? {
            below(cell(Column::To))
        } else {
            cell(Column::To).into()
        };
        all.push(ListedRedirect {
            keep_query: row.keep_query,
            ..redirect(&below(&from), &to, status)?
        });
    }
    if flag(Column::Subdomains, false)? {
        let host = row.from.host.and_then(|host| Host::parse(&format!("*.{host}")).ok());
        let wider = |it: ListedRedirect| ListedRedirect {
            from: Source { host: host.clone(), ..it.from },
            ..it
        };
        all.extend(all.clone().into_iter().map(wider));
    }
    all.into_iter().try_for_each(|row| rows.add(line, row))
}

/// A regular expression whose only groups are `(.*)` or `(.+)`, as a source.
fn wildcards(regex: &str) -> Option<String> {
    let regex = regex.strip_prefix('^').unwrap_or(regex);
    let whole = regex.strip_suffix("/?$").or(regex.strip_suffix('$'));
    let whole = whole.or(regex.ends_with(')').then_some(regex))?;
    let literal = |part: &str| {
        let part = part.replace("\\.", ".").replace("\\/", "/").replace("\\-", "-");
        (!part.contains(['\\', '(', ')', '[', '{', '|', '*', '+', '?', '^', '$', ':']))
            .then_some(part)
    };
    let parts: Option<Vec<_>> = whole.replace("(.+)", "(.*)").split("(.*)").map(literal).collect();
    Some(parts?.join("*")).filter(|source| source.starts_with('/'))
}

fn is_url(cell: &str) -> bool {
    cell.starts_with(['/', '^']) || cell.contains("://")
}

/// The columns, if `row` is a header.
fn columns(row: &Cells) -> Option<Columns> {
    let names = Vec::from_iter(row.iter().map(|name| {
        let lower = name.to_lowercase();
        lower.trim_start_matches("redirect ").trim_start_matches("redirect_").to_owned()
    }));
    let mut columns: Columns = Default::default();
    for (column, starts) in NAMES {
        let is_free = |at: &usize| !columns.contains(&Some(*at));
        let find = |start: &&str| {
            (0..names.len()).filter(is_free).find(|at| names[*at].starts_with(start))
        };
        columns[column as usize] = starts.iter().find_map(find);
    }
    (columns[Column::From as usize].is_some() && columns[Column::To as usize].is_some())
        .then_some(columns)
}

//! Reads redirects from CSV, as spreadsheets and the plugins of CMSs export it: source, target, and
//! optionally a status. A header row may name these columns in another order.

use std::collections::BTreeMap;

use csv::{ReaderBuilder, StringRecord, Trim};
use model::limits::rules::REDIRECTS_MAX;
use model::redirect_list::{ListedRedirect, Source};
use model::rule::{REDIRECT_STATUSES, Target};

/// How the names of the columns begin: source, target, status, and what is only for people.
const COLUMNS: [&[&str]; 4] = [
    &["from", "source", "old", "path", "url", "request"],
    &["to", "target", "new", "dest", "location", "redirect"],
    &["status", "code", "http"],
    &["comment", "note"],
];
const NOTES: usize = 3;

pub(super) fn parse(text: &str) -> Result<Vec<ListedRedirect>, String> {
    let (mut all, mut columns) = (BTreeMap::<Source, (u64, ListedRedirect)>::new(), None);
    let mut reader = ReaderBuilder::new();
    reader.has_headers(false).flexible(true).trim(Trim::All).comment(Some(b'#'));
    for row in reader.delimiter(delimiter(text)).from_reader(text.as_bytes()).into_records() {
        let row = row.map_err(|error| error.to_string())?;
        let line = row.position().map_or(0, csv::Position::line);
        let at_line = |problem| format!("line {line}: {problem}");
        if row.iter().all(str::is_empty) || line == 1 && row[0].starts_with("sep=") {
            continue;
        }
        if columns.is_none() && !row.iter().any(|cell| cell.contains('/')) {
            columns = Some(header(&row).map_err(at_line)?);
            continue;
        }
        let redirect =
            redirect(&row, columns.get_or_insert_with(|| vec![0, 1, 2])).map_err(at_line)?;
        let (first, known) = all.entry(redirect.from.clone()).or_insert((line, redirect.clone()));
        if *known != redirect {
            return Err(at_line(format!("{} has another target in line {first}", redirect.from)));
        } else if all.len() > REDIRECTS_MAX {
            return Err(at_line("expected at most 200,000 redirects: split the list".into()));
        }
    }
    if all.is_empty() {
        // A failed export would remove all redirects.
        return Err("it has no redirect: for an empty list, write redirects = []".into());
    }
    Ok(all.into_values().map(|(_, redirect)| redirect).collect())
}

/// A URL may have commas and semicolons too, so the one before the target counts.
fn delimiter(text: &str) -> u8 {
    let mut lines =
        text.lines().map(str::trim_start).filter(|it| !it.is_empty() && !it.starts_with('#'));
    let first = lines.next().unwrap_or_default();
    let separates = |delimiter: &u8| {
        let mut cells =
            first.split(char::from(*delimiter)).skip(1).map(|it| it.trim_start_matches([' ', '"']));
        cells.any(|cell| !first.contains('/') || cell.starts_with('/') || cell.starts_with("http"))
    };
    [b'\t', b',', b';'].into_iter().find(separates).unwrap_or(b',')
}

/// For each column, its index in [`COLUMNS`].
fn header(row: &StringRecord) -> Result<Vec<usize>, String> {
    let meaning = |name: &str| {
        let lower = name.to_lowercase();
        let lower = lower.trim_start_matches("redirect ").trim_start_matches("redirect_");
        let found = COLUMNS.iter().position(|starts| starts.iter().any(|it| lower.starts_with(it)));
        found.or(name.is_empty().then_some(COLUMNS.len())).ok_or_else(|| {
            format!("the column \"{name:.60}\" is unknown, expected from, to, status or comment")
        })
    };
    let columns: Vec<usize> = row.iter().map(meaning).collect::<Result<_, _>>()?;
    let count = |wanted| columns.iter().filter(|column| **column == wanted).count();
    let fits = count(0) == 1 && count(1) == 1 && count(2) <= 1;
    fits.then_some(columns)
        .ok_or_else(|| "expected the columns from, to, and perhaps status".into())
}

fn redirect(row: &StringRecord, columns: &[usize]) -> Result<ListedRedirect, String> {
    let mut cells = [""; NOTES + 1];
    for (at, cell) in row.iter().enumerate().filter(|(_, cell)| !cell.is_empty()) {
        let place = columns.get(at).and_then(|column| cells.get_mut(*column));
        *place.ok_or("too many columns: put a URL with a comma in quotes")? = cell;
    }
    let [from, to, status, _] = cells;
    let status = if status.is_empty() { "301" } else { status };
    let known = status.parse().ok().filter(|status| REDIRECT_STATUSES.contains(status));
    Ok(ListedRedirect {
        from: Source::parse(from).map_err(|error| error.to_string())?,
        to: Target::parse(to).map_err(|error| error.to_string())?,
        status: known
            .ok_or(format!("the status \"{status:.60}\" is not 301, 302, 303, 307 or 308"))?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exports_of_spreadsheets_are_read() {
        for text in [
            "\"/a,b\",/new,302\n/caf%C3%A9, https://b.example/\n",
            "sep=;\nSource URL;Target URL;Status\n/a,b;/new;302\n;;\n/café;https://b.example/;",
            "# moved\nto\tcomment\tfrom\tcode\n/new\tx\t/a,b\t302\nhttps://b.example/\t\t/café",
            "/a,b;/new;302\n/café;https://b.example/\n/a,b;/new;302",
        ] {
            let rows = parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
            let rows: Vec<_> =
                rows.iter().map(|it| format!("{} {} {}", it.from, it.to, it.status)).collect();
            assert_eq!(rows, ["/a,b /new 302", "/caf%C3%A9 https://b.example/ 301"], "{text}");
        }
    }

    #[test]
    fn mistakes_have_their_line() {
        for second in ["/b", "b,/c", "/b,/c,200", "/b,/c,301,x", "/a,/other", "/b/*,/c"] {
            let error = parse(&format!("/a,/b\n{second}")).unwrap_err();
            assert!(error.starts_with("line 2: "), "{second}: {error}");
        }
        assert!(parse("from,to,regex\n/a,/b,1").unwrap_err().contains("regex"));
        assert!(parse("").is_err() && parse("from,to\n").is_err());
    }
}

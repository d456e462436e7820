//! A table of address prefixes or ranges and their countries, as CSV from a script or a spreadsheet.
//!
//! The first row with a prefix decides the delimiter and the two columns that count. Lines before
//! it are a title or a header. After it, a row that cannot be read is an error: skipping it would
//! let its viewers through a geo restriction.

use std::collections::HashSet;
use std::net::IpAddr;

use anyhow::{Context, anyhow, bail, ensure};
use model::limits::COUNTRIES_LINES_MAX;
use model::prefix::NoPrefix;
use model::{Country, Prefix};
use policy::{CountryConflict, CountryRow, CountryTable};
use text::table::{Cells, Format, Table};

const FORMAT: Format = Format {
    delimiters: b",;\t| ",
    is_value: |cell| cell.split([',', ';', '\t', '|', ' ']).any(looks_like_address),
    is_certain: looks_like_address,
    is_header: |_| false,
    fits: |_, first| first.len() > 1 && first.iter().any(looks_like_address),
};
const EXPECTED: &str = "expected PREFIX,COUNTRY like 192.0.2.0/24,CH";
/// Headers of the column with the country code, in lower case and without separators.
const COUNTRY_HEADERS: [&str; 6] =
    ["countrycode", "countryisocode", "isocode", "cc", "country", "code"];

/// Where the rows are in a file.
struct Layout {
    prefix_column: usize,
    /// Whether that has the first address of a range, and the next column the last, as with DB-IP.
    has_ranges: bool,
    country_column: usize,
}

/// Reads a table with at least one row.
pub(super) fn parse(text: &str) -> anyhow::Result<CountryTable> {
    let table = Table::of(text, FORMAT);
    let (first_line, _) =
        table.rows().next().context(format!("the table has no rows: {EXPECTED}"))??;
    let layout = Layout::of(&table).with_context(|| format!("line {first_line}"))?;
    let mut rows = Vec::new();
    let mut valid = HashSet::new();
    for row in table.rows() {
        let (line, cells) = row?;
        let at_line = || format!("line {line}");
        ensure!(rows.len() < COUNTRIES_LINES_MAX, "expected {COUNTRIES_LINES_MAX} rows at most");
        let row = layout.row(&cells, line).with_context(at_line)?;
        if valid.insert(row.country) {
            check_code(row.country).with_context(at_line)?;
        }
        rows.push(row);
    }
    if layout.has_ranges {
        rows = without_overlaps(rows)?;
    }
    CountryTable::new(rows).map_err(|CountryConflict { first, second }| {
        anyhow!("line {second}: line {first} has another country for this prefix: remove one")
    })
}

/// Ranges as they are. If some overlap, the prefixes that cover them, of which the longest wins.
fn without_overlaps(mut ranges: Vec<CountryRow>) -> anyhow::Result<Vec<CountryRow>> {
    ranges.sort_unstable_by_key(|row| row.first);
    if ranges.windows(2).all(|pair| pair[0].last < pair[1].first) {
        return Ok(ranges);
    }
    let prefixes = ranges.iter().flat_map(|row| {
        let covering = Prefix::covering(row.first, row.last).into_iter().flatten();
        covering.map(|prefix| CountryRow::of_prefix(prefix, row.country, row.line))
    });
    let rows = Vec::from_iter(prefixes.take(COUNTRIES_LINES_MAX + 1));
    ensure!(
        rows.len() <= COUNTRIES_LINES_MAX,
        "its ranges overlap, and are more than {COUNTRIES_LINES_MAX} prefixes: remove the overlaps"
    );
    Ok(rows)
}

impl Layout {
    fn of(table: &Table<'_>) -> anyhow::Result<Layout> {
        let cells = &table.first;
        ensure!(!cells.is_empty(), "no rows with a prefix follow: {EXPECTED}");
        ensure!(table.has_columns, EXPECTED);
        let prefix_column = cells.iter().position(looks_like_address).context(EXPECTED)?;
        let has_ranges = cells.get(prefix_column + 1).is_some_and(looks_like_address);
        let country_column = country_column(cells, &country_header(&table.header))?
            .unwrap_or(prefix_column + 1 + usize::from(has_ranges));
        Ok(Layout { prefix_column, has_ranges, country_column })
    }

    fn row(&self, cells: &Cells, line: usize) -> anyhow::Result<CountryRow> {
        let cell = |column| cells.get(column).map(|it| it.trim_matches('"')).context(EXPECTED);
        let (network, code) = (cell(self.prefix_column)?, cell(self.country_column)?);
        let no_code = || format!("expected a country code of two letters like CH, found {code:?}");
        if !self.has_ranges {
            let prefix = prefix(network).map_err(|why| anyhow!("{why}, found {network:?}"))?;
            return Ok(CountryRow::of_prefix(prefix, country(code).with_context(no_code)?, line));
        }
        let end = cell(self.prefix_column + 1)?;
        let ends = network.parse().ok().zip(end.parse().ok());
        let ends = ends.filter(|(first, last)| Prefix::covering(*first, *last).is_some());
        let (first, last) =
            ends.with_context(|| format!("{network:?} to {end:?} is no range of addresses"))?;
        Ok(CountryRow { first, last, country: country(code).with_context(no_code)?, line })
    }
}

/// The column with a code that is `named` in the header, or else the one with the row's only code.
fn country_column(cells: &Cells, named: &[usize]) -> anyhow::Result<Option<usize>> {
    let code_at = |column: usize| Some((column, country(cells.get(column)?)?));
    let mut codes = (0..cells.len()).filter_map(code_at);
    if let Some((column, _)) = named.iter().copied().find_map(code_at) {
        return Ok(Some(column));
    }
    let Some((column, code)) = codes.next() else { return Ok(None) };
    if let Some((_, other)) = codes.find(|(_, other)| *other != code) {
        bail!("{code} or {other} may be the country: add a header that calls its column `country`");
    }
    Ok(Some(column))
}

/// The columns whose header names a country code, the most definite first.
fn country_header(header: &Cells) -> Vec<usize> {
    let plain = |cell: &str| cell.to_lowercase().replace([' ', '_', '-'], "");
    let column = |name| header.iter().position(|cell| plain(cell) == name);
    COUNTRY_HEADERS.into_iter().filter_map(column).collect()
}

/// Whether `cell` is meant as an address or a prefix, valid or not. Dates and times are not.
fn looks_like_address(cell: &str) -> bool {
    let (address, length) = cell.split_once('/').unzip();
    let address = address.unwrap_or(cell);
    let count = |separator| address.matches(separator).count();
    let is_plain = length.is_none_or(|length| length.chars().all(char::is_alphanumeric));
    let is_dotted = address.starts_with(|it: char| it.is_ascii_digit())
        && count('.') >= if length.is_some() { 1 } else { 3 };
    let has_colons = address.contains("::") || count(':') >= if length.is_some() { 2 } else { 3 };
    let is_one_word = address.chars().all(|it| it.is_alphanumeric() || ".:-".contains(it));
    is_plain && is_one_word && (is_dotted || has_colons)
}

/// A prefix, or a single address.
fn prefix(cell: &str) -> Result<Prefix, NoPrefix> {
    match cell.parse() {
        Ok(IpAddr::V4(address)) => Prefix::parse(&format!("{address}/32")),
        Ok(IpAddr::V6(address)) => Prefix::parse(&format!("{address}/128")),
        Err(_) => Prefix::parse(cell),
    }
}

fn country(cell: &str) -> Option<Country> {
    Country::parse(&cell.to_ascii_uppercase()).ok()
}

/// Refuses a code that no geo restriction would list for the country that was meant.
fn check_code(country: Country) -> anyhow::Result<()> {
    match country.as_str().as_bytes() {
        _ if country.is_assigned() => Ok(()),
        // What ISO 3166-1 leaves to its users, and the regions of the address registries.
        b"AA" | [b'Q', b'M'..=b'Z'] | [b'X', _] | b"ZZ" | b"EU" | b"AP" => Ok(()),
        b"UK" => bail!("UK is not an ISO 3166-1 code: the United Kingdom is GB"),
        b"EL" => bail!("EL is not an ISO 3166-1 code: Greece is GR"),
        _ => bail!("{country} is not an ISO 3166-1 code: correct it, or write ZZ for no country"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn country_of(table: &CountryTable, address: &str) -> Option<String> {
        table.of(address.parse().unwrap()).map(|country| country.to_string())
    }

    #[test]
    fn every_layout_gives_the_same_countries() {
        for text in [
            "127.0.0.0/24,CH\n2001:db8::/32,NA",
            "network,country\n127.0.0.0/24,CH\n2001:db8::/32,NA\n",
            "\"127.0.0.0/24\",\"CH\"\n\"2001:db8::/32\", \"NA\"\n",
            "127.0.0.0/24;CH;Bern, Zürich\n2001:db8::/32;NA\n",
            "127.0.0.0/24\tCH\n2001:db8::/32\tNA\n",
            "127.0.0.0/24 CH\n2001:db8::/32 NA\n",
            "127.0.0.0/24,CH,Switzerland\n2001:db8::/32,NA,\"Namibia, Republic of\"\n",
            "# a \"comment\n\n 127.0.0.0/24 , ch \n,,\n  # more\n2001:DB8::/32,na\n\n",
            "sep=;\nExport of 27.12.2026 12:30:00;\n;\nIP;CC\n127.0.0.0/24;CH\n2001:db8::/32;NA",
            "127.0.0.0/24,CH,\"a cell\nof three\nlines\"\n2001:db8::/32,NA\n",
            "CH,127.0.0.0/24\nNA,2001:db8::/32\n",
            "id,Network,Continent,Country Code\n1,127.0.0.0/24,EU,CH\n2,2001:db8::/32,AF,NA\n",
            "network,country,country_code\n127.0.0.0/24,Switzerland,CH\n2001:db8::/32,Namibia,NA",
            "127.0.0.2,CH\n2001:db8::1,NA\n127.0.0.2/32,CH\n10.0.0.0/8,ZZ\n",
        ] {
            let table = parse(text).unwrap_or_else(|error| panic!("{text}: {error:#}"));
            let found = ["127.0.0.2", "2001:db8::1", "127.0.1.0"].map(|it| country_of(&table, it));
            assert_eq!(found, [Some("CH".into()), Some("NA".into()), None], "{text}");
        }
    }

    #[test]
    fn errors_name_the_line_and_the_cause() {
        for (text, words) in [
            ("", "the table has no rows"),
            ("# none yet\n\n", "the table has no rows"),
            ("\nnetwork,country\n", "line 2: no rows with a prefix follow"),
            ("127.0.0.0/24,UK", "line 1: UK is not an ISO 3166-1 code: the United Kingdom is GB"),
            ("::/0,CH\n\n127.0.0.0/24,SW", "line 3: SW is not an ISO 3166-1 code"),
            ("10.0.0.0/8", "line 1: expected PREFIX,COUNTRY"),
            ("10.0.0.0/8,CH\n11.0.0.0/8;DE", "line 2: expected PREFIX,COUNTRY"),
            ("10.0.0/8,CH\n11.0.0.0/8,DE", "line 1: expected a prefix like"),
            ("10.0.0.0/8,CH,\"stray\n11.0.0/8,DE", "line 1: a quote is not closed"),
            ("10.0.0.0/33,CH", "line 1: expected a prefix like"),
            ("10.0.0.0/8,CH\nnetwork,DE", "line 2: expected a prefix like"),
            ("10.0.0.1/8,CH", "line 1: expected an address without bits beyond"),
            ("::ffff:10.0.0.0/104,CH", "line 1: expected an IPv4 prefix in IPv4 form"),
            ("10.0.0.0/8,CHE", "line 1: expected a country code of two letters like CH, found"),
            ("10.0.0.0/8,NA,US", "line 1: NA or US may be the country"),
            ("1.0.0.9,1.0.0.1,AU", "line 1: \"1.0.0.9\" to \"1.0.0.1\" is no range"),
            ("10.0.0.0/8,CH\n::/0,CH\n10.0.0.0/8,DE", "line 3: line 1 has another country"),
        ] {
            let error = format!("{:#}", parse(text).unwrap_err());
            assert!(error.starts_with(words), "{text}: {error}");
        }
    }

    #[test]
    fn range_counts_as_one_row_unless_ranges_overlap() {
        // Each is covered by 126 prefixes.
        let range = |at| format!("2001:{at:x}::1,2001:{at:x}::ffff:ffff:ffff:fffe,CH\n");
        let text = String::from_iter((0..20_000).map(range));
        assert_eq!(country_of(&parse(&text).unwrap(), "2001:7::2").unwrap(), "CH");
        assert!(parse(&(text + &range(0))).unwrap_err().to_string().contains("overlap"));
        let table = parse("1.0.0.0,1.0.0.255,AU\n1.0.0.250,1.0.1.9,CN").unwrap();
        assert_eq!(
            ["1.0.0.9", "1.0.0.251"].map(|it| country_of(&table, it).unwrap()),
            ["AU", "CN"]
        );
    }

    #[test]
    fn ranges_of_db_ip_are_read() {
        let table =
            parse("1.0.0.0,1.0.0.4,AU\n1.0.0.5,1.0.3.255,CN\n::,1fff::,ZZ\n2001::,2001::9,JP")
                .unwrap();
        for (address, code) in
            [("1.0.0.4", "AU"), ("1.0.0.5", "CN"), ("2001::9", "JP"), ("2001::a", "")]
        {
            assert_eq!(table.of(address.parse().unwrap()), country(code), "{address}");
        }
    }
}

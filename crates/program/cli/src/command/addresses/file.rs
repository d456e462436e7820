//! The file of `shoal addresses import`, checked as a whole before anything is sent.

use std::net::IpAddr;
use std::path::Path;

use anyhow::{Context, anyhow, bail, ensure};
use ipnet::IpNet;
use model::Prefix;
use model::limits::rules::ADDRESS_ENTRIES_MAX;
use serde_json::Value;
use text::table::{Format, Table};

/// A full set of IPv6 prefixes, with comments.
const FILE_BYTES_MAX: usize = 256 << 20;

/// The keys that hold addresses in the lists of Google, Bing, AWS, Spamhaus, Cloudflare and Fastly,
/// and in `shoal addresses get --json`. There, a value that is no address is an error.
const ADDRESS_KEYS: [&str; 11] = [
    "ipv4Prefix",
    "ipv6Prefix",
    "ip_prefix",
    "ipv6_prefix",
    "cidr",
    "ip",
    "ipv4_cidrs",
    "ipv6_cidrs",
    "addresses",
    "ipv6_addresses",
    "address",
];

const HEADINGS: [&str; 6] = ["ip", "ip address", "address", "cidr", "prefix", "network"];
/// Of a further column that has the lengths of the prefixes.
const LENGTH_HEADINGS: [&str; 5] = ["prefix", "prefix length", "mask", "netmask", "cidr"];
const FORMAT: Format = Format {
    delimiters: b"\t,;",
    is_value,
    is_certain: |cell| entry(first_word(cell)).is_ok(),
    is_header: |row| row.iter().any(|cell| HEADINGS.iter().any(|it| cell.eq_ignore_ascii_case(it))),
    fits: |header, first| header.len() > 1 && first.len() > 1,
};

/// The prefixes in `file`, sorted, and each once.
pub(super) fn read(file: &Path, has_lifetime: bool) -> anyhow::Result<Vec<Prefix>> {
    let text = text::read_or_stdin(file, FILE_BYTES_MAX)?;
    ensure!(
        has_lifetime || !has_expiries(&text),
        "{}: it has entries that expire, and an import would keep them forever: give --for TIME, \
         or remove the expiries",
        file.display()
    );
    parse(&text).with_context(|| file.display().to_string())
}

/// Whether `text` has an expiry as `shoal addresses get` prints it.
fn has_expiries(text: &str) -> bool {
    let is_dated = |line: &str| line.contains(" # until ") && line.ends_with(" UTC");
    text.contains("\"expires\":") || text.lines().any(is_dated)
}

fn parse(text: &str) -> anyhow::Result<Vec<Prefix>> {
    let mut all = Vec::new();
    if text.trim_start().starts_with(['{', '[']) {
        // Spamhaus has one object on each line.
        for value in serde_json::Deserializer::from_str(text).into_iter() {
            collect("", &value.context("expected JSON")?, &mut all)?;
        }
    } else {
        all = rows(text)?;
    }
    all.sort();
    all.dedup();
    // With --replace, a failed download would empty the set.
    ensure!(!all.is_empty(), "it has no address");
    ensure!(
        all.len() <= ADDRESS_ENTRIES_MAX,
        "{} addresses, expected at most 2,000,000",
        all.len()
    );
    Ok(all)
}

/// The addresses of a list or table. A row that may mean more than is read from it is an error.
fn rows(text: &str) -> anyhow::Result<Vec<Prefix>> {
    // Spamhaus begins comments with a semicolon. In a table, that follows an empty cell.
    let is_plain = |it: &str| (FORMAT.is_certain)(it) && (!it.contains(';') || it.contains(" ;"));
    let is_header = |it: &str| it.contains(';') && (FORMAT.is_header)(&it.split(';').collect());
    let mut lines = text.lines().take_while(|it| !is_header(it));
    let has_comments = text.starts_with("; ") || lines.any(is_plain);
    let lines = text.lines().map(|it| if has_comments && it.starts_with(';') { "" } else { it });
    let text = Vec::from_iter(lines).join("\n");
    let table = Table::of(&text, FORMAT);
    for (number, title) in table.titles() {
        let title = Vec::from_iter(&title).join(",");
        let is_number = title.len() > 6 && title.chars().all(|it| it.is_ascii_digit() || it == ',');
        ensure!(
            !is_number && !words(&title).any(|word| entry(word).is_ok()),
            "line {number}: expected an address at the beginning, or a title without one"
        );
    }
    let column = table.column(|_| false);
    let is_length = |it: &str| {
        LENGTH_HEADINGS.iter().any(|name| it.replace(['_', '-'], " ").eq_ignore_ascii_case(name))
    };
    let lengths =
        table.header.iter().enumerate().position(|(at, it)| at != column && is_length(it));
    let mut all = Vec::new();
    for cells in table.rows() {
        let (number, cells) = cells?;
        let column = table.place(&cells, column);
        let mut others =
            cells.iter().enumerate().filter(|(at, _)| !(column..=column + 1).contains(at));
        let line = Vec::from_iter(cells.iter().skip(column)).join(",");
        let is_skipped = line.starts_with([';', ',']);
        ensure!(
            !others.any(|(at, it)| entry(it).is_ok() && (at < column || !are_prefixes(&line)))
                && !(line.starts_with(',') && cells.iter().any(FORMAT.is_certain)),
            "line {number}: it has an address in another column: keep all in one"
        );
        if !is_skipped {
            let length =
                lengths.and_then(|at| cells.get(at)).unwrap_or_default().trim_start_matches('/');
            let is_split =
                !cells[column].contains('/') && !length.is_empty() && !length.contains('/');
            let line = if is_split { format!("{}/{length}", &cells[column]) } else { line };
            let line = line.split('#').next().unwrap_or_default();
            all.extend(row(line).with_context(|| format!("line {number}"))?);
        }
    }
    Ok(all)
}

fn words(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split([',', ';', '\t', ' ']).map(|word| word.trim_matches('"'));
    words.filter(|word| !word.is_empty())
}

fn are_prefixes(line: &str) -> bool {
    words(line).all(|word| word.contains('/') && entry(word).is_ok())
}

/// Adds the addresses in `value`, which is that of `key`. GitHub names its lists by their service,
/// so a list that begins with a prefix counts under any key.
fn collect(key: &str, value: &Value, all: &mut Vec<Prefix>) -> anyhow::Result<()> {
    let is_known = ADDRESS_KEYS.contains(&key);
    match value {
        Value::Object(table) => table.iter().try_for_each(|(key, it)| collect(key, it, all))?,
        Value::Array(list) => {
            let first = list.first().and_then(Value::as_str);
            let has_addresses = is_known || first.is_some_and(|it| entry(it).is_ok());
            for item in list {
                match item.as_str() {
                    Some(text) if has_addresses => all.extend(entry(text).context(key.to_owned())?),
                    _ => collect("", item, all)?,
                }
            }
        }
        Value::String(text) if is_known => all.extend(entry(text).context(key.to_owned())?),
        _ => {}
    }
    Ok(())
}

/// Whether `cell` begins with an address, valid or not. A date does not count.
fn is_value(cell: &str) -> bool {
    let word = first_word(cell);
    let is_date = word.split('.').count() == 3
        && word.split('.').any(|it| it.len() == 4 && it.parse::<u16>().is_ok());
    let count = |separator| word.matches(separator).count();
    entry(word).is_ok() || word.contains("::") || count(':') > 2 || count('.') > 1 && !is_date
}

fn first_word(cell: &str) -> &str {
    cell.split([' ', ',', ';', '#']).next().unwrap_or(cell)
}

/// The first column of a line. Further ones describe it, unless they are addresses too: then they
/// count if all are prefixes, since two plain addresses may be the ends of a range.
fn row(line: &str) -> anyhow::Result<Vec<Prefix>> {
    let joints = [("–", "-"), (" - ", "-"), (" //", " ;"), (" /", "/"), ("/ ", "/")];
    let line = joints.into_iter().fold(line.to_owned(), |line, (from, to)| line.replace(from, to));
    let uncommented = line.split(" ;").next().unwrap_or_default();
    if are_prefixes(uncommented) {
        return Ok(words(uncommented).flat_map(entry).flatten().collect());
    }
    let mut words = words(uncommented);
    let first = words.next().unwrap_or_default();
    match words.take(2).find(|it| entry(it).is_ok()) {
        Some(mask) if mask.starts_with("255.") => entry(&format!("{first}/{mask}")),
        Some(second) if entry(first).is_err() => {
            bail!("expected {second:.50} at the beginning, or a header row that names its column")
        }
        Some(second) => bail!(
            "several addresses: write one on each line, or a range as {first:.50}-{second:.50}"
        ),
        None if first == "0.0.0.0" => {
            bail!("no viewer has the address 0.0.0.0: is this a hosts file?")
        }
        None => entry(first),
    }
}

/// An address, a prefix with its length or its netmask, or a range.
fn entry(given: &str) -> anyhow::Result<Vec<Prefix>> {
    let pair = |separator| {
        let (one, other) = given.split_once(separator)?;
        Some([one.trim().parse::<IpAddr>().ok()?, other.trim().parse().ok()?])
    };
    if let Some([address, mask]) = pair('/') {
        let net =
            IpNet::with_netmask(address, mask).map_err(|_| anyhow!("{mask} is no netmask"))?;
        return Ok(vec![Prefix::parse(&net.to_string())?]);
    }
    match pair('-') {
        Some([first, last]) => {
            Prefix::covering(first, last).map(Vec::from_iter).with_context(|| {
                format!("\"{given}\" given, expected a range from the lower address to the higher")
            })
        }
        None if given
            .split('.')
            .any(|it| it.len() > 1 && it.starts_with('0') && it.parse::<u8>().is_ok()) =>
        {
            bail!(
                "\"{given:.60}\" given, expected no leading zeros: some programs read them as octal"
            )
        }
        None => {
            let parsed = Prefix::parse_or_address(given);
            Ok(vec![parsed.map_err(|error| anyhow!("\"{given:.60}\" given, {error}"))?])
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn published_lists_are_read_and_mistakes_have_their_line() {
        let expect = ["192.0.2.7/32", "2001:db8::/32"].map(|it| Prefix::parse(it).unwrap());
        for text in [
            "; DROP\n2001:db8::/32 ; SBL1\n\n  192.0.2.7 # office\n192.0.2.7/32",
            r#"{"creationTime": "",
            "prefixes": [{"ipv6Prefix": "2001:db8::/32"}, {"ipv4Prefix": "192.0.2.7/32"}]}"#,
            "{\"cidr\":\"192.0.2.7/32\"}\n{\"cidr\":\"2001:db8::/32\"}\n{\"type\":\"metadata\"}",
            r#"{"prefixes": [{"ip_prefix": "192.0.2.7/32", "region": "eu-west-1"}],
            "ipv6_prefixes": [{"ipv6_prefix": "2001:db8::/32"}]}"#,
            r#"{"result": {"ipv4_cidrs": ["192.0.2.7/32"], "ipv6_cidrs": ["2001:db8::/32"]}}"#,
            r#"{"addresses": ["192.0.2.7/32"], "ipv6_addresses": ["2001:db8::/32"]}"#,
            r#"{"ssh_keys": ["ssh-rsa A"], "hooks": ["192.0.2.7/32", "2001:db8::/32"]}"#,
            "192.0.2.7/32; 2001:db8::/32",
            "; DROP\n;Expires\n192.0.2.7/32 ; SBL1\n;10.0.0.0/8 ; SBL2\n2001:db8::/32",
            "\t192.0.2.7\n2001:db8::/32\tnote",
            "IP address,Comment\n\"192.0.2.7\",a scanner\n2001:db8::/32\t9",
            "192.0.2.7/255.255.255.255\n192.0.2.7 255.255.255.255\n192.0.2.7 - 192.0.2.7\n\
             2001:db8::-2001:db8:ffff:ffff:ffff:ffff:ffff:ffff",
        ] {
            assert_eq!(parse(text).unwrap(), expect);
        }
        for line in ["192.0.2.1; 192.0.2.2", "192.0.2.010", "192.0.2.9-192.0.2.1", "ip", "1.2.3"] {
            let error = format!("{:#}", parse(&format!("192.0.2.1\n{line}")).unwrap_err());
            assert!(error.starts_with("line 2: "), "{error}");
        }
        assert!(parse(r#"{"hooks": ["192.0.2.7/32", "x"]}"#).is_err());
        for first in
            ["192.0.2.1000", "l92.0.2.1", "2001:db8:0:0:0:0:1/64", "ipv4,ipv6\n192.0.2.2,\n,::1"]
        {
            assert!(parse(&format!("{first}\n192.0.2.1")).is_err(), "{first}");
        }
        assert!(parse("# nothing\n").is_err());
    }

    #[test]
    fn no_address_is_dropped_or_misread_in_silence() {
        for text in [
            "office,192.0.2.1\n198.51.100.2",
            "Office: 192.0.2.1\n198.51.100.2",
            "deny 192.0.2.1;\n198.51.100.2",
            "192,0,2,1\n198.51.100.2",
            "192168100200\n198.51.100.2",
            "Server,Time,IP\n10.0.0.1,x,192.0.2.1",
            "name,ipv4,ipv6\na,,2001:db8::1\nb,198.51.100.2,2001:db8::2",
            "ipv4,name,ipv6\n192.0.2.1,a,2001:db8::1",
            "192.0.2.1 to 192.0.2.9",
            "0.0.0.0 bad.example",
            "network,prefix\n10.0.0.0,8.0",
        ] {
            assert!(parse(text).is_err(), "{text}");
        }
        for (text, expect) in [
            (";old list\n;192.0.2.1\n198.51.100.2", "198.51.100.2"),
            ("#192.0.2.1\t198.51.100.2\n203.0.113.3", "203.0.113.3"),
            ("Name; IP\nbob; 192.0.2.1\n; 198.51.100.2", "192.0.2.1\n198.51.100.2"),
            ("network,prefix\n192.0.2.0,24", "192.0.2.0/24"),
            ("192.0.2.0 /24\n198.51.100.0 / 24", "192.0.2.0/24\n198.51.100.0/24"),
            ("192.0.2.0 – 192.0.2.7", "192.0.2.0/29"),
            ("192.0.2.0/24 198.51.100.0/24 ; two", "192.0.2.0/24\n198.51.100.0/24"),
            ("192.0.2.1 // office", "192.0.2.1"),
            ("network,name,prefix_length\n10.0.0.0,a,/8\n11.0.0.0/8,b,8", "10.0.0.0/8\n11.0.0.0/8"),
            ("name;ip\na;192.0.2.1\n;192.0.2.3\nb;192.0.2.5", "192.0.2.1\n192.0.2.3\n192.0.2.5"),
            (";note\n192.0.2.0/24 ; SBL1\n;198.51.100.0/24 ; SBL2", "192.0.2.0/24"),
        ] {
            assert_eq!(parse(text).unwrap(), parse(expect).unwrap(), "{text}");
        }
    }

    #[test]
    fn column_is_found_below_titles() {
        let text = "sep=,\nBlocked IPs, 1.2.2027\n\ndescription,ip\n\"two\nlines\",192.0.2.1\nb,10.0.0.0/8\n";
        assert_eq!(parse(text).unwrap(), parse("192.0.2.1\n10.0.0.0/8").unwrap());
        assert!(parse(&format!("{text}\nc,10.0.0")).unwrap_err().to_string().contains("line 9"));
    }
}

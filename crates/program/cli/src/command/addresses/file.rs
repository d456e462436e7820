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
        // Spamhaus begins comments with a semicolon.
        let comment = if text.starts_with("; ") { ";" } else { "; " };
        let lines = text.lines().map(|line| if line.starts_with(comment) { "" } else { line });
        let text = Vec::from_iter(lines).join("\n");
        let table = Table::of(&text, FORMAT);
        // Not by its heading: the start of a range would be lost.
        let column = table.column(|_| false);
        for cells in table.rows() {
            let (number, cells) = cells?;
            let column = table.place(&cells, column);
            ensure!(
                !cells[column].is_empty() || !cells.iter().any(FORMAT.is_certain),
                "line {number}: its address is in another column: keep all in one"
            );
            let cells = cells.iter().skip(column);
            let line = Vec::from_iter(cells).join(",");
            if !line.starts_with([';', ',']) {
                let line = line.split('#').next().unwrap_or_default();
                all.extend(row(line).with_context(|| format!("line {number}"))?);
            }
        }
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
    let line = line.replace(" - ", "-");
    let words = line.split([',', ';', '\t', ' ']).map(|word| word.trim_matches('"'));
    let mut words = words.filter(|word| !word.is_empty());
    if words.clone().all(|word| word.contains('/') && entry(word).is_ok()) {
        return Ok(words.flat_map(entry).flatten().collect());
    }
    let first = words.next().unwrap_or_default();
    match words.next().filter(|second| entry(second).is_ok()) {
        Some(mask) if mask.starts_with("255.") => entry(&format!("{first}/{mask}")),
        Some(second) => bail!(
            "several addresses: write one on each line, or a range as {first:.50}-{second:.50}"
        ),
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
    fn column_is_found_below_titles() {
        let text = "sep=,\nBlocked IPs, 1.2.2027\n\ndescription,ip\n\"two\nlines\",192.0.2.1\nb,10.0.0.0/8\n";
        assert_eq!(parse(text).unwrap(), parse("192.0.2.1\n10.0.0.0/8").unwrap());
        assert!(parse(&format!("{text}\nc,10.0.0")).unwrap_err().to_string().contains("line 9"));
    }
}

//! The file of `shoal addresses import`, checked as a whole before anything is sent.

use std::path::Path;

use anyhow::{Context, anyhow, ensure};
use model::Prefix;
use model::limits::rules::ADDRESS_ENTRIES_MAX;
use serde::Deserialize;

/// A full set of IPv6 prefixes, with comments.
const FILE_BYTES_MAX: usize = 256 << 20;

/// As the operators of crawlers publish it, or as `shoal addresses get --json` prints it.
#[derive(Deserialize)]
struct Json {
    #[serde(alias = "entries")]
    prefixes: Vec<Item>,
}

#[derive(Deserialize)]
struct Item {
    #[serde(alias = "ipv4Prefix", alias = "ipv6Prefix")]
    address: String,
}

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
    let parse = |place: &str, at: usize, given: &str| {
        Prefix::parse_or_address(given)
            .map_err(|error| anyhow!("{place} {at}: \"{given:.60}\" given, {error}"))
    };
    let mut all: Vec<_> = if text.trim_start().starts_with('{') {
        let expected = r#"expected {"prefixes": [{"ipv4Prefix": "192.0.2.0/24"}]}"#;
        let Json { prefixes } = serde_json::from_str(text).context(expected)?;
        (1..)
            .zip(prefixes)
            .map(|(at, it)| parse("prefix", at, &it.address))
            .collect::<Result<_, _>>()?
    } else {
        let lines = text.lines().map(|line| line.split(['#', ';']).next().unwrap_or(line).trim());
        let lines = (1..).zip(lines).filter(|(_, line)| !line.is_empty());
        lines
            .map(|(at, line)| parse("line", at, line.trim_matches('"')))
            .collect::<Result<_, _>>()?
    };
    all.sort_unstable();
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
        ] {
            assert_eq!(parse(text).unwrap(), expect);
        }
        let error = parse("192.0.2.1\n192.0.2.1 192.0.2.2").unwrap_err().to_string();
        assert!(error.starts_with("line 2: "), "{error}");
        assert!(parse("# nothing\n").is_err());
    }
}
